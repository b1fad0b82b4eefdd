//! Renders a starter manifest: a small cluster that can be applied unchanged.

use super::design::{ASSUMED_HOST_PRICE, ASSUMED_LIBVIRT_PRICE, StarterCluster};
use super::locations::{StarterLocation, fallback_types, token_variable};
use quorate_manifest::manifest::{ProviderKind, Role, major_minor};
use quorate_manifest::yaml::scalar_text;
use quorate_model::catalog::has_networks;
use quorate_model::graph::builtin::METRICS_SERVER_MINOR;
use std::fmt::Write as _;

/// The maximum length of a pool name.
const POOL_NAME_MAX: usize = 20;

/// The `maintenance` field is commented out, because only the user knows when machines may reboot.
const MAINTENANCE: &str = r#"  # Many security updates take effect only after a reboot. To let `quorate run` drain, update and reboot one machine at
  # a time, choose a window (in UTC) and uncomment the next line.
  # maintenance: { window: { days: [sun], start: "02:00", duration: 4h }, updates: security }

"#;

impl StarterCluster {
    /// Renders the manifest as YAML.
    pub(super) fn text(&self) -> String {
        let mut out = String::new();
        for line in self.survival_lines() {
            let _ = writeln!(out, "# {line}");
        }
        let addons = self.addons();
        // Each mesh address needs a /24 subnet of the pod range.
        let (addresses, prefix, pod_cidr) = if self.workers > 100 {
            (4_094, 20, "\n    podCidr: 10.240.0.0/12")
        } else {
            (254, 24, "")
        };
        let _ = write!(
            out,
            "# To look up a field, use `quorate explain`, for example `quorate explain spec.nodePools`.
apiVersion: quorate.dev/v1
kind: Cluster
metadata:
  name: {}
spec:
  # No machine is removed until you confirm the plan. To turn this off, set it to `false`; deleting the line is not enough.
  protect: true

  kubernetes:
    version: {}
    # Pods communicate over the mesh, without an add-on.
    cni: {{ name: bridge }}{pod_cidr}
    networkPolicy: {{}}   # enforces NetworkPolicies; remove it if you choose `calico` or `cilium`
{addons}
  # Addresses for {addresses} machines. You can enlarge this range later if its first address stays the same.
  mesh: {{ cidr: 10.88.0.0/{prefix} }}

",
            scalar_text(&self.name),
            scalar_text(&self.kubernetes)
        );
        if self.has_several_providers() {
            out.push_str(
                "  # Load balancers and Services keep requests at the provider where they arrive.
  trafficDistribution: PreferSameProvider

",
            );
        }
        if self.has_failover() {
            out.push_str(
                "  # Moves traffic and pods away from failed nodes sooner. `apply` installs an agent on each machine.
  # Volumes move only from machines that are confirmed to be off.
  failover: { pods: true, volumes: true }

",
            );
        }
        out.push_str(MAINTENANCE);
        if let Some(user) = &self.ssh_user {
            let _ = writeln!(out, "  ssh:\n    user: {}\n", scalar_text(user));
        }
        self.write_providers(&mut out);
        out.push_str("\n  nodePools:\n");
        if self.locations.is_empty() {
            self.write_static_pools(&mut out);
            self.write_sized_workloads(&mut out);
        } else {
            self.write_pools(&mut out);
            self.write_entry_points(&mut out);
            self.write_workloads(&mut out);
        }
        // Without a load balancer, losing one machine cuts off API clients, so `check` would refuse the objective.
        if let Some(domain) = self.survives().filter(|_| self.load_balancers > 0) {
            let _ = writeln!(
                out,
                "\n  # The failure that the cluster must survive. `quorate check` and `quorate chaos` verify it.
  resilience: {{ survive: {domain} }}"
            );
        }
        out
    }

    /// Renders the built-in add-ons that only some clusters get.
    fn addons(&self) -> String {
        let with_storage = self.sized.as_ref().filter(|it| it.storage.is_some());
        let storage = match with_storage {
            Some(sized) if sized.has_local_databases => {
                "    localStorage: {}    # the StorageClass local-path, for databases that replicate their own data\n"
            }
            Some(_) => "",
            None => {
                "    localStorage: {}    # the default StorageClass; each volume is on one node, without replicas\n"
            }
        };
        let metrics = if major_minor(&self.kubernetes) >= Some((1, METRICS_SERVER_MINOR)) {
            "    metricsServer: {}   # for `kubectl top` and HorizontalPodAutoscalers\n"
        } else {
            ""
        };
        format!("{storage}{metrics}")
    }

    fn write_providers(&self, out: &mut String) {
        if self
            .locations
            .iter()
            .any(|it| it.kind == ProviderKind::Azure)
        {
            out.push_str(
                "  # Azure also needs AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_SUBSCRIPTION_ID; or write
  # `credentials: { file: FILE }` with what `az ad sp create-for-rbac` prints.
",
            );
        }
        out.push_str("  providers:\n");
        let mut kinds: Vec<ProviderKind> = Vec::new();
        for kind in self.locations.iter().map(|location| location.kind) {
            if kinds.contains(&kind) {
                continue;
            }
            kinds.push(kind);
            let octet = match kind {
                // Avoid the first ranges: DigitalOcean's public interfaces also have an address in one of them.
                ProviderKind::Digitalocean => 70,
                _ if kinds.len() >= 7 => 64 + kinds.len(),
                _ => kinds.len() * 10,
            };
            let mut fields = self.provider_fields(kind);
            if has_networks(kind) {
                let _ = write!(fields, ", networkCidr: 10.{octet}.0.0/16");
            }
            let _ = writeln!(out, "    - {{ {fields} }}");
        }
        if !self.hosts.is_empty() {
            out.push_str("    - { name: own, type: static }\n");
        }
        if let Some((_, kind)) = self.zone.as_ref().filter(|it| !kinds.contains(&it.1)) {
            let _ = writeln!(out, "    - {{ {} }}", self.provider_fields(*kind));
        }
    }

    fn provider_fields(&self, kind: ProviderKind) -> String {
        let access = match kind {
            ProviderKind::Libvirt => {
                format!(", endpoint: {}", serde_json::Value::from(&*self.libvirt))
            }
            _ => token_variable(kind).map_or(String::new(), |name| {
                format!(", credentials: {{ env: {name} }}")
            }),
        };
        format!("name: {kind}, type: {kind}{access}")
    }

    /// Names a pool after its provider, or after its region if the provider has several.
    pub(super) fn pool_name(&self, role: &str, location: &StarterLocation) -> String {
        let regions = || self.locations.iter().filter(|it| it.kind == location.kind);
        let fits = |it: &StarterLocation| "workers-".len() + it.region.len() <= POOL_NAME_MAX;
        if regions().count() == 1 {
            format!("{role}-{}", location.kind)
        } else if regions().all(fits) {
            format!("{role}-{}", location.region.to_ascii_lowercase())
        } else {
            let number = regions().take_while(|it| *it != location).count() + 1;
            format!("{role}-{}-{number}", location.kind)
        }
    }

    /// Writes the pools of each role, spread over the locations.
    fn write_pools(&self, out: &mut String) {
        let roles = [
            ("control", "control-plane", Role::ControlPlane),
            ("workers", "worker", Role::Worker),
            ("lb", "load-balancer", Role::LoadBalancer),
        ];
        for (prefix, role_name, role) in roles {
            let sized = self.sized.as_ref().and_then(|it| it.worker_pools.as_ref());
            if let Some(pools) = sized.filter(|_| role == Role::Worker) {
                out.push_str(pools);
                continue;
            }
            for (location, size, count) in self.machine_groups(role) {
                let (name, provider) = (self.pool_name(prefix, location), location.kind);
                let machine = location.machine_type(size);
                let fallback = fallback_types(machine);
                let [region, image] =
                    [&location.region, &location.image].map(|text| scalar_text(text));
                let _ = write!(
                    out,
                    "    - name: {name}
      provider: {provider}
      region: {region}
      machineType: {machine}
{fallback}      image: {image}
      count: {count}
      roles: [{role_name}]
"
                );
                if provider == ProviderKind::Libvirt {
                    out.push_str(&self.price_line(ASSUMED_LIBVIRT_PRICE));
                }
            }
        }
        let (control, workers) = self.hosts.split_at(self.control_hosts as usize);
        self.write_host_pool(out, "control-own", "control-plane, worker", control);
        self.write_host_pool(out, "workers-own", "worker", workers);
    }

    fn write_host_pool(&self, out: &mut String, name: &str, roles: &str, hosts: &[String]) {
        if hosts.is_empty() {
            return;
        }
        let price = self.price_line(ASSUMED_HOST_PRICE);
        let needed = self.sized.as_ref().and_then(|it| it.host_capacity);
        let capacity = needed.filter(|_| roles.ends_with("worker"));
        let capacity = capacity.map_or(String::new(), |it| {
            format!(
                "      capacity: {{ cpu: {}, memory: {} }}   # the least that each host needs: enter what it has\n",
                it.cpu, it.memory
            )
        });
        let _ = write!(
            out,
            "    - name: {name}
      provider: own
      roles: [{roles}]
{price}{capacity}      hosts:
"
        );
        for host in hosts {
            let _ = writeln!(out, "        - address: {}", scalar_text(host));
        }
    }

    fn price_line(&self, assumed: &str) -> String {
        let (price, remark) = match self.host_price {
            Some(price) => (price.to_string(), ""),
            None => (assumed.to_owned(), "an assumption: enter your cost "),
        };
        format!("      monthlyPrice: {price}   # {remark}per machine, including traffic\n")
    }

    /// Writes the pools of existing hosts. With fewer than two other hosts, control plane hosts are workers too.
    fn write_static_pools(&self, out: &mut String) {
        let (control, workers) = self.hosts.split_at(self.control_hosts as usize);
        let (name, roles) = match workers.len() {
            0 => ("own", "control-plane, worker"),
            1 => ("control", "control-plane, worker"),
            _ => ("control", "control-plane"),
        };
        self.write_host_pool(out, name, roles, control);
        self.write_host_pool(out, "workers", "worker", workers);
    }

    /// Writes the load balancers and their DNS record.
    fn write_entry_points(&self, out: &mut String) {
        if self.load_balancers == 0 {
            return out.push_str(
                "\n  # No load balancers: external clients use the address of one machine. `quorate init --zone ZONE` adds load balancers.\n",
            );
        }
        let pools = self.machine_groups(Role::LoadBalancer).into_iter();
        let pools: Vec<String> = pools
            .map(|(location, ..)| self.pool_name("lb", location))
            .collect();
        let _ = write!(
            out,
            "
  loadBalancers:
    - name: edge
      pools: [{}]
      roles:
        - {{ name: api, kind: api, port: 6443 }}
        - {{ name: https, kind: ingress, port: 443, targetPort: 30443 }}
",
            pools.join(", ")
        );
        let Some((zone, provider)) = &self.zone else {
            return;
        };
        let creation = match provider {
            ProviderKind::Cloudflare => {
                "\n      createZone: true   # creates the zone if it is missing; you then delegate it to Cloudflare"
            }
            ProviderKind::Exoscale | ProviderKind::Oci => {
                "   # the zone must exist, unless you add `createZone: true`"
            }
            _ => "   # the zone must exist; `quorate sim serve` has no zones for this provider",
        };
        let _ = write!(
            out,
            "
  # The DNS record of the load balancers. While `quorate run` is running, it removes failed ones from the record.
  dns:
    - provider: {provider}
      zone: {}{creation}
      hostname: {}
      loadBalancer: edge
      ttl: 60s
      healthCheck: {{ interval: 10s, threshold: 3 }}
",
            scalar_text(zone),
            scalar_text(&self.name)
        );
    }

    fn write_sized_workloads(&self, out: &mut String) {
        let Some(sized) = &self.sized else { return };
        if let Some((replicas, spread)) = sized.storage {
            let _ = writeln!(
                out,
                "\n  storage: {{ engine: longhorn, replicas: {replicas}, spread: {spread} }}"
            );
        }
        let _ = writeln!(
            out,
            "\n  # The workloads that the worker pools are sized for.\n  workloadsFrom: [{}]",
            scalar_text(&sized.workloads_file)
        );
        if !sized.databases.is_empty() {
            out.push_str("\n  # The databases that replicate their own data. The lag is an assumption: enter your own.\n  workloads:\n");
            out.push_str(&sized.databases);
        }
    }

    fn write_workloads(&self, out: &mut String) {
        if self.sized.is_some() {
            return self.write_sized_workloads(out);
        }
        out.push_str(
            "
  # An example workload for `quorate chaos` and `quorate report`. Replace it with your own.
  workloads:
    - name: web
      replicas: 4   # with two, half of the requests depend on one pod while a worker is replaced
      requests: { cpu: 250m, memory: 256Mi }
",
        );
        if self.load_balancers > 0 {
            out.push_str("      traffic: { rate: 20/s, through: edge/https, response: 20Ki }   # assumptions, which determine the traffic cost\n");
        }
    }
}
