//! The kinds that are read, and how to tell objects of Kubernetes from Quorate's own files.

use crate::stream::{begins_with_list, each_object};
use quorate_manifest::text::to_utf8;

macro_rules! kinds {
    ($($kind:ident $api_version:literal $plural:literal $short:literal,)*) => {
        /// A kind of object that is read.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Kind {
            $(#[doc = concat!("`", $plural, "` of `", $api_version, "`.")] $kind,)*
        }

        impl Kind {
            /// All of them.
            pub const ALL: &[Self] = &[$(Self::$kind,)*];

            /// Its name, its API version, its resource, and the shortest name that kubectl takes.
            fn names(self) -> [&'static str; 4] {
                match self {
                    $(Self::$kind => [stringify!($kind), $api_version, $plural, $short],)*
                }
            }
        }
    };
}

kinds! {
    Node "v1" "nodes" "nodes",
    Pod "v1" "pods" "pods",
    Namespace "v1" "namespaces" "ns",
    Service "v1" "services" "svc",
    Deployment "apps/v1" "deployments" "deploy",
    ReplicaSet "apps/v1" "replicasets" "rs",
    StatefulSet "apps/v1" "statefulsets" "sts",
    DaemonSet "apps/v1" "daemonsets" "ds",
    Job "batch/v1" "jobs" "jobs",
    CronJob "batch/v1" "cronjobs" "cj",
    PodDisruptionBudget "policy/v1" "poddisruptionbudgets" "pdb",
    HorizontalPodAutoscaler "autoscaling/v2" "horizontalpodautoscalers" "hpa",
    PersistentVolumeClaim "v1" "persistentvolumeclaims" "pvc",
    PersistentVolume "v1" "persistentvolumes" "pv",
    StorageClass "storage.k8s.io/v1" "storageclasses" "sc",
    PriorityClass "scheduling.k8s.io/v1" "priorityclasses" "pc",
    APIService "apiregistration.k8s.io/v1" "apiservices" "apiservices",
    MutatingWebhookConfiguration "admissionregistration.k8s.io/v1"
        "mutatingwebhookconfigurations" "mutatingwebhookconfigurations",
    ValidatingWebhookConfiguration "admissionregistration.k8s.io/v1"
        "validatingwebhookconfigurations" "validatingwebhookconfigurations",
}

impl Kind {
    /// Knative also has a `Service`, and Longhorn a `Node`: so the group counts, too.
    pub(crate) fn of(api_version: &str, kind: &str) -> Option<Self> {
        let mut all = Self::ALL.iter().copied();
        all.find(|one| one.name() == kind && group(one.names()[1]) == group(api_version))
    }

    /// Its name: `StatefulSet`.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.names()[0]
    }

    /// Its resource: `statefulsets`.
    #[must_use]
    pub fn resource(self) -> &'static str {
        self.names()[2]
    }

    /// Where an API server lists the objects of all namespaces.
    #[must_use]
    pub fn path(self) -> String {
        match self.names() {
            [_, "v1", resource, _] => format!("/api/v1/{resource}"),
            [_, api_version, resource, _] => format!("/apis/{api_version}/{resource}"),
        }
    }

    /// The command that prints all objects that are read.
    #[must_use]
    pub fn dump_command() -> String {
        let names: Vec<&str> = Self::ALL.iter().map(|kind| kind.names()[3]).collect();
        format!("kubectl get {} -A -o json", names.join(","))
    }
}

/// The group of an API version; empty for the core group.
pub(crate) fn group(api_version: &str) -> &str {
    api_version.split_once('/').map_or("", |(group, _)| group)
}

/// Whether a file that begins with these bytes has objects of Kubernetes. A manifest or a scenario
/// has none, even if it has mistakes or stands after Secrets, as in Claudie's files.
#[must_use]
pub fn are_objects(mut beginning: &[u8]) -> bool {
    let is_own_group = |text: &str| text.contains("quorate.") || text.contains("claudie.io/");
    let is_own_line = |line: &str| line.starts_with("apiVersion:") && is_own_group(line);
    let text = to_utf8(beginning);
    if String::from_utf8_lossy(&text).lines().any(is_own_line) {
        return false;
    }
    if begins_with_list(beginning) {
        return true;
    }
    let (mut has_own, mut has_other) = (false, false);
    // The beginning ends anywhere, and whoever reads the whole file reports its mistakes.
    let _ = each_object(&mut beginning, &mut |object| {
        let mut own_kinds = ["Cluster", "InputManifest", "Scenario"].into_iter();
        let is_own_kind = own_kinds.any(|kind| kind.eq_ignore_ascii_case(object.kind));
        let is_own = is_own_group(object.api_version)
            || (is_own_kind && !group(object.api_version).contains('.'));
        has_own |= is_own;
        has_other |= !is_own;
        Ok(())
    });
    has_other && !has_own
}
