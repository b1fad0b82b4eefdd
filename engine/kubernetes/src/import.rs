//! The user's own objects as the workloads of a manifest.
//!
//! An entry of `workloads` with the name of an object adds to it, and keeps its place in the list.
//! The other objects follow.

mod daemon;
mod entry;
#[cfg(test)]
mod tests;
mod volumes;
mod workload;

use crate::controller::Controller;
use crate::metadata::{Name, OwnerKind};
use crate::objects::Objects;
use quorate_engine::diagnostic::{Finding, Path, nearest};
use quorate_engine::manifest::{Manifest, Resources, Workload, WorkloadNeed};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The longest name of a workload.
const NAME_MAX: usize = 63;

/// A file with objects.
#[derive(Debug, Clone, Copy)]
pub struct ObjectFile<'a> {
    /// Its path, relative to the manifest.
    pub name: &'a str,
    /// JSON or YAML.
    pub bytes: &'a [u8],
}

/// A controller with the place where it was read.
struct Source<'a> {
    kind: &'a OwnerKind,
    name: &'a Name,
    controller: &'a Controller,
    file: &'a str,
    /// The name of its workload.
    workload: String,
}

fn sources_path() -> Path {
    Path::root().field("spec").field("workloadsFrom")
}

fn entry_path(at: usize) -> Path {
    Path::root().field("spec").field("workloads").index(at)
}

/// Puts the workloads of these files into a manifest, in place of its `workloadsFrom`.
pub fn import(manifest: &mut Manifest, files: &[ObjectFile<'_>]) -> Vec<Finding> {
    manifest.spec.workloads_from.clear();
    let (mut objects, mut places) = (Objects::default(), BTreeMap::new());
    for file in files {
        if let Err(error) = objects.read(&mut { file.bytes }) {
            let fix = match file.bytes.windows(2).any(|pair| pair == b"{{") {
                true => "give the output of `helm template` instead of its templates",
                false => "fix the file, or list only files that contain Kubernetes objects",
            };
            let message = format!("{}: {error}", file.name);
            return vec![Finding::error("objects-unreadable", &sources_path(), message).fix(fix)];
        }
        for (key, controller) in &objects.controllers {
            if places.get(key).is_none_or(|(_, known)| known != controller) {
                places.insert(key.clone(), (file.name, controller.clone()));
            }
        }
    }
    let sources = places.iter().filter(|(_, (_, it))| it.owner.is_none());
    let sources = sources.map(|((kind, name), (file, controller))| Source {
        kind,
        name,
        controller,
        file,
        workload: String::new(),
    });
    let mut sources: Vec<_> = sources.collect();
    name_workloads(&mut sources);
    if sources.is_empty() {
        let message = "these files have no Deployment, StatefulSet, DaemonSet or Job";
        let fix = "name the files that you apply, or the output of Helm or Kustomize";
        return vec![Finding::error("no-workloads", &sources_path(), message).fix(fix)];
    }
    let mut found = Vec::new();
    let entries = manifest.spec.workloads.len();
    add_workloads(manifest, &objects, &sources, &mut found);
    resolve_services(manifest, &objects, &sources, &mut found);
    for (at, workload) in manifest.spec.workloads.iter().enumerate() {
        found.extend(workload.not_judged().map(|why| {
            let finding = Finding::warning("workload-not-judged", &entry_path(at), why)
                .why(
                    "its pods count toward the used capacity, but Quorate cannot tell whether it \
                     survives a failure",
                )
                .fix(
                    "add the missing objects to the files, or remove the unsupported setting \
                     from a copy of the files",
                );
            at_object(manifest, entries, finding)
        }));
    }
    found
}

fn add_workloads(
    manifest: &mut Manifest,
    objects: &Objects,
    sources: &[Source<'_>],
    found: &mut Vec<Finding>,
) {
    let entries = manifest.spec.workloads.len();
    let mut unnamed_jobs = Vec::new();
    for source in sources {
        let name = &source.workload;
        let mut known = manifest.spec.workloads[..entries].iter();
        let at = known.position(|entry| {
            entry.name == *name || (is_reserved(&entry.name) && entry.name == source.name.name)
        });
        let mut workload = workload::of(manifest, objects, (source, sources), name);
        let is_left_out = match source.kind {
            OwnerKind::DaemonSet => {
                let pod = Arc::new(objects.resolve(&source.controller.pod).template);
                daemon::one_pod_on_each_node(manifest, &mut workload);
                manifest.spec.daemon_sets.push(pod);
                true
            }
            OwnerKind::Job | OwnerKind::CronJob => {
                unnamed_jobs.extend(at.is_none().then_some(name.as_str()));
                true
            }
            _ => workload.replicas == 0,
        };
        match at {
            Some(at) => entry::add_to(&mut manifest.spec.workloads[at], workload, at, found),
            None if is_left_out => {}
            None => manifest.spec.workloads.push(workload),
        }
    }
    if !unnamed_jobs.is_empty() {
        let message = format!(
            "these Jobs do not count toward the used capacity: {}",
            unnamed_jobs.join(", ")
        );
        let fix = "list a Job in `workloads` if it must always be schedulable";
        found.push(Finding::note("jobs-left-out", &sources_path(), message).fix(fix));
    }
    for (at, entry) in manifest.spec.workloads[..entries].iter().enumerate() {
        if entry.object.is_none() && entry.replicas == 1 && entry.requests == Resources::default() {
            let message = format!("no object is called `{}`", entry.name);
            let fix = match nearest(&entry.name, sources.iter().map(|it| &*it.workload)) {
                Some(near) => format!("did you mean `{near}`?"),
                None => "use the name of an object, or set `requests` for this workload".to_owned(),
            };
            let path = entry_path(at).field("name");
            found.push(Finding::error("workload-without-object", &path, message).fix(fix));
        }
    }
}

/// Each gets its own name; with its namespace and then its kind in front, as far as others have the same.
/// `api` and `etcd` are parts of the cluster.
fn name_workloads(sources: &mut [Source<'_>]) {
    let choices = |it: &Source<'_>| {
        let (Name { namespace, name }, kind) = (it.name, it.kind);
        let all = [
            name.clone(),
            format!("{namespace}-{name}"),
            format!("{kind}-{namespace}-{name}"),
        ];
        all.map(|text| {
            let label = text
                .to_lowercase()
                .replace(|c: char| !c.is_ascii_alphanumeric(), "-");
            label[..label.len().min(NAME_MAX)]
                .trim_matches('-')
                .to_owned()
        })
    };
    let mut uses = BTreeMap::<String, usize>::new();
    for name in sources.iter().flat_map(choices) {
        *uses.entry(name).or_default() += 1;
    }
    for source in sources {
        let [own, longer, longest] = choices(source);
        let is_free = |name: &String| uses[name] == 1 && !is_reserved(name);
        source.workload = [own, longer].into_iter().find(is_free).unwrap_or(longest);
    }
}

fn is_reserved(name: &str) -> bool {
    !matches!(WorkloadNeed::of(name), WorkloadNeed::Workload(_))
}

/// Lets `needs` name Services, and finds those that select no pod.
fn resolve_services(
    manifest: &mut Manifest,
    objects: &Objects,
    sources: &[Source<'_>],
    found: &mut Vec<Finding>,
) {
    let mut backends = BTreeMap::<&str, Vec<String>>::new();
    for (name, service) in &objects.services {
        let Some(selector) = &service.selector else {
            continue;
        };
        let selected = sources.iter().filter(|it| {
            it.name.namespace == name.namespace
                && selector.matches(&it.controller.pod.template.labels)
        });
        let selected: Vec<_> = selected.map(|it| it.workload.clone()).collect();
        let mut workloads = manifest.spec.workloads.iter();
        if selected.is_empty() && !workloads.any(|it| it.object.is_none() && it.name == name.name) {
            let message = format!("the Service {name} does not select the pods of any workload");
            let fix = "compare its selector with the labels of the pods; if an operator creates the \
                 pods, describe them in `workloads`, under the name of the Service";
            found.push(Finding::warning("service-without-pods", &sources_path(), message).fix(fix));
        }
        backends.entry(&name.name).or_default().extend(selected);
    }
    for source in sources.iter().filter(|it| is_reserved(&it.name.name)) {
        let own = || vec![source.workload.clone()];
        backends.entry(&source.name.name).or_insert_with(own);
    }
    let workloads = &mut manifest.spec.workloads;
    let names: Vec<_> = workloads.iter().map(|it| it.name.clone()).collect();
    for need in workloads.iter_mut().flat_map(|it| &mut it.needs) {
        if let (false, Some([only])) = (
            names.contains(need),
            backends.get(&**need).map(Vec::as_slice),
        ) {
            need.clone_from(only);
        }
    }
}

/// A finding about an imported workload names its object. `entries`: how many workloads the text of the
/// manifest has; a finding about another one stands at `workloadsFrom`.
#[must_use]
pub fn at_object(manifest: &Manifest, entries: usize, mut finding: Finding) -> Finding {
    if let Some((at, workload)) = workload_at(manifest, finding.path.as_str())
        && let Some(object) = &workload.object
    {
        finding.message = format!("{} ({object})", finding.message);
        if at >= entries {
            finding.path = sources_path();
        }
    }
    finding
}

/// The workload that a path such as `spec.workloads[3].replicas` leads into, with its index.
#[must_use]
pub fn workload_at<'a>(manifest: &'a Manifest, path: &str) -> Option<(usize, &'a Workload)> {
    let (index, _) = path.strip_prefix("spec.workloads[")?.split_once(']')?;
    let at: usize = index.parse().ok()?;
    Some((at, manifest.spec.workloads.get(at)?))
}
