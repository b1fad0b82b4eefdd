//! Commands in pods of the fake API server, over WebSocket with the protocol `v4.channel.k8s.io`.

use super::api::{FakeObjects, status};
use super::list::parameter;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::{IntoResponse as _, Response};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use serde_json::json;
use tokio::io::AsyncWriteExt as _;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};

const STDOUT: u8 = 1;
const STDERR: u8 = 2;
const STATUS: u8 = 3;

/// What a command does.
#[derive(Clone)]
pub(crate) enum FakeProgram {
    /// It succeeds with this output.
    Prints(String),
    /// It fails with this on standard error.
    Fails(&'static str),
    /// The connection ends after this output.
    BreaksAfter(String),
}

pub(super) fn exec(store: &mut FakeObjects, mut request: Parts) -> Response {
    let pod = request.uri.path().trim_end_matches("/exec");
    if !store.objects.contains_key(pod) {
        return status(404, "NotFound", pod);
    }
    let mut words = parameter(request.uri.query().unwrap_or_default(), "command");
    words.retain(|word| !word.starts_with("--"));
    let command = words.join(" ");
    let program = store.programs.get(&command).cloned();
    store.ran.push(command);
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
        // The client leaves early if another of its commands has failed.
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
