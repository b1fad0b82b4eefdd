//! Redacts the content of local files and logins from a machine's output when its settings fail to apply.

use super::HostSettingsSource;
use super::files::managed_files;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use quorate_manifest::redaction::{REMOVED, redact};
use quorate_model::call::ApiError;
use quorate_model::resource::ResourceId;

impl HostSettingsSource {
    /// Redacts an error message, because a program that rejects a file usually quotes one of its lines.
    pub(crate) fn redacted(&self, machine: &ResourceId, mut error: ApiError) -> ApiError {
        let files = self
            .pool(machine)
            .into_iter()
            .flat_map(|pool| managed_files(&self.manifest, pool));
        let mut secrets = Vec::new();
        for content in files
            .filter(|it| !it.is_inline())
            .flat_map(|it| it.content())
        {
            secrets.extend(String::from_utf8_lossy(&content).lines().map(str::to_owned));
            let login = BASE64_STANDARD.decode(&content).unwrap_or_default();
            secrets.extend(
                String::from_utf8_lossy(&login)
                    .split_once(':')
                    .map(|it| it.1.to_owned()),
            );
        }
        error.detail = redact(&error.detail, secrets, REMOVED);
        error
    }
}
