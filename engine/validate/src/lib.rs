//! Validates a manifest: reports, all at once, every error that its types cannot rule out.
//!
//! Each rule is a pure function that adds findings with a path, a reason and a fix. Only the module `references`
//! reports an undefined name; all other rules ignore it. This crate does not depend on the manifest's source text:
//! findings have paths, not files and lines.

mod accounts;
mod addons;
mod addresses;
#[cfg(test)]
mod advice;
mod amounts;
mod budgets;
mod builtin;
mod cluster_dns;
mod control_plane;
mod distances;
mod dns;
mod dns_names;
mod egress;
mod etcd;
mod failover;
mod host_settings;
mod kubelet;
mod kubernetes;
mod labels;
mod largest_cluster;
pub mod limits;
mod load_balancers;
mod locality;
mod logins;
mod machine_types;
mod maintenance;
mod mesh;
mod migration;
mod mtu;
mod name_servers;
mod names;
mod needs;
mod old_cluster;
mod orchestrator;
mod pools;
mod ports;
mod precautions;
mod preferences;
mod provider_checks;
mod providers;
mod quorum;
mod references;
mod regions;
mod registries;
mod repair;
mod replication;
#[cfg(test)]
mod rule_cases;
mod spreads;
mod storage;
mod topology_labels;
mod two_losses;
mod view;
mod volume_backups;
mod volumes;
mod workload_capacity;
mod workload_nodes;
mod workloads;

pub use failover::{MAX_FAILOVER_MACHINES, failover_hint, volumes_hint};
pub use locality::locality_hint;
pub use machine_types::ASSUMED_CAPACITY;
pub use replication::CLOUDNATIVE_PG;

use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::plain;

/// Every code that [`validate`] can report, grouped by rule, in the order in which the rules run.
pub const CODES: &[&str] = &[
    // names
    "name-not-a-dns-label",
    "name-too-long",
    "duplicate-name",
    "bad-host-address",
    "duplicate-host",
    "duplicate-host-number",
    // dns names
    "duplicate-dns-name",
    "bad-dns-name",
    "dns-wildcard",
    // labels
    "bad-label",
    "taint-twice",
    "label-refused-by-rook",
    "label-stops-evictions",
    // references
    "unknown-load-balancer",
    "unknown-provider",
    "unknown-pool",
    "unknown-traffic-way",
    "preference-without-workers",
    "unused-provider",
    "unused-load-balancer-pool",
    // orchestrator
    "orchestrator-nowhere",
    "standby-pool-unfit",
    "standby-on-worker",
    "standbys-in-one-place",
    "backup-shares-fate",
    // providers
    "provider-without-machines",
    "provider-without-dns",
    "credentials-missing",
    "credentials-malformed",
    "provider-not-in-catalogue",
    "endpoint-missing",
    "endpoint-with-secret",
    "name-servers-misplaced",
    "name-server-without-address",
    // accounts
    "field-not-supported",
    "profile-with-credentials",
    "tag-invalid",
    "too-many-tags",
    "region-settings-unused",
    "resource-id-malformed",
    "too-many-subnets",
    "subnets-missing",
    // regions
    "unknown-region",
    "unknown-zone",
    "region-spelled-twice",
    "region-in-capitals",
    // machine types
    "unknown-machine-type",
    "machine-type-in-capitals",
    "machine-type-retired",
    "machine-type-not-in-region",
    "capacity-unknown",
    // pools
    "no-control-plane",
    "no-worker",
    "pool-size-missing",
    "pool-size-twice",
    "pool-empty",
    "autoscale-inverted",
    "autoscale-not-of-workers",
    "pool-too-large",
    "roles-missing",
    "roles-without-kubernetes",
    "role-twice",
    "spot-control-plane",
    "spot-load-balancer",
    "spot-not-offered",
    "hosts-outside-static",
    "zone-twice",
    "system-disk-too-small",
    "system-disk-fixed",
    "gpus-not-attachable",
    "region-missing",
    "machine-type-missing",
    "image-missing",
    "hosts-missing",
    "static-field-ignored",
    "load-balancer-behind-nat",
    "zero",
    // amounts
    "unit-missing",
    // limits
    "too-large",
    "too-often",
    // ports
    "port-zero",
    "load-balancer-over-udp",
    "dns-check-without-tcp",
    "service-port-with-target",
    "port-reservation-invalid",
    "proxy-protocol-to-api",
    "api-target-port",
    "port-clash",
    // old cluster
    "old-cluster-unsupported",
    "old-cluster-invalid",
    "old-cluster-in-use",
    "old-cluster-missing",
    // precautions
    "encryption-without-backup",
    "ssh-from-one-address",
    "fast-failover-loses-writes",
    "kubelet-sysctls-missing",
    "port-not-reserved",
    // logins
    "ssh-key-malformed",
    // balancers
    "load-balancer-without-roles",
    "not-a-load-balancer-pool",
    "load-balancer-empty",
    "load-balancer-without-pools",
    "load-balancer-single-node",
    "load-balancer-in-one-place",
    "api-target-not-control-plane",
    "ingress-target-not-worker",
    "role-without-targets",
    "health-check-zero",
    "api-without-load-balancer",
    "api-twice",
    // dns
    "load-balancer-without-name",
    "ttl-out-of-bounds",
    "ttl-below-minimum",
    "dns-without-health-check",
    "dns-check-invalid",
    "dns-check-ignored",
    "dns-slower-than-rto",
    "dns-shares-fate",
    // addresses
    "cidr-has-host-bits",
    "cidr-not-private",
    "provider-networks-overlap",
    "provider-networks-one-account",
    "cidr-overlap",
    "host-inside-cidr",
    "mesh-too-small",
    "pods-too-small",
    "node-range-impossible",
    "max-pods-exceed-range",
    "bridge-pods-too-small",
    "services-too-small",
    "services-too-large",
    "provider-network-too-small",
    "provider-network-full",
    "provider-network-reserved",
    // mesh
    "keepalive-out-of-bounds",
    "keepalive-outlives-nat",
    "etcd-behind-nat",
    "workers-behind-nat",
    "no-relay-node",
    "relay-nodes-in-one-place",
    "api-behind-nat",
    "no-jump-node",
    "jump-nodes-in-one-place",
    // failover
    "failover-without-witnesses",
    "provider-avoided",
    "failover-too-many-machines",
    // locality
    "topology-hints-unsupported",
    // mtu
    "mesh-mtu-too-large",
    "mesh-mtu-too-small",
    "cni-mtu-too-large",
    "cni-mtu-too-small",
    // distances
    "distance-twice",
    "distance-of-nothing",
    // quorum
    "even-voters",
    "too-many-voters",
    "two-providers-give-one",
    "majority-in-one-location",
    "zero-slack-after-loss",
    "failure-group-holds-majority",
    "accounts-share-a-place",
    // two losses
    "two-losses-break-quorum",
    // etcd
    "etcd-timing-not-whole",
    "etcd-election-ratio",
    "etcd-election-too-long",
    "etcd-heartbeat-below-rtt",
    "etcd-election-below-rtt",
    "etcd-timing-solved",
    "etcd-members-far-apart",
    "etcd-snapshots-often",
    "etcd-snapshots-none-kept",
    "etcd-backup-place",
    "etcd-backup-recipients",
    "etcd-backup-none-kept",
    "etcd-version-form",
    "etcd-version-too-old",
    "etcd-version-unsupported",
    "etcd-adds-only-when-whole",
    // kubernetes
    "kubernetes-version-form",
    "kubernetes-version-unsupported",
    "needs-kubernetes",
    "checksum-malformed",
    "mirror-url-invalid",
    "kubernetes-version-without-packages",
    // kubelet
    "setting-refused",
    "setting-ignored",
    "eviction-defaults-lost",
    // egress
    "proxy-malformed",
    // registries
    "registry-invalid",
    // host settings
    "host-setting-invalid",
    "host-setting-owned",
    // cluster dns
    "cluster-dns-on-one-node",
    "network-policy-twice",
    "metrics-server-unsupported",
    "metrics-server-unverified",
    // control plane
    "argument-with-dash",
    "argument-owned",
    "argument-removed",
    "argument-twice",
    "anonymous-auth-off",
    "volume-path-relative",
    "volume-twice",
    "audit-rule-without-level",
    "oidc-without-https",
    "oidc-ca-form",
    "encryption-too-old",
    // storage
    "database-not-spread",
    "data-without-storage",
    "rpo-needs-copies",
    "storage-replicas-exceed-domains",
    "storage-spread-too-narrow",
    "storage-on-tainted-workers",
    "ceph-without-disks",
    "ceph-too-few-workers",
    "ceph-monitors-in-two-places",
    "storage-release-unsupported",
    "storage-far-apart",
    "storage-on-spot",
    "volume-exceeds-disks",
    "volumes-exceed-capacity",
    // volumes
    "volume-name-malformed",
    "volume-of-unknown-pool",
    "volumes-of-machine-given-up",
    "volume-name-is-a-pool",
    // volume backups
    "volume-backups-plain-http",
    "volume-backups-invalid",
    // repair
    "repair-never-begins",
    "repair-knows-no-outage",
    // add-ons
    "addon-invalid",
    "chart-invalid",
    // maintenance
    "maintenance-window-length",
    "maintenance-day-twice",
    // migration
    "migration-invalid",
    "migration-without-way-back",
    // workloads
    "budget-exceeds-replicas",
    "budget-blocks-drains",
    "growth-implausible",
    "spread-over-one-place",
    "spread-never-met",
    "preference-without-others",
    "unknown-need",
    "need-ambiguous",
    "needs-in-a-circle",
    "replication-without-replica",
    "operator-unknown",
    "operator-missing",
    "replication-exceeds-rpo",
    "replication-slower-than-rto",
    "traffic-exceeds-pods",
    "workers-in-one-place",
    "workload-without-pods",
    "workload-single-pod",
    "workload-fits-nowhere",
    "workloads-exceed-capacity",
    "capacity-short-after-loss",
    "extended-resource-name",
    "priority-reserved",
    "toleration-invalid",
    "volume-on-tainted-node",
];

/// Checks a manifest against all rules, and returns the findings in the order of the rules.
///
/// A manifest with errors cannot be used; one with only warnings and notes can. A component in a single failure domain
/// is an error if the cluster must survive the loss of that domain (`spec.resilience.survive`), and a warning
/// otherwise.
#[must_use]
pub fn validate(manifest: &Manifest) -> Vec<Finding> {
    let view = view::ManifestView::new(manifest);
    let rules = [
        names::validate,
        dns_names::validate,
        labels::validate,
        topology_labels::validate,
        references::validate,
        orchestrator::validate,
        providers::validate,
        accounts::validate,
        regions::validate,
        machine_types::validate,
        name_servers::validate,
        pools::validate,
        amounts::validate,
        limits::validate,
        ports::validate,
        old_cluster::validate,
        logins::validate,
        load_balancers::validate,
        dns::validate,
        addresses::validate,
        mesh::validate,
        failover::validate,
        locality::validate,
        mtu::validate,
        distances::validate,
        quorum::validate,
        two_losses::validate,
        etcd::validate,
        kubernetes::validate,
        kubelet::validate,
        egress::validate,
        registries::validate,
        host_settings::validate,
        cluster_dns::validate,
        builtin::validate,
        control_plane::validate,
        storage::validate,
        volumes::validate,
        volume_backups::validate,
        repair::validate,
        addons::validate,
        maintenance::validate,
        migration::validate,
        workloads::validate,
        precautions::validate,
    ];
    let mut found = Vec::new();
    for rule in rules {
        rule(view, &mut found);
    }
    for finding in &mut found {
        assert!(CODES.contains(&finding.code), "{} is listed", finding.code);
        // These texts quote names that the user wrote, so they are sanitized.
        for text in [&mut finding.message, &mut finding.why, &mut finding.fix] {
            *text = plain(text);
        }
    }
    found
}
