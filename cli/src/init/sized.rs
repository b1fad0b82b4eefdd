//! `quorate init --from`: gives a starter cluster the workloads of an existing one, and worker pools for them.

mod comparison;
mod headline;
mod pools;
mod summary;
#[cfg(test)]
mod tests;
mod workloads;

use super::design::{SizedParts, StarterCluster, StarterFiles};
use crate::args::{InitArgs, StarterSize};
use crate::exit::Exit;
use crate::{input, terminal};
use quorate_impact::PortableWorkloads;
use quorate_kubernetes::{ObjectFile, Objects, import, ties};
use quorate_manifest::diagnostic::{Finding, Severity};
use quorate_manifest::manifest::{self, Domain, Manifest};
use quorate_model::topology::MeshFull;
use quorate_planning::data::PlanningData;
use quorate_planning::design::Design;
use quorate_planning::sizing::{SizingVerdict, add_rules, worker_pools};
use std::sync::Arc;

/// The maximum number of pods that Kubernetes supports in one cluster.
const MAX_PODS: u64 = 150_000;

/// Why sizing failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum SizingError {
    #[error("the objects cannot be read: {0}")]
    Objects(#[from] serde_json::Error),
    #[error(
        "the input has no workloads to move; create a complete dump with: {}",
        ties::dump_command()
    )]
    NoWorkloads,
    #[error(
        "the workloads have {0} pods, and Kubernetes supports {MAX_PODS}: reduce their replicas"
    )]
    TooManyPods(u64),
    #[error(
        "no machine type with a known price can run these workloads: choose other providers or regions"
    )]
    NoMachines,
    #[error("nothing was written, because the manifest would be invalid: {0}")]
    Invalid(String),
    #[error(transparent)]
    Mesh(#[from] MeshFull),
}

/// Reads the existing cluster and sizes the new one. Prints any error.
pub(super) fn files(cluster: StarterCluster, args: &InitArgs) -> Result<StarterFiles, Exit> {
    let collector = Objects::with_ties().also_sanitizing();
    let objects = match args.from.first() {
        None => live_objects(args, collector)?,
        Some(first) => match input::dump(&args.from, collector) {
            Some((_, result)) => result.map_err(failed)?,
            None => {
                input::text(first).map_err(failed)?;
                let (name, command) = (first.display(), ties::dump_command());
                return Err(failed(format!(
                    "{name} is not a dump of a cluster; create one with: {command}"
                )));
            }
        },
    };
    size_cluster(cluster, &objects, args).map_err(failed)
}

fn failed(why: impl std::fmt::Display) -> Exit {
    terminal::error(&why);
    Exit::Failed
}

#[cfg(feature = "live")]
fn live_objects(args: &InitArgs, collector: Objects) -> Result<Objects, Exit> {
    let source = crate::args::ExistingArgs {
        kubeconfig: args.kubeconfig.clone(),
        context: args.context.clone(),
        ..Default::default()
    };
    Ok(crate::live::existing::objects(&source, collector, Exit::Failed)?.1)
}

#[cfg(not(feature = "live"))]
fn live_objects(_: &InitArgs, _: Objects) -> Result<Objects, Exit> {
    Err(failed(
        "this build cannot connect to a cluster; pass a kubectl dump with `--from`",
    ))
}

fn size_cluster(
    mut cluster: StarterCluster,
    objects: &Objects,
    args: &InitArgs,
) -> Result<StarterFiles, SizingError> {
    let portable = PortableWorkloads::of(objects, args.max_replicas)?;
    cluster.size = args.size.unwrap_or(control_plane_size(&portable)?);
    let path = args.file.with_extension("workloads.yaml");
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let name = name.into_owned();
    let data = PlanningData::built_in();
    pools::prefer_cheap_providers(&mut cluster, &data);
    let mut found = None;
    if !portable.databases.is_empty() {
        found = with_pools(cluster.clone(), portable.clone(), &name, true, &data)?;
    }
    if found.is_none() {
        found = with_pools(cluster, portable, &name, false, &data)?;
    }
    let (cluster, portable) = found.ok_or(SizingError::NoMachines)?;
    let workloads = workloads::file(&portable);
    let text = cluster.text();
    let design = validated(load_manifest(&text, &name, &workloads)?)?;
    let verdict = SizingVerdict::of(&design, survived_domain(&cluster), &data);
    Ok(StarterFiles {
        summary: summary::text(
            &comparison::weaknesses(&cluster, &verdict, objects),
            &cluster,
            &design.manifest,
            &verdict,
            &portable,
            &objects.ties(),
            args,
        ),
        exit: if verdict.unplaced.is_empty() {
            Exit::Fine
        } else {
            Exit::Failed
        },
        manifest: text,
        workloads: Some((path, workloads)),
    })
}

fn survived_domain(cluster: &StarterCluster) -> Domain {
    match cluster.survives() {
        Some("provider") => Domain::Provider,
        Some("region") => Domain::Region,
        Some("zone") => Domain::Zone,
        _ => Domain::Node,
    }
}

/// Returns the cluster with its worker pools, and the workloads with their added scheduling rules, or `None` if no
/// machines suit the workloads. `file` names the workloads file.
fn with_pools(
    mut cluster: StarterCluster,
    mut portable: PortableWorkloads,
    file: &str,
    local_databases: bool,
    data: &PlanningData,
) -> Result<Option<(StarterCluster, PortableWorkloads)>, SizingError> {
    let mut parts = SizedParts {
        workloads_file: file.to_owned(),
        has_local_databases: local_databases,
        had_zones: portable.old_zones > 1,
        has_arm: portable.groups.iter().any(|it| it.is_arm),
        ..SizedParts::default()
    };
    cluster.sized = Some(parts.clone());
    let survive = survived_domain(&cluster);
    let has_claims = portable.objects.iter().any(|it| {
        it["kind"] == "PersistentVolumeClaim" || it["spec"]["volumeClaimTemplates"].is_array()
    });
    let needs_storage = has_claims && (!local_databases || portable.has_other_volumes);
    parts.storage = needs_storage.then(|| (2, cluster.survives().unwrap_or("node")));
    if needs_storage && local_databases {
        portable.store_databases_locally();
    }
    cluster.sized = Some(parts.clone());
    let text = cluster.text();
    let (mut draft, _) = load_manifest(&text, file, &workloads::file(&portable))?;
    if add_rules(&draft, &mut portable, survive) {
        (draft, _) = load_manifest(&text, file, &workloads::file(&portable))?;
    }
    let domains = pools::domains(&cluster, &draft, survive);
    let group_pools = worker_pools(&draft, &portable, &domains, survive, data);
    let Some(group_pools) = group_pools.filter(|it| !it[0].is_empty()) else {
        return Ok(None);
    };
    cluster.sized = Some(SizedParts {
        databases: workloads::database_entries(&draft, &portable),
        ..parts
    });
    pools::set_worker_pools(&mut cluster, &portable.groups, &group_pools);
    Ok(Some((cluster, portable)))
}

/// Chooses the size of the control plane nodes from the number of pods. Fails if there are none or too many.
fn control_plane_size(portable: &PortableWorkloads) -> Result<StarterSize, SizingError> {
    let pods: u64 = portable
        .objects
        .iter()
        .filter_map(|it| it["spec"]["replicas"].as_u64())
        .sum();
    Ok(match pods {
        0 => return Err(SizingError::NoWorkloads),
        1..=500 => StarterSize::Small,
        501..=2_500 => StarterSize::Medium,
        2_501..=MAX_PODS => StarterSize::Large,
        _ => return Err(SizingError::TooManyPods(pods)),
    })
}

/// Fails on any validation error except a workload that fits on no node, which the verdict reports to the user.
fn validated((manifest, mut findings): (Manifest, Vec<Finding>)) -> Result<Design, SizingError> {
    findings.extend(quorate_validate::validate(&manifest));
    findings.retain(|it| it.severity == Severity::Error && it.code != "workload-fits-nowhere");
    match findings.first() {
        Some(error) => Err(invalid(error)),
        None => Ok(Design::of(&Arc::new(manifest))?),
    }
}

fn invalid(finding: &Finding) -> SizingError {
    SizingError::Invalid(format!("{}; {}", finding.message, finding.fix))
}

/// Loads a manifest with its workloads, as `quorate check` does after both files are written.
fn load_manifest(
    text: &str,
    name: &str,
    workloads: &str,
) -> Result<(Manifest, Vec<Finding>), SizingError> {
    let loaded = manifest::load(text.as_bytes(), None);
    let Some(mut manifest) = loaded.manifest else {
        return Err(invalid(&loaded.diagnostics[0].finding));
    };
    let file = ObjectFile {
        name,
        namespace: None,
        bytes: workloads.as_bytes(),
    };
    let findings = import(&mut manifest, &[file]);
    Ok((manifest, findings))
}
