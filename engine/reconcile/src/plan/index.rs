//! An observation indexed by id, because a plan looks up every resource and providers' lists are long.
//!
//! This module does not depend on the desired state.

use super::reasons::{BlockCause, BlockReason};
use quorate_model::call::{ApiError, NodeView, ProviderResource};
use quorate_model::observation::{HostAddresses, Observation, ProviderView};
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};

/// The resources that one provider lists, or its error.
type ProviderList<'a> = Result<BTreeMap<&'a ResourceId, &'a ProviderResource>, &'a ApiError>;

pub(super) struct ObservationIndex<'a> {
    providers: BTreeMap<&'a str, ProviderList<'a>>,
    nodes: BTreeMap<&'a ResourceId, &'a NodeView>,
    healthy: BTreeSet<&'a ResourceId>,
    pub(super) hosts: HostAddresses<'a>,
}

/// Returns the block reason for the resources of an unreachable provider.
pub(super) fn unreachable_provider(provider: &str, error: &ApiError) -> BlockReason {
    BlockReason {
        cause: BlockCause::UnreachableProvider(provider.to_owned()),
        message: format!(
            "the API of {provider} is unreachable ({}), so nothing is created or replaced there",
            error.detail
        ),
    }
}

impl<'a> ObservationIndex<'a> {
    pub(super) fn of(observed: &'a Observation) -> Self {
        let providers = observed.providers.iter();
        let providers = providers.map(|(name, list)| (name.as_str(), index_by_id(list)));
        let nodes = observed.cluster().map_or(&[][..], |it| &it.nodes);
        Self {
            providers: providers.collect(),
            // In reverse, so that the first of two entries for one machine wins.
            nodes: nodes
                .iter()
                .rev()
                .map(|node| (&node.machine, node))
                .collect(),
            healthy: observed.healthy_machines(),
            hosts: HostAddresses::of(&observed.history),
        }
    }

    /// Returns a provider's view of a resource. A provider that was not queried is assumed to have none of the
    /// cluster's resources.
    pub(super) fn provider_view(&self, provider: &str, id: &ResourceId) -> ProviderView<'a> {
        match self.providers.get(provider) {
            Some(Err(error)) => ProviderView::Unreachable(error),
            Some(Ok(list)) => list.get(id).map_or(ProviderView::Absent, |observed| {
                ProviderView::Listed(observed)
            }),
            None => ProviderView::Absent,
        }
    }

    /// Whether any provider lists a resource.
    pub(super) fn is_listed(&self, id: &ResourceId) -> bool {
        let mut lists = self.providers.values().flatten();
        lists.any(|list| list.contains_key(id))
    }

    /// Whether a provider lists a machine as the remains of an interrupted deletion.
    pub(super) fn is_partly_deleted(&self, id: &ResourceId) -> bool {
        let mut lists = self.providers.values().flatten();
        lists.any(|list| list.get(id).is_some_and(|machine| machine.partly_deleted))
    }

    /// Returns the Kubernetes node on a machine, if the cluster responded and has one.
    pub(super) fn node(&self, machine: &ResourceId) -> Option<&'a NodeView> {
        self.nodes.get(machine).copied()
    }

    /// Whether the cluster reports a ready node or a healthy etcd member on the machine.
    pub(super) fn is_healthy(&self, machine: &ResourceId) -> bool {
        self.healthy.contains(machine)
    }
}

fn index_by_id(list: &Result<Vec<ProviderResource>, ApiError>) -> ProviderList<'_> {
    let list = list.as_ref()?;
    // In reverse, so that the first of two entries with the same id wins.
    Ok(list
        .iter()
        .rev()
        .map(|observed| (&observed.id, observed))
        .collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{break_provider, provider_resource};
    use quorate_model::resource::Kind;

    fn machine(id: &str, provider_id: &str) -> ProviderResource {
        ProviderResource {
            provider_id: provider_id.to_owned(),
            ..provider_resource(ResourceId::new(id), Kind::Machine)
        }
    }

    #[test]
    fn provider_view_distinguishes_listed_absent_and_unreachable() {
        let mut observed = Observation::default();
        let list = vec![
            machine("shop/b/1", "b"),
            machine("shop/a/1", "first"),
            machine("shop/a/1", "second"),
        ];
        observed.providers.insert("htz".to_owned(), Ok(list));
        break_provider(&mut observed, "aws");
        let index = ObservationIndex::of(&observed);
        let view = |provider: &str, id: &str| index.provider_view(provider, &ResourceId::new(id));
        let copy = view("htz", "shop/a/1");
        assert!(
            matches!(copy, ProviderView::Listed(observed) if observed.provider_id == "first"),
            "{copy:?}"
        );
        assert_eq!(view("htz", "shop/c/1"), ProviderView::Absent);
        assert_eq!(view("gcp", "shop/b/1"), ProviderView::Absent);
        assert!(matches!(
            view("aws", "shop/b/1"),
            ProviderView::Unreachable(_)
        ));
    }
}
