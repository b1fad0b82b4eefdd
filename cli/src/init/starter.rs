//! The text of a starter manifest: a small cluster that can be applied as it is.

use super::design::{ASSUMED_HOST_PRICE, ASSUMED_LIBVIRT_PRICE, StarterCluster};
use super::places::{StarterPlace, credentials, further_types};
use quorate_manifest::manifest::{ProviderKind, Role, major_minor};
use quorate_manifest::yaml::scalar_text;
use quorate_model::catalog::has_networks;
use quorate_model::graph::builtin::METRICS_SERVER_MINOR;
use std::fmt::Write as _;

/// The longest name of a pool.
const POOL_NAME_MAX: usize = 20;

/// It is a comment, because only the user knows when machines may reboot.
const MAINTENANCE: &str = r#"  # Many security updates take effect only after a reboot. To let `quorate run` drain, update and reboot one machine at
  # a time, choose a window (in UTC) and uncomment the next line.
  # maintenance: { window: { days: [sun], start: "02:00", duration: 4h }, updates: security }

"#;

impl StarterCluster {
    /// The manifest as YAML.
    pub(super) fn text(&self) -> String {
        let mut out = String::new();
        for line in self.promise() {
            let _ = writeln!(out, "# {line}");
        }
        let addons = self.addons();
        // Each address of the mesh needs a /24 network of the pod range.
        let (addresses, prefix, pods) = if self.workers > 100 {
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
    cni: {{ name: bridge }}{pods}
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
        self.providers(&mut out);
        out.push_str("\n  nodePools:\n");
        if self.places.is_empty() {
            self.own_pools(&mut out);
            self.sized_workloads(&mut out);
        } else {
            self.made_pools(&mut out);
            self.entry_points(&mut out);
            self.workloads(&mut out);
        }
        // Without a load balancer, clients of the API lose access with one machine, and `check` refuses the objective.
        if let Some(domain) = self.survives().filter(|_| self.load_balancers > 0) {
            let _ = writeln!(
                out,
                "\n  # The failure that the cluster must survive. `quorate check` and `quorate chaos` verify it.
  resilience: {{ survive: {domain} }}"
            );
        }
        out
    }

    /// The built-in add-ons that not every cluster gets.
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

    fn providers(&self, out: &mut String) {
        if self.places.iter().any(|it| it.kind == ProviderKind::Azure) {
            out.push_str(
                "  # Azure also needs AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_SUBSCRIPTION_ID; or write
  # `credentials: { file: FILE }` with what `az ad sp create-for-rbac` prints.
",
            );
        }
        out.push_str("  providers:\n");
        let mut kinds: Vec<ProviderKind> = Vec::new();
        for kind in self.places.iter().map(|place| place.kind) {
            if kinds.contains(&kind) {
                continue;
            }
            kinds.push(kind);
            let number = match kind {
                // Machines there have an address of one of the first ranges on their public interface, too.
                ProviderKind::Digitalocean => 70,
                _ if kinds.len() >= 7 => 64 + kinds.len(),
                _ => kinds.len() * 10,
            };
            let mut fields = self.provider_fields(kind);
            if has_networks(kind) {
                let _ = write!(fields, ", networkCidr: 10.{number}.0.0/16");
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
            _ => credentials(kind).map_or(String::new(), |name| {
                format!(", credentials: {{ env: {name} }}")
            }),
        };
        format!("name: {kind}, type: {kind}{access}")
    }

    /// The name of a pool: after its provider, or after its region if the provider has several.
    pub(super) fn pool_name(&self, role: &str, place: &StarterPlace) -> String {
        let regions = || self.places.iter().filter(|it| it.kind == place.kind);
        let fits = |it: &StarterPlace| "workers-".len() + it.region.len() <= POOL_NAME_MAX;
        if regions().count() == 1 {
            format!("{role}-{}", place.kind)
        } else if regions().all(fits) {
            format!("{role}-{}", place.region.to_ascii_lowercase())
        } else {
            let number = regions().take_while(|it| *it != place).count() + 1;
            format!("{role}-{}-{number}", place.kind)
        }
    }

    /// Machines of each role, spread over the places.
    fn made_pools(&self, out: &mut String) {
        let roles = [
            ("control", "control-plane", Role::ControlPlane),
            ("workers", "worker", Role::Worker),
            ("lb", "load-balancer", Role::LoadBalancer),
        ];
        for (pool, role_name, role) in roles {
            let sized = self.sized.as_ref().and_then(|it| it.worker_pools.as_ref());
            if let Some(pools) = sized.filter(|_| role == Role::Worker) {
                out.push_str(pools);
                continue;
            }
            for (place, size, count) in self.shares(role) {
                let (name, provider) = (self.pool_name(pool, place), place.kind);
                let machine = place.machine_type(size);
                let further = further_types(machine);
                let [region, image] = [&place.region, &place.image].map(|text| scalar_text(text));
                let _ = write!(
                    out,
                    "    - name: {name}
      provider: {provider}
      region: {region}
      machineType: {machine}
{further}      image: {image}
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
        self.pool_of_hosts(out, "control-own", "control-plane, worker", control);
        self.pool_of_hosts(out, "workers-own", "worker", workers);
    }

    fn pool_of_hosts(&self, out: &mut String, name: &str, roles: &str, hosts: &[String]) {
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

    /// Existing servers: the first ones are control planes, which also work unless two others do.
    fn own_pools(&self, out: &mut String) {
        let (control, workers) = self.hosts.split_at(self.control_hosts as usize);
        let (name, roles) = match workers.len() {
            0 => ("own", "control-plane, worker"),
            1 => ("control", "control-plane, worker"),
            _ => ("control", "control-plane"),
        };
        self.pool_of_hosts(out, name, roles, control);
        self.pool_of_hosts(out, "workers", "worker", workers);
    }

    /// Load balancers and their name.
    fn entry_points(&self, out: &mut String) {
        if self.load_balancers == 0 {
            return out.push_str(
                "\n  # No load balancers: external clients use the address of one machine. `quorate init --zone ZONE` adds load balancers.\n",
            );
        }
        let pools = self.shares(Role::LoadBalancer).into_iter();
        let pools: Vec<String> = pools
            .map(|(place, ..)| self.pool_name("lb", place))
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

    fn sized_workloads(&self, out: &mut String) {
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

    fn workloads(&self, out: &mut String) {
        if self.sized.is_some() {
            return self.sized_workloads(out);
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
