//! The fake API server's `exec` in pods, over WebSocket with the protocol `v4.channel.k8s.io`.

use super::list::parameter;
use super::{FakeObjects, status};
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::{IntoResponse as _, Response};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt as _;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};

const STDOUT: u8 = 1;
const STDERR: u8 = 2;
const STATUS: u8 = 3;

/// The result of a command.
#[derive(Clone)]
pub enum FakeProgram {
    /// The command succeeds with this output.
    Prints(String),
    /// The command fails with this text on standard error.
    Fails(&'static str),
    /// The connection closes after this output.
    BreaksAfter(String),
}

pub(super) fn exec(store: &mut FakeObjects, mut request: Parts) -> Response {
    let pod = request.uri.path().trim_end_matches("/exec");
    if !store.objects.contains_key(pod) {
        return status(404, "NotFound", pod);
    }
    let mut words = parameter(request.uri.query().unwrap_or_default(), "command");
    let program = match words[0].as_str() {
        "python3" => Some(ask_ceph(store, &words)),
        _ => {
            words.retain(|word| !word.starts_with("--"));
            store.commands.push(words.join(" "));
            store.programs.get(&words.join(" ")).cloned()
        }
    };
    let success = (STATUS, json!({"status": "Success"}).to_string());
    let failure = json!({
        "status": "Failure", "reason": "NonZeroExitCode",
        "message": "command terminated with non-zero exit code: exit status 1",
    });
    let messages = match program {
        None => vec![success],
        Some(FakeProgram::Prints(text)) => vec![(STDOUT, text), success],
        Some(FakeProgram::Fails(text)) => {
            vec![(STDERR, format!("{text}\n")), (STATUS, failure.to_string())]
        }
        Some(FakeProgram::BreaksAfter(text)) => vec![(STDOUT, text)],
    };
    let upgrade = request.extensions.remove::<OnUpgrade>().unwrap();
    tokio::spawn(async move {
        let mut bytes = Vec::new();
        for (channel, text) in messages {
            let payload = [&[channel], text.as_bytes()].concat();
            let frame = Frame::message(payload, OpCode::Data(Data::Binary), true);
            frame.format(&mut bytes).unwrap();
        }
        // The client disconnects early if another of its commands has failed.
        if let Ok(stream) = upgrade.await {
            let mut stream = TokioIo::new(stream);
            drop(stream.write_all(&bytes).await);
            drop(stream.shutdown().await);
        }
    });
    let accept = derive_accept_key(request.headers["sec-websocket-key"].as_bytes());
    let headers = [
        ("connection", "Upgrade"),
        ("upgrade", "websocket"),
        ("sec-websocket-accept", &accept),
        ("sec-websocket-protocol", "v4.channel.k8s.io"),
    ];
    (StatusCode::SWITCHING_PROTOCOLS, headers).into_response()
}

/// Emulates `ask_ceph.py`, using the configured results of the equivalent `ceph` commands.
fn ask_ceph(store: &FakeObjects, words: &[String]) -> FakeProgram {
    if let Some(program) = store.programs.get("python3") {
        return program.clone();
    }
    let response = |command: Value| {
        let ids = command["ids"].as_array().into_iter().flatten();
        let words = std::iter::once(&command["prefix"]).chain(ids);
        let words: Vec<_> = words.filter_map(Value::as_str).collect();
        let (code, output, message) = match store.programs.get(&format!("ceph {}", words.join(" ")))
        {
            Some(FakeProgram::Prints(text)) => (0, text.as_str(), ""),
            Some(FakeProgram::Fails(text)) => (-16, "", *text),
            Some(FakeProgram::BreaksAfter(_)) | None => (0, "", ""),
        };
        format!(
            "{}\n",
            json!({"code": code, "output": output, "message": message})
        )
    };
    let commands = words.iter().filter(|word| word.starts_with('{'));
    let commands = commands.map(|text| serde_json::from_str(text).unwrap());
    FakeProgram::Prints(commands.map(response).collect())
}
