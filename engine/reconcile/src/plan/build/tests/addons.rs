//! Add-ons are applied in order, block nothing else, and are never deleted.

use super::*;
use crate::plan::Reversibility;
use quorate_fixtures::with_addons;
use quorate_model::call::{ChartPreview, ReleaseView, UnenforcedPolicies, Verb};
use quorate_model::etcd_version::EtcdVersion;
use quorate_model::resource::{AddonSpec, ResourceId};

const POLICY: &str = "create shop/addon.network-policy";
const STORAGE: &str = "create shop/addon.local-storage";
const WEB: &str = "create shop/addon.web";
const APP: &str = "create shop/addon.app";

fn empty_world() -> Observation {
    Observation {
        providers: [("a".to_owned(), Ok(Vec::new()))].into(),
        ..Observation::default()
    }
}

#[test]
fn addons_of_a_new_cluster_come_in_order() {
    let plan = planned(&with_addons(), &empty_world());
    for builtin in [POLICY, STORAGE] {
        assert_requires(&plan, WEB, builtin);
        assert_follows(&plan, builtin, "create shop/w/2/worker");
        let after = plan.steps[at(&plan, builtin)].after.iter();
        let verbs: Vec<_> = after.map(|it| plan.steps[*it as usize].verb).collect();
        assert_eq!(verbs, [Verb::Init], "a worker that fails does not stop it");
    }
    assert_requires(&plan, APP, WEB);
    assert_follows(&plan, WEB, "create shop/cp/3/control-plane");
}

#[test]
fn only_a_changed_or_unfinished_addon_is_updated() {
    let mut manifest = with_addons();
    let mut observed = built(&manifest);
    assert_eq!(titles(&planned(&manifest, &observed)), [""; 0]);
    manifest.spec.addons[0].digest = Some("edited".to_owned());
    let plan = planned(&manifest, &observed);
    assert_eq!(titles(&plan), ["update shop/addon.web"]);
    assert!(plan.steps[0].reason.ends_with("stay in the cluster"));
    manifest.spec.addons[0].prune = true;
    assert_contains(&planned(&manifest, &observed).steps[0].reason, "DELETED");

    // The edit was partly applied, and is now reverted.
    let web = view(&mut observed).addons.installed.get_mut("web");
    web.unwrap().fingerprint = None;
    let plan = planned(&with_addons(), &observed);
    assert_eq!(titles(&plan), ["update shop/addon.web"]);
}

#[test]
fn addon_with_a_legacy_digest_is_unchanged() {
    let mut manifest = with_addons();
    let observed = built(&manifest);
    let web = &mut manifest.spec.addons[0];
    (web.legacy_digest, web.digest) = (Some(web.identity()), Some("new".to_owned()));
    let reason = &planned(&manifest, &observed).steps[0].reason;
    assert!(reason.ends_with("that Helm ignores"), "{reason}");
}

#[test]
fn addon_that_leaves_the_manifest_stays() {
    let mut manifest = with_addons();
    let observed = built(&manifest);
    manifest.spec.addons.remove(0);
    let plan = planned(&manifest, &observed);
    assert!(plan.is_empty() && plan.blocked.is_empty(), "{plan:?}");
    let kept: Vec<_> = plan.kept.iter().map(|it| it.resource.as_str()).collect();
    assert_eq!(kept, ["shop/addon.web"]);
}

#[test]
fn object_that_leaves_an_addon_is_named() {
    let mut manifest = with_addons();
    manifest.spec.addons[0].objects = ["Secret a/key", "Service a/web"].map(String::from).into();
    let observed = built(&manifest);
    assert_eq!(planned(&manifest, &observed).kept, []);
    manifest.spec.addons[0].objects.remove(0);
    assert_eq!(planned(&manifest, &observed).kept[0].reason, "Secret a/key");
}

#[test]
fn addons_that_cannot_be_read_block_only_themselves() {
    let mut manifest = with_addons();
    let mut observed = built(&manifest);
    let addons = &mut view(&mut observed).addons;
    addons.installed.clear();
    addons.unknown = Some("timeout".to_owned());
    manifest.spec.node_pools[1].count = Some(3);
    let plan = planned(&manifest, &observed);
    at(&plan, "create shop/w/3/worker");
    assert!(plan.steps.iter().all(|step| step.kind != Kind::Addon));
    let reasons: Vec<_> = plan.blocked.iter().map(|it| it.reason.as_str()).collect();
    assert_eq!(reasons, ["the state of the add-on is unknown: timeout"; 4]);
}

#[test]
fn check_refuses_invalid_steps_of_addons() {
    let valid = planned(&with_addons(), &empty_world());
    let refuses = |text: &str, change: &dyn Fn(&mut Vec<Step>)| {
        let mut plan = valid.clone();
        change(&mut plan.steps);
        let version = EtcdVersion::new(3, 6, 11);
        let problems = check(&plan, &empty_world(), version, &policy(3));
        let is_named = problems.iter().any(|it| it.text.contains(text));
        assert!(is_named, "{text}: {problems:?}");
    };
    let (policy, app) = (at(&valid, POLICY), at(&valid, APP));
    refuses("only created", &|steps| steps[app].verb = Verb::Delete);
    refuses(WEB, &|steps| steps[app].after.clear());
    refuses("wait for init", &|steps| steps[policy].after.clear());
    refuses("waits for an add-on", &|steps| {
        let mut other = steps[0].clone();
        other.resource = ResourceId::new("shop/network.a/hel1");
        other.settled = vec![app as u32];
        steps.push(other);
    });
}

#[test]
fn installed_builtin_addon_with_an_unreadable_file_is_blocked() {
    let mut manifest = with_addons();
    let observed = built(&manifest);
    let kubernetes = manifest.spec.kubernetes.as_mut().unwrap();
    let settings = kubernetes.local_storage.as_mut().unwrap();
    settings.manifest = Some("gone.yaml".to_owned());
    settings.unreadable = true;
    let plan = planned(&manifest, &observed);
    assert_eq!(titles(&plan), [""; 0]);
    assert!(plan.blocked[0].reason.contains("gone.yaml cannot be read"));
}

#[test]
fn object_that_another_addon_has_or_needs_is_no_leftover() {
    let mut manifest = with_addons();
    let objects = [
        "Service a/web",
        "Namespace a",
        "Namespace b",
        "Secret a/key",
    ];
    manifest.spec.addons[0].objects = objects.map(String::from).into();
    let observed = built(&manifest);
    manifest.spec.addons[0].objects.truncate(1);
    manifest.spec.addons[1].objects = vec!["Secret a/key".to_owned()];
    assert_eq!(planned(&manifest, &observed).kept[0].reason, "Namespace b");
}

#[test]
fn plan_names_what_a_chart_deletes_and_replaces() {
    let mut manifest = with_addons();
    let mut observed = built(&manifest);
    manifest.spec.addons[0].digest = Some("edited".to_owned());
    let without_deletions = planned(&manifest, &observed).fingerprint();
    let preview = ChartPreview {
        digest: AddonSpec::of(&manifest.spec.addons[0]).digest,
        deletes: vec!["Service a/web".to_owned()],
        keeps: vec!["Secret a/key".to_owned()],
        recreates: vec!["Job a/schema".to_owned()],
        ..ChartPreview::default()
    };
    let addons = &mut view(&mut observed).addons;
    addons.previews.insert("web".to_owned(), preview);
    addons
        .releases
        .insert("web".to_owned(), ReleaseView::default());
    let plan = planned(&manifest, &observed);
    let step = &plan.steps[0];
    for text in [
        "DELETES Service a/web",
        "recreate Job a/schema",
        "not made by Quorate",
    ] {
        assert!(step.reason.contains(text), "{}", step.reason);
    }
    assert_eq!(step.addon().unwrap().deletes, ["Service a/web"]);
    assert_eq!(step.reversible, Reversibility::Irreversible);
    assert_eq!(plan.kept[0].reason, "Secret a/key");
    assert_ne!(plan.fingerprint(), without_deletions);

    manifest.spec.addons[0].digest = Some("edited again".to_owned());
    let plan = planned(&manifest, &observed);
    assert!(plan.steps[0].addon().unwrap().deletes.is_empty());
}

#[test]
fn plan_warns_of_policies_that_take_effect_and_of_jobs_that_run_again() {
    let mut manifest = with_addons();
    manifest.spec.addons[0].objects = vec!["Job a/seed".to_owned()];
    let mut observed = built(&manifest);
    manifest.spec.addons[0].digest = Some("edited".to_owned());
    let cluster = view(&mut observed);
    cluster.addons.installed.remove("network-policy");
    cluster.unenforced_policies = Some(Box::new(UnenforcedPolicies {
        machines: vec![ResourceId::new("shop/w/1")],
        unknown: None,
    }));
    let plan = planned(&manifest, &observed);
    assert!(plan.steps[0].reason.contains("TAKE EFFECT"));
    assert!(plan.steps[1].reason.ends_with("Job a/seed"));
}
