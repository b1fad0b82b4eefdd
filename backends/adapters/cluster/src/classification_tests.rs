//! Compares the classification of kinds and fields with Kubernetes' API description.
//!
//! k8s-openapi is generated from that description. These tests read its source, which Cargo has unpacked to build this
//! crate, because the source has every supported version and a build has only one.

use quorate_kubernetes::{Class, Kind, class_of_field, class_of_kind};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

const CHECKED: [(Kind, &str); 11] = [
    (Kind::Pod, "core"),
    (Kind::Service, "core"),
    (Kind::PersistentVolume, "core"),
    (Kind::PersistentVolumeClaim, "core"),
    (Kind::Deployment, "apps"),
    (Kind::ReplicaSet, "apps"),
    (Kind::StatefulSet, "apps"),
    (Kind::DaemonSet, "apps"),
    (Kind::Job, "batch"),
    (Kind::CronJob, "batch"),
    (Kind::PodDisruptionBudget, "policy"),
];

fn between<'a>(text: &'a str, before: &str, after: char) -> Option<&'a str> {
    text.split_once(before)?.1.split(after).next()
}

fn entries(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    directory.read_dir().unwrap().map(|it| it.unwrap().path())
}

/// The directory of each version of Kubernetes.
fn versions() -> Vec<PathBuf> {
    let lock = include_str!("../../../../Cargo.lock");
    let version = between(lock, "name = \"k8s-openapi\"\nversion = \"", '"').unwrap();
    let home = option_env!("CARGO_HOME").map(PathBuf::from);
    let home = home.unwrap_or_else(|| std::env::home_dir().unwrap().join(".cargo"));
    let registries = entries(&home.join("registry/src"));
    let mut sources = registries.map(|it| it.join(format!("k8s-openapi-{version}/src")));
    let source = sources.find(|it| it.is_dir());
    let source = source.expect("Cargo has unpacked k8s-openapi below CARGO_HOME");
    entries(&source).filter(|it| it.is_dir()).collect()
}

#[test]
fn every_built_in_kind_is_classified() {
    let (mut paths, mut kinds) = (versions(), BTreeSet::new());
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(entries(&path));
            continue;
        }
        let text = std::fs::read_to_string(path).unwrap();
        let constant = |name| {
            between(&text, &format!("const {name}: &'static str = \""), '"').map(str::to_owned)
        };
        kinds.extend(constant("KIND").and_then(|kind| Some((constant("API_VERSION")?, kind))));
    }
    assert!(kinds.len() > 90, "{kinds:?}");
    kinds.retain(|(version, kind)| {
        matches!(class_of_kind(version, kind), None | Some(Class::Custom))
    });
    assert!(kinds.is_empty(), "add to kinds.txt: {kinds:?}");
}

/// The fields of a type such as `api::core::v1::Pod`, each with its own type if that is an API type.
fn fields_of(version: &Path, name: &str) -> Vec<(String, Option<String>)> {
    let (module, name) = name.rsplit_once("::").unwrap();
    let directory = version.join(module.replace("::", "/"));
    let read = |name: &str| std::fs::read_to_string(directory.join(format!("{name}.rs"))).unwrap();
    let exports = read("mod");
    let before = exports.split_once(&format!("::{name};")).unwrap().0;
    let text = read(before.rsplit(':').next().unwrap());
    let fields = text.lines().filter_map(|line| {
        let (json, rust) = line
            .trim_start()
            .strip_prefix('"')?
            .split_once("\" => Field::Key_")?;
        let declared = between(
            &text,
            &format!("pub {}: ", rust.trim_end_matches(',')),
            '\n',
        )?;
        let inner = between(declared, "crate::", ',').map(|it| it.trim_end_matches('>'));
        Some((json.to_owned(), inner.map(str::to_owned)))
    });
    fields.collect()
}

#[test]
fn every_field_of_pods_workloads_services_and_volumes_is_classified() {
    let (mut seen, mut missing) = (BTreeSet::new(), BTreeSet::new());
    for version in versions() {
        let mut types = std::collections::BTreeMap::new();
        let roots = CHECKED.map(|(kind, group)| {
            (
                kind,
                kind.name().to_owned(),
                format!("api::{group}::v1::{}", kind.name()),
            )
        });
        let mut pending = Vec::from(roots);
        while let Some((kind, parent, name)) = pending.pop() {
            for (field, inner) in types
                .entry(name)
                .or_insert_with_key(|name| fields_of(&version, name))
            {
                let path = format!("{parent}.{field}");
                let class = class_of_field(kind, &path.split('.').skip(1).collect::<Vec<_>>());
                if let (Some(Class::Modeled), Some(inner)) = (class, inner) {
                    pending.push((kind, path.clone(), inner.clone()));
                }
                missing.extend(class.is_none().then(|| path.clone()));
                seen.insert(path);
            }
        }
    }
    assert!(seen.contains("CronJob.spec.jobTemplate.spec.template.spec.containers.ports.hostIP"));
    assert!(missing.is_empty(), "add to fields.txt: {missing:#?}");
    for (kind, _) in CHECKED {
        assert_eq!(class_of_field(kind, &["spec", "newField"]), None);
    }
}
