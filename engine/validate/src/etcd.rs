//! Validates etcd's version, and checks its timing against the round-trip times between members.
//!
//! `EtcdTiming` calculates the values that the manifest leaves unset. The rules here report the result, and check the
//! values that the manifest sets.

mod snapshots;

use super::view::ManifestView;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Domain, EtcdSettings, Kubernetes};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_model::etcd_version::{AddRule, EtcdVersion};
use quorate_model::timing::{
    ELECTION_MAX, EtcdTiming, HEARTBEATS_PER_ELECTION, ROUND_TRIPS_PER_ELECTION, timing_for,
};

/// The newest minor version whose rules for membership changes are known.
const NEWEST_KNOWN_VERSION: (u16, u16) = (3, 7);
/// OpenShift 4.20 requires a round-trip time below this between etcd peers.
const ADVISED_RTT_MAX: Span = Span::from_ms(50);

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let path = view.spec_path("kubernetes").field("etcd");
    let Some(kubernetes) = &view.spec.kubernetes else {
        return;
    };
    check_version(view, kubernetes, &path, found);
    check_timing(view, &kubernetes.etcd, &path, found);
    snapshots::validate(&kubernetes.etcd, &path, found);
}

fn check_timing(
    view: ManifestView<'_>,
    etcd: &EtcdSettings,
    path: &Path,
    found: &mut Vec<Finding>,
) {
    let is_whole_ms = |duration: Option<Duration>| {
        duration.is_none_or(|duration| duration.0.0 > 0 && duration.0.0.is_multiple_of(1_000_000))
    };
    if !is_whole_ms(etcd.heartbeat) || !is_whole_ms(etcd.election) {
        let message = "etcd needs whole milliseconds, at least 1";
        found.push(
            Finding::error("etcd-timing-not-whole", path, message)
                .fix("write times like `100ms` and `1s`"),
        );
        return;
    }
    let timing = EtcdTiming::of(view.manifest);
    check_limits(&timing, path, found);
    check_round_trips(view, &timing, path, found);
}

/// Reports timing values with which etcd does not start.
fn check_limits(timing: &EtcdTiming, path: &Path, found: &mut Vec<Finding>) {
    let (heartbeat, election) = (timing.heartbeat, timing.election);
    if election < heartbeat.times(HEARTBEATS_PER_ELECTION) {
        let message = format!(
            "an election timeout of {election} is less than five heartbeats of {heartbeat}"
        );
        let fix = if heartbeat.times(ROUND_TRIPS_PER_ELECTION) <= ELECTION_MAX {
            format!(
                "set election to {}",
                quoted_duration(heartbeat.times(ROUND_TRIPS_PER_ELECTION))
            )
        } else {
            "remove both: Quorate calculates them from the round-trip times".to_owned()
        };
        found.push(
            Finding::error("etcd-election-ratio", path, message)
                .why("etcd does not start with these values")
                .fix(fix),
        );
    }
    if election > ELECTION_MAX {
        let message = format!("an election timeout of {election} is more than etcd allows");
        found.push(
            Finding::error("etcd-election-too-long", &path.field("election"), message)
                .why("etcd does not start with more than 50 s")
                .fix(
                    "remove it: Quorate calculates it from the round-trip times between etcd \
                     members",
                ),
        );
    }
}

/// Checks the timing values against the round-trip times between members.
fn check_round_trips(
    view: ManifestView<'_>,
    timing: &EtcdTiming,
    path: &Path,
    found: &mut Vec<Finding>,
) {
    let (heartbeat, election) = (timing.heartbeat, timing.election);
    let Some(farthest) = &timing.farthest else {
        return;
    };
    let rtt = farthest.rtt;
    let between = format!(
        "between {} and {}",
        farthest.between[0], farthest.between[1]
    );
    let (advised_heartbeat, advised_election) = timing_for(rtt);
    if timing.is_automatic && !timing.is_default() {
        found.push(
            Finding::note("etcd-timing-solved", path, timing.reason())
                .why(
                    "etcd recommends a heartbeat of 0.5 to 1.5 times the round-trip time, and an \
                     election timeout of at least ten round trips and ten heartbeats; its \
                     defaults of 100 ms and 1 s are too short here",
                )
                .fix(
                    "no change is needed; set heartbeat and election only if you need fixed values",
                ),
        );
    }
    if heartbeat.times(2) < rtt {
        let message = format!(
            "a heartbeat of {heartbeat} is too short for a round-trip time of {rtt} {between}"
        );
        found.push(
            Finding::warning("etcd-heartbeat-below-rtt", path, message)
                .why(
                    "etcd recommends 0.5 to 1.5 times the round-trip time, because more frequent \
                     heartbeats queue up",
                )
                .fix(format!(
                    "set heartbeat to {}, or remove it",
                    quoted_duration(advised_heartbeat)
                )),
        );
    }
    if election < rtt.times(ROUND_TRIPS_PER_ELECTION) {
        let message = format!(
            "an election timeout of {election} is too short for a round-trip time of {rtt} \
             {between}"
        );
        found.push(
            Finding::warning("etcd-election-below-rtt", path, message)
                .why("below ten round trips, jitter alone can cause an election")
                .fix(format!(
                    "set heartbeat to {} and election to {}, or remove both",
                    quoted_duration(advised_heartbeat),
                    quoted_duration(advised_election)
                )),
        );
    }
    if rtt > ADVISED_RTT_MAX {
        let message = format!("the round-trip time {between} is {rtt}");
        let path = view.spec_path("nodePools");
        found.push(
            Finding::note("etcd-members-far-apart", &path, message)
                .why("each write waits for a majority, so every API call becomes that much slower")
                .fix("choose regions on one continent, within about 50 ms of each other"),
        );
    }
}

fn quoted_duration(span: Span) -> String {
    format!("`{}`", Duration(span))
}

fn check_version(
    view: ManifestView<'_>,
    kubernetes: &Kubernetes,
    path: &Path,
    found: &mut Vec<Finding>,
) {
    let Some(version) = &kubernetes.etcd.version else {
        return;
    };
    let path = path.field("version");
    let Ok(parsed) = version.parse::<EtcdVersion>() else {
        let message = format!("`{version}` is not a released version of etcd");
        found.push(Finding::error("etcd-version-form", &path, message).fix(
            "write three numbers, like `3.6.11`, or remove it to use kubeadm's default \
                     version",
        ));
        return;
    };
    let oldest = kubernetes.minor().and_then(EtcdVersion::oldest_supported);
    if let Some(oldest) = oldest.filter(|oldest| parsed < *oldest) {
        let message = format!(
            "etcd {version} does not work with Kubernetes {}",
            kubernetes.version
        );
        found.push(
            Finding::error("etcd-version-too-old", &path, message)
                .why("kubeadm starts and checks etcd with options that only later versions have")
                .fix(format!(
                    "use {oldest} or later, or remove it to use kubeadm's default version"
                )),
        );
    } else if (parsed.major, parsed.minor) > NEWEST_KNOWN_VERSION
        || (parsed.major, parsed.minor) < (3, 4)
    {
        let message = format!("etcd {version} is not known");
        found.push(
            Finding::warning("etcd-version-unsupported", &path, message)
                .why(
                    "Quorate does not know this version's rules for membership changes, so it \
                     cannot check them",
                )
                .fix("use 3.5, 3.6 or 3.7, or remove it to use kubeadm's default version"),
        );
    } else if (parsed.major, parsed.minor) < (3, 5) {
        let message = format!("etcd {version} no longer gets fixes");
        found.push(
            Finding::warning("etcd-version-unsupported", &path, message)
                .why("the etcd project maintains 3.5 and later")
                .fix("use 3.5 or later, or remove it to use kubeadm's default version"),
        );
    } else if parsed.strict_add_rule() == AddRule::EveryVoter && view.must_survive(Domain::Node) {
        let message = format!("etcd {version} adds a member only while all others are healthy");
        found.push(
            Finding::note("etcd-adds-only-when-whole", &path, message)
                .why("a failed etcd member must be removed before a new one can join")
                .fix("use 3.6.11 or later"),
        );
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case, shipped_manifest};
    use quorate_manifest::manifest::{Distance, Place, ProviderKind};
    use quorate_manifest::time::Span;
    use quorate_manifest::units::Duration;
    use serde_json::json;

    const ETCD: &str = "kubernetes/etcd";
    const AWS: &str = "nodePools/1/region";

    fn timing(heartbeat: &str, election: &str) -> serde_json::Value {
        json!({"heartbeat": heartbeat, "election": election})
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        let all = version_and_timing().into_iter();
        all.chain(super::snapshots::tests::cases()).collect()
    }

    fn version_and_timing() -> Vec<RuleCase> {
        let version = |code, version: &str| case(code, ETCD, json!({"version": version}));
        vec![
            case("etcd-timing-not-whole", ETCD, timing("0s", "1s")),
            case("etcd-timing-not-whole", ETCD, timing("1500us", "1s")),
            case("etcd-election-ratio", ETCD, timing("200ms", "999ms")),
            case("etcd-election-too-long", ETCD, timing("1s", "50001ms")),
            case("etcd-heartbeat-below-rtt", ETCD, timing("1ms", "1s")),
            case("etcd-election-below-rtt", ETCD, timing("10ms", "60ms")),
            case("etcd-election-below-rtt", AWS, "us-west-2")
                .and_set(ETCD, timing("100ms", "1s"))
                .with("etcd-members-far-apart"),
            case("etcd-timing-solved", AWS, "us-west-2").with("etcd-members-far-apart"),
            case("etcd-timing-solved", AWS, "ap-southeast-2").with("etcd-members-far-apart"),
            case("etcd-members-far-apart", AWS, "us-east-1")
                .and_set(ETCD, timing("150ms", "1500ms")),
            version("etcd-version-form", "3.6"),
            version("etcd-version-too-old", "3.5.10").with_error(),
            version("etcd-version-too-old", "3.5.30")
                .and_set("kubernetes/version", "1.36.1")
                .with_error(),
            version("etcd-version-unsupported", "3.4.30")
                .and_set("kubernetes/version", "1.30.1")
                .with("kubernetes-version-unsupported")
                .with("cluster-dns-on-one-node"),
            version("etcd-version-unsupported", "4.0.0"),
            version("etcd-adds-only-when-whole", "3.6.10"),
        ]
    }

    #[test]
    fn etcd_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn etcd_settings_accept_their_bounds() {
        assert_codes(vec![
            RuleCase::clean(ETCD, timing("200ms", "1s")),
            RuleCase::clean(ETCD, timing("10s", "50s")),
            RuleCase::clean(ETCD, json!({"version": "v3.6.11"})),
            RuleCase::clean(ETCD, json!({"version": "3.7.0"})),
            RuleCase::clean(ETCD, json!({"heartbeat": "150ms"})),
            RuleCase::clean(ETCD, json!({"election": "400ms"})),
        ]);
    }

    /// Following the advice must not cause another warning.
    #[test]
    fn advised_timing_is_enough_for_the_round_trip() {
        let mut manifest = shipped_manifest("three-clouds.yaml");
        let place = |pool: usize, kind| Place {
            kind,
            region: manifest.spec.node_pools[pool]
                .region
                .clone()
                .expect("given"),
        };
        let distance = Distance {
            between: [place(0, ProviderKind::Hetzner), place(1, ProviderKind::Aws)],
            rtt: Duration(Span::from_us(100_400)),
            jitter: None,
            statistic: String::new(),
            date: String::new(),
            source: String::new(),
        };
        manifest.spec.distances.push(distance);
        let etcd = &mut manifest.spec.kubernetes.as_mut().expect("given").etcd;
        etcd.heartbeat = Some(Duration(Span::from_ms(10)));
        etcd.election = Some(Duration(Span::from_ms(1_000)));
        let found = crate::validate(&manifest);
        let finding = found.iter().find(|f| f.code == "etcd-election-below-rtt");
        assert_eq!(
            finding.expect("it is too short").fix,
            "set heartbeat to `150ms` and election to `1500ms`, or remove both"
        );
    }
}
