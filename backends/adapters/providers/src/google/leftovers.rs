//! Finds the parts that an interrupted creation of a network or firewall has left behind.

use super::GoogleAdapter;
use super::firewalls::unfinished_rules;
use super::names::{described_labels, last_part};
use super::networks::{UNFINISHED, Vpc, is_own_network};
use quorate_adapter_contract::labels;
use quorate_model::call::{ApiError, IdempotencyKey};
use quorate_model::resource::Kind;
use quorate_vendor_http::google::list;
use serde_json::{Value, json};

/// Lists our incomplete objects: VPC networks without a subnet, and rules of incomplete firewalls. Each is labeled with
/// the resource with which it is deleted: the region's network, or its firewall if the region uses an existing network.
/// The rule's own network decides which, because the manifest may no longer have the region.
pub(super) async fn unfinished(
    cloud: &GoogleAdapter,
    query: &[(String, String)],
) -> Result<Vec<Value>, ApiError> {
    let (rules, vpcs): (_, Vec<Vpc>) = tokio::try_join!(
        unfinished_rules(cloud),
        list(cloud.api(), UNFINISHED.path, query, "items"),
    )?;
    let rules = rules.iter().filter_map(|rule| {
        let ownership = rule.ownership()?;
        let (owner, region) = (&ownership.owner, labels::region_of(&ownership.id));
        let mut vpcs = labels::network_part_labels(owner, region, IdempotencyKey(0));
        if !is_own_network(owner, region, &rule.network) {
            (vpcs.id, vpcs.kind) = (labels::firewall_id(owner, region), Kind::Firewall);
        }
        let encoded = labels::encode_word(&vpcs.to_map());
        Some(json!({"name": rule.name, "description": encoded, "network": last_part(&rule.network), "path": rule.path()}))
    });
    let is_unfinished =
        |vpc: &&Vpc| vpc.subnetworks.is_empty() && described_labels(&vpc.description).is_some();
    let networks = vpcs.iter().filter(is_unfinished).map(|vpc| {
        let path = format!("{}/{}", UNFINISHED.path, vpc.name);
        json!({"id": vpc.id, "name": vpc.name, "description": vpc.description, "network": vpc.name, "path": path})
    });
    Ok(rules.chain(networks).collect())
}
