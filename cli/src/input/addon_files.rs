//! Reads the files of `spec.addons`, and computes the digest of each add-on.

use super::file::{FileError, bytes_up_to};
use super::object_files::{ALL_BYTES, ENTRIES_MAX, ObjectFilesError, files_below};
use super::paths::below;
use quorate_kubernetes::{ObjectId, ReadError, whole_objects};
use quorate_manifest::diagnostic::{Finding, Path as Place};
use quorate_manifest::manifest::{Addon, AddonContent, AddonFile, AddonFiles, Manifest};
use quorate_model::graph::builtin::release_file;
use serde_json::json;
use sha2::{Digest as _, Sha256};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Why the files of an add-on cannot be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum AddonFilesError {
    #[error(transparent)]
    Files(#[from] ObjectFilesError),
    #[error("{0}: {1}")]
    Objects(String, #[source] ReadError),
    #[error("its files contain no Kubernetes objects")]
    Empty,
    #[error("its files contain the {0} twice")]
    Twice(String),
    #[error("{0} has no Chart.yaml")]
    NoChart(PathBuf),
    #[error("`files` contains a URL, and Quorate reads only local files")]
    Url,
}

impl From<FileError> for AddonFilesError {
    fn from(error: FileError) -> Self {
        Self::Files(error.into())
    }
}

pub(super) fn addon_place(at: usize) -> Place {
    Place::root().field("spec").field("addons").index(at)
}

/// Gives each add-on its content and digest. Inline values move into the content, so that they are never stored.
/// Returns an error for each add-on that cannot be installed.
pub(super) fn read_addons(manifest: &mut Manifest, folder: &Path) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (at, addon) in manifest.spec.addons.iter_mut().enumerate() {
        if let Err(error) = read_addon(addon, folder) {
            let message = format!("the add-on {} cannot be installed: {error}", addon.name);
            let fix = match &error {
                AddonFilesError::Files(error) => error.fix(),
                _ => "fix the file, or list only files that contain Kubernetes objects".to_owned(),
            };
            findings.push(Finding::error("objects-unreadable", &addon_place(at), message).fix(fix));
            addon.content = AddonContent::Unusable(error.to_string());
        }
        addon.values.clear();
    }
    findings
}

fn read_addon(addon: &mut Addon, folder: &Path) -> Result<(), AddonFilesError> {
    let files = files_of(addon, folder)?;
    let mut ids: Vec<ObjectId> = Vec::new();
    for file in &files.objects {
        let objects = whole_objects(&file.bytes);
        for object in objects.map_err(|it| AddonFilesError::Objects(file.name.clone(), it))? {
            let id = ObjectId::of(&object, addon.namespace());
            // The second apply would remove the fields of the first.
            if ids.contains(&id) {
                return Err(AddonFilesError::Twice(id.to_string()));
            }
            ids.push(id);
        }
    }
    if ids.is_empty() && addon.chart.is_none() {
        return Err(AddonFilesError::Empty);
    }
    addon.objects = ids.iter().map(ToString::to_string).collect();
    addon.digest = Some(digest(addon, &files));
    addon.content = AddonContent::Read(Arc::new(files));
    Ok(())
}

/// Gives each built-in add-on that names a file the digest of that file.
pub(super) fn digest_builtins(manifest: &mut Manifest) {
    let Some(it) = &mut manifest.spec.kubernetes else {
        return;
    };
    let all = [
        &mut it.network_policy,
        &mut it.local_storage,
        &mut it.metrics_server,
    ];
    for settings in all.into_iter().flatten() {
        settings.digest = settings.manifest.as_deref().and_then(file_digest);
        settings.unreadable = settings.manifest.is_some() && settings.digest.is_none();
    }
}

fn file_digest(path: &str) -> Option<String> {
    let path = Path::new(path);
    if !path.is_file() {
        return None;
    }
    let (_, bytes) = bytes_up_to(path, ALL_BYTES).ok()?;
    Some(format!("{:x}", Sha256::digest(bytes))[..16].to_owned())
}

/// A text that changes whenever a file of an add-on does.
pub(super) fn digests(manifest: &Manifest, folder: &Path) -> String {
    let addons = manifest.spec.addons.iter();
    let builtins = manifest.spec.builtins();
    addons
        .filter_map(|it| Some(digest(it, &files_of(it, folder).ok()?)))
        .chain(builtins.filter_map(|it| file_digest(release_file(manifest, it)?)))
        .collect()
}

/// Moving a file does not change the digest, except within a chart.
fn digest(addon: &Addon, files: &AddonFiles) -> String {
    let remote = addon.chart.as_ref().filter(|it| it.path.is_none());
    let names: Vec<&str> = files.chart.iter().map(|it| it.name.as_str()).collect();
    let mut hash = Sha256::new();
    hash.update(json!([addon.namespace(), remote, addon.prune, names]).to_string());
    for file in files
        .objects
        .iter()
        .chain(&files.chart)
        .chain(&files.values)
    {
        hash.update(Sha256::digest(&file.bytes));
    }
    format!("{:x}", hash.finalize())[..16].to_owned()
}

fn files_of(addon: &Addon, folder: &Path) -> Result<AddonFiles, AddonFilesError> {
    let mut bytes_left = ALL_BYTES;
    let mut read = |path: &Path, name: &Path| -> Result<AddonFile, AddonFilesError> {
        let (_, bytes) = bytes_up_to(&below(folder, path), ALL_BYTES)?;
        bytes_left = bytes_left
            .checked_sub(bytes.len())
            .ok_or(ObjectFilesError::TooLarge)?;
        let name = name.display().to_string();
        Ok(AddonFile { name, bytes })
    };
    let mut files = AddonFiles::default();
    for named in &addon.files {
        if named.contains("://") {
            return Err(AddonFilesError::Url);
        }
        for path in files_below(folder, Path::new(named))? {
            if files.objects.iter().all(|it| Path::new(&it.name) != path) {
                files.objects.push(read(&path, &path)?);
            }
        }
    }
    let chart = addon.chart.as_ref().and_then(|it| it.path.as_deref());
    match chart.map(Path::new) {
        Some(chart) if folder.join(chart).is_dir() => {
            for name in chart_files(&folder.join(chart))? {
                files.chart.push(read(&chart.join(&name), &name)?);
            }
        }
        Some(archive) => files.chart.push(read(archive, Path::new(""))?),
        None => {}
    }
    for path in addon.values_files.iter().map(Path::new) {
        files.values.push(read(path, path)?);
    }
    if !addon.values.is_empty() {
        let (name, bytes) = (
            "values".to_owned(),
            json!(addon.values).to_string().into_bytes(),
        );
        files.values.push(AddonFile { name, bytes });
    }
    Ok(files)
}

/// The sorted paths of the files in a chart. Hidden directories at its top, such as `.git`, are not part of it.
pub(super) fn chart_files(chart: &Path) -> Result<Vec<PathBuf>, AddonFilesError> {
    if !chart.join("Chart.yaml").exists() {
        return Err(AddonFilesError::NoChart(chart.to_owned()));
    }
    let (mut files, mut folders, mut seen) = (Vec::new(), vec![PathBuf::new()], 0);
    while let Some(folder) = folders.pop() {
        let unreadable = |error| ObjectFilesError::Folder(chart.join(&folder), error);
        for entry in chart.join(&folder).read_dir().map_err(unreadable)? {
            let name = folder.join(entry.map_err(unreadable)?.file_name());
            seen += 1;
            if seen > ENTRIES_MAX {
                return Err(ObjectFilesError::TooMany(chart.to_owned()).into());
            } else if !chart.join(&name).is_dir() {
                files.push(name);
            } else if !name.as_os_str().as_encoded_bytes().starts_with(b".") {
                folders.push(name);
            }
        }
    }
    files.sort();
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::measured_data::MeasuredData;
    use crate::input::{self, ManifestPurpose};

    const BASE: &str = "spec:
  kubernetes: {version: 1.34.3}
  providers: [{name: own, type: static}]
  nodePools:
    - {name: cp, provider: own, roles: [control-plane], hosts: [{address: 192.0.2.1}]}
    - {name: w, provider: own, roles: [worker], hosts: [{address: 192.0.2.2}]}
  addons: [{name: web, namespace: shop, files: [web.yaml]}]";
    const HEAD: &str = "apiVersion: quorate.dev/v1\nkind: Cluster\nmetadata: {name: shop}\nextends: base/all.yaml\n";
    const WEB: &str = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\n\
        spec: {template: {spec: {containers: [{name: a, image: hunter2}]}}}\n";

    #[test]
    fn an_edit_of_the_file_of_a_builtin_addon_is_a_change() {
        use quorate_manifest::manifest::Builtin;
        use quorate_model::graph::builtin::inputs;
        let folder = tempfile::tempdir().unwrap();
        let [file, release] = ["shop.yaml", "release.yaml"].map(|it| folder.path().join(it));
        let field = format!("1.34.3, localStorage: {{manifest: {}}}", json!(release));
        let spec = BASE
            .split_once("  addons")
            .unwrap()
            .0
            .replace("1.34.3", &field);
        std::fs::write(&file, HEAD.replace("extends: base/all.yaml", &spec)).unwrap();
        let read = || {
            let data = MeasuredData::default();
            let found = input::manifest(&file, None, &data, ManifestPurpose::Build);
            found.ok().map(|it| it.manifest).unwrap()
        };
        assert!(
            read()
                .spec
                .kubernetes
                .unwrap()
                .local_storage
                .unwrap()
                .unreadable
        );
        let [before, after] = ["a", "b"].map(|text| {
            std::fs::write(&release, text).unwrap();
            (
                inputs(&read(), Builtin::LocalStorage),
                input::all_bytes(&file, None),
            )
        });
        assert_ne!(before.0, after.0);
        assert_ne!(before.1, after.1);
    }

    #[test]
    fn addons_are_digested_and_simulated_but_never_stored() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("base")).unwrap();
        let write =
            |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
        let (file, data) = (folder.path().join("shop.yaml"), MeasuredData::default());
        let read = |purpose| {
            input::manifest(&file, None, &data, purpose)
                .ok()
                .map(|it| it.manifest)
        };
        write("shop.yaml", HEAD);
        write("base/all.yaml", BASE);
        assert!(
            read(ManifestPurpose::Build).is_some(),
            "a missing file stops no repair"
        );
        assert!(read(ManifestPurpose::Try).is_none());

        write("base/web.yaml", WEB);
        assert_eq!(
            read(ManifestPurpose::Try).unwrap().spec.workloads[0].name,
            "web"
        );

        write("base/Chart.yaml", "name: a");
        write(
            "shop.yaml",
            &format!(
                "{HEAD}spec: {{addons: [{{name: db, chart: {{path: base}}, values: {{a: hunter2}}}}]}}"
            ),
        );
        let (before, watched) = (
            read(ManifestPurpose::Build).unwrap(),
            input::all_bytes(&file, None),
        );
        assert_eq!(before.spec.addons[0].objects, ["Deployment shop/web"]);
        assert!(!format!("{before:?}{}", json!(before)).contains("hunter2"));
        assert_eq!(
            serde_json::from_value::<Manifest>(json!(before)).unwrap(),
            before
        );

        write("base/web.yaml", &WEB.replace("hunter2", "other"));
        let after = read(ManifestPurpose::Build).unwrap();
        for at in [0, 1] {
            assert_ne!(
                before.spec.addons[at].identity(),
                after.spec.addons[at].identity()
            );
        }
        assert_ne!(watched, input::all_bytes(&file, None));
    }
}
