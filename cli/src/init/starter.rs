//! The text of a starter manifest: a small cluster that can be applied as it is.

use crate::args::{StarterProvider, StarterSize};
use quorate_engine::yaml::scalar_text;
use std::fmt::Write as _;

/// Hetzner's types, by size.
const HETZNER_CHEAP: [&str; 3] = ["cx23", "cx33", "cx43"];
const HETZNER_REGULAR: [&str; 3] = ["cpx22", "cpx32", "cpx42"];

/// What a starter manifest describes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct StarterCluster {
    pub(super) name: String,
    /// Providers that create machines; each has another type.
    pub(super) clouds: Vec<StarterCloud>,
    /// Addresses of servers that exist.
    pub(super) hosts: Vec<String>,
    pub(super) control_planes: u32,
    pub(super) workers: u32,
    pub(super) size: StarterSize,
    pub(super) load_balancers: u32,
    pub(super) kubernetes: String,
    pub(super) ssh_user: Option<String>,
    /// The endpoint of libvirt.
    pub(super) libvirt: String,
}

/// A provider that creates machines.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct StarterCloud {
    pub(super) kind: StarterProvider,
    pub(super) region: String,
    /// The image of its machines.
    pub(super) image: String,
}

impl StarterCloud {
    fn name(&self) -> &'static str {
        match self.kind {
            StarterProvider::Hetzner => "hetzner",
            StarterProvider::Digitalocean => "digitalocean",
            StarterProvider::Aws => "aws",
            StarterProvider::Gcp => "gcp",
            StarterProvider::Azure => "azure",
            StarterProvider::Libvirt => "libvirt",
            StarterProvider::Static => "static",
        }
    }

    /// Its credentials, or where it is, with a comma behind. AWS and Google Cloud get those of the vendor's own
    /// tools, which work with single sign-on and without keys of service accounts, too.
    fn access(&self, libvirt: &str) -> String {
        let field = match self.kind {
            StarterProvider::Aws | StarterProvider::Gcp | StarterProvider::Static => {
                return String::new();
            }
            StarterProvider::Hetzner => "credentials: { env: HCLOUD_TOKEN }",
            StarterProvider::Digitalocean => "credentials: { env: DIGITALOCEAN_TOKEN }",
            StarterProvider::Azure => "credentials: { file: ~/.azure/quorate.json }",
            StarterProvider::Libvirt => &format!("endpoint: {}", serde_json::Value::from(libvirt)),
        };
        format!("{field}, ")
    }

    /// The second number of its range, if it is the first, second or a later provider.
    fn network(&self, number: u32) -> u32 {
        match self.kind {
            // Machines there have an address of one of the first ranges on their public interface, too.
            StarterProvider::Digitalocean => 70,
            _ => number * 10,
        }
    }

    /// The line with a type that is bought if the first one is not on sale; empty if that is rare.
    fn further_types(&self, size: StarterSize) -> String {
        if !HETZNER_CHEAP.contains(&self.machine_type(size)) {
            return String::new();
        }
        let further = HETZNER_REGULAR[size as usize];
        format!(
            "      machineTypes: [{further}]   # if that is sold out, as it often is; about four times the price\n"
        )
    }

    fn machine_type(&self, size: StarterSize) -> &'static str {
        let types = match (self.kind, self.region.as_str()) {
            (StarterProvider::Hetzner, "ash" | "hil") => ["cpx21", "cpx31", "cpx41"],
            (StarterProvider::Hetzner, "sin") => HETZNER_REGULAR,
            // Hetzner has its cheapest types only in Europe.
            (StarterProvider::Hetzner, _) => HETZNER_CHEAP,
            (StarterProvider::Digitalocean, _) => ["s-2vcpu-4gb", "s-4vcpu-8gb", "s-8vcpu-16gb"],
            (StarterProvider::Aws, _) => ["c6i.large", "c6i.xlarge", "c6i.2xlarge"],
            (StarterProvider::Gcp, _) => ["e2-standard-2", "e2-standard-4", "e2-standard-8"],
            (StarterProvider::Azure, _) => {
                ["Standard_D2s_v5", "Standard_D4s_v5", "Standard_D8s_v5"]
            }
            (StarterProvider::Libvirt | StarterProvider::Static, _) => {
                ["2x4GiB", "4x8GiB", "8x16GiB"]
            }
        };
        types[size as usize]
    }
}

impl StarterCluster {
    /// The manifest as YAML.
    pub(super) fn text(&self) -> String {
        let mut out = format!(
            "# `quorate schema manifest` describes every field.
apiVersion: quorate.dev/v1
kind: Cluster
metadata:
  name: {}
spec:
  # No machine is removed until a person confirms the plan. Only `false` lifts this.
  protect: true

  kubernetes:
    version: {}
    # Pods use the mesh, and nothing is installed for that. Network policies need `calico` or `cilium`.
    cni: {{ name: bridge }}

  # Addresses for 254 machines. It cannot be changed later.
  mesh: {{ cidr: 10.88.0.0/24 }}

",
            scalar_text(&self.name),
            scalar_text(&self.kubernetes)
        );
        if self.has_failover() {
            out.push_str(
                "  # Requests and pods leave lost nodes sooner. For that `apply` copies this program to the machines; if they
  # have another processor, give it theirs with `--agent`. Volumes move only from machines that are known to be off.
  failover: { pods: true, volumes: true }

",
            );
        }
        if let Some(user) = &self.ssh_user {
            let _ = writeln!(out, "  ssh:\n    user: {}\n", scalar_text(user));
        }
        out.push_str("  providers:\n");
        for (cloud, number) in self.clouds.iter().zip(1..) {
            let (name, access) = (cloud.name(), cloud.access(&self.libvirt));
            let number = cloud.network(number);
            let _ = writeln!(
                out,
                "    - {{ name: {name}, type: {name}, {access}networkCidr: 10.{number}.0.0/16 }}"
            );
        }
        if !self.hosts.is_empty() {
            out.push_str("    - { name: own, type: static }\n");
        }
        out.push_str("\n  nodePools:\n");
        if self.clouds.is_empty() {
            self.own_pools(&mut out);
        } else {
            self.made_pools(&mut out);
            if self.load_balancers > 0 {
                self.entry_points(&mut out);
            }
        }
        out
    }

    /// Whether it has witnesses enough.
    fn has_failover(&self) -> bool {
        let machines =
            self.control_planes + self.workers + self.load_balancers + self.hosts.len() as u32;
        self.control_planes >= 3
            && (!self.clouds.is_empty() || self.hosts.len() >= 3)
            && u64::from(machines) <= quorate_validate::MOST_FAILOVER_MACHINES
    }

    /// Machines of each role, spread over the providers.
    fn made_pools(&self, out: &mut String) {
        let roles = [
            ("control", "control-plane", self.control_planes, self.size),
            ("workers", "worker", self.workers, self.size),
            (
                "lb",
                "load-balancer",
                self.load_balancers,
                StarterSize::Small,
            ),
        ];
        for (pool, role, nodes, size) in roles {
            for (cloud, count) in self.clouds.iter().zip(self.shares(nodes)) {
                let (name, machine) = (cloud.name(), cloud.machine_type(size));
                let further = cloud.further_types(size);
                let [region, image] = [&cloud.region, &cloud.image].map(|text| scalar_text(text));
                let _ = write!(
                    out,
                    "    - name: {pool}-{name}
      provider: {name}
      region: {region}
      machineType: {machine}
{further}      image: {image}
      count: {count}
      roles: [{role}]
"
                );
            }
        }
        if !self.hosts.is_empty() {
            pool_of_hosts(out, "workers-own", "worker", &self.hosts);
        }
    }

    /// How many of so many nodes each provider gets. The first ones get the rest, and those at the end
    /// may get none.
    fn shares(&self, nodes: u32) -> impl Iterator<Item = u32> + use<> {
        let clouds = self.clouds.len() as u32;
        let share = move |at: u32| nodes / clouds + u32::from(at < nodes % clouds);
        (0..clouds).map(share).take_while(|count| *count > 0)
    }

    /// Existing servers: the first ones are control planes, which also work if there are no others.
    fn own_pools(&self, out: &mut String) {
        let control_planes = (self.control_planes as usize).min(self.hosts.len());
        let (control, workers) = self.hosts.split_at(control_planes);
        if workers.is_empty() {
            return pool_of_hosts(out, "own", "control-plane, worker", control);
        }
        pool_of_hosts(out, "control", "control-plane", control);
        pool_of_hosts(out, "workers", "worker", workers);
    }

    /// Load balancers, and what simulations need to know.
    fn entry_points(&self, out: &mut String) {
        let clouds = self.clouds.iter().take(self.load_balancers as usize);
        let pools = clouds.map(|cloud| format!("lb-{}", cloud.name()));
        let _ = write!(
            out,
            "
  # Clients need a name that leads to each address of it: `dns`, with name servers of yours.
  loadBalancers:
    - name: edge
      pools: [{}]
      roles:
        - {{ name: api, kind: api, port: 6443 }}
        - {{ name: https, kind: ingress, port: 443, targetPort: 30443 }}

  # What will run here, and what has to be survived: for `quorate chaos` and `quorate report`.
  workloads:
    - name: web
      replicas: 2
      requests: {{ cpu: 250m, memory: 256Mi }}
      traffic: {{ rate: 20/s, through: edge/https }}
",
            pools.collect::<Vec<_>>().join(", ")
        );
        let workers = self.workers as usize + self.hosts.len();
        if self.control_planes >= 3 && workers >= 2 {
            let is_spread = self.clouds.len() >= 3;
            let survive = if is_spread { "provider" } else { "node" };
            let _ = writeln!(out, "  resilience: {{ survive: {survive} }}");
        }
    }
}

fn pool_of_hosts(out: &mut String, name: &str, roles: &str, hosts: &[String]) {
    let _ = write!(
        out,
        "    - name: {name}
      provider: own
      roles: [{roles}]
      hosts:
"
    );
    for host in hosts {
        let _ = writeln!(out, "        - address: {}", scalar_text(host));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_engine::diagnostic::Severity;
    use quorate_engine::manifest;

    fn cloud(kind: StarterProvider, region: &str) -> StarterCloud {
        StarterCloud {
            kind,
            region: region.to_owned(),
            image: "ubuntu-24.04".to_owned(),
        }
    }

    fn usual() -> StarterCluster {
        StarterCluster {
            name: "shop".to_owned(),
            clouds: Vec::new(),
            hosts: Vec::new(),
            control_planes: 3,
            workers: 2,
            size: StarterSize::Small,
            load_balancers: 2,
            kubernetes: "1.35.12".to_owned(),
            ssh_user: None,
            libvirt: "qemu:///system".to_owned(),
        }
    }

    #[test]
    fn starter_manifest_at_one_cloud_lacks_only_a_name_in_every_region() {
        for (kind, provider) in [
            (StarterProvider::Hetzner, manifest::ProviderKind::Hetzner),
            (
                StarterProvider::Digitalocean,
                manifest::ProviderKind::Digitalocean,
            ),
        ] {
            for region in quorate_engine::catalog::regions(provider) {
                let cluster = StarterCluster {
                    clouds: vec![cloud(kind, region.name)],
                    ..usual()
                };
                assert_eq!(
                    problems(&cluster),
                    ["load-balancer-without-name"],
                    "{}",
                    region.name
                );
                let is_cheap = cluster.text().contains("machineType: cx23");
                assert_eq!(cluster.text().contains("machineTypes: [cpx22]"), is_cheap);
            }
        }
    }

    /// Codes of errors and warnings.
    fn problems(cluster: &StarterCluster) -> Vec<&'static str> {
        let text = cluster.text();
        let loaded = manifest::load(text.as_bytes(), None);
        let found = &loaded.diagnostics;
        let manifest = loaded
            .manifest
            .unwrap_or_else(|| panic!("{text}\n{found:#?}"));
        assert!(found.is_empty(), "{text}\n{found:#?}");
        assert_eq!(manifest.spec.protect, Some(true));
        assert_eq!(quorate_validate::failover_hint(&manifest), None);
        let found = quorate_validate::validate(&manifest);
        let errors = found.iter().filter(|one| one.severity == Severity::Error);
        assert_eq!(errors.count(), 0, "{text}\n{found:#?}");
        let warnings = found.iter().filter(|one| one.severity == Severity::Warning);
        warnings.map(|one| one.code).collect()
    }

    #[test]
    fn starter_manifest_passes_check_for_every_choice() {
        let all = [
            cloud(StarterProvider::Hetzner, "fsn1"),
            cloud(StarterProvider::Digitalocean, "fra1"),
            cloud(StarterProvider::Libvirt, "lab"),
        ];
        for (clouds, hosts) in [(1, 0), (2, 0), (3, 0), (1, 2), (0, 1), (0, 3), (0, 5)] {
            for (control_planes, workers) in [(1, 1), (3, 1), (3, 2), (5, 7)] {
                let hosts = (1..=hosts).map(|host| format!("203.0.113.{host}"));
                problems(&StarterCluster {
                    name: "shop".to_owned(),
                    clouds: all[..clouds].to_vec(),
                    hosts: hosts.collect(),
                    control_planes,
                    workers,
                    ..usual()
                });
            }
        }
    }

    #[test]
    fn starter_manifest_at_the_large_clouds_survives_a_provider() {
        for size in [StarterSize::Small, StarterSize::Medium, StarterSize::Large] {
            let cluster = StarterCluster {
                name: "shop".to_owned(),
                clouds: vec![
                    cloud(StarterProvider::Aws, "eu-central-1"),
                    cloud(StarterProvider::Gcp, "europe-west3"),
                    cloud(StarterProvider::Azure, "germanywestcentral"),
                ],
                size,
                ..usual()
            };
            assert!(cluster.text().contains("survive: provider"));
            assert_eq!(problems(&cluster), ["load-balancer-without-name"]);
        }
    }
}
