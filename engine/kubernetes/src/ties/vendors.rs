//! Vendor-specific names. Each list consists of space-separated patterns, in which `*` matches any text.

use super::found::{self, Advice};
use crate::glob::glob;

/// The domains of vendors' labels, annotations, API groups and drivers. Their subdomains count, too.
const DOMAINS: &str = "amazonaws.com aws.com k8s.aws eksctl.io karpenter.sh \
    cloud.google.com gke.io googleapis.com azure.com azure.io aadpodidentity.k8s.io \
    hetzner.cloud digitalocean.com openstack.org oraclecloud.com metallb.io";

/// The `providerID` schemes of nodes at the vendors in `DOMAINS`, and in clusters without a cloud controller.
const PROVIDER_IDS: &str =
    "aws azure digitalocean gce hcloud hrobot oci openstack k3s kind quorate rke2";

/// Node labels outside of `DOMAINS` whose values differ in another cloud.
const NODE_LABELS: &str = "topology.kubernetes.io/zone topology.kubernetes.io/region \
    failure-domain.beta.kubernetes.io/* node.kubernetes.io/instance-type beta.kubernetes.io/instance-type \
    kubernetes.io/hostname agentpool kops.k8s.io/instancegroup";

/// Annotations and labels that configure a vendor's feature. The first match wins.
pub(super) const SETTINGS: &[(Advice, &str)] = &[
    (
        found::IDENTITY,
        "eks.amazonaws.com/role-arn iam.amazonaws.com/role iam.gke.io/gcp-service-account \
         azure.workload.identity/client-id azure.workload.identity/use aadpodidbinding",
    ),
    (
        found::INGRESS,
        "alb.ingress.kubernetes.io/* appgw.ingress.kubernetes.io/* alb.networking.azure.io/* \
         octavia.ingress.kubernetes.io/* ingress.gcp.kubernetes.io/* kubernetes.io/ingress.*-static-ip-name \
         networking.gke.io/managed-certificates networking.gke.io/*FrontendConfig networking.gke.io/certmap \
         *cloud.google.com/backend-config cloud.google.com/app-protocols cloud.google.com/neg-status \
         kubernetes.azure.com/tls-cert-keyvault-uri",
    ),
    (
        found::LB_SETTING,
        "service.beta.kubernetes.io/aws-load-balancer-* service.beta.kubernetes.io/azure-* \
         service.beta.kubernetes.io/do-loadbalancer-* kubernetes.digitalocean.com/load-balancer-id \
         service.beta.kubernetes.io/openstack-* loadbalancer.openstack.org/* load-balancer.hetzner.cloud/* \
         networking.gke.io/*load-balanc* cloud.google.com/load-balancer-type cloud.google.com/l4-rbs \
         service.beta.kubernetes.io/oci-load-balancer-* oci-network-load-balancer.oraclecloud.com/* \
         oci.oraclecloud.com/load-balancer-type oci.oraclecloud.com/oci-network-security-groups \
         cloud.google.com/network-tier metallb.universe.tf/* metallb.io/* kube-vip.io/*",
    ),
];

/// The host names of vendors and private networks. The first match wins.
pub(super) const HOSTS: &[(Advice, &str)] = &[
    (
        found::IDENTITY,
        "169.254.169.254 169.254.170.23 metadata.google.internal *.gserviceaccount.com",
    ),
    (
        found::PRIVATE_HOST,
        "*.internal *.internal.cloudapp.net *.oraclevcn.com",
    ),
    (
        found::SERVICE,
        "*.*.amazonaws.com s3*.amazonaws.com *.amazonaws.com.cn *.on.aws *.cloudfront.net \
         *.googleapis.com *.run.app *.cloudfunctions.net *.firebaseio.com *.sql.goog \
         *.*.windows.net *.*.azure.com *.*.azure.net *.azurewebsites.net *.azconfig.io \
         *.ondigitalocean.com *.digitaloceanspaces.com *.your-objectstorage.com *.your-storagebox.de \
         *.*.oraclecloud.com",
    ),
];

/// Names that match [`HOSTS`], but are identifiers or work from anywhere.
pub(super) const IGNORED_HOSTS: &str = "type.googleapis.com fonts.googleapis.com ajax.googleapis.com \
    maps.googleapis.com www.googleapis.com oauth2.googleapis.com openidconnect.googleapis.com \
    *.csi.azure.com *.kubernetes.azure.com *.csi.oraclecloud.com *.docker.internal org.* com.* io.* jdk.*";

/// The hosts of vendors' registries.
pub(super) const REGISTRIES: &str = "*.dkr.ecr*.amazonaws.com *.dkr.ecr*.amazonaws.com.cn *.dkr-ecr.*.on.aws \
    gcr.io *.gcr.io *-docker.pkg.dev *.azurecr.io *.azurecr.cn *.azurecr.us registry.digitalocean.com \
    *.ocir.io ocir.*.oraclecloud.com";

/// Public images in `REGISTRIES`.
pub(super) const PUBLIC_IMAGES: &str = "k8s.gcr.io/* mirror.gcr.io/* gcr.io/distroless/* \
    gcr.io/google-containers/* gcr.io/google_containers/* gcr.io/google-samples/* gcr.io/kubebuilder/* \
    gcr.io/istio-release/* gcr.io/knative-releases/* gcr.io/kaniko-project/* gcr.io/datadoghq/*";

/// Proxies for managed databases.
pub(super) const DATABASE_PROXIES: &str =
    "*/cloud-sql-proxy* */cloudsql-docker/gce-proxy* */alloydb-auth-proxy*";

pub(super) const PLATFORM_NAMESPACES: &str =
    "kube-system gke-managed-* gmp-system gke-gmp-system openshift-*";

/// In `PLATFORM_NAMESPACES`, these images mark a workload as part of the platform.
pub(super) const PLATFORM_IMAGES: &str = "602401143452.dkr.ecr.* *.amazonaws.com/eks/* */amazon-k8s-cni* \
    public.ecr.aws/eks/* gke.gcr.io/* */gke-release/* mcr.microsoft.com/oss/* mcr.microsoft.com/aks/* \
    *hetznercloud/* *digitalocean/* */provider-os/* *cloud-controller-manager* */oke-public-* \
    quay.io/openshift-release-dev/*";

pub(super) const INGRESS_CLASSES: &str = "alb gce gce-* gke-l7-* azure/application-gateway \
    azure-application-gateway azure-alb-* webapprouting.kubernetes.azure.com openstack amazon-vpc-lattice";

/// Provisioners that need only the disks of the nodes.
pub(super) const PORTABLE_PROVISIONERS: &str =
    "driver.longhorn.io rook-ceph.* rancher.io/local-path *openebs*";

/// The volume types whose data is outside of the pod.
pub(super) const VOLUME_SOURCES: &str = "awsElasticBlockStore gcePersistentDisk azureDisk azureFile cinder \
    vsphereVolume nfs iscsi fc rbd cephfs glusterfs portworxVolume flexVolume local hostPath csi";

/// Paths that every node has.
pub(super) const SYSTEM_PATHS: &str = "/ /proc /proc/* /sys /sys/* /dev /run /run/* /var/run /var/run/* /var/log \
    /var/log/* /lib/modules /etc/localtime /etc/ssl/certs* /usr/share/* /var/lib/kubelet*";

pub(super) const TOKEN_AUDIENCES: &str =
    "sts.amazonaws.com pods.eks.amazonaws.com api://AzureADTokenExchange *.svc.id.goog";

/// The names of vendors' services in secret stores, backup locations, certificate issuers and KEDA.
pub(super) const BACKENDS: &str = "aws aws-* gcp gcp-* gcpsm azure azure-* azurekv velero.io/* route53 cloudDNS azureDNS digitalocean";

/// API groups whose objects create cloud resources.
pub(super) const PROVISIONING_GROUPS: &str = "*.services.k8s.aws *.cnrm.cloud.google.com *.upbound.io \
    *.aws.crossplane.io dbfor*.azure.com cache.azure.com documentdb.azure.com eventhub.azure.com \
    keyvault.azure.com resources.azure.com servicebus.azure.com sql.azure.com storage.azure.com";

/// Vendor-neutral API groups whose objects often refer to a vendor's services.
const REFERRING_GROUPS: &str = "external-secrets.io secrets-store.csi.x-k8s.io cert-manager.io \
    gateway.networking.k8s.io keda.sh velero.io postgresql.cnpg.io";

pub(super) fn matches_any(patterns: &str, name: &str) -> bool {
    patterns.split(' ').any(|pattern| glob(pattern, name))
}

pub(super) fn advice_for(table: &[(Advice, &str)], name: &str) -> Option<Advice> {
    table
        .iter()
        .find(|row| matches_any(row.1, name))
        .map(|row| row.0)
}

/// Whether a name, up to its first slash, is in the domain of a vendor.
pub(super) fn is_vendor_name(name: &str) -> bool {
    let domain = name.split('/').next().unwrap_or_default();
    let mut prefixes = DOMAINS.split(' ').filter_map(|it| domain.strip_suffix(it));
    prefixes.any(|prefix| prefix.is_empty() || prefix.ends_with('.'))
}

/// Returns the vendor in a node's provider ID if the lists in this file do not cover that vendor.
pub(crate) fn unknown_vendor(provider_id: &str) -> Option<&str> {
    let (scheme, _) = provider_id.split_once("://")?;
    (!matches_any(PROVIDER_IDS, scheme)).then_some(scheme)
}

/// Whether a node selector or a node affinity for this label ties a pod to the old nodes.
#[must_use]
pub fn is_tied_label(key: &str) -> bool {
    is_vendor_name(key) || matches_any(NODE_LABELS, key)
}

/// Whether the custom resources of an API group are likely to have ties.
pub(super) fn is_relevant_group(group: &str) -> bool {
    is_vendor_name(group)
        || matches_any(PROVISIONING_GROUPS, group)
        || matches_any(REFERRING_GROUPS, group)
}

/// Whether an API group is neither built in nor part of the Kubernetes project.
pub(super) fn is_third_party_group(group: &str) -> bool {
    group.contains('.') && (!group.ends_with(".k8s.io") || is_vendor_name(group))
}
