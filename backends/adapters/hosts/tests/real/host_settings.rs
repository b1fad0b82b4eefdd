//! Tests host settings that block logins at a real sshd.

use super::lab;
use super::net::{TestNetwork, machine_call};
use quorate_hosts::{HostSettingsSource, MachineAdapter};
use quorate_manifest::manifest::Manifest;
use quorate_model::call::{CallResult, Verb};
use quorate_model::host_settings::host_settings;
use quorate_model::resource::{Kind, ResourceSpec};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

async fn deny(net: &TestNetwork, rule: &str, trial: Duration) -> CallResult {
    let files = json!([{"path": "/etc/hosts.deny", "content": rule}]);
    let manifest = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
        "spec": {"providers": [], "nodePools": [{"name": "w", "provider": "a", "roles": ["worker"], "files": files}]},
    });
    let manifest: Arc<Manifest> = Arc::new(serde_json::from_value(manifest).expect("a manifest"));
    let settings = host_settings(&manifest, &manifest.spec.node_pools[0]);
    let spec = ResourceSpec::HostSettings { settings };
    let (mut settings, _) = lab::settings(net.destinations());
    settings.timeouts.trial = trial;
    let hosts = MachineAdapter::new(settings).with_host_settings(HostSettingsSource {
        manifest,
        compares_local_files: true,
    });
    let update = machine_call(Verb::Update, &net.nodes[0], Kind::Host, Some(spec), &[]);
    hosts.call(&update).await
}

#[tokio::test]
#[ignore = "needs root, and an sshd with TCP wrappers"]
async fn a_file_that_blocks_logins_is_rolled_back_by_the_machine() {
    let Some(net) = TestNetwork::start(1) else {
        return;
    };
    let machine = &net.nodes[0];
    let owner = format!("{} {:016x} {}", lab::CLUSTER, lab::UID, machine.machine());
    machine.shell(&format!(
        "mkdir -p /etc/quorate; echo {owner} >/etc/quorate/owner"
    ));
    let long = lab::long_timeouts().trial;
    deny(&net, "ALL: 192.0.2.1\n", long).await.unwrap();

    // The second attempt must not wait for another trial.
    for trial in [Duration::from_secs(9), long] {
        let attempt = tokio::time::timeout(long / 4, deny(&net, "ALL: ALL\n", trial));
        let error = attempt.await.unwrap().unwrap_err();
        assert!(error.detail.contains("could not log in"), "{error}");
        assert_eq!(
            machine.shell("cat /etc/hosts.deny").trim(),
            "ALL: 192.0.2.1"
        );
    }
}
