//! Applies and observes the registries, packages, files, sysctls and kernel modules of a machine.

mod files;
mod redaction;
mod trial;

pub use files::{ContentError, expand_home, read_login, read_password};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use files::{ManagedFile, managed_files};
use quorate_manifest::manifest::{Manifest, NodePool};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::host_settings::{host_settings, pool_backups, pool_registries};
use quorate_model::resource::{NodeSettings, ResourceId};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use trial::SettingsTrial;

/// Where the host settings of machines come from.
pub struct HostSettingsSource {
    /// The manifest with the pools and registries.
    pub manifest: Arc<Manifest>,
    /// Whether a machine counts as outdated if it differs from local files and credentials. A standby does not compare
    /// them, because its own copies may be outdated.
    pub compares_local_files: bool,
}

impl HostSettingsSource {
    fn pool(&self, machine: &ResourceId) -> Option<&NodePool> {
        let mut pools = self.manifest.spec.node_pools.iter();
        pools.find(|pool| pool.name == machine.pool())
    }

    /// Returns the jobs that apply these settings to a machine on trial: the machine rolls them back unless Quorate
    /// confirms them.
    ///
    /// # Errors
    /// `Invalid`: a local file or a login cannot be read, or the manifest has other settings.
    pub(crate) fn trial(
        &self,
        machine: &ResourceId,
        settings: &NodeSettings,
        timeout: Duration,
    ) -> Result<SettingsTrial, ApiError> {
        let invalid = |why: &str| ApiError::new(ErrorClass::Invalid, format!("{machine}: {why}"));
        let pool = self.pool(machine);
        let pool = pool.filter(|pool| host_settings(&self.manifest, pool) == *settings);
        let pool = pool.ok_or_else(|| invalid("its settings have changed since the plan"))?;
        let mut files = Vec::new();
        for file in managed_files(&self.manifest, pool) {
            let content = file.content();
            let content = content.map_err(|error| invalid(&format!("{}: {error}", file.key)))?;
            let content = STANDARD.encode(content);
            files.push(format!("{} {} {content}", file.path, file.mode));
        }
        let sysctls = pool.sysctls.iter();
        let sysctls: Vec<_> = sysctls.map(|(name, it)| format!("{name} {it}")).collect();
        let registries = pool_registries(&self.manifest, pool).len();
        let mut packages = pool.packages.clone();
        if pool_backups(&self.manifest, pool).is_some() {
            packages.extend(["restic", "jq", "curl"].map(str::to_owned));
        }
        let arguments = vec![
            ("Q_FILES", files.join("\n")),
            ("Q_PACKAGES", packages.join(" ")),
            ("Q_MODULES", pool.kernel_modules.join(" ")),
            ("Q_SYSCTLS", sysctls.join("\n")),
            ("Q_REGISTRIES", registries.to_string()),
            ("Q_SETTINGS", settings.to_string()),
        ];
        Ok(SettingsTrial::new(arguments, timeout))
    }

    /// Parses the settings in a probe's output, and marks those whose files have different content on the machine.
    pub(crate) fn report(&self, machine: &ResourceId, probe: &str) -> NodeSettings {
        let lines = probe.lines().filter(|it| !it.contains(char::is_control));
        let lines = lines.filter_map(|line| line.strip_prefix("host-setting "));
        let stored = NodeSettings::parse(lines.clone());
        let Some(pool) = self.pool(machine) else {
            return stored;
        };
        let desired = host_settings(&self.manifest, pool);
        let outdated: Vec<_> = managed_files(&self.manifest, pool)
            .iter()
            .filter(|it| stored.get(&it.key) == desired.get(&it.key) && self.differs(it, probe))
            .map(|it| format!("{} (other content)", it.key))
            .collect();
        let mut lines: Vec<&str> = lines.collect();
        lines.extend(outdated.iter().map(String::as_str));
        NodeSettings::parse(lines)
    }

    /// Returns whether the machine's copy of a file differs from the desired content. A file whose local source cannot
    /// be read counts as unchanged; [`unreadable_sources`] reports it.
    fn differs(&self, file: &ManagedFile<'_>, probe: &str) -> bool {
        (self.compares_local_files || file.is_inline())
            && file.content().is_ok_and(|content| {
                let expected = format!("host-file {:x}  {}", Sha256::digest(content), file.path);
                probe.lines().all(|line| line != expected)
            })
    }
}

/// Returns one message for each local file or credential of these pools that cannot be used.
pub fn unreadable_sources<'a>(
    manifest: &'a Manifest,
    pools: impl IntoIterator<Item = &'a NodePool>,
) -> BTreeSet<String> {
    let files = pools.into_iter().flat_map(|it| managed_files(manifest, it));
    files
        .filter_map(|file| Some(format!("{}: {}", file.key, file.content().err()?)))
        .collect()
}

#[cfg(test)]
mod tests;
