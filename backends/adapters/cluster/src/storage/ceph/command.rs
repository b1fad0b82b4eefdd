//! Reaches Ceph from the pod of Rook's operator, which has the administrator's key.
//!
//! Changes use the `ceph` program. It needs half a second of CPU time to start, which is too slow to run several times
//! in each observation. So queries are sent in one batch, through Ceph's Python library.

use super::rook::Rook;
use crate::api::{ExecTarget, exec};
use crate::storage::requests::ApiRequests;
use quorate_model::call::{ApiError, ErrorClass};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

const QUERY_SCRIPT: &str = include_str!("../../../scripts/ask_ceph.py");
/// How long a program waits for a quorum of monitors, in seconds.
const CONNECT_TIMEOUT: u64 = 5;

/// Runs commands in one Ceph cluster. All errors are `Busy`: they say nothing about the route to the API server, and
/// every command here is safe to retry.
pub(super) struct CephCommand<'a> {
    requests: &'a ApiRequests,
    operator: &'a ExecTarget,
    config_path: String,
}

/// A read-only command.
pub(super) struct CephQuery {
    /// `mon` or `mgr`.
    daemon: &'static str,
    command: Value,
}

/// The response to a [`CephQuery`].
#[derive(Deserialize)]
pub(super) struct CephResponse {
    /// The command's name, such as `osd dump`.
    #[serde(skip)]
    prefix: String,
    code: i32,
    output: String,
    message: String,
}

impl CephQuery {
    pub(super) fn to_monitor(prefix: &str) -> Self {
        Self {
            daemon: "mon",
            command: json!({"prefix": prefix, "format": "json"}),
        }
    }

    pub(super) fn placement_groups() -> Self {
        Self {
            daemon: "mgr",
            ..Self::to_monitor("pg ls")
        }
    }

    /// Sets no output format, because Ceph gives the reason for a refusal only in plain text.
    pub(super) fn safe_to_destroy<'i>(osds: impl Iterator<Item = &'i i64>) -> Self {
        let ids: Vec<_> = osds.map(i64::to_string).collect();
        Self {
            daemon: "mgr",
            command: json!({"prefix": "osd safe-to-destroy", "ids": ids}),
        }
    }
}

impl CephResponse {
    /// Returns the reason if Ceph has refused the command.
    pub(super) fn refusal(&self) -> Option<String> {
        let why = match self.message.trim() {
            // The code is a Linux error number, which has a different meaning on other systems.
            "" if cfg!(not(target_os = "linux")) => {
                &format!("Linux error {}", self.code.saturating_abs())
            }
            "" => &std::io::Error::from_raw_os_error(self.code.saturating_abs()).to_string(),
            message => message,
        };
        (self.code != 0).then(|| format!("`ceph {}`: {why}", self.prefix))
    }

    pub(super) fn parse<T: DeserializeOwned>(&self) -> Result<T, ApiError> {
        if let Some(why) = self.refusal() {
            return Err(busy(why));
        }
        // Ceph 18 prints numbers that are invalid in JSON, for example in the score of a pool whose OSD is out.
        let numbers = ["\":inf", "\":-inf", "\":nan", "\":-nan"].into_iter();
        let text = numbers.fold(self.output.clone(), |text, it| text.replace(it, "\":null"));
        serde_json::from_str(&text).map_err(|error| {
            let prefix = &self.prefix;
            busy(format!(
                "the output of `ceph {prefix}` has an unknown format: {error}"
            ))
        })
    }
}

impl<'a> CephCommand<'a> {
    pub(super) fn new(requests: &'a ApiRequests, rook: &'a Rook) -> Result<Self, ApiError> {
        let missing = || busy("the Rook operator is not running".to_owned());
        Ok(Self {
            requests,
            operator: rook.operator.as_ref().ok_or_else(missing)?,
            config_path: format!("/var/lib/rook/{0}/{0}.config", rook.namespace),
        })
    }

    /// Returns one response for each query, in the same order.
    pub(super) async fn query_all(
        &self,
        queries: &[CephQuery],
    ) -> Result<Vec<CephResponse>, ApiError> {
        let mut command = ["python3", "-c", QUERY_SCRIPT, &self.config_path]
            .map(str::to_owned)
            .to_vec();
        command.extend([CONNECT_TIMEOUT, self.response_timeout()].map(|it| it.to_string()));
        for query in queries {
            command.extend([query.daemon.to_owned(), query.command.to_string()]);
        }
        let failed = |why: &str| busy(format!("Ceph does not respond: {why}"));
        let output = self
            .exec(command)
            .await
            .map_err(|why| failed(&why.detail))?;
        let mut responses =
            serde_json::Deserializer::from_slice(&output).into_iter::<CephResponse>();
        let response = |query: &CephQuery| match responses.next() {
            Some(Ok(response)) => {
                let prefix = query.command["prefix"].as_str().unwrap_or_default();
                let prefix = prefix.to_owned();
                Ok(CephResponse { prefix, ..response })
            }
            Some(Err(_)) | None => Err(failed("its output is incomplete")),
        };
        queries.iter().map(response).collect()
    }

    /// Runs `ceph` with these arguments.
    pub(super) async fn run(&self, arguments: &[&str]) -> Result<(), ApiError> {
        let mut command = vec!["ceph".to_owned()];
        command.extend(arguments.iter().map(|word| (*word).to_owned()));
        command.extend([
            format!("--conf={}", self.config_path),
            format!("--connect-timeout={CONNECT_TIMEOUT}"),
            format!("--rados-mon-op-timeout={}", self.response_timeout()),
        ]);
        let output = self.exec(command).await.map(drop);
        output.map_err(|why| busy(format!("`ceph {}`: {}", arguments.join(" "), why.detail)))
    }

    /// The timeout for Ceph's response, in seconds. Without a timeout, a command would wait forever for a missing
    /// manager, and keep running in the pod.
    fn response_timeout(&self) -> u64 {
        self.requests.time_left().as_secs() + 1
    }

    /// Runs a program in the operator's pod, and returns its output.
    async fn exec(&self, command: Vec<String>) -> Result<Vec<u8>, ApiError> {
        let output = Box::pin(exec(&self.requests.client, self.operator, command));
        let output = tokio::time::timeout(self.requests.time_left(), output).await;
        output.map_err(|_| busy("the command timed out".to_owned()))?
    }
}

fn busy(message: String) -> ApiError {
    ApiError::new(ErrorClass::Busy, message)
}
