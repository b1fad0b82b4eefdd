//! Imports the user's Kubernetes objects as the workloads of a manifest.
//!
//! An entry of the manifest's `workloads` that has the name of an object adds settings to that object, and keeps its
//! position in the list. The workloads of all other objects are appended.

mod admission;
mod budgets;
mod contradictions;
mod daemon;
mod entry;
mod findings;
mod listeners;
mod needs;
mod postgres;
mod routing;
mod services;
mod source;
#[cfg(test)]
mod tests;
mod unknown;
mod volumes;
mod workload;

pub use findings::UNKNOWN_CODES;

use crate::InputFile;
use crate::objects::Objects;
use admission::ClusterWebhook;
use findings::{ImportFindings, entry_path, sources_path};
use postgres::PostgresClusters;
use quorate_manifest::diagnostic::{Finding, nearest};
use quorate_manifest::manifest::{Manifest, Resources, Workload};
use source::ImportSource;
use std::collections::BTreeMap;
use std::sync::Arc;
use workload::WorkloadInput;

/// A file with objects.
#[derive(Debug, Clone, Copy)]
pub struct ObjectFile<'a> {
    /// Its path, relative to the manifest.
    pub name: &'a str,
    /// The namespace for objects that do not name one.
    pub namespace: Option<&'a str>,
    /// The content, in JSON or YAML.
    pub bytes: &'a [u8],
}

/// Adds the workloads of these files to a manifest, replacing its `workloadsFrom` and `addons`.
pub fn import(manifest: &mut Manifest, files: &[ObjectFile<'_>]) -> Vec<Finding> {
    let needs_workloads =
        !manifest.spec.workloads_from.is_empty() || manifest.spec.addons.is_empty();
    manifest.spec.workloads_from.clear();
    manifest.spec.addons.clear();
    let (objects, postgres) = match read(files) {
        Ok(read) => read,
        Err(finding) => return vec![*finding],
    };
    let declared_count = manifest.spec.workloads.len();
    let sources = ImportSource::all(&objects, &manifest.spec.workloads);
    let webhooks = ClusterWebhook::all(&objects, &sources);
    let input = WorkloadInput {
        objects: &objects,
        sources: &sources,
        webhooks: &webhooks,
        postgres: &postgres,
        templates: helm_templates(files),
    };
    let mut report = ImportFindings {
        objects: &objects,
        descriptions: unknown::descriptions(manifest, &sources),
        findings: Vec::new(),
        unknown: Vec::new(),
    };
    if !sources.is_empty() || !objects.custom.is_empty() {
        add_workloads(manifest, &input, &mut report);
    } else if needs_workloads {
        let message = "these files have no Deployment, StatefulSet, DaemonSet or Job";
        let fix = "name the files that you apply, or the output of Helm or Kustomize";
        report
            .findings
            .push(Finding::error("no-workloads", &sources_path(), message).fix(fix));
    }
    unknown::validate(manifest, &sources, &mut report);
    services::resolve(manifest, &sources, &mut report);
    listeners::validate(manifest, &sources, &mut report);
    admission::quotas(manifest, &mut report);
    for webhook in &webhooks {
        webhook.validate(manifest, &sources, &mut report);
    }
    for source in &sources {
        admission::pod_security(manifest, source, &mut report);
        budgets::shared_requirement(source, &sources, &mut report);
        budgets::grace_period(source, &mut report);
        needs::validate_times(manifest, source, &mut report);
    }
    report
        .findings
        .extend(needs::assumption(manifest, &sources));
    manifest.spec.unknown.extend(report.unknown);
    let assumptions = objects.assumptions.iter().cloned();
    manifest.spec.assumptions.extend(assumptions);
    report
        .findings
        .extend(unknown_verdicts(manifest, declared_count));
    report.findings
}

fn read(files: &[ObjectFile<'_>]) -> Result<(Objects, PostgresClusters), Box<Finding>> {
    let (mut objects, mut postgres) = (Objects::default(), PostgresClusters::default());
    for file in files {
        let input = InputFile {
            name: file.name,
            namespace: file.namespace,
            kind: None,
        };
        let read = objects.read_file(&input, &mut { file.bytes });
        let read = read.and_then(|()| postgres.take_from(&mut objects, file.bytes, file.namespace));
        if let Err(error) = read {
            let fix = if file.bytes.windows(2).any(|pair| pair == b"{{") {
                "give the output of `helm template` instead of its templates"
            } else {
                "fix the file, or list only files that contain Kubernetes objects"
            };
            let message = format!("{}: {error}", file.name);
            return Err(Box::new(
                Finding::error("objects-unreadable", &sources_path(), message).fix(fix),
            ));
        }
    }
    Ok((objects, postgres))
}

/// The Helm template of each document, by file and start line. `helm template` names it in a leading comment.
fn helm_templates<'a>(files: &[ObjectFile<'a>]) -> BTreeMap<(&'a str, usize), Option<String>> {
    let mut templates = BTreeMap::new();
    for file in files {
        let mut start = 0;
        for (number, line) in (1..).zip(String::from_utf8_lossy(file.bytes).lines()) {
            if line.starts_with("---") {
                start = number;
                templates.insert((file.name, start), None);
            } else if let Some(template) = line.strip_prefix("# Source: ") {
                templates.insert((file.name, start), Some(template.trim().to_owned()));
            }
        }
    }
    templates
}

/// Returns a warning for each workload whose verdict is unknown.
fn unknown_verdicts(manifest: &Manifest, declared_count: usize) -> Vec<Finding> {
    let mut report = Vec::new();
    for (at, workload) in manifest.spec.workloads.iter().enumerate() {
        report.extend(workload.unknown_verdict().map(|why| {
            let finding = Finding::warning("workload-not-judged", &entry_path(at), why)
                .why(
                    "its pods count toward the used capacity, but Quorate cannot tell whether it \
                     survives a failure",
                )
                .fix(
                    "add the missing objects to the files, or remove the unsupported setting \
                     from a copy of the files",
                );
            at_object(manifest, declared_count, finding)
        }));
    }
    report
}

/// Whether other pods or clients call the pods of this controller.
fn takes_traffic(objects: &Objects, source: &ImportSource<'_>, pods: u32) -> bool {
    let mut all_services = objects.services.iter();
    let mut ports = source.controller.pod.template.host_ports.iter();
    ports.any(|it| pods > 1 || matches!(it.port, 80 | 443))
        || all_services.any(|(name, it)| services::is_backend(source, name, it))
}

fn add_workloads(
    manifest: &mut Manifest,
    input: &WorkloadInput<'_>,
    report: &mut ImportFindings<'_>,
) {
    let (objects, sources) = (input.objects, input.sources);
    let declared_count = manifest.spec.workloads.len();
    for source in sources {
        let mut workload = workload::of(manifest, input, source);
        (input.postgres).complete(&mut workload, manifest, source, sources);
        let mut becomes_workload = source.is_running();
        if source.is_daemon_set() {
            let pod = Arc::new(objects.resolve(&source.controller.pod).template);
            let coverage = daemon::one_pod_on_each_node(manifest, &mut workload);
            let has_clients = takes_traffic(objects, source, workload.replicas);
            if coverage.waits_for_nodes && has_clients && source.entry.is_none() {
                daemon::report_no_nodes(source, report);
            }
            manifest.spec.daemon_sets.push(pod);
            // A DaemonSet with a pod on every worker node is available as long as any workload is. So it is evaluated
            // only if it has clients and runs in just some worker pools, or if it serves a webhook.
            becomes_workload = (coverage.is_confined && has_clients)
                || input
                    .webhooks
                    .iter()
                    .any(|it| it.backends.contains(&source.workload));
        }
        match source.entry {
            Some(at) => entry::add_to(
                &mut manifest.spec.workloads[at],
                workload,
                source,
                &mut report.findings,
            ),
            None if becomes_workload => manifest.spec.workloads.push(workload),
            None => {}
        }
    }
    let report = &mut report.findings;
    let unlisted_jobs = sources
        .iter()
        .filter(|it| it.is_job() && it.entry.is_none());
    let unlisted_jobs: Vec<&str> = unlisted_jobs.map(|it| it.workload.as_str()).collect();
    if !unlisted_jobs.is_empty() {
        let message = format!(
            "these Jobs do not count toward the used capacity: {}",
            unlisted_jobs.join(", ")
        );
        let fix = "list a Job in `workloads` if it must always be schedulable";
        report.push(Finding::note("jobs-left-out", &sources_path(), message).fix(fix));
    }
    for (at, entry) in manifest.spec.workloads[..declared_count].iter().enumerate() {
        if entry.object.is_none() && entry.replicas == 1 && entry.requests == Resources::default() {
            let message = format!("no object is called `{}`", entry.name);
            let fix = match nearest(&entry.name, sources.iter().map(|it| &*it.workload)) {
                Some(near) => format!("did you mean `{near}`?"),
                None => "use the name of an object, or set `requests` for this workload".to_owned(),
            };
            let path = entry_path(at).field("name");
            report.push(Finding::error("workload-without-object", &path, message).fix(fix));
        }
    }
}

/// Adds the object's name to a finding about an imported workload. `declared_count` is the number of workloads that the
/// manifest itself lists. A finding about a later workload gets the path of `workloadsFrom`.
#[must_use]
pub fn at_object(manifest: &Manifest, declared_count: usize, mut finding: Finding) -> Finding {
    if let Some((at, workload)) = workload_at(manifest, finding.path.as_str())
        && let Some(object) = &workload.object
    {
        finding.message = format!("{} ({object})", finding.message);
        if at >= declared_count {
            finding.path = sources_path();
        }
    }
    finding
}

/// The workload that a path such as `spec.workloads[3].replicas` refers to, with its index.
#[must_use]
pub fn workload_at<'a>(manifest: &'a Manifest, path: &str) -> Option<(usize, &'a Workload)> {
    let (index, _) = path.strip_prefix("spec.workloads[")?.split_once(']')?;
    let at: usize = index.parse().ok()?;
    Some((at, manifest.spec.workloads.get(at)?))
}
