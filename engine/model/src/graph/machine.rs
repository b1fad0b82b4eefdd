//! Builds the spec of a node's machine from its pool.

use super::access::ssh_port;
use super::has_longhorn;
use crate::catalog;
use crate::resource::{CreationOptions, ResourceSpec};
use crate::topology::{Node, Topology};
use quorate_manifest::manifest::Role;

pub(super) fn machine(topology: &Topology, node: &Node) -> ResourceSpec {
    let pool = &topology.manifest.spec.node_pools[node.pool];
    let kind = node.provider_kind;
    let disks = if kind.adds_disks() {
        pool.disks.as_slice()
    } else {
        &[]
    };
    ResourceSpec::Machine {
        region: node.region.clone(),
        zone: node.zone.clone(),
        machine_type: pool.machine_type.clone().unwrap_or_default(),
        image: pool.image.clone().unwrap_or_default(),
        spot: pool.spot,
        system_disk_gib: topology.manifest.spec.system_disk_gib(pool),
        roles: node.roles.clone(),
        existing: node.existing.clone(),
        creation: CreationOptions {
            further_types: pool.machine_types.clone(),
            zones: pool.zones.clone(),
            disks_gib: disks.iter().map(|it| kind.disk_gib(it.size)).collect(),
            longhorn: has_longhorn(topology) && node.has_role(Role::Worker) && !disks.is_empty(),
            gpus: pool.gpus.clone(),
            private: pool.is_private(),
            secure_boot: pool.secure_boot,
            ssh: (!catalog::has_networks(kind)).then(|| ssh_port(&topology.manifest)),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resource::ResourceId;
    use crate::topology::TopologyInputs;
    use serde_json::json;
    use std::sync::Arc;

    /// Returns the spec of a pool's first machine. Each pool has alternative types and disks, and `w` has zones.
    fn first_of(pool: &str) -> ResourceSpec {
        let at = |name: &str, provider: &str, region: &str, role: &str, types: [&str; 2]| {
            json!({"name": name, "provider": provider, "region": region, "roles": [role],
                "count": 1, "image": "debian-12", "machineType": types[0],
                "machineTypes": [types[1]], "disks": [{"size": "50G"}, {"size": "1Gi"}]})
        };
        let at_aws = |name, role| at(name, "a", "eu-central-1", role, ["m6i.large", "m5.large"]);
        let mut workers = at_aws("w", "worker");
        workers["zones"] = json!(["eu-central-1a", "eu-central-1b"]);
        let manifest = json!({
            "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
            "spec": {
                "kubernetes": {"version": "1.35.2"},
                "providers": [{"name": "a", "type": "aws"}, {"name": "h", "type": "hetzner"},
                    {"name": "d", "type": "digitalocean"}],
                "nodePools": [workers, at_aws("cp", "control-plane"),
                    at("x", "h", "fsn1", "worker", ["cx33", "cpx32"]),
                    at("y", "d", "fra1", "worker", ["s-2vcpu-4gb", "s-4vcpu-8gb"])],
                "storage": {"engine": "longhorn", "replicas": 1},
            },
        });
        let manifest = Arc::new(serde_json::from_value(manifest).unwrap());
        let topology = Topology::resolve(&manifest, &TopologyInputs::default()).unwrap();
        let node = topology.node(&ResourceId::new(format!("shop/{pool}/1")));
        machine(&topology, node.unwrap())
    }

    #[test]
    fn disks_are_whole_gib_and_only_where_an_adapter_adds_them() {
        let disks = |pool| {
            let creation = first_of(pool).creation().unwrap().clone();
            (creation.longhorn_bytes(), creation.disks_gib)
        };
        assert_eq!(disks("w"), (Some(47 << 30), vec![47, 1]));
        assert_eq!(disks("cp"), (None, vec![47, 1]));
        assert_eq!(disks("x"), (Some(47 << 30), vec![47, 10]));
        assert_eq!(disks("y"), (None, vec![]));
    }

    #[test]
    fn further_types_and_zones_are_in_the_spec() {
        let spec = first_of("w");
        let printed = serde_json::to_value(&spec).unwrap();
        let expected = json!({"further_types": ["m5.large"],
            "zones": ["eu-central-1a", "eu-central-1b"], "disks_gib": [47, 1], "longhorn": true});
        assert_eq!(printed["creation"], expected);
        assert_eq!(serde_json::from_value(printed).ok(), Some(spec));
    }

    /// Machines of existing clusters have these fingerprints in their labels. A changed fingerprint replaces them.
    #[test]
    fn fingerprints_are_those_of_releases_without_creation_options() {
        let released = [
            (
                "cp",
                0x9a33_0b2a_4c67_9a06_u64,
                r#"{"kind":"machine","region":"eu-central-1","zone":"eu-central-1a","machine_type":"m6i.large",
                "image":"debian-12","spot":false,"roles":["control-plane"],"existing":null}"#,
            ),
            (
                "w",
                0x4621_9bdd_1132_a1be_u64,
                r#"{"kind":"machine","region":"eu-central-1","zone":"eu-central-1","machine_type":"m6i.large",
                "image":"debian-12","spot":false,"roles":["worker"],"existing":null}"#,
            ),
            (
                "x",
                0x49d0_11d6_08c2_d207_u64,
                r#"{"kind":"machine","region":"fsn1","zone":"fsn1-dc14","machine_type":"cx33",
                "image":"debian-12","spot":false,"roles":["worker"],"existing":null}"#,
            ),
        ];
        for (pool, fingerprint, stored) in released {
            assert_eq!(first_of(pool).fingerprint(), fingerprint, "{pool}");
            let stored: ResourceSpec = serde_json::from_str(stored).unwrap();
            assert_eq!(stored.fingerprint(), fingerprint, "{pool}");
        }
    }
}
