//! Remembers which routes to private machines have worked, and orders the routes for the next login.

use crate::destination::MachineRoute;
use quorate_model::jump_nodes::RouteKind;
use quorate_model::resource::ResourceId;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// A jump node that has not accepted a login within this time may be lost.
pub(super) const JUMP_NODE_HEAD_START: Duration = Duration::from_secs(2);

/// How long a working route or a failing jump node is remembered. After that, the default order applies again.
const RETENTION: Duration = Duration::from_secs(600);

/// How many routes of each kind one login tries. If they fail, the next login starts with other jump nodes.
const ROUTES_PER_KIND: usize = 2;

#[derive(Default)]
pub(super) struct RouteHistory(Mutex<Records>);

#[derive(Default)]
struct Records {
    /// The route on which each private machine was reached, and since when.
    working: BTreeMap<ResourceId, (MachineRoute, Instant)>,
    /// Jump nodes that have not been usable since this time.
    failing: BTreeMap<ResourceId, Instant>,
}

impl RouteHistory {
    fn records(&self) -> MutexGuard<'_, Records> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a jump node as failing. Call this before each login, because a login that hangs is cancelled before its
    /// failure can be recorded.
    pub(super) fn mark_failing(&self, jump_node: &ResourceId) {
        let mut records = self.records();
        records
            .failing
            .retain(|_, since| since.elapsed() < RETENTION);
        let since = records.failing.entry(jump_node.clone());
        since.or_insert_with(Instant::now);
    }

    pub(super) fn mark_healthy(&self, jump_node: &ResourceId) {
        self.records().failing.remove(jump_node);
    }

    /// Returns whether a route has a jump node that has not accepted its last login yet.
    pub(super) fn awaits_jump_node(&self, route: &MachineRoute) -> bool {
        let jump_node = route.jump_node.as_ref();
        jump_node.is_some_and(|it| self.records().failing.contains_key(&it.machine))
    }

    pub(super) fn remember(&self, machine: &ResourceId, route: &MachineRoute) {
        let working = &mut self.records().working;
        working.retain(|id, (stored, since)| {
            since.elapsed() < RETENTION && (id != machine || stored == route)
        });
        let entry = working.entry(machine.clone());
        entry.or_insert_with(|| (route.clone(), Instant::now()));
    }

    /// Returns the routes to try. The route that last worked comes first; failing jump nodes follow the other jump
    /// nodes.
    pub(super) fn select(
        &self,
        machine: &ResourceId,
        mut routes: Vec<MachineRoute>,
    ) -> Vec<MachineRoute> {
        let records = self.records();
        let working = records.working.get(machine);
        let working = working.filter(|(_, since)| since.elapsed() < RETENTION);
        routes.sort_by_cached_key(|route| {
            let jump_node = route.jump_node.as_ref();
            let since = jump_node.and_then(|it| records.failing.get(&it.machine));
            let is_failing =
                since.is_some_and(|it| (JUMP_NODE_HEAD_START..RETENTION).contains(&it.elapsed()));
            let is_working = !is_failing && working.is_some_and(|(it, _)| it == route);
            (!is_working, route.kind == RouteKind::Direct, is_failing)
        });
        let mut counts = BTreeMap::<RouteKind, usize>::new();
        routes.retain(|route| {
            let count = counts.entry(route.kind).or_default();
            *count += 1;
            *count <= ROUTES_PER_KIND
        });
        routes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::destination::{JumpNode, SshDestination, SshIdentity};
    use std::net::Ipv4Addr;

    fn id(pool: &str) -> ResourceId {
        ResourceId::new(format!("shop/{pool}/1"))
    }

    fn route(kind: RouteKind, pool: Option<&str>) -> MachineRoute {
        let jump_node = pool.map(|pool| JumpNode {
            machine: id(pool),
            destination: SshDestination {
                address: "192.0.2.1".to_owned(),
                port: None,
                user: None,
                key: SshIdentity::Agent,
            },
        });
        let address = Ipv4Addr::new(10, 0, 0, 2);
        MachineRoute {
            kind,
            jump_node,
            address,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn working_route_comes_first_and_failing_jump_nodes_last_for_a_while() {
        let mut routes = vec![route(RouteKind::PrivateNetwork, Some("near"))];
        routes.extend(["a", "b", "c"].map(|it| route(RouteKind::Mesh, Some(it))));
        routes.push(route(RouteKind::Direct, None));
        let history = RouteHistory::default();
        let order = || {
            let selected = history.select(&id("w"), routes.clone());
            let jump_nodes = selected.iter().map(|it| it.jump_node.as_ref());
            let pools = jump_nodes.map(|it| it.map_or("direct", |it| it.machine.pool()));
            pools.collect::<Vec<_>>().join(" ")
        };
        history.mark_failing(&id("near"));
        history.mark_failing(&id("a"));
        assert_eq!(order(), "near a b direct");
        tokio::time::advance(JUMP_NODE_HEAD_START).await;
        assert_eq!(order(), "b c near direct");
        history.remember(&id("w"), &routes[4]);
        history.mark_healthy(&id("a"));
        assert_eq!(order(), "direct a b near");
        tokio::time::advance(RETENTION).await;
        assert_eq!(order(), "near a b direct");
    }
}
