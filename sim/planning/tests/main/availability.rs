//! Availability of whole designs, compared with direct calculations.

use crate::common::{THREE_CLOUDS, assert_contains, design_of, parse_manifest};
use crate::tables::{data, incident, with_assumption};
use quorate_manifest::manifest::Manifest;
use quorate_model::domains::DomainKind;
use quorate_pages::PageTable;
use quorate_planning::availability::{
    Availability, AvailabilityOptions, AvailabilitySubject, SubjectKind, availability,
    failure_events,
};
use quorate_planning::data::PlanningData;
use quorate_planning::design::Design;
use quorate_planning::reliability::{FailureEventId, FailureFormula, YEAR_MINUTES};
use serde_json::json;

fn design(change: impl FnOnce(&mut Manifest)) -> Design {
    let mut manifest = parse_manifest(THREE_CLOUDS);
    change(&mut manifest);
    design_of(manifest)
}

pub(crate) fn few_samples() -> AvailabilityOptions {
    AvailabilityOptions {
        samples: 200,
        outages: 200,
        ..AvailabilityOptions::default()
    }
}

/// The options for the exact results alone.
pub(crate) fn no_samples() -> AvailabilityOptions {
    AvailabilityOptions {
        samples: 0,
        outages: 0,
        sensitivity: false,
        ..AvailabilityOptions::default()
    }
}

/// The availability of the unchanged example cluster.
fn example_with(data: &PlanningData) -> Availability {
    availability(&design(|_| ()), data, &few_samples())
}

pub(crate) fn subject<'a>(
    all: &'a Availability,
    kind: SubjectKind,
    name: &str,
) -> &'a AvailabilitySubject {
    let found = all
        .subjects
        .iter()
        .find(|s| s.kind == kind && s.name == name);
    found.unwrap_or_else(|| panic!("{kind:?} {name} is asked about"))
}

fn quorum(all: &Availability) -> &AvailabilitySubject {
    subject(all, SubjectKind::Quorum, "etcd quorum")
}

/// Returns data in which only providers, sites and nodes fail, with these unavailabilities.
pub(crate) fn only_failures(provider: f64, node: f64) -> PlanningData {
    let rate = |q: f64, minutes: f64| q / (1.0 - q) * YEAR_MINUTES / minutes;
    let rows = [
        ("zone.outages", 0.0),
        ("region.outages", 0.0),
        ("region.loss", 0.0),
        ("group.outages", 0.0),
        ("dns.outages", 0.0),
        ("outage.headline", 1.0),
        ("provider.physical", 0.0),
        ("outage.logical.median", 100.0),
        ("outage.logical.sigma", 0.0),
        ("provider.outages", rate(provider, 100.0)),
        ("site.outage", 100.0),
        ("site.outages", rate(provider, 100.0)),
        ("node.outage", 50.0),
        ("node.failures", rate(node, 50.0)),
    ];
    let mut tables = rows.into_iter().fold(data(), |data, (key, value)| {
        with_assumption(data, key, value)
    });
    let keys = rows.map(|row| row.0);
    for row in &mut tables.assumptions {
        if !keys.contains(&row.key.as_str()) {
            (row.low, row.high) = (row.value, row.value);
        }
    }
    tables
}

#[test]
fn availability_has_every_subject() {
    let found = example_with(&data());
    let names: Vec<String> = found
        .subjects
        .iter()
        .map(|subject| format!("{:?} {}", subject.kind, subject.name))
        .collect();
    let expected = [
        "Quorum etcd quorum",
        "Api Kubernetes API",
        "Ingress web/https",
        "Workload web",
        "Workload orders",
        "Volume orders",
    ];
    assert_eq!(names, expected);
    for subject in &found.subjects {
        let shares: f64 = subject.causes.iter().map(|cause| cause.share).sum();
        let rest = subject.rest.expect("few cut sets");
        assert!(
            (shares + rest - 1.0).abs() < 1e-9,
            "{}: {shares} {rest}",
            subject.name
        );
        let range = subject.range.expect("it is exact");
        assert!(range.p5 < range.p50 && range.p50 < range.p95);
        assert!(subject.unavailability > 0.0 && subject.unavailability < 0.01);
    }
}

#[test]
fn unavailability_equals_hand_calculation() {
    let (p, n) = (5e-4, 1e-3);
    let found = example_with(&only_failures(p, n));
    // Three members at three providers, with availabilities of 0.9995 and 0.999.
    assert_eq!(format!("{:.2}", quorum(&found).minutes_per_year), "3.54");
    // There is one member and one load balancer at each of htz, aws and gcp. The API needs a majority of members and
    // one load balancer. The loop enumerates all states of the providers.
    let mut down = 0.0;
    for state in 0..64_u32 {
        let bit = |at: u32| state >> at & 1 == 1;
        let (member, entry) = (|at: u32| bit(2 * at), |at: u32| bit(2 * at + 1));
        let mut chance = 1.0;
        for at in 0..3_u32 {
            let both = |gone: f64, m: f64, e: f64| {
                let of = |down: bool, q: f64| if down { q } else { 1.0 - q };
                gone * of(member(at), m) * of(entry(at), e)
            };
            chance *= both(p, 1.0, 1.0) + both(1.0 - p, n, n);
        }
        let members = (0..3).filter(|at| member(*at)).count();
        if members >= 2 || (0..3).all(entry) {
            down += chance;
        }
    }
    let api = subject(&found, SubjectKind::Api, "Kubernetes API");
    assert!(
        (api.unavailability / down - 1.0).abs() < 1e-9,
        "{} {down}",
        api.unavailability
    );
    // Three replicas: on one of two hosts in the rack, one of two nodes at htz, and the one at aws.
    let volume = subject(&found, SubjectKind::Volume, "orders");
    let replica = p + (1.0 - p) * n;
    assert!((volume.unavailability / replica.powi(3) - 1.0).abs() < 1e-9);
    // All assumptions are exact, so the range is, too.
    let range = quorum(&found).range.expect("exact");
    assert!((range.p95 / range.p5 - 1.0).abs() < 1e-12);
    assert!(quorum(&found).sensitivity.is_empty());
}

#[test]
fn dns_and_shared_group_count_once() {
    let tables = with_assumption(only_failures(0.0, 1e-6), "outage.dns.median", 60.0);
    let tables = with_assumption(tables, "outage.dns.sigma", 0.0);
    let tables = with_assumption(tables, "dns.outages", 2.0);
    let plain = example_with(&tables);
    let web = subject(&plain, SubjectKind::Ingress, "web/https");
    let dns_down = 120.0 / YEAR_MINUTES;
    assert!((web.unavailability / (dns_down / (1.0 + dns_down)) - 1.0).abs() < 1e-4);
    assert!(
        web.explanation()
            .expect("a cause")
            .starts_with("100 % of the downtime is caused by DNS provider cf")
    );
    let shared = design(|manifest| {
        for provider in &mut manifest.spec.providers {
            provider.failure_groups.push("grid".to_owned());
        }
    });
    let tables = with_assumption(only_failures(0.0, 1e-6), "group.outages", 3.0);
    let found = availability(&shared, &tables, &few_samples());
    let q = 300.0 / YEAR_MINUTES;
    for subject in &found.subjects {
        let ratio = subject.unavailability / (q / (1.0 + q));
        assert!((ratio - 1.0).abs() < 1e-4, "{}: {ratio}", subject.name);
        assert!((subject.per_year.expect("exact") - 3.0).abs() < 0.01);
    }
}

#[test]
fn incidents_change_only_their_providers_rate() {
    let rate = |data: &PlanningData, name: &str| {
        let found = example_with(data);
        let found = found.rates.into_iter().find(|rate| rate.name == name);
        found.unwrap_or_else(|| panic!("there is a rate {name}"))
    };
    let with_rows = |rows: &[(&str, &str, (&str, &str), &str)]| {
        let mut tables = data();
        let rows = rows.iter().map(|row| incident(row.0, row.1, row.2, row.3));
        tables.incidents.extend(rows);
        tables
    };
    let region = ("region", "eu-central-1");
    let none = rate(&data(), "region.outages aws");
    assert_eq!((none.incidents, none.weight), (0, 0.0));
    // 28 regions, seven years, three of ten outages are published.
    assert!(
        (none.exposure_years - 28.0 * 7.0 * 0.3).abs() < 1e-9,
        "{none:?}"
    );
    let of_region = |row| rate(&with_rows(&[row]), "region.outages aws");
    let full = of_region(("2021-01-01", "aws", region, "full"));
    let partial = of_region(("2021-01-01", "aws", region, "partial"));
    assert!(none.per_year < partial.per_year && partial.per_year < full.per_year);
    assert!((partial.weight - 0.15).abs() < 1e-12 && full.low < full.per_year);
    for (start, provider, scope, why) in [
        ("2021-01-01", "gcp", region, "another provider"),
        ("2018-05-24", "aws", region, "before the list begins"),
        ("2021-01-01", "aws", ("service", "DynamoDB"), "one service"),
        ("2021-01-01", "aws", ("az", "one"), "another scope"),
    ] {
        assert_eq!(of_region((start, provider, scope, "full")), none, "{why}");
    }
    let twice = [
        ("2023-04-26", "aws", region, "full"),
        ("2023-04-26", "aws", ("az", "one of its zones"), "full"),
    ];
    let zones = rate(&with_rows(&twice), "zone.outages aws");
    assert_eq!(zones.incidents, 0, "one event, counted as the region's");
    let zones = [("2026-01-01", "aws", ("multi-az", "az2;az3"), "full")];
    assert_eq!(rate(&with_rows(&zones), "zone.outages aws").incidents, 2);
    // A rate that the user sets is used unchanged, plus the rate at which a region is permanently lost.
    let own = with_assumption(with_rows(&twice), "region.outages.aws", 0.7);
    let own = rate(&own, "region.outages.aws");
    assert_eq!((own.low, own.incidents), (own.per_year, 0));
    assert!((own.per_year - 0.7 - 0.005).abs() < 1e-12, "{own:?}");
}

#[test]
fn outages_add_up_to_the_downtime_of_each_subject() {
    let (design, tables) = (design(|_| ()), data());
    let near = |a: f64, b: f64| (a / b - 1.0).abs() < 1e-9;
    for subject in &availability(&design, &tables, &no_samples()).subjects {
        let mean = subject.mean_minutes.expect("it fails");
        let sum = subject.per_year.expect("exact") * mean;
        assert!(near(sum, subject.minutes_per_year), "{subject:?}");
    }
    // If a subject is a single domain, its downtime follows from that domain's listed rate.
    let events = failure_events(&design, &tables).into_iter().enumerate();
    for (at, event) in events.filter(|(_, event)| event.rate.per_year > 0.0) {
        let options = AvailabilityOptions {
            workloads: vec![("web".to_owned(), FailureFormula::Event(FailureEventId(at)))],
            ..no_samples()
        };
        let found = availability(&design, &tables, &options);
        let web = subject(&found, SubjectKind::Workload, "web").unavailability;
        let listed = found.rates.iter().any(|rate| {
            let down = rate.per_year * rate.mean_minutes / YEAR_MINUTES;
            near(down / (1.0 + down), web)
        });
        assert!(
            listed,
            "{} is down for {web}: {:#?}",
            event.name, found.rates
        );
    }
}

#[test]
fn sensitivity_brackets_the_result() {
    let found = example_with(&data());
    for subject in &found.subjects {
        assert!(!subject.sensitivity.is_empty());
        for swing in &subject.sensitivity {
            let (low, high) = (swing.minutes_at_low, swing.minutes_at_high);
            let base = subject.minutes_per_year;
            let around =
                low.min(high) <= base * (1.0 + 1e-9) && base <= low.max(high) * (1.0 + 1e-9);
            assert!(around, "{} {swing:?} {base}", subject.name);
        }
        let sizes = subject.sensitivity.iter();
        let sizes = sizes.map(|swing| (swing.minutes_at_high - swing.minutes_at_low).abs());
        assert!(sizes.is_sorted_by(|a, b| a >= b));
    }
    let more = example_with(&with_assumption(data(), "node.failures", 10.0));
    for (less, more) in found.subjects.iter().zip(&more.subjects) {
        assert!(less.unavailability < more.unavailability, "{}", less.name);
    }
}

#[test]
fn custom_formulas_replace_defaults() {
    let design = design(|_| ());
    let at = design
        .domain(DomainKind::Provider, "htz")
        .expect("a provider");
    let options = AvailabilityOptions {
        workloads: vec![("web".to_owned(), FailureFormula::Event(FailureEventId(at)))],
        ..few_samples()
    };
    let p = 1e-3;
    let found = availability(&design, &only_failures(p, 1e-9), &options);
    let web = subject(&found, SubjectKind::Workload, "web");
    assert!((web.unavailability / p - 1.0).abs() < 1e-9);
    // The entry point in front of the workload is down with it.
    let front = subject(&found, SubjectKind::Ingress, "web/https");
    assert!(front.unavailability >= web.unavailability);
    assert_eq!(
        web.explanation().expect("a cause"),
        "100 % of the downtime is caused by htz alone"
    );
}

#[test]
fn claim_is_limited_by_evidence() {
    let found = example_with(&only_failures(1e-7, 1e-7));
    let quorum = quorum(&found);
    assert!(quorum.nines.expect("it fails") > 12.0);
    assert_eq!(quorum.claim.words, "at least 99.99 %");
    assert!(quorum.claim.is_capped);
    let poor = example_with(&only_failures(0.3, 1e-7));
    assert_eq!(self::quorum(&poor).claim.at_least, None);
}

#[test]
fn section_has_its_tables() {
    let found = example_with(&data());
    let section = found.section();
    assert_eq!(section.id, "availability");
    let tables: Vec<&PageTable> = section.tables().collect();
    let ids: Vec<&str> = tables.iter().map(|table| &*table.id).collect();
    assert_eq!(ids, ["availability", "cut-sets", "sensitivity"]);
    assert_eq!(tables[0].rows.len(), found.subjects.len());
    assert_contains(&section.lead, "% of the downtime is");
}

#[test]
fn headline_without_a_claim_is_a_sentence() {
    let found = example_with(&only_failures(0.5, 1e-3));
    let lead = found.section().lead;
    let expected = "ingress web/https may be available less than 90 % of the time. ";
    assert!(lead.starts_with(expected), "{lead}");
}

#[test]
fn same_options_give_the_same_result() {
    let design = design(|_| ());
    let text = |seed| {
        let options = AvailabilityOptions {
            seed,
            ..few_samples()
        };
        serde_json::to_string(&availability(&design, &data(), &options)).expect("it serializes")
    };
    assert_eq!(text(1), text(1));
    assert_ne!(text(1), text(2));
}

#[test]
fn availability_of_the_example_cluster() {
    let found = availability(&design(|_| ()), &data(), &AvailabilityOptions::default());
    assert_eq!(found.samples, 1_000);
    let api = subject(&found, SubjectKind::Api, "Kubernetes API");
    let seen = api.simulated.as_ref().expect("it fails");
    let share = seen.unavailability.expect("by cut set");
    assert!(
        share.contains(api.unavailability),
        "{share:?} {}",
        api.unavailability
    );
    assert!(
        seen.per_year
            .expect("by cut set")
            .contains(api.per_year.expect("exact"))
    );
}

#[test]
fn availability_of_a_hundred_nodes() {
    let pool = |name: &str, provider: &str, region: &str, count: u32, role: &str| {
        json!({"name": name, "provider": provider, "region": region, "count": count,
               "machineType": "cx43", "image": "debian-12", "roles": [role],
               "capacity": {"cpu": 8, "memory": "32Gi"}})
    };
    let regions = ["fsn1", "nbg1", "hel1"];
    let mut pools = Vec::new();
    for (at, region) in regions.iter().enumerate() {
        let provider = format!("p{at}");
        for (prefix, count, role) in [
            ("cp", 1, "control-plane"),
            ("lb", 2, "load-balancer"),
            ("w", 33, "worker"),
        ] {
            let name = format!("{prefix}{at}");
            pools.push(pool(&name, &provider, region, count, role));
        }
    }
    let providers = (0..3).map(|at| json!({"name": format!("p{at}"), "type": "hetzner"}));
    let manifest = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "big"},
        "spec": {
            "kubernetes": {"version": "1.35.2"}, "providers": providers.collect::<Vec<_>>(),
            "nodePools": pools,
            "loadBalancers": [{"name": "front", "pools": ["lb0", "lb1", "lb2"], "roles": [
                {"name": "api", "kind": "api", "port": 6443},
                {"name": "https", "kind": "ingress", "port": 443}]}],
            "storage": {"engine": "longhorn", "replicas": 3, "spread": "provider"},
            "workloads": [
                {"name": "web", "replicas": 60, "minAvailable": 50,
                 "requests": {"cpu": "4", "memory": "8Gi"},
                 "traffic": {"rate": "40/s", "through": "front/https"}},
                {"name": "orders", "replicas": 3, "requests": {"cpu": "1", "memory": "1Gi"},
                 "data": {"size": "100Gi"}}]}
    });
    let design = design_of(serde_json::from_value(manifest).expect("a manifest"));
    assert_eq!(design.nodes().len(), 108);
    let found = availability(&design, &data(), &AvailabilityOptions::default());
    for subject in &found.subjects {
        assert_eq!(subject.interval, None, "{} is exact", subject.name);
    }
}
