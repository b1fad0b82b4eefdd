//! OpenStack: networks, security groups and servers, by Keystone, Neutron, Nova and Glance.
//!
//! A provider is one project in one region. No name is unique there and nothing takes an idempotency
//! key, so every creation looks first, and continues what an earlier attempt began (`creation.rs`).
//! Machines have a floating address, or one of a public network itself.
//!
//! Does not know Designate, Octavia and Cinder. Sources: the API references of the services, and what a
//! Nova 26 and a Neutron 21 answer.

mod account;
mod creation;
mod dependents;
mod dialect;
mod groups;
mod machines;
mod networks;
mod ownership;
mod ports;
mod power;
mod quota;
mod responses;
mod services;
#[cfg(test)]
mod tests;

use crate::access::VendorAccess;
use crate::cloud::{
    ApiChange, ApiCollection, CloudAdapter, CloudObject, DesiredObject, FirewallRule, ImageOffer,
    LabelMap, MachineOrder, MachineTypeOffer, MachineView, ObjectFilter, PowerOptions, TagChange,
    VendorApi,
};
use account::Account;
use dependents::DEPENDENTS;
use dialect::DIALECT;
use ipnet::Ipv4Net;
use networks::PublicNetwork;
use ownership::LabeledObject;
use quorate_adapter_contract::{
    Owner, PreflightProblem, PreflightReport, ProviderInstance, labels,
};
use quorate_model::call::ApiError;
use quorate_model::resource::{Resource, ResourceId};
use quorate_vendor_http::http::{
    ApiClient, ApiDialect, ApiRequestLimit, ApiTimeouts, Authorize, FieldError, HttpRequest,
    QueryPairs, typed, typed_field,
};
use reqwest::Method;
use responses::Server;
use serde_json::{Value, json};
use services::{Services, services};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::OnceCell;

/// The adapter to a project in one region of an OpenStack cloud.
pub type OpenStackAdapter = CloudAdapter<OpenStackApi>;

/// OpenStack's side of the shared adapter.
pub struct OpenStackApi {
    account: Account,
    token: Arc<dyn Authorize>,
    timeouts: ApiTimeouts,
    /// For the key pair of the servers.
    ssh_key: Option<String>,
    services: OnceCell<Services>,
    public: OnceCell<PublicNetwork>,
}

pub(crate) const ACCESS: VendorAccess = VendorAccess {
    offline_problems: |_, wanted| crate::cloud::offline_problems::<OpenStackApi>(wanted),
    open: |instance, endpoint| Ok(Arc::new(OpenStackAdapter::new(instance, endpoint)?)),
    credentials: account::credentials,
    // OS_AUTH_URL belongs to the account: another one of a clouds.yaml would get its password.
    endpoint: &[],
};

/// The prefix length of the smallest network.
const LONGEST_PREFIX: u8 = 28;

impl VendorApi for OpenStackApi {
    const DIALECT: ApiDialect = DIALECT;
    /// Every cloud has its own.
    const ENDPOINT: &'static str = "";
    const ENDPOINT_FIX: &'static str = "check that the provider's `endpoint` (or else `auth_url` in the login's clouds.yaml, or \
         OS_AUTH_URL without one) is the address of Keystone";
    const IMAGE_FIX: &'static str =
        "use an image that `openstack image list` shows, by its name or ID";
    /// Small clouds answer slowly.
    const IN_FLIGHT: u32 = 20;
    const PER_PAGE: &'static str = "1000";
    /// Creations look for the name themselves.
    const UNIQUE_NAMES: bool = true;
    const MACHINES_PER_NETWORK: usize = 10_000;

    const MACHINES: ApiCollection = ApiCollection::new("/servers/detail", "servers", "server");
    const NETWORKS: ApiCollection = ApiCollection::new("/networks", "networks", "network");
    const FIREWALLS: ApiCollection =
        ApiCollection::new("/security-groups", "security_groups", "security_group");
    const REGION_EXTRAS: &'static [ApiCollection] = DEPENDENTS;
    const REGIONS: ApiCollection = ApiCollection::new("/regions", "regions", "region");

    fn connect(
        instance: &ProviderInstance,
        endpoint: Option<String>,
        timeouts: ApiTimeouts,
    ) -> Result<(Self, ApiClient), PreflightProblem> {
        let missing = |what: &str| PreflightProblem {
            what: format!("{}: no {what} for OpenStack", instance.provider.name),
            fix: DIALECT.token_fix.to_owned(),
        };
        let account = instance.secret.as_ref().and_then(Account::read);
        let account = account.ok_or_else(|| missing("credentials"))?;
        let endpoint = endpoint.or_else(|| account.get("auth_url").map(str::to_owned));
        let endpoint = endpoint.ok_or_else(|| missing("auth_url"))?;
        let request = account.token_request();
        let request = request.map_err(|setting| missing(&setting))?;
        let (token, api) = services::identity(&account, &endpoint, request, timeouts)?;
        let is_key = |line: &&String| line.starts_with("ssh-") || line.starts_with("ecdsa-");
        let vendor = Self {
            account,
            token,
            timeouts,
            ssh_key: instance.ssh_keys.iter().find(is_key).cloned(),
            services: OnceCell::new(),
            public: OnceCell::new(),
        };
        Ok((vendor, api))
    }

    /// Each cloud has its own limits, most have none.
    fn rate_limit<'a>(_: &HttpRequest<'a>) -> Option<ApiRequestLimit<'a>> {
        None
    }

    async fn account(cloud: &CloudAdapter<Self>) -> Result<Option<String>, ApiError> {
        let id = services::project(cloud).await?;
        Ok(Some(format!("project {id}")))
    }

    async fn list_objects(
        cloud: &CloudAdapter<Self>,
        of: &ApiCollection,
        query: &[(String, String)],
    ) -> Result<Vec<Value>, ApiError> {
        let Services {
            region,
            compute,
            network,
            ..
        } = services(cloud).await?;
        let api = match *of {
            Self::REGIONS => return Ok(vec![json!({ "name": region })]),
            _ if DEPENDENTS.contains(of) => {
                return dependents::list(cloud, of, !query.is_empty()).await;
            }
            Self::MACHINES => compute,
            _ => network,
        };
        let query: Vec<_> = query
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()))
            .collect();
        let mut found: Vec<Value> = api.list(of.path, &query, of.many).await?;
        found.retain(|object| !LabeledObject::read(object).is_dependent());
        Ok(found)
    }

    async fn create_object(
        cloud: &CloudAdapter<Self>,
        of: &ApiCollection,
        body: &Value,
    ) -> Result<Value, ApiError> {
        match *of {
            Self::MACHINES => machines::create(cloud, &typed(body)?).await,
            Self::NETWORKS => networks::create(cloud, &typed(body)?).await,
            _ => groups::create(cloud, &typed(body)?).await,
        }
    }

    async fn send_change(
        cloud: &CloudAdapter<Self>,
        change: &ApiChange,
    ) -> Result<Value, ApiError> {
        let Services {
            compute, network, ..
        } = services(cloud).await?;
        let ApiChange { method, path, body } = change;
        let api = if path.starts_with("/servers/") {
            compute
        } else {
            network
        };
        let body = Some(body).filter(|body| !body.is_null());
        api.change(method.clone(), path, body).await
    }

    async fn delete_object(
        cloud: &CloudAdapter<Self>,
        of: &ApiCollection,
        object: &CloudObject,
    ) -> Result<Value, ApiError> {
        match *of {
            Self::MACHINES => machines::delete(cloud, object).await,
            Self::FIREWALLS => groups::delete(cloud, &object.id).await,
            _ if DEPENDENTS.contains(of) => dependents::delete(cloud, of, object).await,
            _ => {
                let Services { network, .. } = services(cloud).await?;
                let path = format!("{}/{}", of.path, object.id);
                network.change(Method::DELETE, &path, None).await
            }
        }
    }

    async fn machine_types(
        cloud: &CloudAdapter<Self>,
        _: &[Arc<Resource>],
    ) -> Result<Vec<MachineTypeOffer>, ApiError> {
        let offers = machines::flavors(cloud)
            .await?
            .into_iter()
            .map(|flavor| MachineTypeOffer {
                name: flavor.name,
                architecture: None,
                regions: None,
            });
        Ok(offers.collect())
    }

    async fn check_quotas(
        cloud: &CloudAdapter<Self>,
        machines: &[Arc<Resource>],
        report: &mut PreflightReport,
    ) -> Result<(), ApiError> {
        report
            .problems
            .extend(quota::problems(cloud, machines).await?);
        Ok(())
    }

    /// A search by name is fast. A server that was renamed is found among all of them.
    fn queries(of: &ApiCollection, _: &Owner, search: ObjectFilter<'_>) -> Vec<QueryPairs> {
        let named = |name: &str| vec![("name".to_owned(), name.to_owned())];
        match search {
            ObjectFilter::Id(id) if *of == Self::MACHINES => {
                vec![named(&labels::object_name(id)), QueryPairs::new()]
            }
            // For the deletion of its network.
            ObjectFilter::Id(id) if DEPENDENTS.contains(of) => vec![named(id.as_str())],
            ObjectFilter::Name(name) => vec![named(name)],
            _ => vec![QueryPairs::new()],
        }
    }

    fn labels_of(body: &Value) -> LabelMap {
        LabeledObject::read(body).labels()
    }

    /// Only servers have metadata.
    fn has_tags(of: &ApiCollection) -> bool {
        *of == Self::MACHINES
    }

    async fn change_tags(
        cloud: &CloudAdapter<Self>,
        _: &ApiCollection,
        server: &CloudObject,
        change: &TagChange,
    ) -> Result<(), ApiError> {
        let metadata = ownership::metadata(&change.applied_to(&server.all_labels));
        let request = ApiChange {
            method: Method::PUT,
            path: format!("/servers/{}/metadata", server.id),
            body: json!({ "metadata": metadata }),
        };
        cloud.send_change(&request).await
    }

    /// Without its labels an object would look like one of somebody else.
    fn check_listed(of: &ApiCollection, object: &CloudObject) -> Result<(), FieldError> {
        match *of {
            Self::MACHINES => typed_field::<LabelMap>(&object.body, "metadata").map(drop),
            _ if DEPENDENTS.contains(of) => Ok(()),
            _ => typed_field::<Option<&str>>(&object.body, "description").map(drop),
        }
    }

    fn machine(server: &CloudObject) -> Result<MachineView, FieldError> {
        machines::view(server)
    }

    fn power(server: &CloudObject) -> Result<PowerOptions, FieldError> {
        Ok(power::of(&server.read()?))
    }

    fn network_cidr(network: &CloudObject) -> Result<String, FieldError> {
        networks::cidr(network)
    }

    fn rules(group: &CloudObject) -> Result<BTreeSet<FirewallRule>, FieldError> {
        groups::rules(group)
    }

    async fn images(
        cloud: &CloudAdapter<Self>,
        image: &str,
        _: &BTreeSet<String>,
    ) -> Result<Vec<ImageOffer>, ApiError> {
        let found = machines::images(cloud, image).await?;
        let offers = found.iter().map(|image| ImageOffer {
            architecture: None,
            ready: image.is_ready(),
        });
        Ok(offers.collect())
    }

    fn cidr_problem(cidr: Ipv4Net, _: &[Ipv4Net]) -> Option<String> {
        (cidr.prefix_len() > LONGEST_PREFIX).then(|| "is smaller than a /28".to_owned())
    }

    async fn network_body(
        cloud: &CloudAdapter<Self>,
        wanted: DesiredObject<'_>,
        region: &str,
        cidr: Ipv4Net,
    ) -> Result<Value, ApiError> {
        Ok(networks::body(cloud, wanted, region, cidr))
    }

    async fn firewall_body(
        cloud: &CloudAdapter<Self>,
        wanted: DesiredObject<'_>,
        rules: &BTreeSet<FirewallRule>,
    ) -> Result<Value, ApiError> {
        Ok(groups::body(cloud, wanted, rules))
    }

    async fn machine_body(
        cloud: &CloudAdapter<Self>,
        order: &MachineOrder<'_>,
    ) -> Result<Value, ApiError> {
        machines::body(cloud, order).await
    }

    async fn network_changes(
        _: &CloudAdapter<Self>,
        network: &CloudObject,
        wanted: DesiredObject<'_>,
        _: &str,
        _: Ipv4Net,
    ) -> Result<Vec<ApiChange>, ApiError> {
        let body = networks::new_description(network, wanted)?;
        let change = body.map(|body| ApiChange {
            method: Method::PUT,
            path: format!("{}/{}", Self::NETWORKS.path, network.id),
            body,
        });
        Ok(change.into_iter().collect())
    }

    async fn firewall_changes(
        _: &CloudAdapter<Self>,
        group: &CloudObject,
        wanted: DesiredObject<'_>,
        rules: &BTreeSet<FirewallRule>,
    ) -> Result<Vec<ApiChange>, ApiError> {
        Ok(groups::changes(group, wanted, rules)?)
    }

    /// Nova shows the groups of a server by name, and changes them at all its ports.
    fn role_change(
        _: &Owner,
        server: &CloudObject,
        firewall: &ResourceId,
        member: bool,
    ) -> Result<Option<ApiChange>, FieldError> {
        let name = labels::object_name(firewall);
        let groups = server.read::<Server>()?.security_groups;
        if groups.iter().any(|group| group.name == name) == member {
            return Ok(None);
        }
        let action = if member {
            "addSecurityGroup"
        } else {
            "removeSecurityGroup"
        };
        Ok(Some(ApiChange {
            method: Method::POST,
            path: format!("/servers/{}/action", server.id),
            body: json!({action: {"name": name}}),
        }))
    }

    /// Neutron refuses to delete what has ports, but the rest of the region would be gone by then.
    async fn in_use(
        cloud: &CloudAdapter<Self>,
        _: &ApiCollection,
        object: &CloudObject,
    ) -> Result<bool, ApiError> {
        let labels = object.ownership.as_ref();
        let region = labels::region_of(&labels.expect("it was found by its labels").id);
        let machines = cloud.search(&Self::MACHINES, ObjectFilter::Ours).await?;
        let here = |machine: &CloudObject| {
            let place = machine.all_labels.get(labels::REGION);
            place.is_some_and(|place| place == region)
        };
        Ok(machines.iter().any(here))
    }
}
