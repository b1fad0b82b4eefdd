//! The login of `az login`: its subscription, and the tokens that the Azure CLI prints.
//!
//! No message quotes the output of the command. Source of its arguments: `AzureCliCredential` of azure-identity.

use crate::UserEnvironment;
use crate::http::{ExpiringToken, TokenSource};
use jiff::Timestamp;
use quorate_adapter_contract::{BoxFuture, Secret};
use quorate_model::call::{ApiError, ErrorClass};
use serde::Deserialize;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;
use tokio::time::timeout;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);
/// The minimum validity of a token. Used for CLI versions before 2.54, which print the expiry only in local time.
const MIN_VALIDITY_S: u64 = 300;

/// A subscription that the Azure CLI is logged in to.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Subscription {
    pub(super) id: String,
    #[serde(default)]
    pub(super) is_default: bool,
    /// The subscription's cloud, such as `AzureCloud`.
    #[serde(default)]
    pub(super) environment_name: String,
}

/// Returns the subscriptions of the Azure CLI. Reads the CLI's profile file instead of running `az account list`,
/// because a service reloads credentials every few seconds.
pub(super) fn subscriptions(user: &UserEnvironment) -> Vec<Subscription> {
    #[derive(Deserialize)]
    struct Profile {
        subscriptions: Vec<Subscription>,
    }
    let read = || {
        let dir = user.first_var(&["AZURE_CONFIG_DIR"]).map(PathBuf::from);
        let dir = dir.or_else(|| Some(user.home.as_ref()?.join(".azure")))?;
        let text = std::fs::read_to_string(dir.join("azureProfile.json")).ok()?;
        serde_json::from_str::<Profile>(text.trim_start_matches('\u{feff}')).ok()
    };
    read().map_or_else(Vec::new, |it| it.subscriptions)
}

/// Runs `az account get-access-token`.
pub(super) struct CliLogin {
    pub(super) subscription: String,
    /// The URL of the API that the tokens are for.
    pub(super) resource: String,
    /// The user's PATH.
    pub(super) path: String,
}

impl CliLogin {
    async fn fetch_token(&self) -> Result<ExpiringToken, ApiError> {
        #[derive(Deserialize)]
        struct TokenOutput {
            #[serde(rename = "accessToken")]
            token: String,
            expires_on: Option<i64>,
        }
        let error = |class, why: &str| ApiError::new(class, format!("the Azure CLI {why}"));
        let mut command = Command::new("az");
        command.args(["account", "get-access-token", "--output", "json"]);
        command.args([
            "--resource",
            &self.resource,
            "--subscription",
            &self.subscription,
        ]);
        command
            .env("PATH", &self.path)
            .stdin(Stdio::null())
            .kill_on_drop(true);
        let output = timeout(COMMAND_TIMEOUT, command.output()).await;
        let output =
            output.map_err(|_| error(ErrorClass::Retryable, "does not print a token in time"))?;
        let output =
            output.map_err(|why| error(ErrorClass::Auth, &format!("cannot start: {why}")))?;
        if !output.status.success() {
            let stderr = String::from_utf8_lossy(&output.stderr);
            return Err(
                if stderr.contains("az login") || stderr.contains("AADSTS") {
                    error(ErrorClass::Auth, "has no valid login: run `az login`")
                } else {
                    error(
                        ErrorClass::Retryable,
                        "fails: run `az account get-access-token` to see why",
                    )
                },
            );
        }
        let parsed = serde_json::from_slice::<TokenOutput>(&output.stdout);
        let parsed = parsed.map_err(|_| error(ErrorClass::Invalid, "prints no token"))?;
        let seconds_until =
            |expiry: i64| u64::try_from(expiry - Timestamp::now().as_second()).unwrap_or(0);
        Ok(ExpiringToken {
            token: Secret::new(parsed.token),
            valid_for: Duration::from_secs(parsed.expires_on.map_or(MIN_VALIDITY_S, seconds_until)),
        })
    }
}

impl TokenSource for CliLogin {
    fn fetch(&self) -> BoxFuture<'_, Result<ExpiringToken, ApiError>> {
        Box::pin(self.fetch_token())
    }

    fn secrets(&self) -> Vec<Secret> {
        Vec::new()
    }
}
