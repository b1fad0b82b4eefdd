//! The machines of a cluster with their locations, roles and addresses, and which of them a fault's target selects.
//! Must not depend on the kinds of faults.

use crate::action::LocalDomain;
use quorate_manifest::manifest::{LoadBalancer, Manifest, Role};
use quorate_model::random::SeededRng;
use quorate_model::resource::ResourceId;
use quorate_model::topology::Topology;
use quorate_state::Inventory;
use quorate_world::fault::{Fault, FaultTarget, TargetCandidate};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// An existing machine of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DrillMachine {
    /// The machine's resource ID.
    pub id: ResourceId,
    /// The machine's name in reports: `pool/number`.
    pub label: String,
    /// The name of its Kubernetes node.
    pub node: String,
    /// The name of its node pool.
    pub pool: String,
    /// The provider instance's name.
    pub provider: String,
    /// The provider's region.
    pub region: String,
    /// The provider's zone.
    pub zone: String,
    /// The machine's roles.
    pub roles: Vec<Role>,
    /// The labels of its node pool.
    pub labels: BTreeMap<String, String>,
    /// The public address, for clients and SSH.
    pub public: Option<Ipv4Addr>,
    /// The address in the provider's private network.
    pub private: Option<Ipv4Addr>,
    /// The address in the mesh.
    pub mesh: Ipv4Addr,
    /// The libvirt domain, if libvirt on this host runs the machine.
    pub domain: Option<LocalDomain>,
}

/// All machines of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DrillTargets {
    /// The machines, ordered by ID.
    pub machines: Vec<DrillMachine>,
}

impl DrillTargets {
    /// Lists the machines of a topology, with their last observed addresses.
    #[must_use]
    pub fn new(topology: &Topology, inventory: &Inventory) -> Self {
        let pools = &topology.manifest.spec.node_pools;
        let machine = |node: &quorate_model::topology::Node| {
            let facts = inventory.get(&node.id);
            let name = node.id.as_str().replace('/', "-");
            let libvirt = local_libvirt(&topology.manifest, &node.provider);
            let configured = node.existing.as_ref().and_then(|text| text.parse().ok());
            DrillMachine {
                id: node.id.clone(),
                label: label(&node.id),
                node: name.clone(),
                pool: pools[node.pool].name.clone(),
                provider: node.provider.clone(),
                region: node.region.clone(),
                zone: node.zone.clone(),
                roles: node.roles.clone(),
                labels: pools[node.pool].labels.clone(),
                public: facts.and_then(|it| it.public).or(configured),
                private: facts.and_then(|it| it.private),
                mesh: node.mesh_address,
                domain: libvirt.map(|(uri, container)| LocalDomain {
                    uri,
                    name,
                    container,
                }),
            }
        };
        Self {
            machines: topology.nodes.iter().map(machine).collect(),
        }
    }

    /// Returns the machine with this ID.
    #[must_use]
    pub fn get(&self, id: &ResourceId) -> Option<&DrillMachine> {
        self.machines.iter().find(|machine| machine.id == *id)
    }

    /// Returns the machine of a Kubernetes node.
    #[must_use]
    pub fn by_node_name(&self, node: &str) -> Option<&DrillMachine> {
        self.machines.iter().find(|machine| machine.node == node)
    }

    /// Returns the machines that have a role.
    pub fn with_role(&self, role: Role) -> impl Iterator<Item = &DrillMachine> {
        let has_role = move |machine: &&DrillMachine| machine.roles.contains(&role);
        self.machines.iter().filter(has_role)
    }

    /// Returns the machines of a load balancer.
    pub fn balancer_machines<'a>(
        &'a self,
        balancer: &'a LoadBalancer,
    ) -> impl Iterator<Item = &'a DrillMachine> + 'a {
        let is_in_pools = |machine: &&DrillMachine| balancer.pools.contains(&machine.pool);
        self.machines.iter().filter(is_in_pools)
    }

    /// Returns all machines that match a target, regardless of how many the target picks.
    #[must_use]
    pub fn matching(&self, target: &FaultTarget) -> Vec<&DrillMachine> {
        let matches = |machine: &&DrillMachine| {
            target.matches(&TargetCandidate {
                provider: &machine.provider,
                region: &machine.region,
                zone: &machine.zone,
                pool: &machine.pool,
                name: &machine.label,
                roles: &machine.roles,
                labels: &machine.labels,
            })
        };
        self.machines.iter().filter(matches).collect()
    }

    /// Returns false if a fault is known to target only machines without an etcd member.
    pub(crate) fn may_affect_etcd(&self, fault: &Fault) -> bool {
        fault.target.as_ref().is_none_or(|target| {
            let matched = self.matching(target);
            let has_member = |machine: &&DrillMachine| machine.roles.contains(&Role::ControlPlane);
            matched.is_empty() || matched.iter().any(has_member)
        })
    }

    /// Returns the machines that a target selects, ordered by ID.
    #[must_use]
    pub fn pick(
        &self,
        target: &FaultTarget,
        leader: Option<&ResourceId>,
        rng: &mut SeededRng,
    ) -> Vec<&DrillMachine> {
        self.pick_other_than(&[], target, leader, rng)
    }

    /// Like [`Self::pick`], but never selects the `excluded` machines.
    #[must_use]
    pub fn pick_other_than(
        &self,
        excluded: &[&DrillMachine],
        target: &FaultTarget,
        leader: Option<&ResourceId>,
        rng: &mut SeededRng,
    ) -> Vec<&DrillMachine> {
        let mut matching = self.matching(target);
        matching.retain(|machine| !excluded.contains(machine));
        let is_leader = |machine: &&DrillMachine| Some(&machine.id) == leader;
        target.pick.pick(matching, is_leader, rng)
    }
}

/// Returns a machine's label, `pool/number`.
fn label(machine: &ResourceId) -> String {
    let text = machine.as_str();
    let rest = text.split_once('/').map_or(text, |(_, rest)| rest);
    rest.to_owned()
}

/// If the provider is libvirt on this host, returns its driver's URI and whether its machines are containers.
#[must_use]
pub fn local_libvirt(manifest: &Manifest, provider: &str) -> Option<(String, bool)> {
    use quorate_manifest::manifest::ProviderKind;
    let found = manifest
        .spec
        .providers
        .iter()
        .find(|p| p.name == provider)?;
    if found.kind != ProviderKind::Libvirt {
        return None;
    }
    let endpoint = found.endpoint.as_deref().unwrap_or("qemu:///system");
    let (base, query) = endpoint.split_once('?').unwrap_or((endpoint, ""));
    let (scheme, path) = base.split_once("://")?;
    let (driver, transport) = scheme.split_once('+').unwrap_or((scheme, "unix"));
    let is_local = transport == "unix" && path.starts_with('/');
    if !is_local || !matches!(driver, "lxc" | "qemu") {
        return None;
    }
    // Remove Quorate's own parameters, which libvirt does not know.
    let own_params = ["pool=", "roots=", "forward=", "firewall=", "accel="];
    let for_libvirt =
        |pair: &&str| !pair.is_empty() && !own_params.iter().any(|name| pair.starts_with(name));
    let for_libvirt: Vec<&str> = query.split('&').filter(for_libvirt).collect();
    let mut uri = format!("{driver}://{path}");
    if !for_libvirt.is_empty() {
        uri = format!("{driver}+unix://{path}?{}", for_libvirt.join("&"));
    }
    Some((uri, driver == "lxc"))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use quorate_model::random::Seed;
    use quorate_world::fault::TargetPick;

    pub(crate) fn machine(id: &str, provider: &str, roles: &[Role], last: u8) -> DrillMachine {
        let id = ResourceId::new(id);
        DrillMachine {
            label: label(&id),
            node: id.as_str().replace('/', "-"),
            pool: id.as_str().split('/').nth(1).unwrap().to_owned(),
            provider: provider.to_owned(),
            region: "lab".to_owned(),
            zone: "lab".to_owned(),
            roles: roles.to_vec(),
            labels: BTreeMap::from([("side".to_owned(), provider.to_owned())]),
            public: Some(Ipv4Addr::new(10, 211, 0, last)),
            private: Some(Ipv4Addr::new(10, 211, 0, last)),
            mesh: Ipv4Addr::new(10, 88, 0, last),
            domain: Some(LocalDomain {
                uri: "lxc:///".to_owned(),
                name: id.as_str().replace('/', "-"),
                container: true,
            }),
            id,
        }
    }

    /// A control plane node and a load balancer at each of three providers, and one worker.
    pub(crate) fn targets() -> DrillTargets {
        let cp = &[Role::ControlPlane];
        let lb = &[Role::LoadBalancer];
        DrillTargets {
            machines: vec![
                machine("q/cp-a/1", "a", cp, 11),
                machine("q/cp-b/1", "b", cp, 12),
                machine("q/cp-c/1", "c", cp, 13),
                machine("q/lb-a/1", "a", lb, 21),
                machine("q/lb-b/1", "b", lb, 22),
                machine("q/lb-c/1", "c", lb, 23),
                machine("q/w-a/1", "a", &[Role::Worker], 31),
            ],
        }
    }

    fn picked(target: &FaultTarget, seed: u64) -> Vec<String> {
        let targets = targets();
        let leader = ResourceId::new("q/cp-b/1");
        let mut rng = Seed(seed).stream("0/0/0", "fault-target");
        let picked = targets.pick(target, Some(&leader), &mut rng);
        picked.iter().map(|m| m.label.clone()).collect()
    }

    fn target(pick: TargetPick) -> FaultTarget {
        FaultTarget {
            role: Some(Role::ControlPlane),
            pick,
            ..FaultTarget::default()
        }
    }

    #[test]
    fn pick_matches_every_field_of_the_target() {
        assert_eq!(
            picked(&target(TargetPick::All), 1),
            ["cp-a/1", "cp-b/1", "cp-c/1"]
        );
        assert_eq!(picked(&target(TargetPick::Leader), 1), ["cp-b/1"]);
        let of = |provider: &str| FaultTarget {
            provider: Some(provider.to_owned()),
            ..FaultTarget::default()
        };
        assert_eq!(picked(&of("a"), 1), ["cp-a/1", "lb-a/1", "w-a/1"]);
        let labelled = FaultTarget {
            label: Some("side=c".to_owned()),
            role: Some(Role::LoadBalancer),
            ..FaultTarget::default()
        };
        assert_eq!(picked(&labelled, 1), ["lb-c/1"]);
        let named = FaultTarget {
            name: Some("w-a/1".to_owned()),
            provider: Some("b".to_owned()),
            ..FaultTarget::default()
        };
        assert!(picked(&named, 1).is_empty());
    }

    #[test]
    fn pick_is_a_function_of_the_seed() {
        let sizes = [
            (TargetPick::One, 1),
            (TargetPick::Minority, 1),
            (TargetPick::Majority, 2),
        ];
        for (pick, size) in sizes {
            let first = picked(&target(pick), 7);
            assert_eq!((first.len(), &first), (size, &picked(&target(pick), 7)));
        }
        let many: std::collections::BTreeSet<_> = (0..32)
            .map(|seed| picked(&target(TargetPick::One), seed))
            .collect();
        assert_eq!(many.len(), 3, "every machine is picked by some seed");
    }

    #[test]
    fn local_libvirt_accepts_only_libvirt_on_this_host() {
        let cases = [
            (
                "lxc:///?roots=/r&forward=open&accel=tcg",
                Some(("lxc:///", true)),
            ),
            ("qemu:///system", Some(("qemu:///system", false))),
            (
                "lxc:///?socket=/run/x&roots=/r",
                Some(("lxc+unix:///?socket=/run/x", true)),
            ),
            ("qemu+ssh://root@kvm/system", None),
            ("qemu+unix:///system", Some(("qemu:///system", false))),
            ("test:///default", None),
            ("lxc://elsewhere/", None),
        ];
        for (endpoint, expected) in cases {
            let text = format!(
                "apiVersion: quorate.dev/v1\nkind: Cluster\nmetadata: {{ name: q }}\nspec:\n  \
                 providers: [{{ name: a, type: libvirt, endpoint: \"{endpoint}\" }}]\n  \
                 nodePools: []\n"
            );
            let loaded = quorate_manifest::manifest::load(text.as_bytes(), None);
            let manifest = loaded.manifest.expect("it is read");
            let found = local_libvirt(&manifest, "a");
            let expected = expected.map(|(uri, lxc)| (uri.to_owned(), lxc));
            assert_eq!(found, expected, "{endpoint}");
            assert_eq!(local_libvirt(&manifest, "b"), None);
        }
    }
}
