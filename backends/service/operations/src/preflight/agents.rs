//! Checks that Quorate has the programs that each node pool needs, for the CPU architecture of its machines.

use super::checks::Checks;
use quorate_adapter_contract::PreflightProblem;
use quorate_hosts::MachineJob;
use quorate_hosts::programs::Architecture;
use quorate_manifest::manifest::{Manifest, NodePool, ProviderKind};
use quorate_model::resource::{Kind, ResourceId};
use quorate_model::scheduling::{NodeSite, pool_node};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

const ARCHITECTURES: [Architecture; 2] = [Architecture::X86_64, Architecture::Aarch64];
const UNAME_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) async fn check(checks: &mut Checks<'_>) {
    for pool in &checks.manifest.spec.node_pools {
        for kind in [Kind::FailoverAgent, Kind::Standby] {
            check_pool(checks, pool, kind).await;
        }
    }
}

async fn check_pool(checks: &mut Checks<'_>, pool: &NodePool, kind: Kind) {
    let (programs, name) = (checks.hosts.programs(), &pool.name);
    let program_error = |architecture| match kind {
        Kind::Standby => programs.standby(architecture).err(),
        _ => programs.agent(architecture).err(),
    };
    let machines = checks.resources_to_install(kind).map(|it| it.id.machine());
    let machines: Vec<_> = machines.filter(|it| *name == it.pool()).collect();
    let stops_plan = !checks.cluster_exists || checks.requests_machines(pool);
    let mut architectures = architectures_of_types(checks.manifest, pool);
    if machines.is_empty() {
        if kind == Kind::FailoverAgent
            && stops_plan
            && let Some(error) = architectures.into_iter().find_map(program_error)
        {
            checks.report.notes.push(format!(
                "node pool {name} needs an agent only for failover, or if its kernel has no \
                 WireGuard: {error}"
            ));
        }
        return;
    }
    let mut unsupported = ARCHITECTURES.to_vec();
    unsupported.retain(|it| program_error(*it).is_some());
    let Some(first_unsupported) = unsupported.first().copied() else {
        return;
    };
    if architectures.is_empty() && !pool.hosts.is_empty() {
        architectures = architectures_of_hosts(checks, machines).await;
    }
    if architectures.is_empty() && unsupported == ARCHITECTURES {
        architectures.push(first_unsupported);
    } else if architectures.is_empty() && stops_plan {
        let reason =
            format!("it is not known yet, and Quorate has no {kind} for {first_unsupported}");
        checks.report.note_unchecked(
            &format!("the CPU architecture of node pool {name}"),
            &reason,
        );
    }
    unsupported.retain(|it| architectures.contains(it));
    let problems = unsupported.into_iter().filter_map(|architecture| {
        Some(PreflightProblem {
            what: format!("node pool {name}: its machines need a {kind} for {architecture}"),
            fix: program_error(architecture)?.to_string(),
        })
    });
    checks.add(Vec::from_iter(problems).into(), stops_plan);
}

/// Returns an empty list if the names of the provider's machine types do not determine the architecture.
fn architectures_of_types(manifest: &Manifest, pool: &NodePool) -> Vec<Architecture> {
    use ProviderKind::{Aws, Azure, Digitalocean, Exoscale, Gcp, Hetzner, Oci};
    let has_known_types = manifest.spec.providers.iter().any(|it| {
        it.name == pool.provider
            && matches!(
                it.kind,
                Aws | Azure | Digitalocean | Exoscale | Gcp | Hetzner | Oci
            )
    });
    let types = pool.machine_type.iter().chain(&pool.machine_types);
    let architectures = types.filter(|_| has_known_types).map(|name| {
        let site = NodeSite {
            machine: "",
            region: "",
            zone: "",
            machine_type: Some(name),
        };
        match pool_node(manifest, pool, &site).labels["kubernetes.io/arch"].as_str() {
            "arm64" => Architecture::Aarch64,
            _ => Architecture::X86_64,
        }
    });
    architectures.collect()
}

/// Returns the architectures of the existing hosts that respond.
async fn architectures_of_hosts(
    checks: &Checks<'_>,
    machines: Vec<ResourceId>,
) -> Vec<Architecture> {
    let mut tasks = JoinSet::new();
    for machine in machines {
        let hosts = Arc::clone(checks.hosts);
        tasks.spawn(async move {
            let job =
                MachineJob::reading("read the CPU architecture", &["uname -m\n"], UNAME_TIMEOUT);
            let output = hosts.run(&machine, &[], job).await.ok()?;
            Architecture::from_uname(output.stdout.lines().last()?)
        });
    }
    tasks.join_all().await.into_iter().flatten().collect()
}
