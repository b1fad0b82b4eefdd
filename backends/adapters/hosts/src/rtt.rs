//! Measures round trips over the mesh from one machine.
//!
//! Returns all samples and does not summarise them.

use crate::job::JobRunner;
use crate::{MachineAdapter, MachineJob};
use quorate_manifest::time::Span;
use quorate_model::call::ApiError;
use quorate_model::resource::ResourceId;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

const RTT: &str = include_str!("../scripts/rtt.sh");

/// How many addresses one machine measures at the same time.
const CONCURRENCY: u32 = 16;
/// The longest interval between two samples.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(200);
/// Extra time for the login and the last replies.
const MARGIN: Duration = Duration::from_secs(60);

impl<R: JobRunner> MachineAdapter<R> {
    /// Measures the round-trip times from `machine` to each of `peers`. Lost packets give no sample.
    ///
    /// # Errors
    /// If the machine does not respond, or has no program to measure with.
    pub async fn round_trips(
        &self,
        machine: &ResourceId,
        peers: &[Ipv4Addr],
        samples: u32,
        addresses: &[(ResourceId, Ipv4Addr)],
    ) -> Result<BTreeMap<Ipv4Addr, Vec<Span>>, ApiError> {
        let remote = self.machine(machine, addresses)?;
        let targets: Vec<_> = peers.iter().map(ToString::to_string).collect();
        let rounds = (peers.len() as u32).div_ceil(CONCURRENCY);
        let limit = SAMPLE_INTERVAL * samples * rounds + MARGIN;
        let job = MachineJob::reading("measure round-trip times", &[RTT], limit)
            .with("Q_PEERS", targets.join(" "))
            .with("Q_SAMPLES", samples.to_string())
            .with("Q_AT_ONCE", CONCURRENCY.to_string());
        let output = remote.run(job).await?.stdout;
        Ok(output.lines().filter_map(parse_samples).collect())
    }
}

/// Reads a line such as `10.88.0.2 0.412 0.390`.
fn parse_samples(text: &str) -> Option<(Ipv4Addr, Vec<Span>)> {
    let mut words = text.split_whitespace();
    let peer = words.next()?.parse().ok()?;
    let span = |ms: &str| {
        let ms: f64 = ms.parse().ok()?;
        (ms > 0.0 && ms < 3_600_000.0).then(|| Span::from_us((ms * 1_000.0).round() as u64))
    };
    Some((peer, words.filter_map(span).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs the script on this computer, where all loopback addresses reply.
    fn output(peers: &str, samples: u32) -> String {
        let job = MachineJob::reading("measure", &[RTT], MARGIN)
            .with("Q_PEERS", peers.to_owned())
            .with("Q_SAMPLES", samples.to_string())
            .with("Q_AT_ONCE", "2".to_owned());
        let output = std::process::Command::new("sh")
            .args(["-c", &job.text()])
            .output()
            .unwrap();
        let why = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{why}");
        String::from_utf8(output.stdout).unwrap()
    }

    #[test]
    #[ignore = "needs ping"]
    fn rtt_script_reports_every_sample() {
        let has_ping = std::process::Command::new("ping")
            .arg("-V")
            .output()
            .is_ok();
        if !has_ping {
            quorate_testing::skip("apt-get install iputils-ping");
            return;
        }
        let output = output("127.0.0.1 127.0.0.2 127.0.0.3", 5);
        let found: BTreeMap<_, _> = output.lines().filter_map(parse_samples).collect();
        assert_eq!(found.len(), 3, "{output}");
        for (peer, samples) in found {
            assert_eq!(samples.len(), 5, "{peer}: {output}");
            assert!(samples.iter().all(|s| *s < Span::from_secs(1)), "{output}");
        }
    }

    #[test]
    fn parse_samples_ignores_invalid_times() {
        let us = Span::from_us;
        let two = Ipv4Addr::new(10, 88, 0, 2);
        let read = |text: &str| parse_samples(text);
        assert_eq!(
            read("10.88.0.2 0.412 12.5"),
            Some((two, vec![us(412), us(12_500)]))
        );
        assert_eq!(read("10.88.0.2 "), Some((two, vec![])));
        assert_eq!(
            read("10.88.0.2 0 -1 x nan inf 3"),
            Some((two, vec![us(3_000)]))
        );
        assert_eq!(read("note"), None);
    }
}
