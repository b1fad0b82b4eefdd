//! The files that workloads are read from, and what Quorate does not understand in them.

use super::Cluster;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A file or directory with Kubernetes objects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum WorkloadSource {
    /// The path, relative to the manifest.
    Path(String),
    /// The path, and the namespace of objects that do not name one.
    Namespaced(NamespacedSource),
}

/// A file or directory whose objects are applied to a namespace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NamespacedSource {
    /// The path, relative to the manifest.
    pub path: String,
    /// The namespace of objects that do not name one, as with `helm install --namespace`. Defaults
    /// to `default`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
}

impl WorkloadSource {
    /// The path, relative to the manifest.
    #[must_use]
    pub fn path(&self) -> &str {
        match self {
            Self::Path(path) | Self::Namespaced(NamespacedSource { path, .. }) => path,
        }
    }

    /// The namespace of objects that do not name one.
    #[must_use]
    pub fn namespace(&self) -> Option<&str> {
        match self {
            Self::Path(_) => None,
            Self::Namespaced(source) => source.namespace.as_deref(),
        }
    }
}

impl From<&str> for WorkloadSource {
    fn from(path: &str) -> Self {
        Self::Path(path.to_owned())
    }
}

/// Something in `workloadsFrom` that Quorate does not understand.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct UnknownInput {
    /// The key that identifies this input in a baseline, the file of accepted findings.
    pub key: String,
    /// Describes what is not understood.
    pub message: String,
    /// Whether a verdict could be different if the input were understood.
    pub affects_verdict: bool,
    /// The file that contains the input, relative to the manifest. Empty if there is no such file.
    pub file: String,
    /// The line in that file, or 0.
    pub line: usize,
}

impl Cluster {
    /// The workloads whose verdict is unknown, followed by the other input that is not understood.
    #[must_use]
    pub fn unknowns(&self) -> Vec<UnknownInput> {
        let workloads = self.workloads.iter().filter_map(|workload| {
            let (message, object) = workload.unknown_verdict().zip(workload.object.as_ref())?;
            Some(UnknownInput {
                key: format!("workload/{}", workload.name),
                message,
                affects_verdict: true,
                file: object.file.clone(),
                line: object.line,
            })
        });
        workloads.chain(self.unknown.iter().cloned()).collect()
    }
}
