//! Servers: their creation request, their state, and the labels by which firewalls select them.

use super::responses::{Named, Server};
use super::{HetznerAdapter, HetznerApi, PLACEMENT_GROUPS, action, put_labels};
use crate::cloud::{
    ApiChange, CloudObject, MachineOrder, MachineView, ObjectFilter, PowerOptions, PowerRequest,
    VendorApi, volumes,
};
use quorate_adapter_contract::labels;
use quorate_model::call::{ApiError, MachineState};
use quorate_model::resource::ResourceId;
use quorate_vendor_http::http::{FieldError, Identified};
use serde_json::{Value, json};

/// The vendor's limit of servers in one placement group.
const PLACEMENT_GROUP_SIZE: u32 = 10;

/// Returns a machine's placement group. Each group spreads ten consecutive machines of a pool over different hosts.
pub(super) fn group_name(machine: &ResourceId) -> String {
    let path = machine.as_str();
    let (pool, number) = path.rsplit_once('/').unwrap_or((path, "1"));
    let number: u32 = number.parse().unwrap_or(1);
    let group = number.saturating_sub(1) / PLACEMENT_GROUP_SIZE + 1;
    format!(
        "{}-spread{group}",
        labels::object_name(&ResourceId::new(pool))
    )
}

pub(super) fn view(server: &CloudObject) -> Result<MachineView, FieldError> {
    let server: Server = server.read()?;
    let private = server.private_net.iter().find_map(|net| net.ip);
    Ok(MachineView {
        powered_off: server.status == "off",
        state: state(&server.status, server.locked, private.is_some()),
        deleting: server.status == "deleting",
        public: server.public_net.ipv4.and_then(|net| net.ip),
        private,
        region: server.location.and_then(Named::name_or_id),
        machine_type: server.server_type.and_then(Named::name_or_id),
        image: server.image.and_then(Named::name_or_id),
    })
}

/// Returns whether the cluster may have a server in the region of a network.
pub(super) async fn exist_in_region_of(
    cloud: &HetznerAdapter,
    network: &ResourceId,
) -> Result<bool, ApiError> {
    for server in cloud
        .search(&HetznerApi::MACHINES, ObjectFilter::Ours)
        .await?
    {
        let region = view(&server)?.region;
        if region.is_none_or(|it| labels::network_id(cloud.owner(), &it) == *network) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn state(status: &str, locked: bool, in_network: bool) -> MachineState {
    match status {
        // The last actions of a creation lock the server while they attach it to the network.
        "running" if locked && !in_network => MachineState::Building,
        "running" => MachineState::Running,
        // The server is off between its creation and its start, while an action still locks it.
        "off" | "stopping" if locked => MachineState::Building,
        "off" | "stopping" => MachineState::Stopped,
        "deleting" => MachineState::Error,
        // `initializing`, `starting`, `rebuilding`, `migrating`, or `unknown` while the vendor cannot reach the server.
        _ => MachineState::Building,
    }
}

pub(super) fn power(server: &CloudObject) -> Result<PowerOptions, FieldError> {
    let request = |name: &str| PowerRequest {
        change: action(&HetznerApi::MACHINES, server, name, Value::Null),
        permission: "Read & Write",
    };
    Ok(match server.read::<Server>()?.status.as_str() {
        "running" => PowerOptions::On(request("reset")),
        "off" => PowerOptions::Off(request("poweron")),
        "initializing" | "starting" => PowerOptions::Starting,
        other => PowerOptions::Changing(other.to_owned()),
    })
}

pub(super) async fn body(
    cloud: &HetznerAdapter,
    order: &MachineOrder<'_>,
) -> Result<Value, ApiError> {
    let group = group_name(&order.machine.resource.id);
    let body = json!({"name": group, "type": "spread", "labels": order.extra_labels});
    let group = cloud.ensure_extra(&PLACEMENT_GROUPS, &group, &body).await?;
    let numeric_id = |object: &CloudObject| object.read().map(|it: Identified<u64>| it.id);
    let keys = order.keys.iter().map(|key| &key.name);
    let mut server = json!({
        "name": order.machine.name,
        "labels": order.machine.labels,
        "server_type": order.machine_type,
        "image": order.image,
        "location": order.region,
        "networks": [numeric_id(&order.network)?],
        // The label selector also covers the server, but only some time after its creation.
        "firewalls": [{"firewall": numeric_id(&order.firewall)?}],
        "placement_group": numeric_id(&group)?,
        "ssh_keys": keys.collect::<Vec<_>>(),
        "user_data": order.user_data.reveal(),
        "start_after_create": true,
        // The mesh and the cluster use IPv4.
        "public_net": {"enable_ipv4": true, "enable_ipv6": false},
    });
    if !order.disks_gib.is_empty() {
        let created = volumes::ensure(cloud, order).await?;
        let ids: Result<Vec<u64>, _> = created.iter().map(numeric_id).collect();
        server["volumes"] = json!(ids?);
        server["automount"] = json!(false);
    }
    Ok(server)
}

/// Returns the change that adds or removes the label by which a role's firewall selects a server.
pub(super) fn role_change(
    server: &CloudObject,
    firewall: &ResourceId,
    is_member: bool,
) -> Option<ApiChange> {
    let (_, role) = labels::role_of_firewall(firewall)?;
    let label = labels::role_label(role);
    if server.all_labels.contains_key(label) == is_member {
        return None;
    }
    let mut label_map = server.all_labels.clone();
    if is_member {
        label_map.insert(label.to_owned(), "yes".to_owned())
    } else {
        label_map.remove(label)
    };
    Some(put_labels(&HetznerApi::MACHINES, server, &label_map))
}
