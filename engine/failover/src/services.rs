//! Which pods of lost and avoided nodes leave a Service.

use crate::PeerHealth::{self, Answers, Avoided, Gone, Lost, Unknown};
use std::collections::BTreeSet;

/// A pod behind a Service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ServiceEndpoint<P> {
    /// The pod.
    pub pod: P,
    /// Kubernetes considers it ready, whether or not a witness has withdrawn it.
    pub ready: bool,
    /// The state of its node.
    pub node: PeerHealth,
    /// A witness has withdrawn it because its node was lost.
    pub was_lost: bool,
}

/// The pods of one Service that should get no traffic, whether they are ready or not.
///
/// A pod stays if the Service would have no ready pod on a better node. A late ping changes nothing: it neither
/// withdraws a pod nor brings one back.
pub fn pods_to_withdraw<P: Ord + Copy>(endpoints: &[ServiceEndpoint<P>]) -> BTreeSet<P> {
    let serves = |states: &[PeerHealth]| {
        let mut ready = endpoints.iter().filter(|it| it.ready);
        ready.any(|it| states.contains(&it.node) && !(it.was_lost && it.node == Unknown))
    };
    let (spares_lost, spares_avoided) = (serves(&[Answers, Avoided]), serves(&[Answers, Unknown]));
    let withdrawn = endpoints.iter().filter(|it| match it.node {
        Answers => false,
        Avoided => spares_avoided,
        Unknown | Lost | Gone if it.was_lost => spares_lost || spares_avoided,
        Unknown => false,
        Lost | Gone => spares_lost,
    });
    withdrawn.map(|it| it.pod).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A pod with a capital letter was withdrawn as lost.
    fn withdrawn(service: &[(char, bool, PeerHealth)]) -> String {
        let endpoint = |&(pod, ready, node): &(char, _, _)| ServiceEndpoint {
            pod,
            ready,
            node,
            was_lost: pod.is_uppercase(),
        };
        let endpoints: Vec<_> = service.iter().map(endpoint).collect();
        pods_to_withdraw(&endpoints).into_iter().collect()
    }

    #[test]
    fn only_pods_of_lost_nodes_are_withdrawn() {
        let service = [
            ('a', true, Lost),
            ('b', false, Gone),
            ('c', true, Unknown),
            ('d', true, Answers),
        ];
        assert_eq!(withdrawn(&service), "ab");
    }

    #[test]
    fn an_avoided_pod_is_better_than_a_lost_one_or_none() {
        for (other, expected) in [
            (('b', true, Answers), "a"),
            (('b', true, Unknown), "a"),
            (('b', false, Answers), ""),
            (('b', true, Avoided), ""),
            (('b', true, Lost), "b"),
            (('B', true, Unknown), "B"),
        ] {
            let service = [('a', true, Avoided), other];
            assert_eq!(withdrawn(&service), expected, "{other:?}");
        }
    }

    #[test]
    fn no_service_is_emptied() {
        for other in [
            ('b', true, Lost),
            ('b', true, Unknown),
            ('b', false, Answers),
        ] {
            assert_eq!(withdrawn(&[('a', true, Gone), other]), "", "{other:?}");
        }
        assert_eq!(withdrawn(&[('A', true, Unknown), ('B', true, Gone)]), "");
    }

    #[test]
    fn a_lost_pod_returns_when_its_node_answers_and_not_after_a_late_ping() {
        for (own, other, expected) in [
            (Unknown, Answers, "A"),
            (Gone, Unknown, "A"),
            (Answers, Answers, ""),
        ] {
            let service = [('A', true, own), ('b', true, other)];
            assert_eq!(withdrawn(&service), expected, "{own:?} {other:?}");
        }
    }
}
