//! Finds the parts that an interrupted creation of a network or firewall has left.

use super::GoogleAdapter;
use super::firewalls::{path_of_rule, unfinished_rules};
use super::names::{described_labels, last_part};
use super::networks::{UNFINISHED, Vpc, network_word};
use quorate_adapter_contract::labels;
use quorate_adapter_contract::labels::OwnershipLabels;
use quorate_model::call::ApiError;
use quorate_vendor_http::google::list;
use serde_json::{Value, json};

/// What is there of ours without being whole: VPC networks without a subnet, and rules of firewalls. Each
/// has the labels of the network with which it is deleted.
pub(super) async fn unfinished(
    cloud: &GoogleAdapter,
    query: &[(String, String)],
) -> Result<Vec<Value>, ApiError> {
    let (rules, whole): (_, Vec<Vpc>) = tokio::try_join!(
        unfinished_rules(cloud),
        list(cloud.api(), UNFINISHED.path, query, "items"),
    )?;
    let rules = rules.iter().filter_map(|rule| {
        let labels = OwnershipLabels::from_map(&described_labels(&rule.description)?)?;
        let word = network_word(&labels.owner, labels::region_of(&labels.id));
        Some(json!({"name": rule.name, "description": word, "network": last_part(&rule.network), "path": path_of_rule(rule)}))
    });
    let is_unfinished =
        |vpc: &&Vpc| vpc.subnetworks.is_empty() && described_labels(&vpc.description).is_some();
    let networks = whole.iter().filter(is_unfinished).map(|vpc| {
        let path = format!("{}/{}", UNFINISHED.path, vpc.name);
        json!({"id": vpc.id, "name": vpc.name, "description": vpc.description, "network": vpc.name, "path": path})
    });
    Ok(rules.chain(networks).collect())
}
