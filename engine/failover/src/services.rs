//! Which pods of lost and avoided nodes leave their Services.

use crate::MachineState::{self, Answers, Avoided, Gone, Lost, Unknown};
use std::collections::BTreeSet;

/// A pod behind a Service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ServiceEndpoint<P> {
    /// The pod.
    pub pod: P,
    /// The Service sends traffic to it.
    pub ready: bool,
    /// The state of its node.
    pub node: MachineState,
}

/// The pods that should get no traffic, whether they are still ready or not.
///
/// A pod is ready for all of its Services or for none. So it stays if one of them would have no ready pod on a node
/// that answers. That also leaves the primary of a database to its operator, if a Service leads only to it.
pub fn pods_to_withdraw<P: Ord>(
    services: impl IntoIterator<Item = Vec<ServiceEndpoint<P>>>,
) -> BTreeSet<P> {
    let (mut withdrawn, mut kept) = (BTreeSet::new(), BTreeSet::new());
    for endpoints in services {
        let serves = |states: [MachineState; 2]| {
            endpoints
                .iter()
                .any(|it| it.ready && states.contains(&it.node))
        };
        // One late ping must not bring avoided pods back.
        let (spares_lost, spares_avoided) =
            (serves([Answers, Avoided]), serves([Answers, Unknown]));
        for ServiceEndpoint { pod, node, .. } in endpoints {
            match node {
                Answers | Unknown => continue,
                Lost | Gone if spares_lost => withdrawn.insert(pod),
                Avoided if spares_avoided => withdrawn.insert(pod),
                Lost | Gone | Avoided => kept.insert(pod),
            };
        }
    }
    withdrawn.retain(|pod| !kept.contains(pod));
    withdrawn
}

#[cfg(test)]
mod tests {
    use super::*;

    fn withdrawn(services: &[&[(char, bool, MachineState)]]) -> String {
        let endpoint = |&(pod, ready, node): &(_, _, _)| ServiceEndpoint { pod, ready, node };
        let services = services.iter().map(|it| it.iter().map(endpoint).collect());
        pods_to_withdraw(services).into_iter().collect()
    }

    #[test]
    fn only_pods_of_lost_nodes_are_withdrawn() {
        let service = [
            ('a', true, Lost),
            ('b', false, Gone),
            ('c', true, Unknown),
            ('d', true, Answers),
        ];
        assert_eq!(withdrawn(&[&service]), "ab");
    }

    #[test]
    fn an_avoided_pod_is_better_than_a_lost_one_or_none() {
        for (other, expected) in [
            (('b', true, Answers), "a"),
            (('b', true, Unknown), "a"),
            (('b', false, Answers), ""),
            (('b', true, Avoided), ""),
            (('b', true, Lost), "b"),
        ] {
            assert_eq!(
                withdrawn(&[&[('a', true, Avoided), other]]),
                expected,
                "{other:?}"
            );
        }
    }

    #[test]
    fn no_service_is_emptied() {
        for other in [
            ('b', true, Lost),
            ('b', true, Unknown),
            ('b', false, Answers),
        ] {
            assert_eq!(withdrawn(&[&[('a', true, Gone), other]]), "", "{other:?}");
        }
    }

    #[test]
    fn the_only_pod_of_one_service_stays_in_all() {
        let all = [('a', true, Lost), ('b', true, Lost), ('c', true, Answers)];
        assert_eq!(withdrawn(&[&all, &all[..1]]), "b");
        assert_eq!(withdrawn(&[&all[..1], &all]), "b");
    }
}
