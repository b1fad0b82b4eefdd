//! Longhorn: settings for its release, and storage classes.
//!
//! Settings: <https://longhorn.io/docs/1.11.2/references/settings/>, parameters of classes:
//! <https://longhorn.io/docs/1.11.2/references/storage-class-parameters/>.

use super::manifest_text::parse_documents;
use super::versions::version_numbers;
use quorate_manifest::manifest::Domain;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::LocalVolumes;
use quorate_model::storage::longhorn_class;
use serde_json::{Value, json};
use std::collections::BTreeMap;

const DATA_PATH: &str = "/var/lib/longhorn";
/// The settings that do not depend on the manifest.
const FIXED_SETTINGS: [(&str, &str); 4] = [
    ("default-data-locality", "best-effort"),
    ("replica-soft-anti-affinity", "false"),
    ("replica-auto-balance", "best-effort"),
    // The last replica of a detached volume need not block a reboot, and may have no other node to move to. The
    // engine's data guard prevents the deletion of its machine.
    ("node-drain-policy", "allow-if-replica-is-stopped"),
];

/// The URLs of a release such as `v1.11.2`.
pub(super) fn release_urls(version: &str) -> Vec<String> {
    let project = "https://raw.githubusercontent.com/longhorn/longhorn";
    vec![format!("{project}/{version}/deploy/longhorn.yaml")]
}

/// Adds Quorate's settings to a release's ConfigMaps for the settings and for the default StorageClass. Longhorn
/// watches both. With `keeps_pods`, Longhorn does not delete the pods on a lost node.
pub(super) fn settings(
    mut release: Vec<Value>,
    replicas: u32,
    spread: Domain,
    keeps_pods: bool,
    version: &str,
) -> Result<Vec<Value>, ApiError> {
    // Two replicas may share a zone only if they just have to be on different nodes.
    let may_share_zone = spread == Domain::Node;
    let on_lost_node = if keeps_pods {
        "do-nothing"
    } else {
        "delete-both-statefulset-and-deployment-pod"
    };
    let mut own = vec![
        ("node-down-pod-deletion-policy", on_lost_node.to_owned()),
        ("default-data-path", DATA_PATH.to_owned()),
        ("default-replica-count", replicas.to_string()),
        (
            "replica-zone-soft-anti-affinity",
            may_share_zone.to_string(),
        ),
    ];
    own.extend(FIXED_SETTINGS.map(|(name, value)| (name, value.to_owned())));
    if version_numbers(version).is_none_or(|numbers| numbers[..] >= [1, 9][..]) {
        own.push(("offline-replica-rebuilding", true.to_string()));
    }
    let text = config_text(&mut release, "default-setting", "default-setting.yaml")?;
    let mut settings = release_settings(text.as_str().unwrap_or_default())?;
    settings.extend(own.into_iter().map(|(name, it)| (name.to_owned(), it)));
    // JSON is valid YAML.
    *text = json!(format!("{:#}", json!(settings)));
    let text = config_text(&mut release, "storageclass", "storageclass.yaml")?;
    *text = json!(format!("{:#}", class("longhorn", replicas, None)));
    Ok(release)
}

/// Returns the entry `key` in one of the release's ConfigMaps.
fn config_text<'a>(
    release: &'a mut [Value],
    map: &str,
    key: &str,
) -> Result<&'a mut Value, ApiError> {
    let name = format!("longhorn-{map}");
    let mut objects = release.iter_mut();
    let map = objects.find(|it| it["kind"] == "ConfigMap" && it["metadata"]["name"] == name);
    map.map(|map| &mut map["data"][key]).ok_or_else(|| {
        let message = format!("Longhorn's release has no ConfigMap {name}");
        ApiError::new(ErrorClass::Invalid, message)
    })
}

/// Parses the release's own settings, such as the priority class of its pods.
fn release_settings(text: &str) -> Result<BTreeMap<String, String>, ApiError> {
    if text
        .lines()
        .all(|line| matches!(line.trim().chars().next(), None | Some('#')))
    {
        return Ok(BTreeMap::new());
    }
    let documents = parse_documents("the default settings of Longhorn's release", text)?;
    let fields = documents.iter().filter_map(Value::as_object).flatten();
    let setting = |(name, value): (&String, &Value)| match value {
        Value::Null => None,
        Value::String(text) => Some((name.clone(), text.clone())),
        other => Some((name.clone(), other.to_string())),
    };
    Ok(fields.filter_map(setting).collect())
}

/// Returns a StorageClass for each provider, with all replicas at that provider. Such a class is fast, but its data is
/// lost with the provider. Data that must survive that loss uses the default class.
pub(super) fn classes(local: &[LocalVolumes]) -> Vec<Value> {
    let class = |local: &LocalVolumes| {
        let name = longhorn_class(local);
        class(&name, local.replicas, Some(&local.provider))
    };
    local.iter().map(class).collect()
}

fn class(name: &str, replicas: u32, provider: Option<&str>) -> Value {
    let mut class = json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
        "metadata": {"name": name},
        "provisioner": "driver.longhorn.io",
        "allowVolumeExpansion": true,
        "reclaimPolicy": "Delete",
        // The volume is created after its pod is scheduled, so that the first replica is on the same node.
        "volumeBindingMode": "WaitForFirstConsumer",
        "parameters": {
            "numberOfReplicas": replicas.to_string(),
            "dataLocality": "best-effort",
            "staleReplicaTimeout": "30",
            "fsType": "ext4",
        },
    });
    match provider {
        Some(provider) => {
            class["parameters"]["nodeSelector"] = json!(tag(provider));
            class["parameters"]["replicaZoneSoftAntiAffinity"] = json!("enabled");
        }
        None => {
            let default = "storageclass.kubernetes.io/is-default-class";
            class["metadata"]["annotations"] = json!({default: "true"});
        }
    }
    class
}

/// Longhorn's tag for the nodes of a provider.
fn tag(provider: &str) -> String {
    format!("provider-{provider}")
}

/// The annotation from which Longhorn sets the tags of a new node.
pub(crate) fn node_tags(provider: &str) -> (String, String) {
    let key = "node.longhorn.io/default-node-tags".to_owned();
    (key, json!([tag(provider)]).to_string())
}
