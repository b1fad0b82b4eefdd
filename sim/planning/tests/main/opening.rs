//! The opening of a web page: recordings, the picture that is drawn from them, and the headline answers.

use crate::common::{assert_contains, report_on};
use crate::suite_runs::{failures, prepared, shop, single, web};
use quorate_chaos::results::ScenarioRuns;
use quorate_manifest::manifest::Manifest;
use quorate_pages::{ItemLook, PageOpening, PictureRun, PictureSlot, Tone};
use quorate_planning::opening::{RecordedFailure, suite_opening};
use serde_json::{Value, json};
use std::sync::Arc;

/// web needs redis, whose only pod is at aws.
fn with_redis(change: impl FnOnce(&mut Value)) -> Arc<Manifest> {
    Arc::new(shop(|spec| {
        let mut front = web("web", 4);
        front["needs"] = json!(["redis"]);
        spec["workloads"] = json!([front, single("redis")]);
        change(spec);
    }))
}

/// Returns a recorded run, and asserts that recording changes nothing else about it.
fn recorded(manifest: &Manifest, name: &str) -> ScenarioRuns {
    let mut all = failures(manifest).into_iter();
    let failure = all.find(|it| it.scenario.name == name).expect(name);
    let scenario = prepared(manifest, &failure);
    let world = scenario.start(1);
    let mut unrecorded = scenario.run_in(world.clone());
    let run = scenario.recorded().run_in(world);
    assert!(unrecorded.series.recording.is_none());
    unrecorded
        .series
        .recording
        .clone_from(&run.series.recording);
    assert!(unrecorded == run, "recording has changed the run");
    ScenarioRuns {
        title: failure.scenario.title,
        demand: Some(failure.demand),
        runs: vec![run],
        ..ScenarioRuns::default()
    }
}

fn only(runs: &ScenarioRuns) -> Vec<RecordedFailure<'_>> {
    vec![RecordedFailure::of(runs, &runs.runs[0]).expect("it was recorded")]
}

/// Returns the position and look of each item with this label at the given second.
fn items_at<'a>(run: &'a PictureRun, second: u32, label: &str) -> Vec<(&'a str, ItemLook)> {
    let items = run.items.iter();
    let such = items.filter(|(item, seconds)| seconds.contains(&second) && item.label == label);
    let mut seen: Vec<_> = such
        .map(|(item, _)| match &item.slot {
            PictureSlot::Node { name, .. } | PictureSlot::Name { name, .. } => {
                (name.as_str(), item.look)
            }
            _ => ("list", item.look),
        })
        .collect();
    seen.sort();
    seen
}

fn answers(opening: &PageOpening) -> [(&str, Tone); 2] {
    let answers = [&opening.answers[0], &opening.answers[1]];
    answers.map(|answer| (answer.figure.as_str(), answer.tone))
}

#[test]
fn picture_follows_a_pod_from_its_lost_node_to_another() {
    use ItemLook::{Lost, Moved, Works};
    let manifest = with_redis(|spec| spec["resilience"]["rto"] = json!("10m"));
    let runs = recorded(&manifest, "provider-aws");
    let opening = suite_opening(&manifest, None, only(&runs));
    let run = &opening.runs[0];
    assert_eq!(
        items_at(run, 0, "redis"),
        [("list", Works), ("w-a/1", Works)]
    );
    assert_eq!(
        items_at(run, 20, "redis"),
        [("list", Lost), ("w-a/1", Lost)]
    );
    assert_eq!(items_at(run, 20, "web"), [("list", Lost)], "it needs redis");
    assert_eq!(items_at(run, 2, "lb-a/1"), [("www.example.com", Lost)]);
    assert_eq!(items_at(run, 120, "lb-a/1"), []);
    let is_mentioned = |second: u32| {
        let mut items = run.items.iter();
        items.any(|(item, seconds)| {
            seconds.contains(&second) && item.label.contains("resolves to lb-a/1")
        })
    };
    assert_eq!([2, 120].map(is_mentioned), [true, false]);
    assert!(items_at(run, run.length, "redis").contains(&("w-g/1", Moved)));
    let shares = &run.success[0].1;
    let end = run.length as usize;
    assert_eq!([shares[60], shares[end]], [Some(0), Some(100)]);
    assert_eq!(answers(&opening)[0], ("1 of 1 failure", Tone::Good));
    assert_eq!(
        opening.answers[2].tone,
        Tone::Unknown,
        "there are no prices"
    );
}

#[test]
fn failure_that_is_not_survived_gives_the_answer_and_a_step() {
    let manifest = with_redis(|_| ());
    let runs = recorded(&manifest, "provider-aws");
    let opening = suite_opening(&manifest, None, only(&runs));
    assert_eq!(
        answers(&opening),
        [("0 of 1 failure", Tone::Bad), ("Over 2m", Tone::Bad)]
    );
    let story = &opening.runs[0].story;
    assert_contains(story, "web needs redis; its only pod was on w-a/1");
    let about_redis = opening
        .steps
        .iter()
        .filter(|it| it.position == "spec.workloads[1].replicas");
    let about_redis: Vec<&str> = about_redis.map(|it| it.what.as_str()).collect();
    assert_eq!(
        about_redis,
        ["Run more pods of `redis`, in different failure domains"]
    );
}

#[test]
fn run_without_a_steady_state_has_an_unknown_verdict() {
    let manifest = with_redis(|spec| spec["workloads"][1]["requests"]["cpu"] = json!("64"));
    let runs = recorded(&manifest, "provider-aws");
    let opening = suite_opening(&manifest, None, only(&runs));
    assert_eq!(answers(&opening), [("Unknown", Tone::Unknown); 2]);
    let run = &opening.runs[0];
    assert_eq!(run.verdict.tone, Tone::Unknown);
    assert!(items_at(run, run.first_shown, "redis").contains(&("list", ItemLook::Waits)));
}

#[test]
fn report_warns_about_a_run_that_passes_by_lucky_placement() {
    let manifest = with_redis(|spec| {
        spec["workloads"][1]["prefer"] = Value::Null;
        spec["nodePools"][0]["machineType"] = json!("unheard-of");
    });
    let report = report_on(&manifest, "2026-01-01");
    let mut verdicts = ["node-w-a", "node-w-g"].map(|name| {
        let runs = recorded(&manifest, name);
        let mut opening = report.opening(&manifest, only(&runs), 9);
        opening.runs.remove(0).verdict.text
    });
    verdicts.sort();
    assert_eq!(verdicts, ["may not survive", "not survived"]);
    let opening = report.opening(&manifest, Vec::new(), 9);
    let [survives, down] = answers(&opening);
    assert_eq!(
        (survives, down.1),
        (("Loss of any provider", Tone::Good), Tone::Bad)
    );
    let cost = &opening.answers[2];
    assert!(
        cost.figure.starts_with("at least ") && cost.details[0].contains("cp-h"),
        "{cost:?}"
    );
    assert!(opening.cautions[0].contains("too large"));
}

#[test]
fn recovery_time_names_its_percentile_and_the_slower_dns_failover() {
    let manifest = Arc::new(shop(|spec| spec["workloads"] = json!([])));
    let opening = report_on(&manifest, "2026-01-01").opening(&manifest, Vec::new(), 0);
    let recovery = &opening.answers[1];
    assert!(recovery.figure.ends_with(" (p90)"), "{recovery:?}");
    assert!(recovery.details[1].contains("at p99"), "{recovery:?}");
}
