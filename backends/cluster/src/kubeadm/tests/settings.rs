//! Settings of the manifest on nodes of a living cluster, keys for encryption, and credentials for people.

use super::control_plane::{initialise, initialised, update};
use super::*;
use crate::kubeadm::encryption::{KeyFile, KeySource, StoredKeys};
use serde_json::{Value, json};
use std::os::unix::fs::PermissionsExt as _;

/// Changes the manifest below `spec.kubernetes`.
fn set(sandbox: &mut NodeSandbox, fields: Value) {
    let mut manifest = serde_json::to_value(&*sandbox.manifest).unwrap();
    let kubernetes = manifest["spec"]["kubernetes"].as_object_mut().unwrap();
    kubernetes.extend(fields.as_object().unwrap().clone());
    sandbox.manifest = Arc::new(serde_json::from_value(manifest).unwrap());
}

fn api_server(sandbox: &NodeSandbox) -> String {
    sandbox.read("etc/kubernetes/manifests/kube-apiserver.yaml")
}

const PODS: &str = "kubeadm init phase control-plane all --dry-run";
const KUBELETS: &str = "kubeadm init phase upload-config kubelet";
const KUBELET: &str = "kubeadm upgrade node phase kubelet-config";

#[test]
#[ignore = "needs root"]
fn changed_settings_restart_only_what_differs() {
    let Some(mut sandbox) = initialised() else {
        return;
    };
    let scheduler = "etc/kubernetes/manifests/kube-scheduler.yaml";
    let before = sandbox.read(scheduler);
    set(
        &mut sandbox,
        json!({"apiServer": {"extraArgs": {"v": "2"}}}),
    );
    sandbox.run(update(&sandbox)).unwrap();
    let calls = sandbox.calls();
    let kubeadm: Vec<_> = calls
        .iter()
        .map(|call| call.split(" --kubeconfig").next().unwrap())
        .collect();
    let keep = "kubeadm init phase upload-config kubeadm";
    assert_eq!(kubeadm, [PODS, keep, KUBELETS, KUBELET], "{calls:?}");
    assert!(api_server(&sandbox).contains("--v=2"));
    assert_eq!(sandbox.read(scheduler), before);
    let stored = sandbox.read("lib/quorate/settings");
    assert!(stored.contains("apiServer.extraArgs.v 2\n"), "{stored}");
    sandbox.run(update(&sandbox)).unwrap();
    assert_eq!(sandbox.calls(), [""; 0]);

    // A second control plane finds the settings in the cluster.
    std::fs::remove_file(sandbox.path("lib/quorate/settings")).unwrap();
    sandbox.run(update(&sandbox)).unwrap();
    let calls = sandbox.calls();
    assert_eq!(calls.len(), 2, "{calls:?}");
    assert!(
        calls[0] == PODS && calls[1].starts_with(KUBELET),
        "{calls:?}"
    );

    set(
        &mut sandbox,
        json!({"kubelet": {"podPidsLimit": 4096}, "kubeProxy": {"mode": "nftables"}}),
    );
    sandbox.run(update(&sandbox)).unwrap();
    let calls = sandbox.calls().join("\n");
    for part in [
        "addon kube-proxy",
        "rollout restart",
        "systemctl restart kubelet",
    ] {
        assert!(calls.contains(part), "{part}: {calls}");
    }
    let config = sandbox.read("lib/kubelet/config.yaml");
    assert!(config.contains("\"podPidsLimit\": 4096"), "{config}");
}

#[test]
#[ignore = "needs root"]
fn cluster_without_our_defaults_keeps_its_own() {
    for hardened in [true, false] {
        let Some(mut sandbox) = initialised() else {
            return;
        };
        assert!(api_server(&sandbox).contains("--profiling=false"));
        if !hardened {
            std::fs::remove_file(sandbox.path("etc/kubernetes/quorate/defaults")).unwrap();
        }
        set(
            &mut sandbox,
            json!({"apiServer": {"extraArgs": {"v": "2"}}}),
        );
        sandbox.run(update(&sandbox)).unwrap();
        let pod = api_server(&sandbox);
        assert!(pod.contains("--v=2"), "{pod}");
        assert_eq!(pod.contains("--profiling=false"), hardened, "{pod}");
        assert_eq!(pod.contains("--audit-policy-file="), hardened, "{pod}");
        // Only files that the API server reads are left.
        let files = sandbox.path("etc/kubernetes/quorate").read_dir().unwrap();
        assert_eq!(files.count(), if hardened { 2 } else { 0 });
    }
}

#[test]
#[ignore = "needs root"]
fn interrupted_settings_are_applied_again() {
    let Some(mut sandbox) = initialised() else {
        return;
    };
    sandbox.put("lib/quorate/control-plane", "0000000000000077\n");
    let old = Arc::clone(&sandbox.manifest);
    set(
        &mut sandbox,
        json!({"apiServer": {"extraArgs": {"v": "2"}}}),
    );
    sandbox.play("fail", "error: no space left on device\n");
    sandbox.run(update(&sandbox)).unwrap_err();
    // The machine reports that it differs from every spec, also from the old one.
    assert_eq!(sandbox.read("lib/quorate/control-plane"), "0\n");
    sandbox.play("fail", "");
    sandbox.manifest = old;
    sandbox.calls();
    sandbox.run(update(&sandbox)).unwrap();
    assert_eq!(sandbox.calls()[0], PODS);
    sandbox.run(update(&sandbox)).unwrap();
    assert_eq!(sandbox.calls(), [""; 0]);
}

/// A job that waits only briefly for a pod, and not for the end of an API server.
fn impatient(mut job: MachineJob<'static>) -> MachineJob<'static> {
    for (name, value) in &mut job.arguments {
        if *name == "Q_WORK" {
            *value = value
                .replace("await 100 pod_runs", "await 1 pod_runs")
                .replace("await 20 api_silent", "await 0 api_silent");
        }
    }
    job
}

#[test]
#[ignore = "needs root"]
fn component_that_does_not_start_gets_its_old_settings_back() {
    let Some(mut sandbox) = initialised() else {
        return;
    };
    let before = api_server(&sandbox);
    set(
        &mut sandbox,
        json!({"apiServer": {"extraArgs": {"v": "x"}}}),
    );
    sandbox.play("broken", "");
    let (code, said) = sandbox.run(impatient(update(&sandbox))).unwrap_err();
    assert!(
        code == 65 && said.contains("kube-apiserver does not start"),
        "{code}: {said}"
    );
    assert_eq!(api_server(&sandbox), before);
}

#[test]
#[ignore = "needs root"]
fn running_component_is_asked_before_the_kubelet_has_probed_it() {
    let running = "False 2026-01-01T00:00:00Z";
    // Before the new container runs, an answer would be one of the old container.
    for (status, answers, ready) in [
        (running, true, true),
        (running, false, false),
        ("False ", true, false),
    ] {
        let Some(mut sandbox) = initialised() else {
            return;
        };
        set(
            &mut sandbox,
            json!({"apiServer": {"extraArgs": {"v": "2"}}}),
        );
        sandbox.play("pod-status", status);
        if !answers {
            sandbox.play("unhealthy", "");
        }
        let result = sandbox.run(impatient(update(&sandbox)));
        assert_eq!(result.is_ok(), ready, "{status}, {answers}: {result:?}");
        assert_eq!(api_server(&sandbox).contains("--v=2"), ready);
    }
}

/// It may never start with the new settings, and without it nobody could correct them.
#[test]
#[ignore = "needs root"]
fn interrupted_change_of_the_api_server_is_taken_back() {
    let Some(sandbox) = initialised() else { return };
    let (pod, kept) = (
        "etc/kubernetes/manifests/kube-apiserver.yaml",
        "lib/quorate/pods.before/kube-apiserver.yaml",
    );
    let before = sandbox.read(pod);
    let changed = before.replace("    image:", "    - --v=x\n    image:");
    assert_ne!(changed, before);
    sandbox.put(pod, &changed);
    sandbox.put(kept, &before);
    sandbox.run(impatient(update(&sandbox))).unwrap();
    assert_eq!(sandbox.read(pod), before);
    assert!(!sandbox.path(kept).exists());
}

#[test]
#[ignore = "needs root"]
fn worker_gets_the_settings_of_its_kubelet() {
    let Some(mut sandbox) = sandbox() else { return };
    sandbox.play("elsewhere", "");
    sandbox.play("kubelet-config", "old\n");
    let join = sandbox.join(NodeRole::Worker, JoinState::NotBegun);
    sandbox.run(join).unwrap();
    sandbox.run(sandbox.jobs().worker(None)).unwrap();
    sandbox.calls();
    set(&mut sandbox, json!({"kubelet": {"podPidsLimit": 4096}}));
    sandbox.play("kubelet-config", "new\n");
    sandbox.run(sandbox.jobs().worker(None)).unwrap();
    assert_eq!(sandbox.calls(), [KUBELET, "systemctl restart kubelet"]);
    assert_eq!(sandbox.read("lib/kubelet/config.yaml"), "new\n");
    assert_eq!(
        sandbox.read("lib/quorate/settings"),
        "kubelet.podPidsLimit 4096\n"
    );
    sandbox.run(sandbox.jobs().worker(None)).unwrap();
    assert_eq!(sandbox.calls(), [""; 0]);
}

#[test]
#[ignore = "needs root"]
fn key_for_encryption_is_made_once_and_joins_get_it() {
    let Some(mut sandbox) = sandbox() else { return };
    set(&mut sandbox, json!({"apiServer": {"encryption": {}}}));
    let mut sandbox = initialise(sandbox);
    let read = |sandbox: &NodeSandbox| {
        let said = sandbox.run(sandbox.jobs().read_keys()).unwrap();
        sandbox.jobs().parse_keys(&said.stdout).unwrap()
    };
    let state = read(&sandbox);
    let file = state.file.clone().expect("init has made it");
    assert!(state.in_use && !file.in_clear);
    assert!(file.keys[0].made_s().is_some(), "{file:?}");
    sandbox.run(update(&sandbox)).unwrap();
    assert_eq!(read(&sandbox), state);

    let upload = sandbox.documents().upload();
    let joining = ResourceId::new("shop/cp/2");
    let job = sandbox
        .jobs()
        .create_join_credentials(Some(upload), &joining);
    let said = sandbox.run(job).unwrap();
    let credentials = sandbox
        .jobs()
        .parse_join_credentials(&said.stdout, NodeRole::ControlPlane, String::new())
        .unwrap();
    assert!(
        credentials.files.contains(&file.file()),
        "{:?}",
        credentials.files
    );

    // Without the key, the API server could not read what it has encrypted.
    let first = file.first().to_owned();
    sandbox.run(sandbox.jobs().rewrite_secrets(&first)).unwrap();
    assert_eq!(read(&sandbox).encrypted_with, Some(first));
    set(&mut sandbox, json!({"apiServer": {}}));
    let (code, said) = sandbox.run(update(&sandbox)).unwrap_err();
    assert!(
        code == 65 && said.contains("provider: identity"),
        "{code}: {said}"
    );
    sandbox.run(sandbox.jobs().mark_keys("identity")).unwrap();
    sandbox.run(update(&sandbox)).unwrap();
}

fn stored_keys(sandbox: &NodeSandbox) -> StoredKeys {
    let said = sandbox.run(sandbox.jobs().stored_keys()).unwrap();
    sandbox.jobs().parse_stored_keys(&said.stdout).unwrap()
}

#[test]
#[ignore = "needs root"]
fn control_plane_gets_the_keys_of_a_snapshot() {
    let Some(plain) = initialised() else { return };
    let none = StoredKeys {
        source: KeySource::Nothing,
        file: None,
    };
    assert_eq!(stored_keys(&plain), none);

    let Some(mut sandbox) = sandbox() else { return };
    set(&mut sandbox, json!({"apiServer": {"encryption": {}}}));
    let sandbox = initialise(sandbox);
    // It may have stopped for good.
    std::fs::remove_file(sandbox.path("run/stand-in/up")).unwrap();
    let own = stored_keys(&sandbox).file.expect("init has made it");
    let more = "      - name: key1\n        secret: YQ==\n  - identity: {}\n";
    let text = own.to_string().replace("  - identity: {}\n", more);
    let both = KeyFile::parse(&text).unwrap();
    assert_eq!(both.keys.len(), 2);
    let note = "etc/kubernetes/quorate/encrypted";
    for (encrypted, before, after) in [
        (true, "key1\n", ""),
        (true, "identity\n", ""),
        (false, "key1\n", ""),
        (false, "identity\n", "identity\n"),
    ] {
        sandbox.put(note, before);
        let job = sandbox.jobs().restore_keys(&both.file(), encrypted);
        sandbox.run(job).unwrap();
        assert_eq!(sandbox.read(note), after, "{encrypted} {before}");
    }
    let found = stored_keys(&sandbox);
    assert_eq!((found.source, found.file), (KeySource::Quorate, Some(both)));
    let file = sandbox.path("etc/kubernetes/quorate/encryption.yaml");
    let mode = file.metadata().unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
}

#[test]
#[ignore = "needs root"]
fn person_gets_a_certificate_and_nothing_is_stored() {
    let Some(sandbox) = initialised() else { return };
    let groups = ["shop:admins".to_owned(), "ops".to_owned()];
    let user = UserCertificate::new("ann@example.com", &groups, Duration::from_secs(3_600));
    let config = sandbox.documents().phase(FILLED_BY_NODE);
    let job = sandbox.jobs().user_credentials(config, &user.unwrap());
    let said = sandbox.run(job).unwrap();
    // Nothing else of the kubeconfig that kubeadm prints.
    assert_eq!(said.stdout, "certificate Y2VydA==\nkey a2V5\n");
    let all = sandbox.read("run/stand-in/calls");
    let asked = all.lines().last().unwrap_or_default();
    let arguments = "--client-name ann@example.com --org shop:admins,ops --validity-period 3600s";
    assert!(asked.ends_with(arguments), "{asked}");
    assert!(!sandbox.everything().contains("a2V5"));
}
