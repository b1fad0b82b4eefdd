//! The parts that all objects have: a name, labels, an owner, and conditions with their times.

use crate::kind::{Kind, group};
use quorate_placement::Labels;
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt;

/// The name of an object in a namespace. Shown as `shop/web`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct Name {
    /// The namespace.
    pub namespace: String,
    /// The name within the namespace.
    pub name: String,
}

impl Name {
    /// The name that sorts before all other names in a namespace.
    pub(crate) fn first_in(namespace: &str) -> Self {
        Self {
            namespace: namespace.to_owned(),
            name: String::new(),
        }
    }

    /// Another object in the same namespace.
    #[must_use]
    pub fn sibling(&self, name: &str) -> Self {
        Self {
            namespace: self.namespace.clone(),
            name: name.to_owned(),
        }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

/// The controller of an object.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct OwnerReference {
    /// Its kind.
    pub kind: OwnerKind,
    /// Its name, in the namespace of the owned object.
    pub name: String,
}

/// The kind of a controller.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum OwnerKind {
    /// A Deployment, which owns ReplicaSets.
    Deployment,
    /// A ReplicaSet, which creates another pod as soon as one is being deleted.
    ReplicaSet,
    /// The predecessor of the ReplicaSet, which OpenShift's DeploymentConfigs own.
    ReplicationController,
    /// A StatefulSet, which recreates a pod only when the old one is gone.
    StatefulSet,
    /// A DaemonSet, which has a pod on each eligible node.
    DaemonSet,
    /// A Job, which runs pods to completion.
    Job,
    /// A CronJob, which owns Jobs.
    CronJob,
    /// The kubelet, which owns static pods.
    Node,
    /// Any other kind, usually an operator's custom resource, as `Kind.group`.
    Other(String),
}

impl OwnerKind {
    /// An Argo Rollout.
    #[must_use]
    pub fn rollout() -> Self {
        Self::of(Kind::Rollout.api_version(), Kind::Rollout.name())
    }

    /// Whether it keeps a number of interchangeable pods running, as a ReplicaSet does.
    #[must_use]
    pub fn is_like_replica_set(&self) -> bool {
        matches!(self, Self::ReplicaSet | Self::ReplicationController)
    }

    pub(crate) fn of(api_version: &str, kind: &str) -> Self {
        match (group(api_version), kind) {
            ("apps" | "extensions", "Deployment") => Self::Deployment,
            ("apps" | "extensions", "ReplicaSet") => Self::ReplicaSet,
            ("apps", "StatefulSet") => Self::StatefulSet,
            ("apps" | "extensions", "DaemonSet") => Self::DaemonSet,
            ("batch", "Job") => Self::Job,
            ("batch", "CronJob") => Self::CronJob,
            ("", "Node") => Self::Node,
            ("", "ReplicationController") => Self::ReplicationController,
            ("", _) => Self::Other(kind.to_owned()),
            (group, _) => Self::Other(format!("{kind}.{group}")),
        }
    }
}

impl fmt::Display for OwnerKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Other(kind) => f.write_str(kind),
            known => write!(f, "{known:?}"),
        }
    }
}

/// An object, with the parts that are read for its kind.
#[derive(Deserialize, Default)]
pub(crate) struct Object<Spec, Status = Nothing> {
    #[serde(default)]
    pub(crate) metadata: Metadata,
    #[serde(default)]
    pub(crate) spec: Spec,
    #[serde(default)]
    pub(crate) status: Status,
}

/// A spec or status of which no field is read.
#[derive(Deserialize, Default)]
pub(crate) struct Nothing {}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Metadata {
    pub(crate) name: String,
    generate_name: String,
    namespace: String,
    pub(crate) labels: Labels,
    #[serde(deserialize_with = "scalars_as_text")]
    pub(crate) annotations: Labels,
    uid: Option<IgnoredAny>,
    resource_version: Option<IgnoredAny>,
    creation_timestamp: Option<IgnoredAny>,
    owner_references: Vec<Reference>,
    pub(crate) deletion_timestamp: Option<String>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Reference {
    api_version: String,
    kind: String,
    name: String,
    controller: bool,
}

/// Accepts numbers and Booleans, because people leave out the quotes around them.
fn scalars_as_text<'de, D: Deserializer<'de>>(input: D) -> Result<Labels, D::Error> {
    let all = BTreeMap::<String, Value>::deserialize(input)?.into_iter();
    let all = all.map(|(key, value)| match value {
        Value::String(text) => (key, text),
        other => (key, other.to_string()),
    });
    Ok(all.collect())
}

fn or_default<'a>(text: &'a str, default: &'a str) -> &'a str {
    if text.is_empty() { default } else { text }
}

impl Reference {
    /// The workload that the reference names. The kind defaults to Deployment.
    pub(crate) fn workload(&self) -> OwnerReference {
        OwnerReference {
            kind: OwnerKind::of(
                or_default(&self.api_version, "apps/v1"),
                or_default(&self.kind, "Deployment"),
            ),
            name: self.name.clone(),
        }
    }

    pub(crate) fn owner(&self) -> OwnerReference {
        OwnerReference {
            kind: OwnerKind::of(&self.api_version, &self.kind),
            name: self.name.clone(),
        }
    }
}

impl Metadata {
    /// Whether an API server has stored the object.
    pub(crate) fn is_stored(&self) -> bool {
        self.uid
            .or(self.resource_version)
            .or(self.creation_timestamp)
            .is_some()
    }

    /// The object's namespace and name. The namespace defaults to `default`, because Helm's output can omit it. The
    /// name defaults to `generateName`, because a Helm hook may have no name.
    pub(crate) fn name(&self) -> Name {
        Name {
            namespace: or_default(&self.namespace, "default").to_owned(),
            name: or_default(&self.name, &self.generate_name).to_owned(),
        }
    }

    /// Whether the API server has added a random suffix to its `generateName`.
    pub(crate) fn has_generated_name(&self) -> bool {
        !self.generate_name.is_empty() && !self.name.is_empty()
    }

    pub(crate) fn owner(&self) -> Option<OwnerReference> {
        let mut references = self.owner_references.iter();
        references.find(|one| one.controller).map(Reference::owner)
    }
}

#[derive(Deserialize, Default)]
#[serde(transparent)]
pub(crate) struct Conditions(Vec<Condition>);

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct Condition {
    r#type: String,
    status: String,
    last_transition_time: Option<String>,
}

impl Conditions {
    fn find_true(&self, name: &str) -> Option<&Condition> {
        let mut all = self.0.iter();
        all.find(|one| one.r#type == name && one.status == "True")
    }

    pub(crate) fn is_true(&self, name: &str) -> bool {
        self.find_true(name).is_some()
    }

    /// The time since which a condition has been true, in the unit of [`seconds`].
    pub(crate) fn since(&self, name: &str) -> Option<u64> {
        seconds(self.find_true(name)?.last_transition_time.as_ref()?)
    }
}

/// Parses a time into seconds since March of the year 0. Kubernetes writes `2026-03-01T10:00:00Z`; scripts also write
/// an offset, a fraction or a space.
pub(crate) fn seconds(time: &str) -> Option<u64> {
    let (local, rest) = time.trim().split_at_checked("2026-03-01T10:00:00".len())?;
    let zone =
        rest.trim_start_matches(|it: char| it.is_ascii_digit() || matches!(it, '.' | ',' | ' '));
    let offset = match zone.split(' ').next()? {
        "" | "Z" | "z" | "UTC" => 0,
        offset => {
            let digits: i16 = format!("{:0<5}", offset.replace(':', "")).parse().ok()?;
            i64::from(digits / 100 * 60 + digits % 100) * 60
        }
    };
    let parts = local.split(['-', 'T', 't', ' ', ':']);
    let parts: Option<Vec<u64>> = parts
        .map(|it| it.parse::<u16>().ok().map(u64::from))
        .collect();
    let [year @ 1..=9_999, month @ 1..=12, day, hour, minute, second] = parts?[..] else {
        return None;
    };
    // A year that starts in March has its leap day at the end.
    let (year, month) = (year - u64::from(month < 3), (month + 9) % 12);
    let days = year * 365 + year / 4 - year / 100 + year / 400 + (month * 153 + 2) / 5 + day;
    (((days * 24 + hour) * 60 + minute) * 60 + second).checked_add_signed(-offset)
}

#[cfg(test)]
mod tests {
    use super::seconds;

    #[test]
    fn times_differ_by_their_seconds_across_months_and_years() {
        for (from, to, between) in [
            ("2026-12-31T23:59:50Z", "2027-01-01T00:00:05Z", 15),
            ("2026-05-01T12:00:00+02:00", "2026-05-01 10:00:07.250Z", 7),
            (
                "2026-05-01 10:00:00 +0000 UTC",
                "2026-05-01T06:30:09-03:30",
                9,
            ),
            ("2027-02-28T23:59:59Z", "2027-03-01T00:00:00Z", 1),
            ("2028-02-28T00:00:00Z", "2028-03-01T00:00:00Z", 2 * 86_400),
            ("2026-07-31T00:00:00Z", "2026-09-01T00:00:00Z", 32 * 86_400),
        ] {
            assert_eq!(seconds(to).unwrap() - seconds(from).unwrap(), between);
        }
        assert_eq!(seconds("yesterday"), None);
    }
}
