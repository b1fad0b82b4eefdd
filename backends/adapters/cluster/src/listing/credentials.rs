//! Turns a token file or a credential plugin into a token or a certificate.
//!
//! The client library would run a plugin three times, hide its messages, and send a token with its trailing newline.

use super::error::ListingError;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kube::config::{AuthInfo, ExecConfig, ExecInteractiveMode};
use serde::Deserialize;
use serde_json::json;
use std::io::{ErrorKind, IsTerminal as _};
use std::process::Stdio;
use tokio::process::Command;

#[derive(Deserialize)]
struct ExecCredential {
    status: ExecCredentialStatus,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ExecCredentialStatus {
    token: Option<String>,
    client_certificate_data: Option<String>,
    client_key_data: Option<String>,
}

pub(super) async fn resolve(user: &mut AuthInfo) -> Result<(), ListingError> {
    if let Some(file) = user.token_file.take().filter(|_| user.token.is_none()) {
        let token = tokio::fs::read_to_string(&file).await.map_err(|error| {
            ListingError::Failed(format!("the token file {file} cannot be read: {error}"))
        })?;
        user.token = Some(token.trim().to_owned().into());
    }
    if let Some(plugin) = user.exec.take().filter(|_| user.token.is_none()) {
        let status = run_plugin(&plugin).await?;
        user.token = status.token.filter(|it| !it.is_empty()).map(Into::into);
        if let Some((certificate, key)) = status.client_certificate_data.zip(status.client_key_data)
            && !key.is_empty()
        {
            user.client_certificate_data = Some(STANDARD.encode(certificate + "\n"));
            user.client_key_data = Some(STANDARD.encode(key + "\n").into());
        }
    }
    Ok(())
}

async fn run_plugin(plugin: &ExecConfig) -> Result<ExecCredentialStatus, ListingError> {
    let name = plugin.command.as_deref().unwrap_or_default();
    let failed =
        |problem: String| ListingError::Failed(format!("the credential plugin `{name}` {problem}"));
    let output = async { command(name, plugin).spawn()?.wait_with_output().await };
    let output = output.await.map_err(|error| {
        failed(match (error.kind(), &plugin.install_hint) {
            (ErrorKind::NotFound, Some(hint)) => {
                let words: Vec<&str> = hint.split_whitespace().collect();
                format!("is not installed. {}", words.join(" "))
            }
            (ErrorKind::NotFound, None) => "is not installed".to_owned(),
            _ => format!("cannot be run: {error}"),
        })
    })?;
    if !output.status.success() {
        return Err(failed(format!("failed with {}", output.status)));
    }
    // The parser's message could quote a token.
    serde_saphyr::from_slice::<ExecCredential>(&output.stdout)
        .map(|it| it.status)
        .map_err(|_| failed("did not print an ExecCredential".to_owned()))
}

/// The plugin writes to the user's standard error, where it may ask for a login.
fn command(name: &str, plugin: &ExecConfig) -> Command {
    let is_interactive = plugin.interactive_mode != Some(ExecInteractiveMode::Never)
        && std::io::stdin().is_terminal();
    let mut request = json!({"apiVersion": plugin.api_version, "kind": "ExecCredential", "spec": {"interactive": is_interactive}});
    if let Some(cluster) = &plugin.cluster {
        request["spec"]["cluster"] = json!(cluster);
    }
    let variables = plugin.env.iter().flatten();
    let mut command = Command::new(name);
    command
        .args(plugin.args.iter().flatten())
        .envs(variables.filter_map(|it| it.get("name").zip(it.get("value"))))
        .env("KUBERNETES_EXEC_INFO", request.to_string())
        .stdout(Stdio::piped())
        .kill_on_drop(true);
    if !is_interactive {
        command.stdin(Stdio::null());
    }
    command
}
