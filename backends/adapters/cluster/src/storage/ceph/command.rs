//! Reaches Ceph from the pod of Rook's operator, which has the administrator's key.
//!
//! Changes are made by the program `ceph`. It needs half a second of a processor to start, which is too
//! much for several in each observation. So questions are asked together, through the library beneath it.

use super::rook::Rook;
use crate::api::{ExecTarget, exec};
use crate::storage::requests::ApiRequests;
use quorate_model::call::{ApiError, ErrorClass};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

const ASK: &str = include_str!("../../../scripts/ask_ceph.py");
/// How long a program looks for a quorum of monitors, in seconds.
const CONNECT_TIMEOUT: u64 = 5;

/// The access to one cluster. All its errors are `Busy`: they say nothing about the route to the API
/// server, and every command here can be repeated.
pub(super) struct CephCommand<'a> {
    requests: &'a ApiRequests,
    operator: &'a ExecTarget,
    config: String,
}

/// A command that changes nothing.
pub(super) struct Question {
    /// `mon` or `mgr`.
    daemon: &'static str,
    command: Value,
}

/// The answer to a [`Question`].
#[derive(Deserialize)]
pub(super) struct CephResponse {
    /// The words of the command.
    #[serde(skip)]
    prefix: String,
    code: i32,
    output: String,
    message: String,
}

impl Question {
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

    /// Only without a format does Ceph say why not.
    pub(super) fn safe_to_destroy<'i>(osds: impl Iterator<Item = &'i i64>) -> Self {
        let ids: Vec<_> = osds.map(i64::to_string).collect();
        Self {
            daemon: "mgr",
            command: json!({"prefix": "osd safe-to-destroy", "ids": ids}),
        }
    }
}

impl CephResponse {
    /// Why Ceph says no, if it does.
    pub(super) fn refusal(&self) -> Option<String> {
        let why = match self.message.trim() {
            // The code is an error number of Linux, which has another meaning on other systems.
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
        // Ceph 18 prints numbers that JSON does not have, as in the score of a pool whose OSD is out.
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
            config: format!("/var/lib/rook/{0}/{0}.config", rook.namespace),
        })
    }

    /// One answer for each question, in their order.
    pub(super) async fn ask(&self, questions: &[Question]) -> Result<Vec<CephResponse>, ApiError> {
        let mut command = ["python3", "-c", ASK, &self.config]
            .map(str::to_owned)
            .to_vec();
        command.extend([CONNECT_TIMEOUT, self.answer_timeout()].map(|it| it.to_string()));
        for question in questions {
            command.extend([question.daemon.to_owned(), question.command.to_string()]);
        }
        let failed = |why: &str| busy(format!("Ceph does not respond: {why}"));
        let output = self
            .exec(command)
            .await
            .map_err(|why| failed(&why.detail))?;
        let mut responses =
            serde_json::Deserializer::from_slice(&output).into_iter::<CephResponse>();
        let answer = |question: &Question| match responses.next() {
            Some(Ok(answer)) => {
                let prefix = question.command["prefix"].as_str().unwrap_or_default();
                let prefix = prefix.to_owned();
                Ok(CephResponse { prefix, ..answer })
            }
            Some(Err(_)) | None => Err(failed("its output is incomplete")),
        };
        questions.iter().map(answer).collect()
    }

    /// Runs `ceph` with these words.
    pub(super) async fn run(&self, words: &[&str]) -> Result<(), ApiError> {
        let mut command = vec!["ceph".to_owned()];
        command.extend(words.iter().map(|word| (*word).to_owned()));
        command.extend([
            format!("--conf={}", self.config),
            format!("--connect-timeout={CONNECT_TIMEOUT}"),
            format!("--rados-mon-op-timeout={}", self.answer_timeout()),
        ]);
        let output = self.exec(command).await.map(drop);
        output.map_err(|why| busy(format!("`ceph {}`: {}", words.join(" "), why.detail)))
    }

    /// In seconds. Without a manager, a program would else wait for ever, and stay in the pod.
    fn answer_timeout(&self) -> u64 {
        self.requests.time_left().as_secs() + 1
    }

    /// What a program prints, or why it fails.
    async fn exec(&self, command: Vec<String>) -> Result<Vec<u8>, ApiError> {
        let output = Box::pin(exec(&self.requests.client, self.operator, command));
        let output = tokio::time::timeout(self.requests.time_left(), output).await;
        output.map_err(|_| busy("the command timed out".to_owned()))?
    }
}

fn busy(message: String) -> ApiError {
    ApiError::new(ErrorClass::Busy, message)
}
