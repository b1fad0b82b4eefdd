//! Describes, for a step's reason, which ports a host firewall closes.

use super::PlanBuilder;
use quorate_model::resource::{HostFirewall, MachineAccess, ResourceId, ResourceSpec};

impl PlanBuilder<'_> {
    /// Describes the ports that a machine's firewall closes and that may have been open: on a machine from a release
    /// without host firewalls, and on the user's own servers, which may run more than the cluster.
    pub(super) fn closed_ports(&self, machine: &ResourceId, spec: &ResourceSpec) -> Option<String> {
        let ResourceSpec::Peer { access, .. } = spec else {
            return None;
        };
        let report = self.observed.machines.get(machine);
        let report = report.and_then(|report| report.as_ref().ok());
        let unfiltered = report.is_some_and(|report| report.unfiltered);
        let node = self.desired.topology.node(machine);
        let is_static = node.is_some_and(|node| node.existing.is_some());
        match &access.filter {
            HostFirewall::Closed if is_static || unfiltered => {
                let open = open_ports(access).join(", ");
                let pods = if access.metadata {
                    ""
                } else {
                    "; its pods cannot reach the cloud's metadata service"
                };
                Some(format!(
                    "the host firewall will allow inbound traffic only for {open}{pods}"
                ))
            }
            HostFirewall::Only(ports) if unfiltered && !ports.is_empty() => {
                let names = ports
                    .iter()
                    .map(|it| format!("{} ({})", it.component, it.ports));
                let mut names: Vec<_> = names.collect();
                // A port is listed once for TCP and once for UDP.
                names.dedup();
                let names = names.join(", ");
                Some(format!(
                    "the new host firewall closes {names} to the outside"
                ))
            }
            HostFirewall::Closed
            | HostFirewall::Only(_)
            | HostFirewall::Off
            | HostFirewall::Later => None,
        }
    }
}

fn open_ports(access: &MachineAccess) -> Vec<String> {
    let fixed = ["SSH", "the mesh"].map(str::to_owned);
    let ports = access.ports.iter().map(|open| {
        if open.protocol.is_tcp() {
            open.port.to_string()
        } else {
            format!("{}/udp", open.port)
        }
    });
    let public = access.public_ports.iter().map(ToString::to_string);
    fixed.into_iter().chain(ports).chain(public).collect()
}
