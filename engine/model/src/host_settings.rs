//! The registries, packages, files, sysctls and kernel modules of a node pool, as a list that can be compared.
//!
//! The list contains only the names of local files and credentials. The machines adapter compares their content, so
//! that neither a secret nor its hash reaches a plan or the state.

use crate::random::hash_name;
use crate::resource::NodeSettings;
use quorate_manifest::manifest::{
    Credentials, HostFile, ImageRegistry, Manifest, NodePool, Role, VolumeBackups,
};
use quorate_manifest::text::plain;

/// The key of a pseudo-setting that a machine reports from the start of an update until the update has succeeded.
const UNFINISHED: &str = "update";

const REGISTRIES: &str = "registries.";

/// The key of the volume backups in the list of host settings.
pub const VOLUME_BACKUPS: &str = "volumeBackups";

/// The host settings of the machines of a pool.
#[must_use]
pub fn host_settings(manifest: &Manifest, pool: &NodePool) -> NodeSettings {
    let mut lines = Vec::new();
    for registry in pool_registries(manifest, pool) {
        let mirrors = registry.mirrors.iter().map(|it| {
            let access = access_text(it.credentials.as_ref(), it.ca.as_deref());
            format!("{}{access}, then ", it.url)
        });
        let mirrors: String = mirrors.collect();
        let access = access_text(registry.credentials.as_ref(), registry.ca.as_deref());
        let (key, name) = (registry_key(registry), &registry.name);
        lines.push(format!("{key} {mirrors}{name}{access}"));
    }
    lines.extend(pool_backups(manifest, pool).map(backups_line));
    for file in &pool.files {
        let hash = hash_name(file.content.as_deref().unwrap_or_default());
        let source = file.from.clone();
        let source = source.unwrap_or_else(|| format!("text {hash:016x}"));
        let (key, mode) = (file_key(file), file.permissions());
        lines.push(format!("{key} {source} (mode {mode})"));
    }
    let (packages, modules) = (pool.packages.iter(), pool.kernel_modules.iter());
    lines.extend(packages.map(|name| format!("packages.{name} installed")));
    lines.extend(modules.map(|name| format!("kernelModules.{name} loaded")));
    let sysctls = pool.sysctls.iter();
    lines.extend(sysctls.map(|(name, value)| format!("sysctls.{name} {value}")));
    let one_line = |line: &String| plain(line).replace(char::is_control, " ");
    let lines: Vec<_> = lines.iter().map(one_line).collect();
    NodeSettings::parse(lines.iter().map(String::as_str))
}

fn backups_line(backups: &VolumeBackups) -> String {
    let (to, every) = (&backups.to, backups.every.0);
    let (keep, daily) = (backups.keep, backups.keep_daily);
    let mut line = format!("{VOLUME_BACKUPS} {to} every {every}, keeping {keep} and {daily} daily");
    if !backups.exclude.is_empty() {
        line = format!("{line}, except {}", backups.exclude.join(", "));
    }
    line
}

/// The backups that the machines of a pool make. Only Kubernetes nodes have volumes.
#[must_use]
pub fn pool_backups<'a>(manifest: &'a Manifest, pool: &NodePool) -> Option<&'a VolumeBackups> {
    let has_nodes = pool.roles.iter().any(|role| *role != Role::LoadBalancer);
    manifest.spec.volume_backups.as_ref().filter(|_| has_nodes)
}

/// Describes a registry's credentials and CA by their names, such as ` (login $TOKEN) (CA ca.pem)`.
fn access_text(credentials: Option<&Credentials>, ca: Option<&str>) -> String {
    let login = match credentials {
        Some(Credentials::Env(name)) => format!(" (login ${name})"),
        Some(Credentials::File(name) | Credentials::Secret(name)) => format!(" (login {name})"),
        None => String::new(),
    };
    let ca = ca.map(|path| format!(" (CA {path})")).unwrap_or_default();
    login + &ca
}

/// The registries that the machines of a pool use. Only Kubernetes nodes run containerd.
#[must_use]
pub fn pool_registries<'a>(manifest: &'a Manifest, pool: &NodePool) -> &'a [ImageRegistry] {
    let has_nodes = pool.roles.iter().any(|role| *role != Role::LoadBalancer);
    let kubernetes = manifest.spec.kubernetes.as_ref().filter(|_| has_nodes);
    kubernetes.map_or(&[][..], |it| &it.registries)
}

/// Lists the local files and the credentials that are needed to set up a machine.
#[must_use]
pub fn local_sources(manifest: &Manifest) -> Vec<String> {
    let files = manifest.spec.node_pools.iter().flat_map(|it| &it.files);
    let mut sources: Vec<_> = files.filter_map(|it| it.from.clone()).collect();
    for registry in manifest
        .spec
        .kubernetes
        .iter()
        .flat_map(|it| &it.registries)
    {
        let mirrors = registry.mirrors.iter().map(|it| (&it.credentials, &it.ca));
        let accesses = mirrors.chain([(&registry.credentials, &registry.ca)]);
        sources.extend(accesses.map(|(login, ca)| access_text(login.as_ref(), ca.as_deref())));
    }
    if let Some(backups) = &manifest.spec.volume_backups {
        let secrets = [&backups.credentials, &backups.password];
        sources.extend(secrets.map(|it| access_text(Some(it), None)));
    }
    sources.retain(|it| !it.is_empty());
    sources
}

/// The key of a registry in the list of host settings.
#[must_use]
pub fn registry_key(registry: &ImageRegistry) -> String {
    format!("{REGISTRIES}{}", registry.name)
}

/// The key of a file in the list of host settings.
#[must_use]
pub fn file_key(file: &HostFile) -> String {
    format!("files[{}]", file.path)
}

/// Whether the last update of a machine failed or was interrupted.
#[must_use]
pub fn is_unfinished(reported: &NodeSettings) -> bool {
    reported.get(UNFINISHED).is_some()
}

/// Whether two sets of host settings are equal apart from registries and backups, which cannot break a running machine.
#[must_use]
pub fn differ_harmlessly(one: &NodeSettings, other: &NodeSettings) -> bool {
    let (one, other) = (one.to_string(), other.to_string());
    let is_relevant =
        |line: &&str| !line.starts_with(REGISTRIES) && !line.starts_with(VOLUME_BACKUPS);
    one.lines()
        .filter(is_relevant)
        .eq(other.lines().filter(is_relevant))
}
