//! Logs in to a private machine on the first of its routes that works.
//!
//! Each route gets a head start: if it has not connected after a short delay, the next route is tried concurrently.

use super::connection::{JumpHop, SshConnection};
use super::error::{forbids_forwarding, is_wrong_host_key};
use super::route_history::JUMP_NODE_HEAD_START;
use super::{SshRunner, SshTimeouts};
use crate::destination::{JumpNode, MachineRoute, SshDestination};
use crate::host_keys::AcceptedKeys;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use std::sync::Arc;
use tokio::time::{sleep, timeout};

enum RouteFailure {
    /// The machine has refused the login, or ssh fails on this computer. No other route would work.
    Final(ApiError),
    /// The host at the machine's private address has a different host key.
    WrongHostKey(ApiError),
    /// The route does not lead to the machine, for this reason.
    Unusable(String),
}

type RouteResult = Result<Arc<SshConnection>, RouteFailure>;

impl SshRunner {
    pub(super) async fn log_in_on_routes(
        &self,
        machine: &ResourceId,
        destination: &SshDestination,
        routes: Vec<MachineRoute>,
    ) -> Result<Arc<SshConnection>, ApiError> {
        let routes = self.history.select(machine, routes);
        let (mut untried, mut attempts) = (routes.iter(), FuturesUnordered::new());
        let (mut reasons, mut wrong_key) = (Vec::new(), None);
        loop {
            let next = untried.next();
            if let Some(route) = next {
                attempts.push(
                    async move { (route, self.try_route(machine, destination, route).await) },
                );
            }
            let finished = tokio::select! {
                finished = attempts.next() => finished,
                () = self.head_start(next) => continue,
            };
            match finished {
                Some((route, Ok(connection))) => {
                    tracing::debug!(%machine, %route, "ssh route");
                    self.history.remember(machine, route);
                    return Ok(connection);
                }
                Some((_, Err(RouteFailure::Final(error)))) => return Err(error),
                Some((_, Err(RouteFailure::WrongHostKey(error)))) => wrong_key = Some(error),
                Some((route, Err(RouteFailure::Unusable(why)))) => {
                    reasons.push(format!("{route}: {why}"))
                }
                None => break,
            }
        }
        if routes.iter().all(|it| it.jump_node.is_none()) {
            reasons.push(
                "it has no jump node yet: it needs a machine with a public address in its network, or a VPN"
                    .to_owned(),
            );
        }
        Err(wrong_key.unwrap_or_else(|| {
            let reasons = reasons.join("; ");
            let message = format!(
                "{machine} ({destination}): no route to this private machine works: {reasons}"
            );
            ApiError::new(ErrorClass::Retryable, message)
        }))
    }

    /// Waits until it is time to try the next route.
    async fn head_start(&self, route: Option<&MachineRoute>) {
        let Some(route) = route else {
            return std::future::pending().await;
        };
        sleep(JUMP_NODE_HEAD_START).await;
        // Many logins at once are slow on a busy computer, and additional attempts would make them slower.
        if !self.history.awaits_jump_node(route) {
            sleep(self.timeouts.connect * 2 / 5).await;
        }
    }

    async fn try_route(
        &self,
        machine: &ResourceId,
        destination: &SshDestination,
        route: &MachineRoute,
    ) -> RouteResult {
        let Some(jump_node) = &route.jump_node else {
            return self.try_directly(machine, destination).await;
        };
        let connecting = timeout(self.timeouts.connect * 2, self.jump_connection(jump_node));
        let connection = match connecting.await {
            Ok(connection) => connection.map_err(|error| RouteFailure::Unusable(error.detail))?,
            Err(_) => {
                return Err(RouteFailure::Unusable(
                    "the jump node does not respond".to_owned(),
                ));
            }
        };
        let hop = JumpHop {
            connection: Arc::clone(&connection),
            address: route.address,
        };
        let login = self.log_in(machine, destination, self.timeouts, Some(hop));
        login.await.map_err(|failure| match &failure.cause {
            Some(cause) if is_wrong_host_key(cause) => RouteFailure::WrongHostKey(failure.error),
            Some(_) if failure.error.class == ErrorClass::Retryable => {
                let why = if forbids_forwarding(&connection.log()) {
                    self.history.mark_failing(&jump_node.machine);
                    "the jump node does not forward connections: set `AllowTcpForwarding yes` for its sshd"
                } else {
                    "the machine does not respond to the jump node"
                };
                RouteFailure::Unusable(why.to_owned())
            }
            Some(_) | None => RouteFailure::Final(failure.error),
        })
    }

    /// Logs in without a jump node. Any host in this computer's network may have the same private address, so only a
    /// known host key is accepted.
    async fn try_directly(
        &self,
        machine: &ResourceId,
        destination: &SshDestination,
    ) -> RouteResult {
        if AcceptedKeys::for_machine(&*self.pinned_keys, machine, destination) == AcceptedKeys::Any
        {
            let why = "not tried, because the machine has no pinned host key";
            return Err(RouteFailure::Unusable(why.to_owned()));
        }
        let login = self.log_in(machine, destination, self.timeouts, None);
        login.await.map_err(|failure| match &failure.cause {
            Some(cause) if is_wrong_host_key(cause) => {
                RouteFailure::Unusable("a host with another host key has this address".to_owned())
            }
            Some(_) if failure.error.class == ErrorClass::Retryable => {
                RouteFailure::Unusable(failure.error.detail)
            }
            Some(_) | None => RouteFailure::Final(failure.error),
        })
    }

    /// Returns the open connection to a jump node, or a new one.
    async fn jump_connection(&self, jump_node: &JumpNode) -> Result<Arc<SshConnection>, ApiError> {
        let JumpNode {
            machine,
            destination,
        } = jump_node;
        let slot = self.jump_connections.slot(machine);
        let mut slot = slot.lock().await;
        if let Some(connection) = slot.as_ref()
            && connection.leads_to(destination)
        {
            return Ok(Arc::clone(connection));
        }
        *slot = None;
        // Detect a dead jump node sooner: jobs behind it hang until this connection closes, and then use another route.
        let timeouts = SshTimeouts {
            keepalive: self.timeouts.keepalive / 5,
            ..self.timeouts
        };
        self.history.mark_failing(machine);
        let login = self.log_in(machine, destination, timeouts, None);
        let connection = login.await.map_err(|failure| failure.error)?;
        self.history.mark_healthy(machine);
        *slot = Some(Arc::clone(&connection));
        Ok(connection)
    }
}
