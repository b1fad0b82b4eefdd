//! `quorate failover identity`: the part of the agent on a control plane node that needs the cluster's own keys.
//!
//! It maintains the agent's ServiceAccount and ClusterRole, stores a token for the agent, serves the webhook, and moves
//! the etcd leader. It runs in a separate unit and listens only on loopback, so that the agent, which talks to every
//! machine, can be sandboxed.

use crate::api::{self, ServiceAccountToken};
use crate::endpoints::webhook;
use crate::respread::ledger;
use crate::system::{ErrorLog, StoredConfig};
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

/// A token must outlast a long loss of etcd's quorum, during which no new token can be issued.
const TOKEN_TTL: Duration = Duration::from_secs(7 * 24 * 3600);
/// How often the token is renewed. This is short, because an API server may limit tokens to an hour.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(20 * 60);
/// How often the agent's credentials are checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// How often the credentials are checked while they do not work.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Runs the identity helper until its process is stopped.
///
/// # Errors
/// If Quorate has not set up an agent on this machine.
pub async fn run_loop() -> io::Result<Infallible> {
    StoredConfig::read()?;
    tokio::select! {
        never = credentials_loop() => Ok(never),
        never = webhook::run_loop() => Ok(never),
        never = etcd_leader::run_loop() => Ok(never),
        never = former_policy::delete_with_retries() => Ok(never),
    }
}

async fn credentials_loop() -> Infallible {
    let (mut errors, mut last_setup) = (ErrorLog::default(), None);
    loop {
        let result = round(&mut last_setup).await;
        let works = errors
            .check("maintain the agent's Kubernetes identity", result)
            .is_some();
        sleep(if works {
            CHECK_INTERVAL
        } else {
            RETRY_INTERVAL
        })
        .await;
    }
}

/// Sets up the RBAC objects, the webhook and the token, if they are missing or due for renewal. `last_setup` records
/// when they were last set up, and whether that included the webhook.
async fn round(last_setup: &mut Option<(Instant, bool)>) -> io::Result<()> {
    let config = StoredConfig::read()?;
    let own_ip = config.settings.address;
    // An agent that only sets topology hints needs the same webhook as a witness.
    let needs_webhook =
        config.settings.witnesses.contains(&own_ip) || config.duties.hints.is_some();
    let ca = std::fs::read_to_string(webhook::CA)?;
    if last_setup.is_some_and(|(at, had_webhook)| {
        at.elapsed() < RENEWAL_INTERVAL && had_webhook == needs_webhook
    }) && ServiceAccountToken::read().is_ok_and(|it| it.ca == ca)
        && !is_refused(&api::connect(own_ip).await?, needs_webhook).await
    {
        return Ok(());
    }
    let admin = api::connect_as_admin(own_ip).await?;
    writes::send(admin.clone(), objects()).await?;
    if needs_webhook {
        writes::send(admin.clone(), vec![webhook::registration(&ca)]).await?
    } else {
        webhook::unregister(&admin).await?
    }
    let token = new_token(&admin).await?;
    ServiceAccountToken { token, ca }.store()?;
    if needs_webhook {
        writes::send(admin, vec![ledger::creation_patch()]).await?;
    }
    *last_setup = Some((Instant::now(), needs_webhook));
    Ok(())
}

/// Whether the API server reports that the token, the role or the webhook is gone. False if it does not respond.
async fn is_refused(agent: &Client, needs_webhook: bool) -> bool {
    let path = if needs_webhook {
        webhook::path()
    } else {
        "/api/v1/nodes".to_owned()
    };
    let response = api::get::<Value>(agent, &format!("{path}?resourceVersion=0&limit=1")).await;
    response.is_err_and(|error| matches!(api::status_code(&error), Some(401 | 403 | 404)))
}

async fn new_token(admin: &Client) -> io::Result<String> {
    let path = format!("/api/v1/namespaces/{NAMESPACE}/serviceaccounts/{NAME}/token");
    let request = json!({"spec": {"expirationSeconds": TOKEN_TTL.as_secs()}});
    let response: Value = api::post(admin, &path, &request).await?;
    let token = response["status"]["token"].as_str().map(str::to_owned);
    token.ok_or_else(|| io::Error::other("the API server has issued no token"))
}

/// Returns all permissions of the agent. It can neither read a Secret nor create a pod, and cannot change its webhook.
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
