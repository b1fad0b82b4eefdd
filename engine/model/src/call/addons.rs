//! What the cluster records about its add-ons.

use crate::resource::{AddonSpec, ResourceSpec};
use quorate_manifest::manifest::Addon;
use quorate_manifest::time::Span;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The add-ons that Quorate has applied to a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AddonsView {
    /// The add-ons by name.
    #[serde(default)]
    pub installed: BTreeMap<String, AddonView>,
    /// The Helm releases of the manifest's charts, by the name of the add-on.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub releases: BTreeMap<String, ReleaseView>,
    /// The dry-run results of the charts that have yet to be applied, by the name of the add-on.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub previews: BTreeMap<String, ChartPreview>,
    /// Why the add-ons could not be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown: Option<String>,
}

/// One add-on in the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AddonView {
    /// The fingerprint of the spec with which the add-on became ready. `None` while a change is in progress.
    pub fingerprint: Option<u64>,
    /// All objects that were applied for the add-on, including those that were since removed from it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub objects: Vec<String>,
    /// The subset of `objects` that were removed from the add-on, but left in the cluster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left: Vec<String>,
}

/// The last revision of a Helm release.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ReleaseView {
    /// The namespace of the release.
    pub namespace: String,
    /// The number of the revision.
    pub revision: u64,
    /// The revision's status in Helm, such as `deployed`, `failed` or `pending-install`.
    pub status: String,
    /// Whether Quorate created the revision.
    pub is_own: bool,
}

impl ReleaseView {
    /// Whether Helm's last operation has failed, was interrupted, or is still running.
    #[must_use]
    pub fn is_unfinished(&self) -> bool {
        !matches!(self.status.as_str(), "deployed" | "uninstalled")
    }
}

/// What applying a chart would do to the objects in the cluster, according to a dry run.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ChartPreview {
    /// The digest of the spec that the dry run used.
    pub digest: String,
    /// Whether the dry run has failed, so that the effects are unknown.
    pub is_unknown: bool,
    /// Whether Helm installs the release, rather than upgrading it.
    pub installs: bool,
    /// The objects of the new revision.
    pub objects: Vec<String>,
    /// The objects that are pruned.
    pub deletes: Vec<String>,
    /// The objects that are removed from the chart but stay in the cluster.
    pub keeps: Vec<String>,
    /// The objects of hooks that Helm deletes and creates again.
    pub recreates: Vec<String>,
    /// Why the chart must not be applied.
    pub refusal: Option<String>,
}

impl ChartPreview {
    /// The timeout of the dry runs, which run in parallel during an observation. Repairs wait for the observation, so a
    /// slow chart repository must not delay it for long.
    pub const TIMEOUT: Span = Span::from_secs(20);
}

impl AddonsView {
    /// Whether the cluster is known to have no add-ons.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the preview for exactly this spec. A saved observation may have the preview of a different spec.
    #[must_use]
    pub fn preview(&self, addon: &AddonSpec) -> Option<&ChartPreview> {
        self.previews
            .get(&addon.name)
            .filter(|it| it.digest == addon.digest)
    }

    /// Returns the objects that stay in the cluster after their removal from an add-on. Excludes objects that still
    /// belong to any add-on, and Namespaces that contain such objects.
    #[must_use]
    pub fn leftovers(&self, name: &str, declared: &[Addon]) -> BTreeSet<&str> {
        let applied = self
            .installed
            .get(name)
            .into_iter()
            .flat_map(|it| &it.objects);
        let mut leftovers: BTreeSet<&str> = applied.map(String::as_str).collect();
        let spec = declared.iter().find(|it| it.name == name);
        if let Some(preview) = spec.and_then(|it| self.preview(&AddonSpec::of(it))) {
            leftovers.extend(preview.keeps.iter().map(String::as_str));
            leftovers.retain(|it| preview.deletes.iter().all(|deleted| deleted != it));
        }
        let mut used_namespaces: BTreeSet<&str> = declared.iter().map(Addon::namespace).collect();
        for addon in self
            .installed
            .keys()
            .chain(declared.iter().map(|it| &it.name))
        {
            for object in self.current_objects(addon, declared) {
                leftovers.remove(object.as_str());
                let path = object.split_once(' ').and_then(|it| it.1.split_once('/'));
                used_namespaces.extend(path.map(|(namespace, _)| namespace));
            }
        }
        leftovers.retain(|it| {
            it.strip_prefix("Namespace ")
                .is_none_or(|it| !used_namespaces.contains(it))
        });
        leftovers
    }

    /// The objects of an add-on according to its files or its preview, or else those that were applied last.
    fn current_objects<'a>(&'a self, name: &str, declared: &'a [Addon]) -> Vec<&'a String> {
        let addon = declared.iter().find(|it| it.name == name);
        let preview = addon.and_then(|it| self.preview(&AddonSpec::of(it)));
        match (addon, preview, self.installed.get(name)) {
            (Some(addon), ..) if !addon.objects.is_empty() => addon.objects.iter().collect(),
            (_, Some(preview), _) if !preview.is_unknown => preview.objects.iter().collect(),
            (.., Some(view)) => view
                .objects
                .iter()
                .filter(|it| !view.left.contains(it))
                .collect(),
            _ => Vec::new(),
        }
    }

    /// Records that the add-on of a spec is applied and ready. Ignores specs of other kinds.
    pub fn mark_ready(&mut self, spec: &ResourceSpec) {
        if let ResourceSpec::Addon(addon) = spec {
            let view = self.installed.entry(addon.name.clone()).or_default();
            view.fingerprint = Some(spec.fingerprint());
            view.objects.extend_from_slice(&addon.objects);
            view.objects.sort_unstable();
            view.objects.dedup();
        }
    }
}
