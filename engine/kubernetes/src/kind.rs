//! The kinds that are read, and how to distinguish Kubernetes objects from Quorate's own files.

use crate::cursor::{text_at, value_at};
use crate::stream::{TypeName, each_object, starts_with_list};
use quorate_manifest::text::to_utf8;

macro_rules! kinds {
    ($($kind:ident $api_version:literal $plural:literal $short:literal,)*) => {
        /// A kind of object that is read.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Kind {
            $(#[doc = concat!("`", $plural, "` of `", $api_version, "`.")] $kind,)*
        }

        impl Kind {
            const MODELED: &[Self] = &[$(Self::$kind,)*];

            /// The kind's name, API version and resource, and the short name that `dump_command` passes to kubectl.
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
    LimitRange "v1" "limitranges" "limits",
    ResourceQuota "v1" "resourcequotas" "quota",
    APIService "apiregistration.k8s.io/v1" "apiservices" "apiservices",
    MutatingWebhookConfiguration "admissionregistration.k8s.io/v1"
        "mutatingwebhookconfigurations" "mutatingwebhookconfigurations",
    ValidatingWebhookConfiguration "admissionregistration.k8s.io/v1"
        "validatingwebhookconfigurations" "validatingwebhookconfigurations",
    ReplicationController "v1" "replicationcontrollers" "rc",
    CSINode "storage.k8s.io/v1" "csinodes" "csinodes",
    ConfigMap "v1" "configmaps" "configmaps",
    Ingress "networking.k8s.io/v1" "ingresses" "ingresses",
    IngressClass "networking.k8s.io/v1" "ingressclasses" "ingressclasses",
    Rollout "argoproj.io/v1alpha1" "rollouts" "rollouts",
    ScaledObject "keda.sh/v1alpha1" "scaledobjects" "scaledobjects",
    NodePool "karpenter.sh/v1" "nodepools" "nodepools",
    Gateway "gateway.networking.k8s.io/v1" "gateways" "gateways",
    HTTPRoute "gateway.networking.k8s.io/v1" "httproutes" "httproutes",
}

impl Kind {
    /// All built-in kinds.
    pub const ALL: &[Self] = Self::MODELED.split_at(Self::Rollout as usize).0;

    /// Whether a verdict is possible without this kind. The dumps and ClusterRoles of earlier releases omit such kinds.
    #[must_use]
    pub fn is_optional(self) -> bool {
        (Self::ReplicationController..Self::Rollout).contains(&self) || self >= Self::Gateway
    }

    /// The custom resources, which only some clusters have.
    pub const CUSTOM: &[Self] = Self::MODELED.split_at(Self::Rollout as usize).1;

    /// Looks up a kind by its name and API group. The name alone is ambiguous: Knative also has a `Service`, and
    /// Longhorn has a `Node`.
    #[must_use]
    pub fn of(api_version: &str, kind: &str) -> Option<Self> {
        let group = match group(api_version) {
            "extensions" if kind == "Ingress" => "networking.k8s.io",
            "extensions" => "apps",
            other => other,
        };
        let mut kinds = Self::MODELED.iter().copied();
        kinds.find(|one| one.name() == kind && one.group() == group)
    }

    pub(crate) fn of_resource(resource: &str) -> Option<Self> {
        Self::MODELED
            .iter()
            .copied()
            .find(|it| it.resource() == resource)
    }

    /// The kind that a file or a directory is named after: `pods`, `node`, `pvcs` or `storage-classes`. Most optional
    /// kinds are not recognized, because support bundles use their names for other content too.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let name = name.replace(['-', '_'], "");
        let all = Self::MODELED.iter().copied();
        all.filter(|it| !it.is_optional() || it.belongs_to_pods())
            .find(|one| {
                let [kind, _, resource, short] = one.names();
                let names = [kind, resource, short, &format!("{short}s")].map(str::to_lowercase);
                names.contains(&name.to_lowercase())
            })
    }

    /// Guesses the type of an object without `kind`, as Go's client library saves it: from a field that only one kind
    /// has, then from its `selfLink`, and otherwise from the expected kind.
    pub(crate) fn guess(json: &[u8], expected: Option<Self>) -> Option<TypeName> {
        let has = |path: &[&str]| value_at(json, path).is_some();
        value_at(json, &["metadata", "name"])?;
        let link = text_at(json, &["metadata", "selfLink"]);
        let kind = match link.as_ref().and_then(|it| it.rsplit('/').nth(1)) {
            _ if has(&["involvedObject"]) => return Some(("v1", "Event")),
            _ if has(&["status", "nodeInfo"]) => Self::Node,
            _ if has(&["spec", "containers"]) && has(&["status", "phase"]) => Self::Pod,
            _ if has(&["spec", "clusterIP"]) => Self::Service,
            Some(resource) => Self::of_resource(resource).or_else(|| Self::named(resource))?,
            None => expected?,
        };
        Some((kind.api_version(), kind.name()))
    }

    /// Its API version: `apps/v1`.
    #[must_use]
    pub fn api_version(self) -> &'static str {
        self.names()[1]
    }

    /// Its API group; empty for the core group.
    #[must_use]
    pub fn group(self) -> &'static str {
        group(self.api_version())
    }

    /// Whether its objects are namespaced.
    #[must_use]
    pub fn is_namespaced(self) -> bool {
        !matches!(
            self,
            Self::Node
                | Self::Namespace
                | Self::PersistentVolume
                | Self::StorageClass
                | Self::PriorityClass
                | Self::APIService
                | Self::MutatingWebhookConfiguration
                | Self::ValidatingWebhookConfiguration
                | Self::NodePool
                | Self::CSINode
                | Self::IngressClass
        )
    }

    /// Whether an unknown field of such an object makes the verdict unknown only for the pods that depend on it.
    pub(crate) fn belongs_to_pods(self) -> bool {
        matches!(self.group(), "apps" | "batch")
            || matches!(
                self,
                Self::Pod
                    | Self::ReplicationController
                    | Self::Rollout
                    | Self::PersistentVolume
                    | Self::PersistentVolumeClaim
            )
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

    /// The path at which an API server lists the objects of all namespaces.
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

fn is_manifest_group(text: &str) -> bool {
    // `dump.quorate.dev` is the group of the last item of a saved dump, which is not a manifest.
    text.contains("quorate.") && !text.contains("dump.quorate.") || text.contains("claudie.io/")
}

/// Whether a YAML file that starts with these bytes is a manifest or a scenario.
#[must_use]
pub fn is_own_file(beginning: &[u8]) -> bool {
    let is_own_line = |line: &str| line.starts_with("apiVersion:") && is_manifest_group(line);
    String::from_utf8_lossy(&to_utf8(beginning))
        .lines()
        .any(is_own_line)
}

/// Whether a file that starts with these bytes contains Kubernetes objects. A manifest or a scenario does not count,
/// even if it has errors or follows Secrets, as in Claudie's files.
#[must_use]
pub fn are_objects(mut beginning: &[u8]) -> bool {
    if is_own_file(beginning) {
        return false;
    }
    if starts_with_list(beginning) {
        return true;
    }
    let (mut has_own, mut has_other) = (false, false);
    // `beginning` may end in the middle of an object, so errors are ignored here. They are reported when the whole file
    // is read.
    let guess = |json: &[u8]| Kind::guess(json, None);
    let _ = each_object(&mut beginning, &guess, &mut |object| {
        let mut own_kinds = ["Cluster", "InputManifest", "Scenario"].into_iter();
        let is_own_kind = own_kinds.any(|kind| kind.eq_ignore_ascii_case(object.kind));
        let is_own = is_manifest_group(object.api_version)
            || (is_own_kind && !group(object.api_version).contains('.'));
        has_own |= is_own;
        has_other |= !is_own;
        Ok(())
    });
    has_other && !has_own
}
