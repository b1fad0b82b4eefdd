//! The user's add-ons: files of Kubernetes objects, and Helm charts.

use crate::units::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// Kubernetes objects or a Helm chart that Quorate installs in the cluster.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Addon {
    /// A DNS label of at most 53 characters. For a chart, it is also the name of the Helm release.
    pub name: String,
    /// The namespace of the Helm release, and of objects that do not name one. It is created if it
    /// does not exist. Defaults to `default`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Files and directories with objects in YAML or JSON, relative to the manifest. Set either
    /// `files` or `chart`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<String>,
    /// A Helm chart. Quorate installs it with the `helm` program. Files that `.helmignore`
    /// excludes, and hidden directories at the top of a chart, are not installed and cause no
    /// update.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chart: Option<HelmChart>,
    /// Values for the chart. They override those of `valuesFiles`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, serde_json::Value>,
    /// Files with values for the chart, relative to the manifest. Later files override earlier ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values_files: Vec<String>,
    /// If `true`, Helm deletes the objects that the chart no longer renders, except those that can
    /// hold data and the objects that these use. The plan names each deletion. By default, all
    /// objects stay in the cluster.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub prune: bool,
    /// If `true`, Quorate takes over a Helm release of the same name and chart that it did not
    /// install, and replaces all its values with those of this add-on. By default, it refuses.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub adopt: bool,
    /// How long the add-on may take to become ready, including the hooks of its chart. By default,
    /// the add-on has 10 minutes, and each hook has 5 minutes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout: Option<Duration>,
    /// The digest of everything that is installed. It is set when the files are read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub digest: Option<String>,
    /// The digest with the files that `.helmignore` excludes, if there are any. Earlier releases recorded this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub legacy_digest: Option<String>,
    /// The kinds and names of the objects in `files`. They are set when the files are read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    pub objects: Vec<String>,
    /// What was read.
    #[serde(skip)]
    pub content: AddonContent,
}

/// A Helm chart: either `path`, or `repository`, `name` and `version`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct HelmChart {
    /// The directory or the `.tgz` archive of a local chart, relative to the manifest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The URL of a chart repository (`https://`), or of a registry (`oci://`) without the name of
    /// the chart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repository: Option<String>,
    /// The name of the chart in the repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The exact version of the chart in the repository, such as `1.2.3`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
}

/// The content of an add-on. It can contain secrets, so it is never serialized or printed.
#[derive(Debug, Clone, Default)]
pub enum AddonContent {
    /// Nothing was read, as in a manifest that comes from the state.
    #[default]
    NotRead,
    /// The files cannot be used, for this reason.
    Unusable(String),
    /// The files as they were when the digest was computed.
    Read(Arc<AddonFiles>),
}

/// Always equal, because [`Addon::digest`] represents the content. So a manifest equals its copy in the state.
impl PartialEq for AddonContent {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

/// The files of an add-on.
#[derive(Debug, Default)]
pub struct AddonFiles {
    /// The files with objects, in order.
    pub objects: Vec<AddonFile>,
    /// The files of a local chart, named by their paths in the chart. An archive is one file with an empty name.
    pub chart: Vec<AddonFile>,
    /// The values files in order, followed by the values of the manifest.
    pub values: Vec<AddonFile>,
}

/// One file of an add-on.
pub struct AddonFile {
    /// The file's relative path.
    pub name: String,
    /// The file's content.
    pub bytes: Vec<u8>,
}

impl fmt::Debug for AddonFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl Addon {
    /// The namespace of the release, and of objects that do not name one.
    #[must_use]
    pub fn namespace(&self) -> &str {
        self.namespace.as_deref().unwrap_or("default")
    }

    /// A string that changes whenever the add-on has to be applied again. It can contain the add-on's values, so use it
    /// only as the input of a hash.
    #[must_use]
    pub fn identity(&self) -> String {
        let declared = || serde_json::json!(self).to_string();
        self.digest.clone().unwrap_or_else(declared)
    }

    /// Describes the add-on's source for messages.
    #[must_use]
    pub fn source(&self) -> String {
        let Some(chart) = &self.chart else {
            return self.files.join(", ");
        };
        let parts = [&chart.path, &chart.name, &chart.version];
        let parts: Vec<&str> = parts.into_iter().filter_map(Option::as_deref).collect();
        format!("chart {}", parts.join(" "))
    }
}
