//! Tests the `wire` world: how each fault affects clients, that a seed determines a run, and that the model agrees with
//! the real name server.

use quorate_chaos::outcome::{RunOutcome, Verdict};
use quorate_chaos::scenario::{Scenario, ScenarioStart};
use quorate_manifest::document;
use quorate_manifest::manifest::{self, Manifest};
use quorate_manifest::time::{Span, Time};
use quorate_wire::{WireScenario, find_unsupported};
use std::collections::BTreeMap;

const MANIFEST: &str = "manifests/three-clouds.yaml";

fn manifest() -> Manifest {
    let at = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../../scenarios/manifests/three-clouds.yaml"
    );
    let text = std::fs::read(at).unwrap();
    let loaded = manifest::load(&text, None);
    loaded
        .manifest
        .unwrap_or_else(|| panic!("{:#?}", loaded.diagnostics))
}

/// Builds a scenario with the single client population `app` from its fields, the phases and the expectations.
fn scenario(clients: &str, phases: &str, expect: &str) -> Scenario {
    let text = format!(
        "{{apiVersion: quorate.dev/v1, kind: Scenario, name: try, manifest: {MANIFEST},
          orchestrator: {{heals: false}},
          clients: [{{name: app, through: web/https, {clients}}}],
          phases: [{phases}], expect: [{expect}]}}"
    );
    let read = document::read::<Scenario>(text.as_bytes(), &[]);
    read.unwrap_or_else(|found| panic!("{text}: {found:#?}"))
        .value
}

fn on_the_wire(scenario: &Scenario, seed: u64) -> RunOutcome {
    WireScenario::new(scenario.clone(), &manifest()).run(seed)
}

fn notes_with<'a>(run: &'a RunOutcome, text: &str) -> Vec<(Time, &'a str)> {
    let fitting = run.notes.iter().filter(|note| note.text.contains(text));
    fitting.map(|note| (note.at, note.text.as_str())).collect()
}

fn verdicts(run: &RunOutcome) -> Vec<Verdict> {
    run.expectations
        .iter()
        .map(|expectation| expectation.verdict)
        .collect()
}

const CLIENTS: &str = "rate: 20/s, connectTimeout: 3s, timeout: 10s";

#[test]
fn name_servers_drop_a_killed_load_balancer_and_add_it_again() {
    let phases = "{name: lost, for: 3m, faults: [{do: node.kill, where: {pool: lb-gcp}, at: 10s}]},
                  {name: back, for: 3m}";
    let expect = "{measure: availability, of: app, in: lost, atLeast: 99%},
                  {measure: availability, of: app, in: back, atLeast: 99%},
                  {measure: leaderless, atMost: 0s}, {measure: replaced, atMost: 0}";
    let run = on_the_wire(&scenario(CLIENTS, phases, expect), 1);
    let skipped = Verdict::Skipped;
    assert_eq!(
        verdicts(&run),
        [Verdict::Pass, Verdict::Pass, skipped, skipped],
        "{run:#?}"
    );
    let drops = notes_with(&run, "drops lb-gcp/1");
    assert_eq!(
        drops.len(),
        2,
        "each name server sees it itself: {:#?}",
        run.notes
    );
    for (at, _) in &drops {
        // At least two intervals and a timeout, and at most one more interval. The fault starts at 10 s.
        let after = at.since(Time::ZERO + Span::from_secs(10));
        assert!(
            after >= Span::from_secs(20) && after <= Span::from_secs(33),
            "{after}"
        );
    }
    assert_eq!(
        notes_with(&run, "returns lb-gcp/1").len(),
        2,
        "{:#?}",
        run.notes
    );
    // A second attempt takes three seconds, but does not fail.
    assert_eq!(run.recoveries.len(), 1);
}

#[test]
fn provider_outage_fails_requests_without_a_connect_timeout() {
    let clients = "rate: 20/s, systems: {linux: 100%}, timeout: 10s";
    let phases = "{name: cut, for: 4m, faults: [{do: provider.outage, where: {provider: gcp}}]}";
    let expect = "{measure: availability, of: app, atMost: 99%},
                  {measure: recovery, of: app, atLeast: 30s}";
    let run = on_the_wire(&scenario(clients, phases, expect), 2);
    assert_eq!(verdicts(&run), [Verdict::Pass, Verdict::Pass], "{run:#?}");
}

#[test]
fn dns_outage_fails_requests_only_if_every_name_server_is_down() {
    let phases = |pick: &str| {
        format!(
            "{{name: gone, for: 3m, faults: [{{do: dns.outage, where: {{provider: cf{pick}}}}}]}}, {{name: back, for: 1m}}"
        )
    };
    let least = "{measure: availability, of: app, atLeast: 100%}";
    let one = on_the_wire(&scenario(CLIENTS, &phases(", pick: one"), least), 3);
    assert_eq!(verdicts(&one), [Verdict::Pass], "{one:#?}");
    let most = "{measure: availability, of: app, in: gone, atMost: 70%},
                {measure: availability, of: app, in: back, atLeast: 90%}";
    let all = on_the_wire(&scenario(CLIENTS, &phases(""), most), 3);
    assert_eq!(verdicts(&all), [Verdict::Pass, Verdict::Pass], "{all:#?}");
}

#[test]
fn name_servers_return_all_addresses_if_every_check_fails() {
    let phases = "{name: sick, for: 2m, faults: [{do: node.pause, where: {role: worker}}]},
                  {name: well, for: 2m}";
    let expect = "{measure: availability, of: app, in: sick, atMost: 5%},
                  {measure: availability, of: app, in: well, atLeast: 98%}";
    let run = on_the_wire(&scenario(CLIENTS, phases, expect), 4);
    assert_eq!(verdicts(&run), [Verdict::Pass, Verdict::Pass], "{run:#?}");
    assert_eq!(
        notes_with(&run, "none is healthy").len(),
        2,
        "{:#?}",
        run.notes
    );
}

#[test]
fn run_is_a_function_of_its_seed() {
    let phases = "{name: lost, for: 1m, faults: [{do: node.kill, where: {role: load-balancer, pick: one}, at: 5s, for: 30s}]}";
    let expect = "{measure: availability, of: app, atLeast: 0%}";
    let scenario = scenario(CLIENTS, phases, expect);
    let first = on_the_wire(&scenario, 7);
    assert_eq!(first, on_the_wire(&scenario, 7));
    assert_ne!(first.trace_hash, on_the_wire(&scenario, 8).trace_hash);
}

/// Returns the time from the fault until the last name server has removed the address from its answers.
fn removal_time(run: &RunOutcome, text: &str, fault: Span) -> Span {
    let last = notes_with(run, text).into_iter().map(|(at, _)| at).max();
    last.unwrap_or_else(|| panic!("{text}: {:#?}", run.notes))
        .since(Time::ZERO + fault)
}

/// Returns the share of failed requests in parts per million.
fn failed_ppm(run: &RunOutcome) -> i64 {
    let expectation = run
        .expectations
        .iter()
        .find(|expectation| expectation.name.starts_with("availability"));
    1_000_000
        - expectation
            .and_then(|expectation| expectation.value)
            .expect("it is measured") as i64
}

#[test]
fn model_and_wire_agree_on_a_killed_load_balancer() {
    // Without a connect timeout, a third of the clients wait until DNS and the caches have dropped the address.
    let clients = "rate: 20/s, systems: {linux: 100%}, timeout: 10s";
    let expect = "{measure: availability, of: app, atLeast: 0%}";
    let manifests = BTreeMap::from([(MANIFEST.to_owned(), manifest())]);
    let (mut modelled, mut real) = (Vec::new(), Vec::new());
    // Caches fill at the start of a run, and all expire about a minute later, so inject a fault in each quarter of that
    // minute.
    for (seed, at_s) in [(1, 10), (2, 25), (3, 40), (4, 55)] {
        let phases = format!(
            "{{name: lost, for: 6m,
               faults: [{{do: node.kill, where: {{pool: lb-gcp}}, at: {at_s}s}}]}}"
        );
        let scenario = scenario(clients, &phases, expect);
        let fault = Span::from_secs(at_s);
        let model =
            quorate_chaos::run::PreparedScenario::new(scenario.clone(), &manifests).run(seed);
        let wire = on_the_wire(&scenario, seed);
        let drops = "DNS removes lb-gcp/1 from shop.example.com";
        let of_model = (
            removal_time(&model, drops, fault).as_ms(),
            failed_ppm(&model),
        );
        let of_wire = (
            removal_time(&wire, "drops lb-gcp/1", fault).as_ms(),
            failed_ppm(&wire),
        );
        eprintln!("seed {seed}: left after ms, failed ppm: model {of_model:?}, wire {of_wire:?}");
        modelled.push(of_model);
        real.push(of_wire);
    }
    let mean = |all: &[(u64, i64)]| {
        let count = all.len() as i64;
        let left = all.iter().map(|(left, _)| *left as i64).sum::<i64>() / count;
        (
            left,
            all.iter().map(|(_, failed)| failed).sum::<i64>() / count,
        )
    };
    let (model, wire) = (mean(&modelled), mean(&real));
    // A check starts at a random time within its interval of ten seconds.
    assert!(
        (model.0 - wire.0).abs() <= 10_000,
        "left: model {model:?}, wire {wire:?}"
    );
    // Allow a difference of 2 percentage points; about 7% of the requests fail.
    assert!(
        (model.1 - wire.1).abs() <= 20_000,
        "failed: model {model:?}, wire {wire:?}"
    );
}

#[test]
fn find_unsupported_names_each_reason() {
    let fault = |fault: &str| format!("{{name: p, for: 1m, faults: [{fault}]}}");
    let expect = "{measure: availability, of: app, atLeast: 0%}";
    let rows = [
        ("happyEyeballs: true", fault(""), "IPv4"),
        ("retries: {times: 2}", fault(""), "not support retries"),
        (
            "near: {type: aws, region: us-east-1}",
            fault(""),
            "same round-trip time",
        ),
        (
            "",
            fault("{do: net.loss, where: {pool: lb-gcp}, share: 5%}"),
            "no TCP retransmission",
        ),
        (
            "",
            fault("{do: provider.stock-out, where: {provider: gcp}}"),
            "orchestrator",
        ),
        (
            "",
            fault("{do: node.reboot, where: {pool: lb-gcp}}"),
            "boot",
        ),
        (
            "",
            fault("{do: node.kill, where: {role: control-plane, pick: leader}}"),
            "no leader",
        ),
        (
            "",
            fault("{do: node.kill, where: {pool: lb-gcp}, when: converged}"),
            "wait for",
        ),
        (
            "",
            fault("{do: node.kill, where: {pool: lb-gcp}, every: 10s}"),
            "repeating faults",
        ),
        (
            "",
            fault("{do: net.partition, where: {pool: lb-gcp}, symmetric: false}"),
            "one-way partitions",
        ),
    ];
    for (clients, phases, reason) in rows {
        let clients = format!("rate: 20/s, {clients}");
        let found = find_unsupported(&scenario(&clients, &phases, expect), &manifest());
        let [finding] = found.as_slice() else {
            panic!("{reason}: {found:#?}")
        };
        assert!(finding.message.contains(reason), "{reason}: {finding:#?}");
        assert!(!finding.fix.is_empty(), "{finding:#?}");
    }
    let mut many = scenario("rate: 20/s", &fault(""), expect);
    let one = many.clients[0].clone();
    many.clients = (0..9)
        .map(|n| quorate_chaos::scenario::Clients {
            name: format!("c{n}"),
            ..one.clone()
        })
        .collect();
    let found = find_unsupported(&many, &manifest());
    assert!(found[0].message.contains("14 hosts"), "{found:#?}");
}

/// Asserts that the first finding has the advice, and that the scenario `followed` has no findings.
fn assert_helps(wrong: &Scenario, its_manifest: &Manifest, advice: &str, followed: &Scenario) {
    let found = find_unsupported(wrong, its_manifest);
    assert!(found[0].fix.contains(advice), "{advice}: {found:#?}");
    assert_eq!(find_unsupported(followed, &manifest()), [], "{advice}");
}

#[test]
fn advice_on_unsupported_fields_helps() {
    let of_clients =
        |fields: &str| scenario(&format!("{CLIENTS}, {fields}"), "{name: p, for: 1m}", "");
    let of_phase = |fields: &str| scenario(CLIENTS, &format!("{{name: p, for: 1m, {fields}}}"), "");
    for wrong in [
        of_clients("happyEyeballs: true"),
        of_clients("retries: {times: 2}"),
        of_phase("unavailableByDesign: true"),
        of_phase("skipQuietTime: true"),
    ] {
        assert_helps(&wrong, &manifest(), "remove the field", &of_phase(""));
    }
    let kill = |rest: &str| {
        of_phase(&format!(
            "faults: [{{do: node.kill, where: {{provider: gcp{rest}}}]"
        ))
    };
    let twice = "}}, {do: node.kill, where: {provider: gcp}, at: 30s";
    for (wrong, advice, right) in [
        ("}, every: 30s", "a separate fault", twice),
        ("}, when: converged", "the time in `at`", "}, at: 10s"),
        (", workload: web}", "remove `workload`", "}"),
        (", pick: leader}", "another `pick`", ", pick: one}"),
    ] {
        assert_helps(&kill(wrong), &manifest(), advice, &kill(right));
    }
}

#[test]
fn advice_on_the_start_and_on_clients_helps() {
    let right = scenario(CLIENTS, "{name: p, for: 1m}", "");
    let helps = |advice: &str, make_invalid: fn(&mut Scenario, &mut Manifest)| {
        let (mut scenario, mut manifest) = (right.clone(), manifest());
        make_invalid(&mut scenario, &mut manifest);
        assert_helps(&scenario, &manifest, advice, &right);
    };
    helps("`start: built`", |it, _| it.start = ScenarioStart::Empty);
    helps("add clients", |it, _| it.clients.clear());
    helps("fewer client groups", |it, _| {
        it.clients = vec![it.clients[0].clone(); 9];
    });
    helps("`balancer/role`", |it, _| it.clients[0].through.clear());
    helps("give it one in `spec.dns`", |_, it| it.spec.dns.truncate(1));
    helps("protocol TCP", |_, it| {
        it.spec.load_balancers[1].listeners[0].protocol = manifest::Protocol::Udp;
    });
}
