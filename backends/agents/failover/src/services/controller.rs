//! The part that runs on a control plane node: reads Services, publishes the table, and writes their status.

use super::claims::{PortAssignment, assign_ports};
use super::{EntryPoint, INTERVAL, ServiceReport, ServiceTable, query_all};
use crate::api;
use crate::system::{ErrorLog, StoredConfig};
use http::Method;
use k8s_openapi::api::core::v1::{Node, Service};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::{Client, Resource as _, ResourceExt as _};
use quorate_model::resource::ServiceBalancer;
use serde_json::json;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};
use tokio::sync::watch;

const EXCLUDE_LABEL: &str = "node.kubernetes.io/exclude-from-external-load-balancers";

/// The URL of all Services. It bypasses the API server's cache, so that a control plane node that is cut off has no
/// table rather than an outdated one.
const SERVICES: &str = "/api/v1/services";
const BY_TYPE: &str = "?fieldSelector=spec.type%3DLoadBalancer";

const SESSION_TTL: Duration = Duration::from_secs(20);

/// The client and the node list, which are too expensive to renew in each round.
struct Session {
    client: Client,
    nodes: BTreeMap<Ipv4Addr, bool>,
    created: Instant,
}

pub(super) async fn run_loop(
    config: &watch::Receiver<StoredConfig>,
    report: &watch::Sender<ServiceReport>,
) -> Infallible {
    let (own_ip, mut session) = (config.borrow().settings.address, None);
    let (mut read_errors, mut write_errors) = (ErrorLog::default(), ErrorLog::default());
    loop {
        let balancers = config.borrow().duties.balancers.clone();
        let read = if balancers.is_empty() {
            None
        } else {
            read_errors.check("read Services", read(own_ip, session.take()).await)
        };
        if let Some((active_session, services)) = read {
            let written = reconcile(&active_session, &services, &balancers, own_ip, report).await;
            write_errors.check("write the status of a Service", written);
            session = Some(active_session);
        } else {
            report.send_modify(|it| it.table = None);
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

async fn read(own_ip: Ipv4Addr, session: Option<Session>) -> io::Result<(Session, Vec<Service>)> {
    let session = match session.filter(|it| it.created.elapsed() < SESSION_TTL) {
        Some(session) => session,
        None => {
            let client = api::connect(own_ip).await?;
            let nodes: Vec<Node> = api::list_cached(&client, "/api/v1/nodes").await?;
            let node = |it: &Node| {
                Some((
                    api::mesh_node(it)?.1,
                    !it.labels().contains_key(EXCLUDE_LABEL),
                ))
            };
            Session {
                client,
                nodes: nodes.iter().filter_map(node).collect(),
                created: Instant::now(),
            }
        }
    };
    let services = load_balancers(&session.client).await?;
    Ok((session, services))
}

/// Lists the Services of type LoadBalancer. API servers before 1.31 cannot select by type, so all Services are listed.
async fn load_balancers(client: &Client) -> io::Result<Vec<Service>> {
    let mut services: Vec<Service> = match api::list(client, &format!("{SERVICES}{BY_TYPE}")).await
    {
        Err(error) if api::status_code(&error) == Some(400) => api::list(client, SERVICES).await?,
        selected => selected?,
    };
    services.retain(|it| {
        it.spec
            .iter()
            .any(|spec| spec.type_.as_deref() == Some("LoadBalancer"))
    });
    Ok(services)
}

async fn reconcile(
    session: &Session,
    services: &[Service],
    balancers: &[ServiceBalancer],
    own_ip: Ipv4Addr,
    report: &watch::Sender<ServiceReport>,
) -> io::Result<()> {
    let assignments = assign_ports(services, balancers);
    let table = ServiceTable {
        ports: assignments.iter().flat_map(|it| it.ports.clone()).collect(),
        nodes: session.nodes.clone(),
    };
    report.send_modify(|it| it.table = Some(table));
    let machines: Vec<_> = balancers
        .iter()
        .flat_map(|it| it.machines.clone())
        .collect();
    let reports = query_all(&machines, own_ip, report).await.into_iter();
    let entries = reports
        .filter_map(|(at, it)| Some((at, it.entry?)))
        .collect();
    let mut result = Ok(());
    for assignment in &assignments {
        result = result.and(write_status(&session.client, assignment, &entries).await);
    }
    result
}

async fn write_status(
    client: &Client,
    assignment: &PortAssignment<'_>,
    entries: &BTreeMap<Ipv4Addr, EntryPoint>,
) -> io::Result<()> {
    let (service, now) = (assignment.service, Time(jiff::Timestamp::now()));
    let Some(patch) = assignment.status_patch(entries, now.clone()) else {
        return Ok(());
    };
    let namespace = format!(
        "/api/v1/namespaces/{}",
        service.namespace().unwrap_or_default()
    );
    let path = format!("{namespace}/services/{}/status", service.name_any());
    // Also create an Event, because `kubectl describe` does not show the conditions of a Service.
    if api::send(client, Method::PATCH, &path, &patch).await? && !assignment.refusals.is_empty() {
        let event = json!({
            "metadata": {"generateName": "quorate-"}, "involvedObject": service.object_ref(&()),
            "type": "Warning", "reason": "PortsRefused", "message": assignment.refusals.join("; "),
            "source": {"component": "quorate"}, "firstTimestamp": now, "lastTimestamp": now,
        });
        api::send(client, Method::POST, &format!("{namespace}/events"), &event).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake_api;

    /// An API server that responds to a field selector with this error, and to any other request with two Services.
    async fn refusing_selectors(code: u16) -> Client {
        let respond = move |request: &str| {
            let service = |kind| json!({"metadata": {"name": kind}, "spec": {"type": kind}});
            if request.contains("fieldSelector") {
                json!(code)
            } else {
                json!({"items": [service("NodePort"), service("LoadBalancer")]})
            }
        };
        fake_api::serve(respond).await.0
    }

    #[tokio::test]
    async fn all_services_are_listed_only_if_the_api_server_does_not_know_the_selector() {
        let found = load_balancers(&refusing_selectors(400).await)
            .await
            .unwrap();
        let names: Vec<_> = found.iter().map(|it| it.name_any()).collect();
        assert_eq!(names, ["LoadBalancer"]);
        assert!(
            load_balancers(&refusing_selectors(500).await)
                .await
                .is_err()
        );
    }
}
