//! Decides which pods of lost and avoided nodes are removed from a Service's endpoints.

use crate::PeerHealth::{self, Avoided, Gone, Lost, Responds, Unknown};
use std::collections::BTreeSet;

/// A pod behind a Service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ServiceEndpoint<P> {
    /// The pod.
    pub pod: P,
    /// Whether Kubernetes considers the pod ready, even if a witness has removed it from the endpoints.
    pub ready: bool,
    /// The state of the pod's node.
    pub node: PeerHealth,
    /// Whether a witness has removed the pod from the endpoints because its node was lost.
    pub was_lost: bool,
}

/// Returns the pods of one Service that should get no traffic, whether they are ready or not.
///
/// A pod stays if the Service has no ready pod on a healthier node. A late ping changes nothing: it neither removes a
/// pod from the endpoints nor restores one.
pub fn endpoints_to_remove<P: Ord + Copy>(endpoints: &[ServiceEndpoint<P>]) -> BTreeSet<P> {
    let has_ready = |states: &[PeerHealth]| {
        let mut ready = endpoints.iter().filter(|it| it.ready);
        ready.any(|it| states.contains(&it.node) && !(it.was_lost && it.node == Unknown))
    };
    let (can_remove_lost, can_remove_avoided) = (
        has_ready(&[Responds, Avoided]),
        has_ready(&[Responds, Unknown]),
    );
    let removed = endpoints.iter().filter(|it| match it.node {
        Responds => false,
        Avoided => can_remove_avoided,
        Unknown | Lost | Gone if it.was_lost => can_remove_lost || can_remove_avoided,
        Unknown => false,
        Lost | Gone => can_remove_lost,
    });
    removed.map(|it| it.pod).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A pod with a capital letter has already been removed because its node was lost.
    fn removed(service: &[(char, bool, PeerHealth)]) -> String {
        let endpoint = |&(pod, ready, node): &(char, _, _)| ServiceEndpoint {
            pod,
            ready,
            node,
            was_lost: pod.is_uppercase(),
        };
        let endpoints: Vec<_> = service.iter().map(endpoint).collect();
        endpoints_to_remove(&endpoints).into_iter().collect()
    }

    #[test]
    fn only_pods_of_lost_nodes_are_removed() {
        let service = [
            ('a', true, Lost),
            ('b', false, Gone),
            ('c', true, Unknown),
            ('d', true, Responds),
        ];
        assert_eq!(removed(&service), "ab");
    }

    #[test]
    fn an_avoided_pod_is_better_than_a_lost_one_or_none() {
        for (other, expected) in [
            (('b', true, Responds), "a"),
            (('b', true, Unknown), "a"),
            (('b', false, Responds), ""),
            (('b', true, Avoided), ""),
            (('b', true, Lost), "b"),
            (('B', true, Unknown), "B"),
        ] {
            let service = [('a', true, Avoided), other];
            assert_eq!(removed(&service), expected, "{other:?}");
        }
    }

    #[test]
    fn no_service_is_emptied() {
        for other in [
            ('b', true, Lost),
            ('b', true, Unknown),
            ('b', false, Responds),
        ] {
            assert_eq!(removed(&[('a', true, Gone), other]), "", "{other:?}");
        }
        assert_eq!(removed(&[('A', true, Unknown), ('B', true, Gone)]), "");
    }

    #[test]
    fn a_lost_pod_returns_when_its_node_responds_and_not_after_a_late_ping() {
        for (own, other, expected) in [
            (Unknown, Responds, "A"),
            (Gone, Unknown, "A"),
            (Responds, Responds, ""),
        ] {
            let service = [('A', true, own), ('b', true, other)];
            assert_eq!(removed(&service), expected, "{own:?} {other:?}");
        }
    }
}
