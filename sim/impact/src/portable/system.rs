//! Recognizes the components of the old platform. All other workloads move to the new cluster.

use super::workload::MovingWorkload;
use quorate_kubernetes::{Name, OwnerKind};

/// Namespaces that contain only platform components.
const NAMESPACES: &str = "amazon-cloudwatch amazon-guardduty calico-apiserver calico-system gke-gmp-system gmp-system \
    karpenter kube-flannel local-path-storage longhorn-system tigera-operator";

/// The name prefixes of platform components in `kube-system`.
const PREFIXES: &str = "ama- anetd aws- azure- calico- canal cilium cloud-controller-manager cloud-node-manager \
    cluster-autoscaler coredns csi-azure csi-do- csi-oci- do-node-agent ebs-csi- efs-csi- eks- event-exporter-gke fluentbit-gke \
    gke- hcloud- hubble- ip-masq-agent karpenter kindnet konnectivity- kube-dns kube-flannel kube-proxy \
    l7-default-backend local-path-provisioner metrics-server node-local-dns oke- pdcsi- proxymux- svclb- \
    vcn-native-ip-cni weave-net";

/// The prefixes of the OpenShift namespaces that contain user-installed add-ons.
const OPENSHIFT_ADD_ONS: &str =
    "openshift-gitops openshift-logging openshift-operators openshift-pipelines";

/// The labels of the add-ons that GKE and AKS manage.
const MANAGED_LABELS: [&str; 2] = [
    "addonmanager.kubernetes.io/mode",
    "kubernetes.azure.com/managedby",
];

pub(super) fn is_system_name(Name { namespace, name }: &Name) -> bool {
    NAMESPACES.split(' ').any(|it| it == namespace)
        || namespace.starts_with("gke-managed-")
        || (namespace.starts_with("openshift-")
            && !OPENSHIFT_ADD_ONS
                .split(' ')
                .any(|it| namespace.starts_with(it)))
        || (namespace == "kube-system" && PREFIXES.split(' ').any(|it| name.starts_with(it)))
}

pub(super) fn is_system_workload(workload: &MovingWorkload<'_>) -> bool {
    let is_managed = workload.controller.is_some_and(|it| {
        MANAGED_LABELS
            .iter()
            .any(|key| it.labels.contains_key(*key))
    });
    is_system_name(&workload.name)
        || (workload.name.namespace == "kube-system"
            && (is_managed || workload.kind == Some(OwnerKind::Node)))
}
