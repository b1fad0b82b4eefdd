use super::*;
use crate::addons::addon_marker::observe_addons;
use crate::addons::helm_history::{REVISION_LABEL, encode_release};
use crate::fake::{addresses, serve_api};
use quorate_fake_cluster::{FakeApi, FakeRunner, manifest};
use quorate_manifest::manifest::{AddonFile, AddonFiles, HelmChart, Manifest};
use quorate_model::call::AddonView;
use quorate_model::resource::{AddonSpec, ResourceSpec};
use serde_json::{Value, json};
use std::sync::Arc;

const JOB: &str = "/apis/batch/v1/namespaces/shop/jobs/seed";
const OLD: &str = "/api/v1/namespaces/shop/configmaps/old";
const RELEASE: &str = "/api/v1/namespaces/shop/secrets/release";

struct Fixture {
    api: FakeApi,
    access: ClusterAccess<FakeRunner>,
}

fn object(version: &str, kind: &str, name: &str) -> String {
    format!("---\napiVersion: {version}\nkind: {kind}\nmetadata: {{name: {name}}}\n")
}

fn addon() -> Addon {
    Addon {
        name: "shop".to_owned(),
        namespace: Some("shop".to_owned()),
        legacy_digest: Some("legacy".to_owned()),
        ..Addon::default()
    }
}

impl Fixture {
    async fn new() -> Self {
        let (api, access) = serve_api(Manifest::clone(&manifest())).await;
        let jobs = json!({"name": "jobs", "singularName": "", "namespaced": true, "kind": "Job", "verbs": []});
        api.put(
            "/apis/batch/v1",
            json!({"groupVersion": "batch/v1", "resources": [jobs]}),
        );
        Self { api, access }
    }

    /// Repeats the call until the objects are applied. Without `text`, the process has no files, like a standby.
    async fn install(&mut self, fingerprint: u64, text: Option<&str>) -> CallResult {
        let content = text.map_or(AddonContent::NotRead, |text| {
            let objects = vec![AddonFile {
                name: "a.yaml".to_owned(),
                bytes: text.into(),
            }];
            AddonContent::Read(Arc::new(AddonFiles {
                objects,
                ..AddonFiles::default()
            }))
        });
        Arc::make_mut(&mut self.access.manifest).spec.addons = vec![Addon { content, ..addon() }];
        let call = AddonCall {
            addresses: &addresses(),
            name: "shop",
            fingerprint,
            deletes: &[],
            wait: READY_POLL,
        };
        let deadline = quorate_testing::Deadline::start("the add-on is applied");
        loop {
            deadline.check();
            match self.access.install_addon(&call).await {
                Err(error) if error.detail.contains("still being applied") => {}
                other => return other,
            }
        }
    }

    /// Like [`Self::install`], for a call that fails.
    async fn failure(&mut self, fingerprint: u64, text: Option<&str>) -> ApiError {
        self.install(fingerprint, text).await.unwrap_err()
    }

    async fn observe(&self) -> AddonView {
        let client = self.access.api(&addresses()).await.unwrap();
        observe_addons(&client).await.installed["shop"].clone()
    }

    fn finish_job(&self, condition: &str) {
        let mut job = self.api.get(JOB).unwrap();
        job["status"] = json!({"conditions": [{"type": condition, "status": "True"}]});
        self.api.put(JOB, job);
    }

    /// Upgrades an unfinished revision 2 with two ConfigMaps and a Namespace to a chart without objects.
    async fn upgrade(&self, started: &str, prune: bool) -> Result<Vec<Value>, ApiError> {
        let text = object("v1", "ConfigMap", "old")
            + &object("v1", "ConfigMap", "unnamed")
            + &object("v1", "Namespace", "shop");
        let stored = json!({"version": 2, "info": {"status": "pending-upgrade"}, "manifest": text});
        let labels = json!({"owner": "helm", "name": "shop", REVISION_LABEL: started});
        self.upgrade_from(&stored, &labels, Addon { prune, ..addon() })
            .await
    }

    async fn upgrade_from(
        &self,
        stored: &Value,
        labels: &Value,
        addon: Addon,
    ) -> Result<Vec<Value>, ApiError> {
        let secret = json!({"metadata": {"name": "release", "labels": labels}, "data": {"release": encode_release(stored)}});
        let first =
            json!({"version": 1, "info": {"status": "deployed"}, "manifest": stored["manifest"]});
        let first = json!({"metadata": {"name": "first", "labels": labels}, "data": {"release": encode_release(&first)}});
        self.api.put(
            "/api/v1/namespaces/shop/secrets",
            json!({"metadata": {}, "items": [first, secret]}),
        );
        self.api.put(RELEASE, secret);
        let files = AddonFiles::default();
        let api = self.access.local_api(&addresses()).await?;
        let input = HelmInput::of(&addon, &HelmChart::default(), &files);
        let mut release = HelmRelease::prepare(&addon, input, api).unwrap();
        let directory = tempfile::tempdir().unwrap();
        release.program = directory.path().join("helm");
        // Like Helm after a `kubectl scale`, this requires the flag with server-side apply, and rejects it otherwise.
        let method = &stored["apply_method"];
        let script = format!(
            r#"#!/bin/sh
            case "$*" in
                *--dry-run*) ;;
                *--force-conflicts*) [ {method} = ssa ] || exit ;;
                *) [ {method} != ssa ] || exit ;;
            esac
            echo '{{"name": "shop", "apply_method": {method}}}'"#
        );
        quorate_testing::write_program(&release.program, &script);
        let client = self.access.api(&addresses()).await?;
        let named = ["ConfigMap shop/old", "Namespace shop"].map(String::from);
        Ok(release.install(&client, &named, &[]).await?.0)
    }
}

#[tokio::test]
async fn an_addon_is_applied_once_and_counts_only_when_it_is_ready() {
    let (mut it, job) = (Fixture::new().await, object("batch/v1", "Job", "seed"));
    assert_eq!(it.failure(1, None).await.class, ErrorClass::Invalid);
    assert_eq!(
        it.failure(1, Some(&job)).await.detail,
        "Job shop/seed is not complete"
    );
    it.finish_job("Failed");
    assert_eq!(it.failure(1, Some(&job)).await.class, ErrorClass::Invalid);
    assert_eq!(it.observe().await.fingerprint, None);
    it.finish_job("Complete");
    it.install(1, None).await.unwrap();
    assert_eq!(it.observe().await.fingerprint, Some(1));
}

#[tokio::test]
async fn an_addon_deletes_nothing_and_a_failed_change_invalidates_its_marker() {
    let (mut it, new) = (Fixture::new().await, object("v1", "ConfigMap", "new"));
    let old = object("v1", "ConfigMap", "old");
    it.install(1, Some(&old)).await.unwrap();
    it.install(2, Some(&new)).await.unwrap();
    assert_eq!(
        it.observe().await.objects,
        ["ConfigMap shop/new", "ConfigMap shop/old"]
    );
    it.api.store.lock().unwrap().objects.remove(OLD).unwrap();
    it.api.store.lock().unwrap().denied.push("new".to_owned());
    assert_eq!(it.failure(3, Some(&new)).await.class, ErrorClass::Invalid);
    let seen = it.observe().await;
    assert_eq!((seen.fingerprint, seen.objects.len()), (None, 1));
}

#[tokio::test]
async fn helm_keeps_objects_and_continues_only_its_own_interrupted_upgrade() {
    let mut it = Fixture::new().await;
    let old = object("v1", "ConfigMap", "old");
    it.install(1, Some(&old)).await.unwrap();
    let metadata = |path: &str| it.api.get(path).unwrap()["metadata"].clone();
    let unnamed = "/api/v1/namespaces/shop/configmaps/unnamed";
    it.api
        .put(unnamed, json!({"metadata": {"name": "unnamed"}}));
    let is_kept = |path: &str| metadata(path)["annotations"]["helm.sh/resource-policy"] == "keep";
    assert_eq!(
        it.upgrade("1", false).await.unwrap_err().class,
        ErrorClass::Busy
    );
    it.upgrade("2", true).await.unwrap();
    assert_eq!(metadata(RELEASE)["labels"]["status"], "failed");
    assert!(is_kept("/api/v1/namespaces/shop") && !is_kept(OLD));
    assert!(is_kept(unnamed), "the plan has not named it");
    it.upgrade("2", false).await.unwrap();
    assert!(is_kept(OLD));
}

#[tokio::test]
async fn a_release_of_the_user_is_upgraded_only_with_adopt() {
    let it = Fixture::new().await;
    let stored = json!({"version": 2, "info": {"status": "deployed"}});
    let mut labels = json!({"owner": "helm", "name": "shop"});
    let refused = it.upgrade_from(&stored, &labels, addon()).await;
    assert!(refused.unwrap_err().detail.contains("`adopt: true`"));
    let adopting = Addon {
        adopt: true,
        ..addon()
    };
    it.upgrade_from(&stored, &labels, adopting).await.unwrap();
    labels[REVISION_LABEL] = json!("1");
    it.upgrade_from(&stored, &labels, addon()).await.unwrap();
}

#[tokio::test]
async fn an_expired_job_needs_a_result_and_is_not_run_again() {
    let mut it = Fixture::new().await;
    let job = object("batch/v1", "Job", "seed") + "spec: {ttlSecondsAfterFinished: 0}\n";
    it.failure(1, Some(&job)).await;
    it.api.store.lock().unwrap().objects.remove(JOB).unwrap();
    let event = |year: &str, reason: &str| {
        json!({"metadata": {"creationTimestamp": format!("{year}-01-01T00:00:00Z")},
            "involvedObject": {"uid": year}, "reason": reason})
    };
    for (reason, class) in [
        ("SuccessfulCreate", Some(ErrorClass::Busy)),
        ("BackoffLimitExceeded", Some(ErrorClass::Invalid)),
        ("Completed", None),
    ] {
        let items = [event("2020", "Completed"), event("2021", reason)];
        it.api.put(
            "/api/v1/namespaces/shop/events",
            json!({"metadata": {}, "items": items}),
        );
        let error = it.install(1, Some(&job)).await.err();
        assert_eq!(error.map(|it| it.class), class, "{reason}");
        assert!(it.api.get(JOB).is_none());
    }
}

#[test]
fn unknown_readiness_from_an_earlier_call_is_reported() {
    let id =
        json!({"apiVersion": "example.com/v1", "kind": "Route", "namespace": "shop", "name": "a"});
    let mark: AddonMarker = serde_json::from_value(json!({"unverified": [id]})).unwrap();
    assert!(notes(&mark)[0].ends_with("no Ready condition: Route shop/a"));
}

#[tokio::test]
async fn helm_forces_conflicts_only_with_server_side_apply() {
    let it = Fixture::new().await;
    let labels = json!({"owner": "helm", "name": "shop", REVISION_LABEL: "2"});
    for method in [Some("ssa"), Some("csa"), None] {
        let stored = json!({"version": 2, "info": {"status": "deployed"}, "apply_method": method});
        it.upgrade_from(&stored, &labels, addon()).await.unwrap();
    }
}

#[tokio::test]
async fn a_legacy_digest_is_replaced_without_applying_the_addon() {
    let (mut it, digest) = (Fixture::new().await, addon().legacy_digest);
    let legacy = ResourceSpec::Addon(AddonSpec::of(&Addon { digest, ..addon() }));
    let map = object("v1", "ConfigMap", "old");
    it.install(legacy.fingerprint(), Some(&map)).await.unwrap();
    it.install(2, None).await.unwrap();
    assert_eq!(it.observe().await.fingerprint, Some(2));
}
