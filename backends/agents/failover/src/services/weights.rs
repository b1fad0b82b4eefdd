//! The weights of a load balancer's backends. They keep new connections away from machines that failover is avoiding.
//!
//! HAProxy queries the weights on loopback, and ignores them while the agent does not respond.

use crate::system::{ErrorLog, StoredConfig};
use quorate_failover::{Avoidance, TICK_MS, bypasses_backend, returning_weight};
use quorate_hosts::WEIGHTS_ADDRESS;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader,
};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
const MAX_REQUEST_BYTES: u64 = 32;

#[derive(Debug, Clone, Default)]
pub(super) struct Weights {
    /// For each machine with a reduced weight, the milliseconds since its weight was last 0. The weight then rises
    /// gradually.
    reduced: BTreeMap<Ipv4Addr, u64>,
    /// Whether this load balancer itself is avoided.
    is_self_avoided: bool,
}

impl Weights {
    /// Returns the weight of a machine in percent.
    pub(super) fn percent_of(&self, machine: Ipv4Addr) -> u64 {
        self.reduced
            .get(&machine)
            .map_or(100, |it| returning_weight(*it))
    }

    pub(super) fn tick(
        &mut self,
        own: Ipv4Addr,
        providers: &BTreeMap<String, Vec<Ipv4Addr>>,
        avoidance: &Avoidance,
    ) {
        self.reduced.retain(|_, elapsed| {
            *elapsed += TICK_MS;
            returning_weight(*elapsed) < 100
        });
        let is_avoided = |it| avoidance.machines.contains_key(&it);
        let provider = avoidance.provider.as_ref().and_then(|it| providers.get(it));
        let is_at_provider = |it| provider.is_some_and(|machines| machines.contains(&it));
        let machines = providers.values().flatten().copied();
        let bypassed = machines.filter(|it| bypasses_backend(own, *it, is_avoided, is_at_provider));
        self.reduced.extend(bypassed.map(|it| (it, 0)));
        self.is_self_avoided = is_avoided(own);
    }
}

pub(super) async fn run_loop(
    config: &watch::Receiver<StoredConfig>,
    avoidance: &watch::Receiver<Avoidance>,
    weights: &watch::Sender<Weights>,
) -> Infallible {
    loop {
        weights.send_modify(|it| {
            let config = config.borrow();
            it.tick(
                config.settings.address,
                &config.duties.providers,
                &avoidance.borrow(),
            );
        });
        sleep(Duration::from_millis(TICK_MS)).await;
    }
}

pub(super) async fn serve(weights: watch::Receiver<Weights>) -> Infallible {
    let mut errors = ErrorLog::default();
    loop {
        let listener = TcpListener::bind(WEIGHTS_ADDRESS).await;
        if let Some(listener) = errors.check("listen for HAProxy", listener) {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(timeout(REQUEST_TIMEOUT, respond(stream, weights.clone())));
            }
        }
        sleep(REQUEST_TIMEOUT).await;
    }
}

async fn respond(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    weights: watch::Receiver<Weights>,
) -> io::Result<()> {
    let mut line = String::new();
    let mut request = BufReader::new((&mut stream).take(MAX_REQUEST_BYTES));
    request.read_line(&mut line).await?;
    let percent = match line.trim() {
        "self" if weights.borrow().is_self_avoided => 0,
        address => address
            .parse()
            .map_or(100, |it| weights.borrow().percent_of(it)),
    };
    stream.write_all(format!("{percent}%\n").as_bytes()).await
}

#[cfg(test)]
mod tests {
    use super::*;

    fn machine(number: u8) -> Ipv4Addr {
        Ipv4Addr::new(10, 88, 0, number)
    }

    /// Returns the weights that the agent on `own` reports for itself and two backends, `ticks` after `a` was avoided.
    async fn responses(own: u8, ticks: u32) -> String {
        let providers = [("a", [1, 2]), ("b", [3, 4])];
        let providers = providers
            .map(|(name, all)| (name.to_owned(), all.map(machine).to_vec()))
            .into();
        let avoidance = Avoidance {
            provider: Some("a".to_owned()),
            machines: [1, 2]
                .map(|it| (machine(it), quorate_failover::Symptom::Loss))
                .into(),
            ..Avoidance::default()
        };
        let (mut weights, mut text) = (Weights::default(), String::new());
        weights.tick(machine(own), &providers, &avoidance);
        for _ in 0..ticks {
            weights.tick(machine(own), &providers, &Avoidance::default());
        }
        for request in ["self\n", "10.88.0.2\n", "10.88.0.4\n"] {
            let (mut client, server) = tokio::io::duplex(64);
            client.write_all(request.as_bytes()).await.unwrap();
            respond(server, watch::channel(weights.clone()).1)
                .await
                .unwrap();
            client.read_to_string(&mut text).await.unwrap();
        }
        text
    }

    #[tokio::test]
    async fn avoided_backends_leave_at_once_and_return_gradually() {
        assert_eq!(responses(3, 0).await, "100%\n0%\n100%\n");
        assert_eq!(responses(3, 150).await, "100%\n50%\n100%\n");
        assert_eq!(responses(3, 300).await, "100%\n100%\n100%\n");
    }

    #[tokio::test]
    async fn a_load_balancer_at_the_avoided_provider_stays_with_its_nodes() {
        assert_eq!(responses(1, 0).await, "0%\n100%\n0%\n");
    }
}
