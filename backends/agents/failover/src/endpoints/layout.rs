//! Derives the policies for topology hints from the cluster's nodes and their health.

use super::policy::Policy;
use crate::situation::Situation;
use k8s_openapi::api::core::v1::Node;
use quorate_failover::{PeerHealth, shares_without};
use quorate_model::locality::{HintNames, HintedNode};
use quorate_model::scheduling::PROVIDER;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

const ZONE: &str = "topology.kubernetes.io/zone";

/// The locations of a cluster's nodes and callers.
pub(super) struct Layout {
    nodes: Vec<HintedNode>,
    caller_shares: BTreeMap<String, u32>,
}

/// The policies that are available to the Services in one round.
#[derive(Default)]
pub(super) struct Policies {
    /// The policy for a Service whose lost and avoided pods are removed from the endpoints.
    pub(super) normal: Option<Policy>,
    /// The policy for a Service that keeps its pods at a draining provider: one that is avoided but still gets clients.
    pub(super) draining: Option<Policy>,
}

impl Layout {
    /// Reads the labels from the Node objects, as kube-proxy does.
    pub(super) fn new(nodes: &[Node], caller_shares: BTreeMap<String, u32>) -> Self {
        let hinted = |node: &Node| {
            let labels = node.metadata.labels.as_ref()?;
            Some(HintedNode {
                name: node.metadata.name.clone()?,
                provider: labels.get(PROVIDER)?.clone(),
                zone: labels.get(ZONE).filter(|it| !it.is_empty())?.clone(),
            })
        };
        let nodes = nodes.iter().filter_map(hinted).collect();
        Self {
            nodes,
            caller_shares,
        }
    }

    pub(super) fn policies(
        &self,
        addresses: &BTreeMap<String, Ipv4Addr>,
        situation: &Situation,
    ) -> Policies {
        let (mut serving, mut draining) = (BTreeSet::new(), None);
        for node in &self.nodes {
            let address = addresses.get(&node.name).copied();
            if matches!(
                situation.state_of(address),
                PeerHealth::Responds | PeerHealth::Unknown
            ) {
                serving.insert(node.provider.as_str());
            } else if address.is_some_and(|it| situation.draining.contains(&it)) {
                draining = Some(node.provider.as_str());
            }
        }
        Policies {
            normal: Some(self.policy(&serving, None)),
            draining: draining.map(|it| self.policy(&serving, Some(it))),
        }
    }

    fn policy(&self, serving: &BTreeSet<&str>, draining: Option<&str>) -> Policy {
        let providers = HintNames::by_provider(&self.nodes).into_iter();
        let shares = self
            .caller_shares
            .iter()
            .map(|(it, share)| (it.as_str(), *share));
        let is_excluded = |it: &str| !serving.contains(it) && draining != Some(it);
        let shares = shares_without(&shares.collect(), is_excluded).into_iter();
        Policy {
            providers: providers
                .map(|(it, names)| (it.to_owned(), names))
                .collect(),
            shares: shares.map(|(it, share)| (it.to_owned(), share)).collect(),
            draining: draining.map(str::to_owned),
            ..Policy::default()
        }
    }
}
