//! Changes each field of the manifest on a running simulated cluster, alone and in pairs. A change is either refused
//! with a remedy before anything is done, or converges while clients are served.

mod edits;

use edits::{Edit, Replacement, Schema, edited, with_companions};
use quorate_chaos::outcome::Verdict;
use quorate_chaos::run::PreparedScenario;
use quorate_manifest::diagnostic::Severity;
use quorate_manifest::manifest::{self, Manifest, schema_of_manifest};
use quorate_model::random::Seed;
use quorate_model::topology::static_hosts;
use quorate_planning::change::forecast_change;
use quorate_planning::data::PlanningData;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::slice::from_ref;
use std::sync::{Arc, LazyLock};

/// The number of random pairs.
const PAIRS: usize = 30;

static DATA: LazyLock<PlanningData> = LazyLock::new(PlanningData::built_in);

static CHANGES: LazyLock<Vec<FieldChange>> = LazyLock::new(changes);

/// A field and the replacements that change it.
type FieldChange = (String, Option<Vec<Replacement>>);

fn running_manifest() -> Value {
    let pool = |name: &str, count: u32, role: &str| {
        json!({"name": name, "provider": "htz", "region": "fsn1", "machineType": "cx33",
               "image": "ubuntu-24.04", "count": count, "roles": [role]})
    };
    json!({
        "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
        "spec": {
            "kubernetes": {"version": "1.35.2", "cni": {"name": "flannel"}},
            "providers": [
                {"name": "htz", "type": "hetzner", "networkCidr": "10.10.0.0/16"},
                {"name": "htz-b", "type": "hetzner", "networkCidr": "10.20.0.0/16"},
                {"name": "cf", "type": "cloudflare"},
                {"name": "rack", "type": "static"},
            ],
            "nodePools": [
                pool("cp", 3, "control-plane"), pool("w", 2, "worker"), pool("lb", 2, "load-balancer"),
                {"name": "own", "provider": "rack", "hosts": [{"address": "203.0.113.11"}], "roles": ["worker"],
                 "capacity": {"cpu": 8, "memory": "16Gi"}},
            ],
            "mesh": {"port": 51_820},
            "loadBalancers": [{"name": "in", "pools": ["lb"], "roles": [
                {"name": "api", "kind": "api", "port": 6443},
                {"name": "web", "kind": "ingress", "port": 443, "targetPort": 30443},
            ]}],
            "dns": [{"provider": "cf", "zone": "example.com", "hostname": "shop", "loadBalancer": "in",
                     "healthCheck": {}}],
            "storage": {"engine": "longhorn", "replicas": 2, "spread": "node"},
            "workloads": [
                {"name": "web", "replicas": 3, "traffic": {"rate": "2/s", "through": "in/web"}},
                {"name": "db", "data": {"size": "1Gi"}},
            ],
            "resilience": {"survive": "node", "rto": "15m"},
        },
    })
}

/// The result of parsing and validating a manifest.
enum Parsed {
    Malformed,
    Invalid,
    Valid(Arc<Manifest>),
}

fn read(manifest: &Value) -> Parsed {
    let Some(manifest) = manifest::load(manifest.to_string().as_bytes(), None).manifest else {
        return Parsed::Malformed;
    };
    let mut findings = quorate_validate::validate(&manifest).into_iter();
    match findings.find(|finding| finding.severity == Severity::Error) {
        Some(_) => Parsed::Invalid,
        None => Parsed::Valid(Arc::new(manifest)),
    }
}

fn valid(manifest: &Value) -> Option<Arc<Manifest>> {
    match read(manifest) {
        Parsed::Valid(manifest) => Some(manifest),
        Parsed::Malformed | Parsed::Invalid => None,
    }
}

/// Finds, for each field, the first value that gives a different valid manifest: alone, or else with the companion
/// changes that a user would make. If there is none, `check` refuses every change of the field.
fn changes() -> Vec<FieldChange> {
    let (schema, running) = (Schema(schema_of_manifest()), running_manifest());
    let old = valid(&running).expect("the living manifest is valid");
    let read = |change: &[Replacement]| edited(&running, change).map(|new| read(&new));
    let is_other = |read: &Option<Parsed>| matches!(read, Some(Parsed::Valid(new)) if *new != old);
    let change = |Edit { field, values }: Edit| {
        let mut well_formed = Vec::new();
        for value in &values {
            match read(from_ref(value)) {
                None | Some(Parsed::Malformed) => {}
                read if is_other(&read) => return (field, Some(vec![value.clone()])),
                Some(_) => well_formed.push(value),
            }
        }
        assert!(
            values.is_empty() || !well_formed.is_empty(),
            "no value has the form of {field}: add one to TEXTS"
        );
        let first = well_formed.into_iter().take(8);
        let mut accompanied = first.flat_map(|it| with_companions(&running, it));
        let value = accompanied.find(|it| is_other(&read(it)));
        (field, value)
    };
    schema
        .edits(&schema.0, "", Some(&running))
        .into_iter()
        .map(change)
        .collect()
}

/// Returns the outcome of a change. An error describes what users would have noticed.
fn outcome(old: &Arc<Manifest>, new: &Arc<Manifest>) -> Result<&'static str, String> {
    let forecast =
        forecast_change(old, new, &DATA, 0, &mut |_, _, _| {}).expect("the mesh has room");
    if let Some(problem) = forecast.problems.iter().find(|it| it.starts_with("step ")) {
        return Err(format!("the plan fails its check: {problem}"));
    }
    // No simulated host responds at a changed address.
    let hosts = |it: &Manifest| {
        static_hosts(it)
            .map(|(id, _, host)| (id, host.address.clone()))
            .collect::<BTreeMap<_, _>>()
    };
    let (before, after) = (hosts(old), hosts(new));
    let is_unreachable = after
        .iter()
        .any(|(id, at)| before.get(id).is_some_and(|old| old != at));
    let is_blocked = is_unreachable || !forecast.blocked.is_empty();
    match (forecast.steps.is_empty(), is_blocked) {
        (true, false) if forecast.problems.is_empty() => Ok("nothing to do"),
        (true, _) => Ok("refused"),
        (false, true) => simulate(old, new, false).map(|()| "held in part"),
        (false, false) => simulate(old, new, true).map(|()| "converges"),
    }
}

/// Clients use only listeners with the same name and kind in both manifests, because a removal is intentional.
fn simulate(old: &Manifest, new: &Manifest, converges: bool) -> Result<(), String> {
    let has = |name: &str| {
        let kind = |manifest: &Manifest| {
            let mut balancers = manifest.spec.load_balancers.iter();
            let mut roles = balancers.find(|it| it.name == "in")?.listeners.iter();
            Some(roles.find(|role| role.name == name)?.kind)
        };
        !new.spec.dns.is_empty() && kind(new) == kind(old)
    };
    let roles = [("api", "write", "99%"), ("web", "read", "99.9%")];
    let (mut clients, mut expect) = (Vec::new(), Vec::new());
    for (name, asks, share) in roles.into_iter().filter(|(name, ..)| has(name)) {
        clients.push(
            json!({"name": name, "through": format!("in/{name}"), "rate": "4/s", "asks": asks,
                            "connectTimeout": "3s"}),
        );
        expect.push(json!({"measure": "availability", "of": name, "atLeast": share}));
    }
    expect.extend(["lost-writes", "lost-volumes"].map(|it| json!({"measure": it, "atMost": 0})));
    let scenario = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Scenario", "name": "change", "manifest": "old",
        "clients": clients, "expect": expect,
        "phases": [
            {"name": "change", "for": if converges { "1h" } else { "15m" }, "changes": [{"apply": "new"}],
             "until": converges.then_some("converged")},
            {"name": "after", "for": "2m"},
        ],
    });
    let manifests = BTreeMap::from([
        ("old".to_owned(), old.clone()),
        ("new".to_owned(), new.clone()),
    ]);
    let scenario = serde_json::from_value(scenario).expect("a valid scenario");
    let run = PreparedScenario::new(scenario, &manifests).run(1);
    if run.verdict == Verdict::Pass {
        return Ok(());
    }
    let missed = run
        .expectations
        .iter()
        .filter(|it| it.verdict != Verdict::Pass);
    Err(format!("{:?}", missed.collect::<Vec<_>>()))
}

#[test]
fn each_field_changes_without_an_interruption_or_is_refused() {
    let (running, mut failures) = (running_manifest(), Vec::new());
    let old = valid(&running).expect("it is valid");
    let mut table = String::new();
    for (field, value) in CHANGES.iter() {
        let new = value
            .as_ref()
            .and_then(|value| valid(&edited(&running, value)?));
        match new.map_or(Ok("invalid"), |new| outcome(&old, &new)) {
            Ok(outcome) => table.extend([field.as_str(), ": ", outcome, "\n"]),
            Err(why) => failures.push(format!("{value:?}: {why}")),
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    insta::assert_snapshot!(table);
}

/// At Hetzner, the machine type determines the system disk.
#[test]
fn system_disks_change_without_an_interruption_where_they_can_be_chosen() {
    let mut manifest = running_manifest();
    manifest["spec"]["providers"][1]["type"] = json!("aws");
    let workers = &mut manifest["spec"]["nodePools"][1];
    workers["provider"] = json!("htz-b");
    workers["region"] = json!("eu-central-1");
    workers["machineType"] = json!("t3.large");
    let old = valid(&manifest).expect("it is valid");
    manifest["spec"]["nodePools"][1]["systemDisk"] = json!("100Gi");
    let new = valid(&manifest).expect("it is valid");
    assert_eq!(outcome(&old, &new), Ok("converges"));
}

#[test]
fn random_pairs_of_fields_change_without_an_interruption_or_are_refused() {
    let (running, mut failures) = (running_manifest(), Vec::new());
    let old = valid(&running).expect("it is valid");
    let has_steps = |value: &Vec<Replacement>| {
        let new = edited(&running, value)
            .and_then(|it| valid(&it))
            .expect("it was valid");
        let forecast = forecast_change(&old, &new, &DATA, 0, &mut |_, _, _| {});
        !forecast.expect("the mesh has room").steps.is_empty()
    };
    let values = CHANGES.iter().filter_map(|(_, value)| value.clone());
    let values: Vec<_> = values.filter(has_steps).collect();
    let mut rng = Seed(1).stream("fields", "pairs");
    let pairs = std::iter::repeat_with(|| {
        [(); 2].map(|()| &values[rng.below(values.len() as u64) as usize])
    });
    let changed = pairs
        .filter_map(|pair| Some((pair, valid(&edited(&edited(&running, pair[0])?, pair[1])?)?)));
    for (pair, new) in changed.take(PAIRS) {
        if let Err(why) = outcome(&old, &new) {
            failures.push(format!("{pair:?}: {why}"));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
