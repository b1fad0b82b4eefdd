//! An API server for tests, which records the writes that it gets.

use axum::{Json, Router};
use http::{Method, StatusCode, Uri};
use kube::Client;
use serde_json::Value;
use std::sync::mpsc;

/// `respond` gets the method and the URL. If it returns a number, the server responds with that error status.
pub(crate) async fn serve(
    respond: impl Fn(&str) -> Value + Clone + Send + Sync + 'static,
) -> (Client, mpsc::Receiver<(String, Value)>) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let (sender, writes) = mpsc::channel();
    let handle = move |method: Method, uri: Uri, body: String| async move {
        if let Ok(body) = serde_json::from_str(&body) {
            sender.send((uri.to_string(), body)).unwrap();
        }
        let response = respond(&format!("{method} {uri}"));
        let status = StatusCode::from_u16(response.as_u64().unwrap_or(200) as u16);
        (status.unwrap(), Json(response))
    };
    tokio::spawn(axum::serve(listener, Router::new().fallback(handle)).into_future());
    let _ = rustls::crypto::ring::default_provider().install_default();
    let mut config = kube::Config::new(url.parse().unwrap());
    config.default_retry = false;
    (Client::try_from(config).unwrap(), writes)
}
