//! `quorate failover identity`: the part of the agent on a control plane node that needs the cluster's own keys.
//!
//! It keeps the agent's ServiceAccount and ClusterRole, stores a token for the agent, serves the webhook, and moves the
//! etcd leader. It runs in a unit of its own and listens only on loopback, so the agent, which talks to every machine,
//! can be confined.

use crate::api::{self, ServiceAccountToken};
use crate::endpoints::webhook;
use crate::respread::ledger;
use crate::system::{ErrorLog, Stored};
use crate::writes::{self, ObjectPatch};
use crate::{etcd_leader, former_policy};
use kube::Client;
use serde_json::{Value, json};
use std::convert::Infallible;
use std::io;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The name of the ServiceAccount, the ClusterRole and its binding.
const NAME: &str = "quorate-failover";
const NAMESPACE: &str = "kube-system";
const RBAC: &str = "rbac.authorization.k8s.io";

/// A token outlasts a long loss of etcd's quorum, in which no new one can be made.
const TOKEN_LIFE: Duration = Duration::from_secs(7 * 24 * 3600);
/// The API server may be set to grant no more than an hour.
const RENEWAL: Duration = Duration::from_secs(20 * 60);
/// Between two tests of the agent's credentials.
const INTERVAL: Duration = Duration::from_secs(5);
/// The same while they do not work.
const RETRY: Duration = Duration::from_secs(1);

/// Runs until its process is ended.
///
/// # Errors
/// Quorate has not set up an agent on this machine.
pub async fn keep() -> io::Result<Infallible> {
    Stored::read()?;
    tokio::select! {
        never = keep_credentials() => Ok(never),
        never = webhook::keep() => Ok(never),
        never = etcd_leader::keep() => Ok(never),
        never = former_policy::keep_deleting() => Ok(never),
    }
}

async fn keep_credentials() -> Infallible {
    let (mut errors, mut set_up) = (ErrorLog::default(), None);
    loop {
        let result = round(&mut set_up).await;
        let works = errors
            .check("maintain the agent's Kubernetes identity", result)
            .is_some();
        sleep(if works { INTERVAL } else { RETRY }).await;
    }
}

/// `set_up`: when everything was last set up, and whether for a witness.
async fn round(set_up: &mut Option<(Instant, bool)>) -> io::Result<()> {
    let stored = Stored::read()?;
    let own = stored.settings.address;
    // An agent that only sets topology hints needs the same webhook as a witness.
    let is_witness = stored.settings.witnesses.contains(&own) || stored.duties.hints.is_some();
    let ca = std::fs::read_to_string(webhook::CA)?;
    if set_up.is_some_and(|(at, was_witness)| at.elapsed() < RENEWAL && was_witness == is_witness)
        && ServiceAccountToken::read().is_ok_and(|it| it.ca == ca)
        && !is_refused(&api::connect(own).await?, is_witness).await
    {
        return Ok(());
    }
    let admin = api::connect_as_admin(own).await?;
    writes::send(admin.clone(), objects()).await?;
    if is_witness {
        writes::send(admin.clone(), vec![webhook::registration(&ca)]).await?
    } else {
        webhook::unregister(&admin).await?
    }
    let token = new_token(&admin).await?;
    ServiceAccountToken { token, ca }.store()?;
    if is_witness {
        writes::send(admin, vec![ledger::creation()]).await?;
    }
    *set_up = Some((Instant::now(), is_witness));
    Ok(())
}

/// Whether the API server says that the token, the role or the webhook is gone. Its silence says nothing.
async fn is_refused(agent: &Client, is_witness: bool) -> bool {
    let path = if is_witness {
        webhook::path()
    } else {
        "/api/v1/nodes".to_owned()
    };
    let response = api::get::<Value>(agent, &format!("{path}?resourceVersion=0&limit=1")).await;
    response.is_err_and(|error| matches!(api::status_code(&error), Some(401 | 403 | 404)))
}

async fn new_token(admin: &Client) -> io::Result<String> {
    let path = format!("/api/v1/namespaces/{NAMESPACE}/serviceaccounts/{NAME}/token");
    let request = json!({"spec": {"expirationSeconds": TOKEN_LIFE.as_secs()}});
    let response: Value = api::post(admin, &path, &request).await?;
    let token = response["status"]["token"].as_str().map(str::to_owned);
    token.ok_or_else(|| io::Error::other("the API server has issued no token"))
}

/// All that the agent may do. It can neither read a Secret nor create a pod, and cannot change its webhook.
fn rules() -> Vec<Value> {
    let rule = |group: &str, resource: &str, verbs: &[&str]| json!({"apiGroups": [group], "resources": [resource], "verbs": verbs});
    let webhooks = "mutatingwebhookconfigurations";
    let mut webhook = rule("admissionregistration.k8s.io", webhooks, &["get", "delete"]);
    webhook["resourceNames"] = json!([webhook::NAME]);
    let mut ledger = rule("", "configmaps", &["get", "patch"]);
    ledger["resourceNames"] = json!([ledger::NAME]);
    vec![
        rule("", "nodes", &["list", "patch"]),
        rule("", "pods", &["list", "patch", "delete"]),
        rule("", "pods/status", &["patch"]),
        rule("", "pods/eviction", &["create"]),
        rule("", "services", &["list"]),
        rule("", "services/status", &["patch"]),
        rule("", "events", &["create"]),
        rule("discovery.k8s.io", "endpointslices", &["list", "patch"]),
        rule("coordination.k8s.io", "leases", &["list", "patch"]),
        rule("postgresql.cnpg.io", "clusters", &["get"]),
        rule("postgresql.cnpg.io", "clusters/status", &["patch"]),
        rule("apps", "replicasets", &["get"]),
        ledger,
        webhook,
    ]
}

fn objects() -> Vec<ObjectPatch> {
    let rbac = |kind: &str, mut body: Value| {
        body["apiVersion"] = json!(format!("{RBAC}/v1"));
        let plural = kind.to_lowercase();
        ObjectPatch::apply(&format!("/apis/{RBAC}/v1/{plural}s"), kind, NAME, body)
    };
    let accounts = format!("/api/v1/namespaces/{NAMESPACE}/serviceaccounts");
    let account = json!({"apiVersion": "v1", "automountServiceAccountToken": false});
    let binding = json!({
        "roleRef": {"apiGroup": RBAC, "kind": "ClusterRole", "name": NAME},
        "subjects": [{"kind": "ServiceAccount", "namespace": NAMESPACE, "name": NAME}],
    });
    vec![
        ObjectPatch::apply(&accounts, "ServiceAccount", NAME, account),
        rbac("ClusterRole", json!({"rules": rules()})),
        rbac("ClusterRoleBinding", binding),
    ]
}
