//! A drill on a fake cluster, in virtual time.

use super::*;
use crate::action::{DrillAction, UndoAction};
use crate::action_error::ActionError;
use crate::clients::tests::{FakeSender, population};
use crate::injector::InjectError;
use crate::observer::ObservedMember;
use crate::targets::tests::targets;
use crate::undo_list::UndoList;
use quorate_chaos::outcome::{RunOutcome, Verdict};
use quorate_chaos::results::{ChaosCampaign, ScenarioRuns, headline};
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

/// Returns the current instant of tokio's paused clock.
fn now() -> Instant {
    tokio::time::Instant::now().into_std()
}

/// Three etcd members. Requests fail while there is no leader, and an election takes 500 ms.
#[derive(Default)]
struct FakeDrillCluster {
    off: Mutex<BTreeSet<String>>,
    /// When the leader stopped.
    leader_stopped: Mutex<Option<Instant>>,
    down: Arc<AtomicBool>,
    /// The period in which requests fail and no member responds to the observer, although etcd keeps its leader.
    overloaded: Option<Range<Instant>>,
}

impl FaultInjector for FakeDrillCluster {
    async fn inject(&self, action: &DrillAction) -> Result<Instant, InjectError> {
        let DrillAction::PowerCut(domain) = action else {
            return Err(InjectError::Unsupported(ActionError::ScriptRefused(
                "it only cuts the power".to_owned(),
            )));
        };
        self.off.lock().unwrap().insert(domain.name.clone());
        let now = now();
        if domain.name.starts_with("q-lb-") {
            self.down.store(true, Ordering::Relaxed);
        }
        if domain.name == "q-cp-a-1" {
            *self.leader_stopped.lock().unwrap() = Some(now);
            self.down.store(true, Ordering::Relaxed);
        }
        Ok(now)
    }

    async fn undo(&self, undo: &UndoAction) -> Result<(), ActionError> {
        if let UndoAction::StartMachine(domain) = undo {
            self.off.lock().unwrap().remove(&domain.name);
        }
        Ok(())
    }
}

impl ClusterObserver for FakeDrillCluster {
    async fn member(&self, machine: &ResourceId) -> Option<ObservedMember> {
        if let Some(period) = &self.overloaded {
            let is_overloaded = period.contains(&now());
            self.down.store(is_overloaded, Ordering::Relaxed);
            if is_overloaded {
                return None;
            }
        }
        let name = machine.as_str().replace('/', "-");
        if self.off.lock().unwrap().contains(&name) {
            return None;
        }
        let id = match name.as_str() {
            "q-cp-a-1" => 1,
            "q-cp-b-1" => 2,
            _ => 3,
        };
        let stopped = *self.leader_stopped.lock().unwrap();
        let elected = stopped.is_some_and(|at| now() - at > Duration::from_millis(500));
        if elected {
            self.down.store(false, Ordering::Relaxed);
        }
        let (leader, term) = if elected { (2, 5) } else { (1, 4) };
        Some(ObservedMember { id, leader, term })
    }

    /// `web` has a pod on the first leader, which is replaced one second after that leader is lost.
    async fn missing_pods(&self, workload: &Workload) -> Option<u32> {
        let stopped = *self.leader_stopped.lock().unwrap();
        let missing = stopped.is_some_and(|at| now() - at < Duration::from_secs(1));
        (workload.name == "web").then_some(missing.into())
    }

    async fn nodes(&self) -> Option<BTreeMap<String, bool>> {
        let off = self.off.lock().unwrap();
        if off.iter().any(|name| name.starts_with("q-lb-")) {
            return None;
        }
        let node = |name: &str| (name.to_owned(), !off.contains(name));
        Some(["q-cp-a-1", "q-cp-b-1", "q-cp-c-1"].map(node).into())
    }
}

fn scenario(faults: &str) -> Scenario {
    let text = format!(
        r#"{{"apiVersion":"quorate.dev/v1","kind":"Scenario","name":"s","manifest":"m",
        "phases":[{{"name":"p","for":"3s","faults":[{faults}]}},{{"name":"q","for":"1s"}}],
        "expect":[
          {{"measure":"leaderless","atMost":"2s"}},
          {{"measure":"elections","in":"p","atLeast":1}},
          {{"measure":"availability","of":"p","atLeast":"99.9%"}},
          {{"measure":"lost-writes","atMost":0}},
          {{"measure":"voters","of":"a","atLeast":1}},
          {{"measure":"converged","atMost":"1m"}}]}}"#
    );
    serde_json::from_str(&text).unwrap()
}

async fn run_scenario(scenario: Scenario) -> (DrillOutcome, Arc<FakeDrillCluster>) {
    run_on_cluster(scenario, FakeDrillCluster::default()).await
}

async fn run_on_cluster(
    scenario: Scenario,
    cluster: FakeDrillCluster,
) -> (DrillOutcome, Arc<FakeDrillCluster>) {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Arc::new(cluster);
    let workloads = r#"[{"name":"web"},{"name":"absent"}]"#;
    let drill = DrillRun {
        scenario,
        targets: Arc::new(targets()),
        workloads: serde_json::from_str(workloads).unwrap(),
        injector: Arc::clone(&cluster),
        observer: Arc::clone(&cluster),
        sender: Arc::new(FakeSender {
            down: Arc::clone(&cluster.down),
        }),
        populations: Arc::new(vec![population("p", 40), population("p@lb-a/1", 40)]),
        undo_list: Arc::new(tokio::sync::Mutex::new(UndoList::open(dir.path()).unwrap())),
        name_servers: Vec::new(),
        seed: 3,
        key: "t".to_owned(),
        warm_up: Span::from_secs(1),
        parameters: Vec::new(),
    };
    let outcome = drill.run(async { Some(0) }).await;
    assert!(drill.undo_list.lock().await.pending().is_empty());
    (outcome, cluster)
}

fn verdict(run: &RunOutcome, name: &str) -> Verdict {
    let found = run
        .expectations
        .iter()
        .find(|outcome| outcome.name.contains(name));
    found
        .unwrap_or_else(|| panic!("{name} in {:?}", run.expectations))
        .verdict
}

#[tokio::test(start_paused = true)]
async fn drill_measures_a_power_cut_of_the_leader() {
    let leader = r#"{"do":"node.kill","where":{"pick":"leader"},"at":"500ms","for":"1500ms"}"#;
    let (outcome, cluster) = run_scenario(scenario(leader)).await;
    assert!(cluster.off.lock().unwrap().is_empty());
    let evidence = &outcome.evidence;
    let [fault] = evidence.injected.as_slice() else {
        panic!("{evidence:?}");
    };
    assert_eq!(fault.label, "cp-a/1: power cut");
    assert_eq!(fault.to.since(fault.from).as_ms() / 10, 150);
    assert_eq!(evidence.elections.len(), 1);
    let run = &outcome.run;
    let cost = &run.series.costs[0];
    let between = |span: Option<Span>, low, high| {
        let ms = span.expect("it was measured").as_ms();
        assert!((low..high).contains(&ms), "{ms} ms: {cost:?}");
    };
    between(cost.election, 490, 700);
    between(cost.clients[0].first_success, 400, 700);
    between(Some(cost.clients[0].recovery), 400, 800);
    between(cost.not_ready.first().copied(), 0, 600);
    for (name, expected) in [
        ("time without a leader", Verdict::Pass),
        ("elections", Verdict::Pass),
        ("availability", Verdict::FailSlo),
        ("writes lost", Verdict::Pass),
        ("voters", Verdict::Pass),
        ("converged", Verdict::Skipped),
    ] {
        assert_eq!(verdict(run, name), expected, "{name}");
    }
    assert_eq!(run.verdict, Verdict::FailSlo);
}

/// Cuts the power of a machine. During that fault, the cluster is overloaded for one second.
async fn run_with_overload(machine: &str) -> RunOutcome {
    let fault = format!(r#"{{"do":"node.kill","where":{{"name":"{machine}"}},"for":"2500ms"}}"#);
    let mut scenario = scenario(&fault);
    let expect = r#"[{"measure":"leaderless","atMost":"500ms"},
        {"measure":"failed-outside-elections","of":"p","atMost":0}]"#;
    scenario.expect = serde_json::from_str(expect).unwrap();
    let after = |ms| now() + Duration::from_millis(ms);
    let cluster = FakeDrillCluster {
        overloaded: Some(after(1_750)..after(2_750)),
        ..FakeDrillCluster::default()
    };
    run_on_cluster(scenario, cluster).await.0.run
}

#[tokio::test(start_paused = true)]
async fn unresponsive_members_are_not_an_election() {
    let run = run_with_overload("w-a/1").await;
    assert_eq!(verdict(&run, "outside elections"), Verdict::FailSlo);
    assert_eq!(verdict(&run, "time without a leader"), Verdict::Pass);
    assert_eq!(run.series.costs[0].election, None);
    let expected = "members did not respond for 1000 ms, but kept their leader";
    let is_noted = run.notes.iter().any(|note| note.text.contains(expected));
    assert!(is_noted, "{:?}", run.notes);
}

#[tokio::test(start_paused = true)]
async fn unresponsive_members_have_no_leader_during_a_control_plane_fault() {
    let run = run_with_overload("cp-c/1").await;
    assert_eq!(
        verdict(&run, "time without a leader"),
        Verdict::FailLiveness
    );
    assert_eq!(verdict(&run, "outside elections"), Verdict::Pass);
}

#[tokio::test(start_paused = true)]
async fn drill_measures_the_replacement_of_a_pod() {
    let mut scenario =
        scenario(r#"{"do":"node.kill","where":{"pick":"leader"},"at":"200ms","for":"2s"}"#);
    let expect = r#"[{"measure":"pods-missing","of":"web","atMost":"400ms"},
        {"measure":"pods-missing","of":"absent","atMost":"1s"}]"#;
    scenario.expect = serde_json::from_str(expect).unwrap();
    let run = run_scenario(scenario).await.0.run;
    let [(workload, after)] = run.series.costs[0].replacement_pods.as_slice() else {
        panic!("{:?}", run.series.costs);
    };
    assert_eq!(workload, "web");
    assert!((1_000..=1_500).contains(&after.as_ms()), "{after}");
    assert_eq!(verdict(&run, "web"), Verdict::FailSlo);
    assert_eq!(verdict(&run, "absent"), Verdict::Skipped);
}

#[tokio::test(start_paused = true)]
async fn drill_skips_unsupported_faults_with_their_reason() {
    let faults = r#"{"do":"node.pause","where":{"name":"cp-a/1"}},
        {"do":"provider.quota","where":{"provider":"a"},"limit":1}"#;
    let (outcome, _) = run_scenario(scenario(faults)).await;
    assert!(outcome.evidence.injected.is_empty());
    let run = &outcome.run;
    assert_eq!(
        verdict(run, "node.pause in \"p\" is injected"),
        Verdict::Skipped
    );
    assert_eq!(verdict(run, "provider.quota in \"p\""), Verdict::Skipped);
    assert_eq!(verdict(run, "elections"), Verdict::Skipped);
    assert_eq!(verdict(run, "availability"), Verdict::Pass);
    assert_eq!(run.verdict, Verdict::Invalid);
}

#[tokio::test(start_paused = true)]
async fn verdict_says_that_no_fault_was_injected() {
    let skipped = r#"{"do":"node.pause","where":{"name":"cp-a/1"}}"#;
    let injected = r#"{"do":"node.kill","where":{"pick":"leader"},"for":"2s"}"#;
    let both = format!("{skipped},{injected}");
    for (faults, is_reported) in [(skipped, true), (both.as_str(), false), ("", false)] {
        let suite = ScenarioRuns {
            runs: vec![run_scenario(scenario(faults)).await.0.run],
            ..ScenarioRuns::default()
        };
        if !faults.is_empty() {
            assert_eq!(suite.runs[0].verdict == Verdict::Invalid, is_reported);
        }
        let line = headline(&ChaosCampaign {
            suites: vec![suite],
            ..ChaosCampaign::default()
        });
        let words = "No fault could be injected in 1 run.";
        assert_eq!(line.contains(words), is_reported, "{line}");
    }
}

#[tokio::test(start_paused = true)]
async fn phase_without_load_balancers_is_unavailable_by_design() {
    let evaluate = async |clients: &str, faults: &str| {
        let text = format!(
            r#"{{"apiVersion":"quorate.dev/v1","kind":"Scenario","name":"s","manifest":"m",
            "clients":[{clients}],
            "phases":[{{"name":"cut","for":"10s","unavailableByDesign":true,"faults":[{faults}]}}],
            "expect":[{{"measure":"lost-writes","atMost":0}}]}}"#
        );
        let (outcome, _) = run_scenario(serde_json::from_str(&text).unwrap()).await;
        verdict(&outcome.run, "no write succeeds")
    };
    let writers = r#"{"name":"p","through":"edge/api","rate":"40/s","asks":"write"}"#;
    let lost = r#"{"do":"node.kill","where":{"role":"load-balancer"}}"#;
    // Without clients that write, the observer's own requests decide.
    for clients in [writers, ""] {
        assert_eq!(evaluate(clients, lost).await, Verdict::UnavailableByDesign);
        assert_eq!(evaluate(clients, "").await, Verdict::FailSlo);
    }
}

#[tokio::test(start_paused = true)]
async fn advice_to_use_another_measure_helps() {
    let measured = async |measure: &str| {
        let mut scenario = scenario(r#"{"do":"node.kill","where":{"pick":"leader"},"for":"2s"}"#);
        let expect = format!(r#"[{{"measure":"{measure}","of":"web","atMost":"2s"}}]"#);
        scenario.expect = serde_json::from_str(&expect).unwrap();
        run_scenario(scenario).await.0.run
    };
    let run = measured("workload-down").await;
    let skipped = run
        .expectations
        .iter()
        .find(|it| it.verdict == Verdict::Skipped);
    let advised = skipped.unwrap().detail.split('`').nth(1).unwrap();
    assert_eq!(verdict(&measured(advised).await, "web"), Verdict::Pass);
}

#[tokio::test(start_paused = true)]
async fn advice_to_simulate_a_fault_helps() {
    let mut scenario = scenario(
        r#"{"do":"provider.api-error","where":{"provider":"a"},"share":"30%"},
        {"do":"disk.slow","where":{"pool":"cp-a"},"factor":20},
        {"do":"node.kill","where":{"workload":"web","pick":"one"}}"#,
    );
    scenario.expect.clear();
    let skipped = run_scenario(scenario.clone()).await.0.evidence.skipped;
    let advised = skipped
        .iter()
        .filter(|it| it.reason.contains("`quorate chaos`"));
    assert_eq!(advised.count(), 3, "{skipped:?}");

    let text = concat!(
        include_str!("../../../../../scenarios/manifests/three-switches.yaml"),
        "  workloads: [{ name: web }]\n",
    );
    let manifest = quorate_manifest::manifest::load(text.as_bytes(), None).manifest;
    let manifests = BTreeMap::from([("m".to_owned(), manifest.unwrap())]);
    let run = quorate_chaos::run::PreparedScenario::new(scenario, &manifests).run(1);
    assert_eq!(run.series.faults.len(), 3, "{:?}", run.series.faults);
}

#[tokio::test(start_paused = true)]
async fn advice_to_check_the_manifest_shows_the_finding() {
    let code = "two-providers-give-one";
    let mut scenario = scenario("");
    let expect = format!(r#"[{{"measure":"diagnosed","of":"{code}","atLeast":1}}]"#);
    scenario.expect = serde_json::from_str(&expect).unwrap();
    let outcomes = run_scenario(scenario).await.0.run.expectations;
    let skipped = outcomes.iter().find(|it| it.name.contains(code)).unwrap();
    assert!(skipped.detail.contains("`quorate check`"), "{skipped:?}");

    let text = include_bytes!("../../../../../scenarios/manifests/two-providers.yaml");
    let manifest = quorate_manifest::manifest::load(text, None)
        .manifest
        .unwrap();
    let found = quorate_validate::validate(&manifest);
    assert!(found.iter().any(|it| it.code == code), "{found:?}");
}
