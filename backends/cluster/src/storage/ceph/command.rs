//! Runs `ceph` in the pod of Rook's operator, which has the administrator's key.

use super::rook::Rook;
use crate::api::{Container, ExecOutput, exec};
use crate::storage::requests::Requests;
use quorate_engine::seam::{ApiError, ErrorClass};
use serde::de::DeserializeOwned;

/// How long `ceph` looks for a quorum of monitors, in seconds.
const CONNECT_TIMEOUT: u64 = 5;

/// The program `ceph` for one cluster. All its errors are `Busy`: they say nothing about the route to
/// the API server, and every command here can be repeated.
pub(super) struct CephCommand<'a> {
    requests: &'a Requests,
    operator: &'a Container,
    namespace: &'a str,
}

impl<'a> CephCommand<'a> {
    pub(super) fn new(requests: &'a Requests, rook: &'a Rook) -> Result<Self, ApiError> {
        let missing = || ApiError::new(ErrorClass::Busy, "Rook's operator does not run");
        Ok(Self {
            requests,
            operator: rook.operator.as_ref().ok_or_else(missing)?,
            namespace: &rook.namespace,
        })
    }

    /// The answer of a command that reads.
    pub(super) async fn read<T: DeserializeOwned>(&self, words: &[&str]) -> Result<T, ApiError> {
        let output = self.exec(words, "json").await?;
        if let Some(why) = output.failure {
            return Err(failed(words, &why));
        }
        serde_json::from_str(&valid_json(&output.stdout))
            .map_err(|error| failed(words, &format!("an answer of unknown form: {error}")))
    }

    /// Runs a command that changes something.
    pub(super) async fn run(&self, words: &[&str]) -> Result<(), ApiError> {
        match self.refusal(words).await? {
            Some(why) => Err(ApiError::new(ErrorClass::Busy, why)),
            None => Ok(()),
        }
    }

    /// Why Ceph refuses a command, if it does.
    pub(super) async fn refusal(&self, words: &[&str]) -> Result<Option<String>, ApiError> {
        let output = self.exec(words, "plain").await?;
        Ok(output.failure.map(|why| failed(words, &why).detail))
    }

    async fn exec(&self, words: &[&str], format: &str) -> Result<ExecOutput, ApiError> {
        let (namespace, limit) = (self.namespace, self.requests.time_left());
        let mut command = vec!["ceph".to_owned()];
        command.extend(words.iter().map(|word| (*word).to_owned()));
        command.extend([
            format!("--format={format}"),
            format!("--conf=/var/lib/rook/{namespace}/{namespace}.config"),
            format!("--connect-timeout={CONNECT_TIMEOUT}"),
            // Without a manager the program would wait for ever, and stay in the pod.
            format!("--rados-mon-op-timeout={}", limit.as_secs() + 1),
        ]);
        let output = exec(&self.requests.client, self.operator, command);
        match tokio::time::timeout(limit, Box::pin(output)).await {
            Ok(output) => output.map_err(|error| failed(words, &error.detail)),
            Err(_) => Err(failed(words, "no answer in time")),
        }
    }
}

/// Ceph 18 prints numbers that JSON does not have, as in the score of a pool whose OSD is out.
fn valid_json(answer: &[u8]) -> String {
    let text = String::from_utf8_lossy(answer).into_owned();
    let numbers = ["\":inf", "\":-inf", "\":nan", "\":-nan"].into_iter();
    numbers.fold(text, |text, number| text.replace(number, "\":null"))
}

fn failed(words: &[&str], why: &str) -> ApiError {
    let message = format!("`ceph {}`: {why}", words.join(" "));
    ApiError::new(ErrorClass::Busy, message)
}
