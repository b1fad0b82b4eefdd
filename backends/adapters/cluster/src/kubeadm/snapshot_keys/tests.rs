use super::*;
use crate::etcd::test_snapshot;
use crate::fake::{access, node_files};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_fake_cluster::{FakeMachines, FakeRunner, call, control_plane, manifest};
use quorate_model::call::Verb;
use quorate_node::{Component, paths};
use std::sync::Arc;
use tempfile::NamedTempFile;

/// A file with the keys of these numbers.
fn keys(numbers: &[u8]) -> EncryptionKeys {
    let key = |number: &u8| {
        let secret = STANDARD.encode([*number; 32]);
        format!("      - name: key{number}\n        secret: {secret}\n")
    };
    let keys: String = numbers.iter().map(key).collect();
    EncryptionKeys::parse(format!("  - secretbox:\n      keys:\n{keys}").as_bytes()).unwrap()
}

/// A snapshot with a Secret for each of these keys.
fn snapshot(needs: &[u8]) -> NamedTempFile {
    let secret = |key: &u8| {
        let value = format!("k8s:enc:secretbox:v1:key{key}:x");
        (format!("/registry/secrets/default/{key}"), value)
    };
    let secrets: Vec<_> = needs.iter().map(secret).collect();
    let values = secrets.iter();
    let values = values.map(|(name, value)| (name.as_str(), Some(value.as_str())));
    let file = NamedTempFile::new().unwrap();
    std::fs::write(file.path(), test_snapshot(&values.collect::<Vec<_>>())).unwrap();
    file
}

/// The files of a control plane node whose API server reads the key file `ours`, `other` or `nothing`.
fn output(reads: &str, numbers: &[u8]) -> String {
    let flag = match reads {
        "ours" => format!("--encryption-provider-config={}", paths::KEYS),
        "other" => "--encryption-provider-config=/etc/keys.yaml".to_owned(),
        _ => "--v=1".to_owned(),
    };
    let pod = format!("spec: {{containers: [{{image: x, command: [{flag}]}}]}}");
    let mut files = vec![(Component::ApiServer.path(), pod)];
    if !numbers.is_empty() {
        files.push((
            paths::KEYS.to_owned(),
            keys(numbers).text().as_str().to_owned(),
        ));
    }
    node_files(&files)
}

/// A cluster with two control plane nodes.
struct TestCluster {
    adapter: ClusterAdapter<FakeRunner>,
    machines: [ResourceId; 2],
    addresses: Vec<(ResourceId, Ipv4Addr)>,
}

impl TestCluster {
    fn new(outputs: [String; 2]) -> Self {
        let machines = [1, 2].map(control_plane);
        let lab = FakeMachines {
            credentials: machines.iter().cloned().zip(outputs).collect(),
            ..FakeMachines::default()
        };
        Self {
            adapter: ClusterAdapter {
                manifest: manifest(),
                access: access(&Arc::new(lab)),
            },
            addresses: call(Verb::Read, &machines[0], &machines).addresses,
            machines,
        }
    }

    async fn backup_keys(&self, needs: &[u8]) -> Result<Option<EncryptionKeys>, ApiError> {
        let (first, others) = (&self.machines[0], &self.machines[1..]);
        let snapshot = snapshot(needs);
        self.adapter
            .find_backup_keys(&self.addresses, first, others, snapshot.path())
            .await
    }

    async fn restored_keys(
        &self,
        needs: &[u8],
        given: Option<&EncryptionKeys>,
    ) -> Result<Option<RestoredKeys>, ApiError> {
        let (first, others) = (&self.machines[0], &self.machines[1..]);
        let snapshot = snapshot(needs);
        self.adapter
            .find_restored_keys(&self.addresses, first, others, snapshot.path(), given)
            .await
    }
}

#[tokio::test]
async fn backup_has_every_key_that_its_secrets_may_need() {
    // During a key rotation, the first control plane node does not have the newest key yet.
    let cluster = TestCluster::new([output("ours", &[2, 1]), output("ours", &[3, 2])]);
    let cases: [(&[u8], &[u8]); 3] = [(&[], &[2, 1]), (&[1, 2], &[2, 1]), (&[2, 3], &[2, 1, 3])];
    for (needs, copied) in cases {
        assert_eq!(
            cluster.backup_keys(needs).await.unwrap(),
            Some(keys(copied))
        );
    }
    let error = cluster.backup_keys(&[2, 7]).await.unwrap_err();
    assert!(error.detail.contains("with key7, which"), "{error}");
    assert!(error.detail.ends_with("take a new snapshot"), "{error}");
    cluster.backup_keys(&[2]).await.unwrap();

    let none = TestCluster::new([output("nothing", &[]), output("nothing", &[])]);
    assert_eq!(none.backup_keys(&[]).await.unwrap(), None);
    let own = TestCluster::new([output("other", &[]), output("other", &[])]);
    assert_eq!(own.backup_keys(&[7]).await.unwrap(), None);
}

#[tokio::test]
async fn restored_control_plane_gets_its_missing_keys() {
    let cluster = TestCluster::new([output("ours", &[9]), output("ours", &[3])]);
    let given = keys(&[5]);
    let cases: [(&[u8], Option<&EncryptionKeys>, &[u8]); 4] = [
        (&[], None, &[9]),
        (&[3, 9], None, &[9, 3]),
        (&[5], Some(&given), &[9, 5]),
        (&[3, 5], Some(&given), &[9, 5, 3]),
    ];
    for (needs, given, file) in cases {
        let expected = RestoredKeys {
            file: keys(file).0,
            encrypted: !needs.is_empty(),
        };
        let found = cluster.restored_keys(needs, given).await.unwrap();
        assert_eq!(found, Some(expected));
    }
}

#[tokio::test]
async fn snapshot_whose_keys_are_lost_is_refused() {
    let cluster = TestCluster::new([output("ours", &[9]), output("ours", &[3])]);
    let error = cluster.restored_keys(&[3, 7], None).await.unwrap_err();
    assert!(error.detail.contains("with key7, which"), "{error}");
    assert!(error.detail.contains("--encryption-keys"), "{error}");
    let given = keys(&[7]);
    cluster.restored_keys(&[3, 7], Some(&given)).await.unwrap();
    assert!(error.detail.ends_with("or use another snapshot"), "{error}");
    cluster.restored_keys(&[3], None).await.unwrap();

    let none = TestCluster::new([output("nothing", &[]), output("nothing", &[])]);
    let error = none.restored_keys(&[7], Some(&given)).await.unwrap_err();
    assert!(error.detail.contains("has no keys: apply"), "{error}");
    cluster.restored_keys(&[7], Some(&given)).await.unwrap();
    assert_eq!(none.restored_keys(&[], Some(&given)).await.unwrap(), None);
    // Quorate does not check the user's own configuration.
    let own = TestCluster::new([output("other", &[]), output("other", &[])]);
    assert_eq!(own.restored_keys(&[7], None).await.unwrap(), None);
}

#[test]
fn check_keys_refuses_what_a_new_cluster_could_not_read() {
    let plain = Manifest::clone(&manifest());
    let mut encrypting = plain.clone();
    let kubernetes = encrypting.spec.kubernetes.as_mut().unwrap();
    kubernetes.api_server.encryption = Some(Default::default());
    let check = |manifest: &Manifest, needs: &[u8], given: &[u8]| {
        let given = (!given.is_empty()).then(|| keys(given));
        check_keys(manifest, snapshot(needs).path(), given.as_ref()).map_err(|it| it.to_string())
    };
    assert_eq!(check(&plain, &[], &[]), Ok(()));
    assert_eq!(check(&encrypting, &[], &[]), Ok(()));
    assert_eq!(check(&encrypting, &[1, 2], &[3, 2, 1]), Ok(()));
    let lost = check(&encrypting, &[1, 2], &[2]).unwrap_err();
    assert!(lost.contains("with key1, which"), "{lost}");
    assert!(lost.ends_with(MISSING_KEYS_FIX), "{lost}");
    assert_eq!(check(&encrypting, &[1, 2], &[2, 1]), Ok(()));
    assert_eq!(check(&encrypting, &[2], &[2]), Ok(()));
    let unread = check(&plain, &[1], &[1]).unwrap_err();
    assert!(unread.contains("apiServer: { encryption: {} }"), "{unread}");
    assert_eq!(check(&encrypting, &[1], &[1]), Ok(()));
}

#[test]
fn only_files_with_valid_keys_are_read() {
    let text = keys(&[1]).text();
    assert!(EncryptionKeys::parse(text.as_bytes()).is_some());
    for (part, other) in [
        ("key1", "other"),
        ("secret: AQ", "secret: "),
        ("secret: AQ", "secret: {"),
        ("secret:", "password:"),
    ] {
        let changed = text.replace(part, other);
        assert_ne!(changed, *text);
        assert_eq!(EncryptionKeys::parse(changed.as_bytes()), None, "{changed}");
    }
}
