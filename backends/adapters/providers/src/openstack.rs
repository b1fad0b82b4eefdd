//! OpenStack: networks, security groups and servers, managed through Keystone, Neutron, Nova and Glance.
//!
//! A provider is one project in one region. OpenStack has neither unique names nor idempotency keys, so every creation
//! first looks for the object, and resumes an earlier attempt (`creation.rs`). A machine has either a floating IP or an
//! address directly on a public network.
//!
//! Does not call Designate, Octavia or Cinder. Sources: the services' API references, and the responses of Nova 26 and
//! Neutron 21.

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

/// The adapter for a project in one region of an OpenStack cloud.
pub type OpenStackAdapter = CloudAdapter<OpenStackApi>;

/// The OpenStack-specific part of the shared cloud adapter.
pub struct OpenStackApi {
    account: Account,
    token: Arc<dyn Authorize>,
    timeouts: ApiTimeouts,
    /// The public key for the servers' key pair.
    ssh_key: Option<String>,
    services: OnceCell<Services>,
    public_network: OnceCell<PublicNetwork>,
}

pub(crate) const ACCESS: VendorAccess = VendorAccess {
    offline_problems: |_, desired| crate::cloud::offline_problems::<OpenStackApi>(desired),
    open: |instance, endpoint| Ok(Arc::new(OpenStackAdapter::new(instance, endpoint)?)),
    credentials: account::credentials,
    // OS_AUTH_URL is part of the account settings. As an endpoint override, that URL could receive the password from a
    // clouds.yaml file.
    endpoint_variables: &[],
};

/// The prefix length of the smallest network.
const LONGEST_PREFIX: u8 = 28;

impl VendorApi for OpenStackApi {
    const DIALECT: ApiDialect = DIALECT;
    /// There is no default: every OpenStack cloud has its own endpoint.
    const ENDPOINT: &'static str = "";
    const ENDPOINT_FIX: &'static str = "check that the provider's `endpoint` (or else `auth_url` in the login's clouds.yaml, or \
         OS_AUTH_URL without one) is the address of Keystone";
    const IMAGE_FIX: &'static str =
        "use an image that `openstack image list` shows, by its name or ID";
    /// Small clouds respond slowly.
    const IN_FLIGHT: u32 = 20;
    const PER_PAGE: &'static str = "1000";
    /// `create_object` itself checks that the name is free.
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
        let (token, api) = services::keystone_client(&account, &endpoint, request, timeouts)?;
        let is_key = |line: &&String| line.starts_with("ssh-") || line.starts_with("ecdsa-");
        let vendor = Self {
            account,
            token,
            timeouts,
            ssh_key: instance.ssh_keys.iter().find(is_key).cloned(),
            services: OnceCell::new(),
            public_network: OnceCell::new(),
        };
        Ok((vendor, api))
    }

    /// Rate limits differ between clouds, and most have none.
    fn rate_limit<'a>(_: &HttpRequest<'a>) -> Option<ApiRequestLimit<'a>> {
        None
    }

    async fn account(cloud: &CloudAdapter<Self>) -> Result<Option<String>, ApiError> {
        let id = services::project_id(cloud).await?;
        Ok(Some(format!("project {id}")))
    }

    async fn list_objects(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        query: &[(String, String)],
    ) -> Result<Vec<Value>, ApiError> {
        let Services {
            region,
            compute,
            network,
            ..
        } = services(cloud).await?;
        let api = match *collection {
            Self::REGIONS => return Ok(vec![json!({ "name": region })]),
            _ if DEPENDENTS.contains(collection) => {
                return dependents::list(cloud, collection, !query.is_empty()).await;
            }
            Self::MACHINES => compute,
            _ => network,
        };
        let query: Vec<_> = query
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()))
            .collect();
        let mut found: Vec<Value> = api.list(collection.path, &query, collection.plural).await?;
        found.retain(|object| !LabeledObject::read(object).is_dependent());
        Ok(found)
    }

    async fn create_object(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        body: &Value,
    ) -> Result<Value, ApiError> {
        match *collection {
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
        collection: &ApiCollection,
        object: &CloudObject,
    ) -> Result<Value, ApiError> {
        match *collection {
            Self::MACHINES => machines::delete(cloud, object).await,
            Self::FIREWALLS => groups::delete(cloud, &object.id).await,
            _ if DEPENDENTS.contains(collection) => {
                dependents::delete(cloud, collection, object).await
            }
            _ => {
                let Services { network, .. } = services(cloud).await?;
                let path = format!("{}/{}", collection.path, object.id);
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

    /// Searching by name is fast. A renamed server is found by listing all servers.
    fn queries(collection: &ApiCollection, _: &Owner, filter: ObjectFilter<'_>) -> Vec<QueryPairs> {
        let named = |name: &str| vec![("name".to_owned(), name.to_owned())];
        match filter {
            ObjectFilter::Id(id) if *collection == Self::MACHINES => {
                vec![named(&labels::object_name(id)), QueryPairs::new()]
            }
            // When a network is deleted, its dependent objects are searched for by the network's resource ID.
            ObjectFilter::Id(id) if DEPENDENTS.contains(collection) => vec![named(id.as_str())],
            ObjectFilter::Name(name) => vec![named(name)],
            _ => vec![QueryPairs::new()],
        }
    }

    fn labels_of(body: &Value) -> LabelMap {
        LabeledObject::read(body).labels()
    }

    /// Only servers have metadata.
    fn has_tags(collection: &ApiCollection) -> bool {
        *collection == Self::MACHINES
    }

    async fn change_tags(
        cloud: &CloudAdapter<Self>,
        _: &ApiCollection,
        server: &CloudObject,
        change: &TagChange,
    ) -> Result<(), ApiError> {
        let metadata = ownership::metadata(&change.applied_to(&server.all_labels));
        let path = format!("/servers/{}/metadata", server.id);
        let body = json!({ "metadata": metadata });
        let request = ApiChange::put(path, body);
        cloud.send_change(&request).await
    }

    /// An object that is listed without its labels would appear to belong to another owner.
    fn check_listed(collection: &ApiCollection, object: &CloudObject) -> Result<(), FieldError> {
        match *collection {
            Self::MACHINES => typed_field::<LabelMap>(&object.body, "metadata").map(drop),
            _ if DEPENDENTS.contains(collection) => Ok(()),
            _ => typed_field::<Option<&str>>(&object.body, "description").map(drop),
        }
    }

    fn machine(server: &CloudObject) -> Result<MachineView, FieldError> {
        machines::view(server)
    }

    fn power(server: &CloudObject) -> Result<PowerOptions, FieldError> {
        Ok(power::options(&server.read()?))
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
        desired: DesiredObject<'_>,
        region: &str,
        cidr: Ipv4Net,
    ) -> Result<Value, ApiError> {
        Ok(networks::body(cloud, desired, region, cidr))
    }

    async fn firewall_body(
        cloud: &CloudAdapter<Self>,
        desired: DesiredObject<'_>,
        rules: &BTreeSet<FirewallRule>,
    ) -> Result<Value, ApiError> {
        Ok(groups::body(cloud, desired, rules))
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
        desired: DesiredObject<'_>,
        _: &str,
        _: Ipv4Net,
    ) -> Result<Vec<ApiChange>, ApiError> {
        let body = networks::description_update(network, desired)?;
        let path = format!("{}/{}", Self::NETWORKS.path, network.id);
        let change = body.map(|body| ApiChange::put(path, body));
        Ok(change.into_iter().collect())
    }

    async fn firewall_changes(
        _: &CloudAdapter<Self>,
        group: &CloudObject,
        desired: DesiredObject<'_>,
        rules: &BTreeSet<FirewallRule>,
    ) -> Result<Vec<ApiChange>, ApiError> {
        Ok(groups::changes(group, desired, rules)?)
    }

    /// Nova lists a server's groups by name, and applies a change to all of the server's ports.
    fn role_change(
        _: &Owner,
        server: &CloudObject,
        firewall: &ResourceId,
        should_join: bool,
    ) -> Result<Option<ApiChange>, FieldError> {
        let name = labels::object_name(firewall);
        let groups = server.read::<Server>()?.security_groups;
        if groups.iter().any(|group| group.name == name) == should_join {
            return Ok(None);
        }
        let action = if should_join {
            "addSecurityGroup"
        } else {
            "removeSecurityGroup"
        };
        let path = format!("/servers/{}/action", server.id);
        let body = json!({action: {"name": name}});
        Ok(Some(ApiChange::post(path, body)))
    }

    /// An object is in use while the cluster has a machine in its region. Neutron itself refuses to delete an object
    /// that has ports, but by then the region's other objects would already be deleted.
    async fn in_use(
        cloud: &CloudAdapter<Self>,
        _: &ApiCollection,
        object: &CloudObject,
    ) -> Result<bool, ApiError> {
        let ownership = object.ownership.as_ref();
        let region = labels::region_of(&ownership.expect("it was found by its labels").id);
        let machines = cloud.search(&Self::MACHINES, ObjectFilter::Ours).await?;
        let is_in_region = |machine: &CloudObject| {
            let location = machine.all_labels.get(labels::REGION);
            location.is_some_and(|location| location == region)
        };
        Ok(machines.iter().any(is_in_region))
    }
}
