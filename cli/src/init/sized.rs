//! `quorate init --from`: gives a starter cluster the workloads of an existing one, and worker pools for them.

mod pools;
mod summary;
#[cfg(test)]
mod tests;

use super::design::{SizedParts, StarterCluster, StarterFiles};
use crate::args::{InitArgs, StarterSize};
use crate::exit::Exit;
use crate::{input, terminal};
use quorate_impact::PortableWorkloads;
use quorate_kubernetes::{ObjectFile, Objects, import, ties};
use quorate_manifest::diagnostic::{Finding, Severity};
use quorate_manifest::manifest::{self, Domain, Manifest};
use quorate_manifest::yaml::document_text;
use quorate_model::topology::MeshFull;
use quorate_planning::data::PlanningData;
use quorate_planning::design::Design;
use quorate_planning::sizing::{SizingVerdict, worker_pools};
use std::sync::Arc;

/// The largest cluster that Kubernetes supports has this many pods.
const MOST_PODS: u64 = 150_000;

const HEADER: &str = "# A model of the workloads, for `quorate check`, `quorate chaos` and `quorate report`.\n\
    # Do not apply this file: it lacks commands, environment variables and configuration.\n";

/// Why no cluster was sized.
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
        "the workloads have {0} pods, and Kubernetes supports {MOST_PODS}: reduce their replicas"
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

/// Reads the existing cluster and sizes the new one. Prints why that failed.
pub(super) fn files(cluster: StarterCluster, args: &InitArgs) -> Result<StarterFiles, Exit> {
    let into = Objects::with_ties().also_sanitizing();
    let objects = match args.from.first() {
        None => listed(args, into)?,
        Some(first) => match input::dump(&args.from, into) {
            Some((_, read)) => read.map_err(failed)?,
            None => {
                input::text(first).map_err(failed)?;
                let (name, command) = (first.display(), ties::dump_command());
                return Err(failed(format!(
                    "{name} is not a dump of a cluster; create one with: {command}"
                )));
            }
        },
    };
    sized(cluster, &objects, args).map_err(failed)
}

fn failed(why: impl std::fmt::Display) -> Exit {
    terminal::error(&why);
    Exit::Failed
}

#[cfg(feature = "live")]
fn listed(args: &InitArgs, into: Objects) -> Result<Objects, Exit> {
    let source = crate::args::ExistingArgs {
        kubeconfig: args.kubeconfig.clone(),
        context: args.context.clone(),
        ..Default::default()
    };
    Ok(crate::live::existing::objects(&source, into, Exit::Failed)?.1)
}

#[cfg(not(feature = "live"))]
fn listed(_: &InitArgs, _: Objects) -> Result<Objects, Exit> {
    Err(failed(
        "this build cannot connect to a cluster; pass a kubectl dump with `--from`",
    ))
}

fn sized(
    mut cluster: StarterCluster,
    objects: &Objects,
    args: &InitArgs,
) -> Result<StarterFiles, SizingError> {
    let portable = PortableWorkloads::of(objects, args.max_replicas)?;
    cluster.size = args.size.unwrap_or(control_plane_size(&portable)?);
    let documents = portable.objects.iter().filter_map(|it| it.as_object());
    let workloads = documents.fold(HEADER.to_owned(), |text, it| {
        text + "---\n" + &document_text(it)
    });
    let path = args.file.with_extension("workloads.yaml");
    let name = path
        .file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned();
    let data = PlanningData::built_in();
    pools::prefer_cheap_providers(&mut cluster, &data);
    let survive = match cluster.survives() {
        Some("provider") => Domain::Provider,
        Some("region") => Domain::Region,
        _ => Domain::Node,
    };
    let has_claims = portable.objects.iter().any(|it| {
        it["kind"] == "PersistentVolumeClaim" || it["spec"]["volumeClaimTemplates"].is_array()
    });
    cluster.sized = Some(SizedParts {
        workloads_file: name.clone(),
        worker_pools: None,
        storage: has_claims.then(|| (2, cluster.survives().unwrap_or("node"))),
        has_arm: portable.groups.iter().any(|it| it.is_arm),
    });
    let (draft, _) = imported(&cluster.text(), &name, &workloads)?;
    let groups = worker_pools(&draft, &portable, &pools::domains(&cluster, survive), &data);
    if groups[0].is_empty() {
        return Err(SizingError::NoMachines);
    }
    pools::adopt(&mut cluster, &portable.groups, &groups);
    let text = cluster.text();
    let design = validated(imported(&text, &name, &workloads)?)?;
    let verdict = SizingVerdict::of(&design, survive, &data);
    Ok(StarterFiles {
        summary: summary::text(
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
        2_501..=MOST_PODS => StarterSize::Large,
        _ => return Err(SizingError::TooManyPods(pods)),
    })
}

/// The verdict names a workload that fits on no node, and the user can add a pool for it. Other errors are final.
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
fn imported(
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
