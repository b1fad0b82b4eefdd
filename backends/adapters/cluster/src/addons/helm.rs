//! Runs the `helm` program.

use crate::access::LocalApi;
use quorate_kubernetes::HelmInput;
use quorate_manifest::manifest::Addon;
use quorate_model::call::{ApiError, ErrorClass};
use serde_json::Value;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;
use std::{fs, io};
use tempfile::TempDir;
use tokio::process::Command;

/// The timeout of a Helm command. Helm's own timeout applies to each hook, not to the whole command.
const HELM_TIMEOUT: Duration = Duration::from_secs(1800);
/// The first version with `--labels` and `--dry-run=server`.
const MIN_VERSION: [u32; 2] = [3, 13];

pub(super) fn invalid(message: String) -> ApiError {
    ApiError::new(ErrorClass::Invalid, message)
}

/// Checks that a suitable `helm` program is installed.
///
/// # Errors
/// `Invalid`: it is missing or too old.
pub async fn check_helm() -> Result<(), ApiError> {
    let version = output(Command::new("helm").args(["version", "--short"])).await?;
    let parts = version.trim_start_matches('v').split(['.', '+']);
    let numbers: Vec<u32> = parts.take(2).filter_map(|it| it.parse().ok()).collect();
    if numbers.len() == 2 && numbers[..] < MIN_VERSION[..] {
        Err(invalid(format!("Helm {} is too old", version.trim())))
    } else {
        Ok(())
    }
}

pub(super) async fn output(command: &mut Command) -> Result<String, ApiError> {
    output_within(HELM_TIMEOUT, command).await
}

async fn output_within(limit: Duration, command: &mut Command) -> Result<String, ApiError> {
    // Go programs unblock Ctrl-C and SIGHUP, so in the terminal's process group Helm would exit halfway through.
    command.process_group(0);
    let running = command.stdin(Stdio::null()).kill_on_drop(true).output();
    let result = tokio::time::timeout(limit, running).await;
    let result =
        result.map_err(|_| invalid(format!("Helm did not finish within {} s", limit.as_secs())))?;
    let output = result.map_err(|error| invalid(format!("`helm` cannot be run: {error}")))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    // Drop the warnings before the error, because they can quote the chart's values.
    let text = format!("\n{}", String::from_utf8_lossy(&output.stderr));
    let Some((_, why)) = text.split_once("\nError: ") else {
        return Err(invalid(format!("Helm ended with {}", output.status)));
    };
    let transient_errors = [
        "cluster unreachable",
        "failed calling webhook",
        "etcdserver: ",
        "https://127.0.0.1:",
    ];
    let class = if transient_errors.iter().any(|it| why.contains(it)) {
        ErrorClass::Retryable
    } else {
        ErrorClass::Invalid
    };
    Err(ApiError::new(class, format!("Helm: {why}")))
}

/// A release that is prepared for Helm in a private directory.
pub(super) struct HelmRelease {
    pub(super) program: PathBuf,
    pub(super) addon: Addon,
    arguments: Vec<String>,
    directory: TempDir,
    api: LocalApi,
}

impl HelmRelease {
    pub(super) fn prepare(addon: &Addon, input: HelmInput<'_>, api: LocalApi) -> io::Result<Self> {
        let private = fs::Permissions::from_mode(0o700);
        let directory = tempfile::Builder::new().permissions(private).tempdir()?;
        fs::write(directory.path().join(".kubeconfig"), &api.kubeconfig)?;
        for (name, bytes) in input.files {
            let path = directory.path().join(name);
            fs::create_dir_all(path.parent().unwrap_or(&path))?;
            fs::write(path, bytes)?;
        }
        Ok(Self {
            program: "helm".into(),
            addon: addon.clone(),
            arguments: input.arguments,
            directory,
            api,
        })
    }

    /// Runs `helm install` or `helm upgrade` with additional flags, and returns the release.
    pub(super) async fn release(&self, installs: bool, flags: &[&str]) -> Result<Value, ApiError> {
        // After a failed installation, `upgrade --install` would skip the install hooks. `--replace` reuses the name,
        // and adopts the objects of the earlier attempt.
        let command = if installs {
            ["install", "--replace", "--output=json"]
        } else {
            ["upgrade", "--reset-values", "--output=json"]
        };
        let text = self.run(&[&command, flags].concat()).await?;
        let line = text.lines().rfind(|line| line.starts_with('{'));
        let release = line.and_then(|line| serde_json::from_str::<Value>(line).ok());
        let release = release.filter(|it| it["name"] == self.addon.name);
        release.ok_or_else(|| invalid("Helm did not print the release".to_owned()))
    }

    /// The timeout of each hook.
    pub(super) fn hook_timeout(&self) -> Duration {
        Duration::from_secs(self.addon.timeout.map_or(300, |it| it.0.as_secs()))
    }

    /// Runs a Helm command for this chart and its values.
    pub(super) async fn run(&self, command: &[&str]) -> Result<String, ApiError> {
        let mut helm = Command::new(&self.program);
        // These variables would override the kubeconfig, and could select another cluster.
        for (name, _) in std::env::vars_os() {
            if name.as_encoded_bytes().starts_with(b"HELM_KUBE") {
                helm.env_remove(name);
            }
        }
        helm.current_dir(self.directory.path())
            .env("KUBECONFIG", self.directory.path().join(".kubeconfig"))
            .env("KUBECACHEDIR", self.directory.path().join(".cache"))
            .env(LocalApi::ENV_VAR, self.api.credential.as_str())
            .env("HELM_DRIVER", "secret")
            .env_remove("HELM_DEBUG")
            .args(command)
            .arg(format!("--timeout={}s", self.hook_timeout().as_secs()))
            .args(&self.arguments);
        output_within(HELM_TIMEOUT.max(self.hook_timeout() * 2), &mut helm).await
    }
}
