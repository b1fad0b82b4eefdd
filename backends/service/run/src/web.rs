//! Serves `/metrics`, `/healthz` and `/readyz` for the service.

use crate::metrics::ServiceMetrics;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use axum::routing::get;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::TcpListener;

/// The text format that Prometheus reads.
const OPENMETRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// Serves in the background until the process exits. Returns the bound address.
pub(crate) async fn serve(
    address: SocketAddr,
    metrics: Arc<ServiceMetrics>,
) -> std::io::Result<SocketAddr> {
    let listener = TcpListener::bind(address).await?;
    let address = listener.local_addr()?;
    let routes = Router::new()
        .route("/metrics", get(render_metrics))
        .route("/healthz", get(health))
        .route("/readyz", get(readiness))
        .with_state(metrics);
    tokio::spawn(async move { axum::serve(listener, routes).await });
    Ok(address)
}

async fn render_metrics(State(metrics): State<Arc<ServiceMetrics>>) -> impl IntoResponse {
    ([(CONTENT_TYPE, OPENMETRICS)], metrics.render())
}

async fn health(State(metrics): State<Arc<ServiceMetrics>>) -> impl IntoResponse {
    match metrics.health_problem() {
        None => (StatusCode::OK, "ok\n".to_owned()),
        Some(why) => (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")),
    }
}

async fn readiness(State(metrics): State<Arc<ServiceMetrics>>) -> impl IntoResponse {
    if metrics.is_converged() {
        (StatusCode::OK, "the cluster matches the manifest\n")
    } else {
        (
            StatusCode::SERVICE_UNAVAILABLE,
            "the cluster does not match the manifest\n",
        )
    }
}
