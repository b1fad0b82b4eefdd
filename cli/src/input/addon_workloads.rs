//! Collects the objects of `spec.addons` for checks, simulations and reports. Charts are rendered with Helm.

use super::addon_files::addon_path;
use super::object_files::{IncludedFile, rendered_name};
use super::paths::{is_out_of_bounds, resolve};
use quorate_kubernetes::{HelmInput, addon_secrets};
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{
    Addon, AddonContent, AddonFiles, HelmChart, Manifest, UnknownInput,
};
use quorate_manifest::redaction::{REMOVED, redact};
use quorate_manifest::text::plain;
use std::fmt::Display;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;
use std::{fs, io};

/// Why a chart could not be rendered.
#[derive(Debug, thiserror::Error)]
enum RenderError {
    #[error("`helm` cannot be run: {0}")]
    Unavailable(#[from] io::Error),
    #[error("`helm template` failed: {0}")]
    Failed(String),
    #[error(
        "{0} is outside the Git repository of the manifest, which only `--extends-anywhere` allows"
    )]
    OutOfBounds(String),
}

/// Returns the object files of all add-ons. An add-on that cannot be read or rendered is recorded as unknown input.
pub(super) fn addon_objects(
    manifest: &mut Manifest,
    dir: &Path,
    findings: &mut Vec<Finding>,
) -> Vec<IncludedFile> {
    let spec = &mut manifest.spec;
    let version = spec
        .kubernetes
        .as_ref()
        .map_or("", |it| it.version.as_str());
    let mut included = Vec::new();
    for (at, addon) in spec.addons.iter().enumerate() {
        let mut not_simulated = |cause: &dyn Display| {
            let message = format!(
                "the workloads of the add-on {} are not simulated, because {cause}",
                addon.name
            );
            let finding =
                Finding::warning("input-not-understood", &addon_path(at), message.clone());
            findings
                .push(finding.fix(
                    "correct or remove it; to accept it, use the baseline of `quorate chaos`",
                ));
            spec.unknown.push(UnknownInput {
                key: format!("addon/{}", addon.name),
                message,
                affects_verdict: true,
                ..UnknownInput::default()
            });
        };
        let files = match &addon.content {
            AddonContent::Read(files) => files,
            AddonContent::Unusable(cause) => {
                not_simulated(cause);
                continue;
            }
            AddonContent::NotRead => continue,
        };
        included.extend(files.objects.iter().map(|file| IncludedFile {
            name: file.name.clone(),
            path: resolve(dir, &file.name).display().to_string(),
            bytes: file.bytes.clone(),
        }));
        let Some(chart) = &addon.chart else { continue };
        let allowed = check_bounds(addon, chart, files, dir);
        match allowed.and_then(|()| render(addon, &HelmInput::of(addon, chart, files), version)) {
            Ok(bytes) => {
                let (name, path) = (rendered_name(addon), String::new());
                included.push(IncludedFile { name, path, bytes });
            }
            Err(error) => not_simulated(&error),
        }
    }
    included
}

/// Rejects files outside the repository: a template could print them, exposing CI files to a pull request's author.
fn check_bounds(
    addon: &Addon,
    chart: &HelmChart,
    files: &AddonFiles,
    dir: &Path,
) -> Result<(), RenderError> {
    let root = chart.path.as_deref().unwrap_or_default();
    let chart_files = files.chart.iter().map(|it| format!("{root}/{}", it.name));
    let mut paths = chart
        .path
        .iter()
        .chain(&addon.values_files)
        .cloned()
        .chain(chart_files);
    let outside = paths.find(|it| is_out_of_bounds(dir, &resolve(dir, it)));
    outside.map_or(Ok(()), |it| Err(RenderError::OutOfBounds(it)))
}

fn render(addon: &Addon, input: &HelmInput<'_>, version: &str) -> Result<Vec<u8>, RenderError> {
    let private = fs::Permissions::from_mode(0o700);
    let directory = tempfile::Builder::new().permissions(private).tempdir()?;
    for (name, bytes) in &input.files {
        let path = directory.path().join(name);
        fs::create_dir_all(path.parent().unwrap_or(&path))?;
        fs::write(path, bytes)?;
    }
    let mut helm = Command::new("helm");
    helm.current_dir(directory.path())
        .arg("template")
        .args(&input.arguments);
    let output = helm
        .args(["--no-hooks", "--include-crds", "--kube-version", version])
        .output()?;
    if !output.status.success() {
        let text = String::from_utf8_lossy(&output.stderr);
        let text = text.split_once("Error: ").map_or(&*text, |it| it.1);
        let text = text.split_once("Use --debug").map_or(text, |it| it.0);
        let text = redact(text, addon_secrets(addon), REMOVED);
        let words: Vec<&str> = text.split_whitespace().collect();
        return Err(RenderError::Failed(plain(&words.join(" "))));
    }
    // Helm may report its download from a registry before the first document.
    let lines = output.stdout.split_inclusive(|byte| *byte == b'\n');
    Ok(lines
        .skip_while(|line| !line.starts_with(b"---"))
        .flatten()
        .copied()
        .collect())
}
