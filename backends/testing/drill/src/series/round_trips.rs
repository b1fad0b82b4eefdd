//! Measures round-trip times for the simulation that predicts a drill. The catalog has none for local machines.

use crate::targets::{DrillMachine, DrillTargets};
use quorate_chaos::scenario::RoundTrip;
use quorate_hosts::{MachineAdapter, MachineJob};
use quorate_manifest::time::Span;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// The measured round-trip times.
#[derive(Debug, Clone, Default)]
pub struct MeasuredRoundTrips {
    /// The times between each pair of providers, through the mesh.
    pub(super) between_providers: Vec<RoundTrip>,
    /// The time between this host and the entry points.
    pub(super) to_entry_points: Option<Span>,
    /// How long a successful request takes without faults.
    pub(super) request_latency: Option<Span>,
}

/// Measures all round-trip times. The simulation takes any missing ones from the catalog.
pub(super) async fn measure_round_trips(
    hosts: &MachineAdapter,
    targets: &DrillTargets,
    entry_points: &[SocketAddr],
) -> MeasuredRoundTrips {
    let mut representatives: BTreeMap<&str, &DrillMachine> = BTreeMap::new();
    for machine in &targets.machines {
        representatives.entry(&machine.provider).or_insert(machine);
    }
    let mut between_providers = Vec::new();
    for (provider_a, from) in &representatives {
        for (provider_b, to) in representatives.range(*provider_a..).skip(1) {
            if let Some(rtt) = ping(hosts, from, to).await {
                between_providers.push(RoundTrip {
                    between: [(*provider_a).to_owned(), (*provider_b).to_owned()],
                    rtt: quorate_manifest::units::Duration(rtt),
                });
            }
        }
    }
    MeasuredRoundTrips {
        between_providers,
        to_entry_points: connect_time(entry_points).await,
        request_latency: None,
    }
}

/// Returns the median of ten pings through the mesh.
async fn ping(hosts: &MachineAdapter, from: &DrillMachine, to: &DrillMachine) -> Option<Span> {
    let job = MachineJob {
        title: "measure a round trip",
        parts: vec!["has ping || fail 65 \"no ping\"\nping -n -c 10 -i 0.2 -W 1 \"$Q_TO\"\n"],
        arguments: Vec::new(),
        input: None,
        limit: Duration::from_secs(15),
        mutates: false,
    };
    let job = job.with("Q_TO", to.mesh.to_string());
    let output = hosts.run(&from.id, &[], job).await.ok()?;
    median(ping_times(&output.stdout))
}

/// Parses the round-trip times in the output of ping(8).
fn ping_times(text: &str) -> Vec<Span> {
    let parse_line = |line: &str| {
        let (_, rest) = line.split_once("time=")?;
        let ms: f64 = rest.split_whitespace().next()?.parse().ok()?;
        Some(Span::from_us((ms * 1_000.0) as u64))
    };
    text.lines().filter_map(parse_line).collect()
}

/// Returns the median time to connect to the entry points.
async fn connect_time(entry_points: &[SocketAddr]) -> Option<Span> {
    let mut times = Vec::new();
    for entry in entry_points.iter().cycle().take(entry_points.len() * 5) {
        let started = Instant::now();
        let limit = Duration::from_secs(1);
        let attempt = tokio::time::timeout(limit, tokio::net::TcpStream::connect(entry)).await;
        if matches!(attempt, Ok(Ok(_))) {
            times.push(Span::from_us(started.elapsed().as_micros() as u64));
        }
    }
    median(times)
}

fn median(mut times: Vec<Span>) -> Option<Span> {
    times.sort_unstable();
    times.get(times.len() / 2).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn median_of_ping_is_used() {
        let text = "PING 10.88.0.2 (10.88.0.2) 56(84) bytes of data.\n\
            64 bytes from 10.88.0.2: icmp_seq=1 ttl=64 time=4.80 ms\n\
            64 bytes from 10.88.0.2: icmp_seq=2 ttl=64 time=0.51 ms\n\
            64 bytes from 10.88.0.2: icmp_seq=3 ttl=64 time=0.62 ms\n\
            rtt min/avg/max/mdev = 0.510/1.976/4.800/1.9 ms\n";
        assert_eq!(median(ping_times(text)), Some(Span::from_us(620)));
        assert_eq!(median(ping_times("100% packet loss")), None);
    }
}
