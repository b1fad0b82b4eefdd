//! Keeps the kubelets of avoided nodes from making their withdrawn pods ready again, by an admission policy.
//!
//! Only a witness releases such a pod. So every agent that ends deletes the policy, and the others create it again.

use crate::api::{self, ObjectPatch};
use crate::system::{ErrorLog, Stored};
use http::Method;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt as _;
use serde_json::{Value, json};
use std::convert::Infallible;
use std::path::Path;
use std::time::Duration;
use std::{fs, io};
use tokio::sync::watch;

/// Of the condition Ready.
pub(super) const REASON: &str = "QuorateAvoided";

const NAME: &str = "quorate-avoided-pods";
const GROUP: &str = "admissionregistration.k8s.io/v1";
/// It exists while this agent may have left a policy.
const MARK: &str = "/var/lib/quorate/avoided-pods";
const INTERVAL: Duration = Duration::from_secs(15);

pub(crate) async fn keep(mut stored: watch::Receiver<Stored>) -> Infallible {
    let mut errors = ErrorLog::default();
    loop {
        let avoids = !stored.borrow_and_update().duties.avoided.is_empty();
        match avoids {
            true => errors.check("keep avoided pods withdrawn", create().await),
            false => errors.check("release avoided pods", undo().await),
        };
        let _ = tokio::time::timeout(INTERVAL, stored.changed()).await;
    }
}

async fn create() -> io::Result<()> {
    fs::File::create(MARK)?.sync_all()?;
    let client = api::connect(Stored::read()?.settings.address).await?;
    for (path, object) in objects() {
        api::send(&client, (Method::POST, &path), &object).await?;
    }
    Ok(())
}

pub(crate) async fn undo() -> io::Result<()> {
    if !Path::new(MARK).exists() {
        return Ok(());
    }
    let client = api::connect(Stored::read()?.settings.address).await?;
    for (path, _) in objects() {
        api::send(
            &client,
            (Method::DELETE, &format!("{path}/{NAME}")),
            &json!({}),
        )
        .await?;
    }
    fs::remove_file(MARK)
}

fn objects() -> [(String, Value); 2] {
    let has = |pod: &str, test: &str| {
        format!("{pod}.status.?conditions.orValue([]).exists(c, c.type == 'Ready' && {test})")
    };
    let is_withdrawn = has("oldObject", &format!("c.?reason.orValue('') == '{REASON}'"));
    let policy = json!({
        "failurePolicy": "Ignore",
        "matchConstraints": {"resourceRules": [
            {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["pods/status"]},
        ]},
        "matchConditions": [
            {"name": "kubelet", "expression": "'system:nodes' in request.userInfo.groups"},
            {"name": "withdrawn", "expression": is_withdrawn},
        ],
        "validations": [{
            "expression": has("!object", "c.status == 'True'"),
            "message": "traffic avoids this pod's provider, until `quorate traffic restore`",
        }],
    });
    let binding = json!({"policyName": NAME, "validationActions": ["Deny"]});
    [
        ("policies", "Policy", policy),
        ("policybindings", "PolicyBinding", binding),
    ]
    .map(|(plural, kind, spec)| {
        let kind = format!("ValidatingAdmission{kind}");
        let object =
            json!({"apiVersion": GROUP, "kind": kind, "metadata": {"name": NAME}, "spec": spec});
        (format!("/apis/{GROUP}/validatingadmission{plural}"), object)
    })
}

/// Gives a withdrawn pod the readiness that its kubelet would, which takes up to ten seconds for that.
pub(super) fn release(pod: &Pod, now: &Time) -> Option<ObjectPatch> {
    let conditions = pod.status.as_ref()?.conditions.as_ref()?;
    conditions
        .iter()
        .find(|it| it.reason.as_deref() == Some(REASON))?;
    let holds = |name: &str| {
        conditions
            .iter()
            .any(|it| it.type_ == name && it.status == "True")
    };
    let mut gates = pod.spec.iter().flat_map(|it| &it.readiness_gates).flatten();
    let is_ready = holds("ContainersReady") && gates.all(|it| holds(&it.condition_type));
    let condition = json!({
        "type": "Ready", "status": if is_ready { "True" } else { "False" },
        "reason": null, "message": null, "lastTransitionTime": now,
    });
    Some(ObjectPatch {
        path: format!(
            "/api/v1/namespaces/{}/pods/{}/status",
            pod.namespace()?,
            pod.name_any()
        ),
        content_type: "application/strategic-merge-patch+json",
        body: json!({"metadata": {"uid": pod.uid()}, "status": {"conditions": [condition]}}),
    })
}
