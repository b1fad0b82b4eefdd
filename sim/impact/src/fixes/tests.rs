use super::{Fix, fixes};
use crate::needs::tests::fixture::*;
use crate::{LossKind, LossOptions, assess, overlay};
use quorate_placement::label;
use serde_json::{Value, json};

fn fixes_with(dump: &Dump, options: &LossOptions) -> Vec<Fix> {
    fixes(&read(&dump.0), options, &dump.assess_with(options))
}

fn default_fixes(dump: &Dump) -> Vec<Fix> {
    fixes_with(dump, &LossOptions::default())
}

/// Merges the text of all patches into the objects, checks that nothing fails, and returns the commands.
#[track_caller]
fn repaired_with(dump: &Dump, options: &LossOptions) -> String {
    let patches: Vec<_> = fixes_with(dump, options)
        .into_iter()
        .flat_map(|it| it.patches)
        .collect();
    let change = patches.iter().map(|patch| {
        let is_target = |it: &&Value| {
            it["kind"].as_str() == patch.kind.split('.').next()
                && it["metadata"]["name"] == patch.name
        };
        let mut object = dump.0.iter().find(is_target).unwrap().clone();
        let body: Value = serde_json::from_str(&patch.patch).unwrap();
        match patch.patch_type {
            "merge" => merge(&mut object, &body),
            _ => merge(&mut object["webhooks"][0], &body["webhooks"][0]),
        }
        object
    });
    let mut objects = read(&dump.0);
    overlay(&mut objects, read(&Vec::from_iter(change)));
    expect(&assess(&objects, options), &[]);
    patches.into_iter().map(|it| it.command + "\n").collect()
}

#[track_caller]
fn repaired(dump: &Dump) -> String {
    repaired_with(dump, &LossOptions::default())
}

fn urgent() -> App {
    deployment("shop/web").declare("rto", "3m")
}

#[test]
fn shown_patches_repair_the_cluster() {
    let term =
        json!({"matchExpressions": [{"key": label::HOSTNAME, "operator": "In", "values": ["a1"]}]});
    let affinity = json!({"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}}});
    let gpu = json!({"tolerations": [{"key": "gpu", "value": "yes"}]});
    for (app, nodes, words) in [
        (
            urgent(),
            "a1",
            r#"kubectl patch deployment/web -n shop --type merge -p '{"#,
        ),
        (urgent(), "a1", r#""replicas":2"#),
        (
            urgent(),
            "a1 a2",
            r#""matchLabelKeys":["pod-template-hash"]"#,
        ),
        (urgent().in_zone_a(), "a1 a2", r#"zone":null"#),
        (urgent().pod(affinity), "a1 a1", r#"Execution":null"#),
        (
            urgent().declare("needs", "100%").pod(gpu),
            "a1 b1",
            r#""key":"gpu""#,
        ),
        (
            app("argoproj.io/v1alpha1/Rollout", "shop/web").in_zone_a(),
            "a1 a2",
            "rollout.argoproj.io/web",
        ),
        (
            deployment("shop/it's;").in_zone_a(),
            "a1",
            r"patch 'deployment/it'\''s;' -n",
        ),
    ] {
        let commands = repaired(&small().run(app, nodes));
        assert!(commands.contains(words), "{commands}");
    }
}

#[test]
fn replicas_are_raised_at_the_autoscaler() {
    let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"});
    for (kind, most, words) in [
        (
            "autoscaling/v2/HorizontalPodAutoscaler",
            "maxReplicas",
            r#""minReplicas":2"#,
        ),
        (
            "keda.sh/v1alpha1/ScaledObject",
            "maxReplicaCount",
            r#""minReplicaCount":2"#,
        ),
    ] {
        let autoscaler = object(kind, "shop/web", json!({"scaleTargetRef": target, most: 5}));
        let commands = repaired(&small().run(urgent(), "a1").and(autoscaler));
        assert!(
            commands.contains(words) && !commands.contains("\"replicas\""),
            "{commands}"
        );
    }
}

#[test]
fn workload_behind_a_webhook_gets_the_patch_of_the_webhook() {
    let with = |gate| {
        small()
            .run(deployment("apps/web"), "a1")
            .run(gate, "a1")
            .webhook("policy/gate")
    };
    let commands = repaired(&with(deployment("policy/gate")));
    assert_eq!(commands.matches("deployment/gate").count(), 2, "{commands}");
    let single = deployment("policy/gate").with(json!({"strategy": {"type": "Recreate"}}));
    assert!(repaired(&with(single)).contains("NotIn"));
}

#[test]
fn budget_is_loosened_only_for_pods_without_data() {
    let options = LossOptions {
        survive: vec![LossKind::Upgrade],
        ..LossOptions::default()
    };
    let with = |app| {
        Dump::new()
            .nodes("a1 b1", "", "quorate.dev/pool=all")
            .run(app, "a1 b1")
            .budget("shop/web", "app=web", "maxUnavailable", 0)
    };
    let commands = repaired_with(&with(deployment("shop/web")), &options);
    assert!(commands.contains(r#""maxUnavailable":1"#));
    let fixes = fixes_with(&with(stateful("shop/web").disks()), &options);
    assert!(fixes[0].patches.is_empty());
}

#[test]
fn no_patch_risks_data() {
    let shared = json!({"accessModes": ["ReadWriteMany"]});
    let mounting = || small().run(urgent().pod(mount("data")), "a1");
    for dump in [
        small().run(stateful("db/store").disks(), "a1"),
        small().run(deployment("db/redis").in_zone_a(), "a1"),
        mounting().disk("shop/data", "a1"),
        mounting().volume("shop/data", shared),
        small().run(
            urgent().with(json!({"strategy": {"type": "Recreate"}})),
            "a1",
        ),
        small().run(stateful("db/etcd").disks(), "a1 a2 b1"),
        small().cloudnative_pg("a1", "b1"),
    ] {
        let fix = &default_fixes(&dump)[0];
        assert!(
            fix.patches.is_empty() && fix.summary.starts_with("No "),
            "{fix:?}"
        );
    }
}

#[test]
fn patch_that_takes_the_capacity_of_another_workload_is_rejected() {
    let dump = Dump::new()
        .nodes("a1 b1 c1", "", "")
        .run(urgent().cpu(3), "a1");
    assert!(default_fixes(&dump)[0].summary.contains("2 replicas"));
    let commands = repaired(&dump.run(deployment("shop/cart").cpu(3), "b1"));
    assert!(
        commands.contains("tolerationSeconds") && !commands.contains("replicas"),
        "{commands}"
    );
}

#[test]
fn many_workloads_are_fixed_in_one_batch() {
    let dump = (0..70).fold(small(), |dump, at| {
        dump.run(deployment(&format!("shop/web{at}")).in_zone_a(), "a1")
    });
    assert_eq!(repaired(&dump).lines().count(), 70);
}
