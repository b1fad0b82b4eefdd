//! The content of an add-on: its objects with all their fields, or the input for Helm.

use crate::error::ReadError;
use crate::stream::each_object;
use quorate_manifest::manifest::{Addon, AddonFiles, HelmChart};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::fmt;

/// Common kinds that have no namespace, besides those whose name begins with `Cluster`.
const CLUSTER_SCOPED: [&str; 12] = [
    "APIService",
    "CSIDriver",
    "CustomResourceDefinition",
    "GatewayClass",
    "IngressClass",
    "MutatingWebhookConfiguration",
    "Namespace",
    "PersistentVolume",
    "PriorityClass",
    "RuntimeClass",
    "StorageClass",
    "ValidatingWebhookConfiguration",
];

/// Identifies an object in a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ObjectId {
    /// The API group and version.
    pub api_version: String,
    /// The kind of the object.
    pub kind: String,
    /// The namespace. It is meaningless if the kind is cluster-scoped.
    pub namespace: String,
    /// The name of the object.
    pub name: String,
}

impl ObjectId {
    /// The ID of an object. `namespace` is the default for an object that names no namespace.
    #[must_use]
    pub fn of(object: &Value, namespace: &str) -> Self {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let own_namespace = object["metadata"]["namespace"].as_str();
        Self {
            api_version: text(&object["apiVersion"]),
            kind: text(&object["kind"]),
            namespace: own_namespace
                .filter(|it| !it.is_empty())
                .unwrap_or(namespace)
                .to_owned(),
            name: text(&object["metadata"]["name"]),
        }
    }

    /// Its API group, which is empty for the core group.
    #[must_use]
    pub fn group(&self) -> &str {
        self.api_version.split_once('/').map_or("", |it| it.0)
    }
}

impl fmt::Display for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = self.kind.as_str();
        if CLUSTER_SCOPED.contains(&kind) || (kind.starts_with("Cluster") && kind != "Cluster") {
            write!(f, "{kind} {}", self.name)
        } else {
            write!(f, "{kind} {}/{}", self.namespace, self.name)
        }
    }
}

/// The objects in JSON or YAML with all their fields, ready to be applied. Lists are split into their items.
///
/// # Errors
/// The first error, such as an object without a name.
pub fn whole_objects(mut bytes: &[u8]) -> Result<Vec<Value>, ReadError> {
    let mut objects = Vec::new();
    each_object(&mut bytes, &|_| None, &mut |raw| {
        let mut object: Value = raw.parse()?;
        if object["metadata"]["name"]
            .as_str()
            .is_none_or(str::is_empty)
        {
            let what = format!("this {} has no `metadata.name`", raw.kind);
            return Err(ReadError::syntax(raw.line, what));
        }
        if object["sops"].is_object() {
            let what = "this object is encrypted with SOPS; decrypt it first";
            return Err(ReadError::syntax(raw.line, what));
        }
        object["apiVersion"] = raw.api_version.into();
        object["kind"] = raw.kind.into();
        // `kubectl get` prints these fields, and an API server refuses them in an apply.
        if let Some(metadata) = object["metadata"].as_object_mut() {
            metadata.retain(|key, _| {
                !matches!(key.as_str(), "uid" | "resourceVersion" | "managedFields")
            });
        }
        objects.push(object);
        Ok(())
    })?;
    Ok(objects)
}

/// What `helm template` and `helm upgrade` need for an add-on. Chart values are passed only in files.
pub struct HelmInput<'a> {
    /// The files to write into Helm's working directory, by their relative paths.
    pub files: Vec<(String, &'a [u8])>,
    /// The arguments that name the release, the chart and the values files.
    pub arguments: Vec<String>,
}

impl<'a> HelmInput<'a> {
    /// The input for a valid add-on with this chart and these files.
    #[must_use]
    pub fn of(addon: &Addon, chart: &HelmChart, content: &'a AddonFiles) -> Self {
        let (mut files, mut arguments) = (Vec::new(), vec![addon.name.clone()]);
        let name = chart.name.clone().unwrap_or_default();
        match (&chart.repository, &content.chart[..]) {
            (Some(url), _) if url.starts_with("oci://") => {
                arguments.push(format!("{}/{name}", url.trim_end_matches('/')));
            }
            (Some(url), _) => arguments.extend([name, format!("--repo={url}")]),
            (None, [archive]) if archive.name.is_empty() => {
                files.push(("chart.tgz".to_owned(), &archive.bytes[..]));
                arguments.push("./chart.tgz".to_owned());
            }
            (None, all) => {
                files.extend(
                    all.iter()
                        .map(|it| (format!("chart/{}", it.name), &it.bytes[..])),
                );
                arguments.push("./chart".to_owned());
            }
        }
        arguments.extend(chart.version.iter().map(|it| format!("--version={it}")));
        arguments.push(format!("--namespace={}", addon.namespace()));
        for (at, file) in content.values.iter().enumerate() {
            // Sanitize the file name, because Helm splits `--values` at commas. Keep it recognizable for Helm's errors.
            let name = file
                .name
                .replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-");
            let path = format!("{at}-{}", &name[name.len().saturating_sub(100)..]);
            arguments.push(format!("--values={path}"));
            files.push((path, &file.bytes[..]));
        }
        Self { files, arguments }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn whole_objects_reads_files_as_people_save_them() {
        let text = "\u{feff}# a\r\n---\r\napiVersion: v1\r\nkind: Pod\r\nmetadata: {name: a, uid: b}\r\n\
                    spec: {mode: 0440, text: '0440', zero: 0}\r\n---\r\n";
        let expected = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"},
            "spec": {"mode": 0o440, "text": "0440", "zero": 0}});
        assert_eq!(whole_objects(text.as_bytes()).unwrap(), [expected]);
        for (rest, why) in [
            ("{generateName: a}", "metadata.name"),
            ("{name: a}\nsops: {}", "SOPS"),
        ] {
            let text = format!("apiVersion: v1\nkind: Secret\nmetadata: {rest}\n");
            assert!(
                whole_objects(text.as_bytes())
                    .unwrap_err()
                    .to_string()
                    .contains(why)
            );
        }
    }

    #[test]
    fn helm_finds_charts_in_repositories_and_registries() {
        let addon = Addon {
            name: "a".to_owned(),
            ..Addon::default()
        };
        for (url, expected) in [
            ("https://x.example", "c --repo=https://x.example"),
            ("oci://x.example/b/", "oci://x.example/b/c"),
        ] {
            let chart =
                serde_json::from_value(json!({"repository": url, "name": "c", "version": "1.2.3"}))
                    .unwrap();
            let arguments = HelmInput::of(&addon, &chart, &AddonFiles::default()).arguments;
            assert_eq!(
                arguments.join(" "),
                format!("a {expected} --version=1.2.3 --namespace=default")
            );
        }
    }
}
