//! The part that runs on a load balancer: joins its listeners with the table of Services, and applies the result.
//!
//! A port opens only if a listener defines it, whatever the table says. The last table is stored, so no port closes
//! while no control plane node responds, even after a reboot.

use super::{EntryPoint, INTERVAL, ServiceReport, ServiceTable, query_all};
use crate::system::{ErrorLog, StoredConfig, read, run};
use quorate_hosts::{ServiceOptions, services_script};
use quorate_model::resource::{ForwardedPort, ProxyBackend, ResourceId};
use std::convert::Infallible;
use std::path::Path;
use std::{fs, io};
use tokio::sync::watch;

const LISTENERS_FILE: &str = "/var/lib/quorate/balancer.json";
const TABLE_FILE: &str = "/var/lib/quorate/service-table.json";
const PUBLIC_ADDRESS_FILE: &str = "/var/lib/quorate/public";
const OWNER_FILE: &str = "/etc/quorate/owner";
/// This file exists while the HAProxy for Services runs.
const PID_FILE: &str = "/run/quorate-services.pid";

pub(super) type OpenPorts = Vec<(ForwardedPort, ServiceOptions)>;

pub(super) async fn run_loop(
    config: &watch::Receiver<StoredConfig>,
    report: &watch::Sender<ServiceReport>,
    udp: &watch::Sender<Option<OpenPorts>>,
) -> Infallible {
    let (own_ip, mut errors) = (config.borrow().settings.address, ErrorLog::default());
    let mut table: Option<ServiceTable> = read(TABLE_FILE, |it| serde_json::from_str(it).ok()).ok();
    let mut haproxy_ports = None;
    loop {
        let controllers = config.borrow().duties.controllers.clone();
        let reports = query_all(&controllers, own_ip, report).await;
        if let Some(new) = reports.into_values().find_map(|it| it.table)
            && !controllers.is_empty()
            && table.as_ref() != Some(&new)
        {
            errors.check("store the Services", store(&new));
            table = Some(new);
        }
        let entry = set_up(table.as_ref(), &mut haproxy_ports, udp).await;
        report.send_modify(|it| it.entry = errors.check("forward ports", entry).flatten());
        tokio::time::sleep(INTERVAL).await;
    }
}

fn store(table: &ServiceTable) -> io::Result<()> {
    let new = format!("{TABLE_FILE}.new");
    fs::write(&new, serde_json::to_vec(table)?)?;
    fs::rename(new, TABLE_FILE)
}

/// Applies the listeners to HAProxy and to the UDP rules. Returns `None` on a machine without listeners for Services.
async fn set_up(
    table: Option<&ServiceTable>,
    haproxy_ports: &mut Option<OpenPorts>,
    udp: &watch::Sender<Option<OpenPorts>>,
) -> io::Result<Option<EntryPoint>> {
    let read_line = |path| read(path, |text| Some(text.trim().to_owned()));
    let listeners: Vec<ForwardedPort> = if Path::new(LISTENERS_FILE).try_exists()? {
        read(LISTENERS_FILE, |text| serde_json::from_str(text).ok())?
    } else {
        Vec::new()
    };
    let has_services = listeners.iter().any(|listener| listener.service);
    let ports = listeners.into_iter().filter_map(|listener| {
        if listener.service {
            with_service(listener, table?)
        } else {
            Some((listener, ServiceOptions::default()))
        }
    });
    let (over_tcp, over_udp): (OpenPorts, OpenPorts) = ports.partition(|it| it.0.protocol.is_tcp());
    let open = over_tcp.iter().chain(&over_udp);
    let open = open
        .map(|(it, _)| ((it.port, it.protocol), it.target_port))
        .collect();
    udp.send_replace(Some(over_udp));
    let has_stopped = !over_tcp.is_empty() && !haproxy_runs();
    // Only a machine that has or had listeners for Services is touched: on any other, the agent's systemd unit does not
    // let it change HAProxy.
    let manages_haproxy = (has_services && table.is_some()) || (!has_services && haproxy_runs());
    if manages_haproxy && (has_stopped || haproxy_ports.as_ref() != Some(&over_tcp)) {
        run("sh", &services_script(&read_line(OWNER_FILE)?, &over_tcp)).await?;
        *haproxy_ports = Some(over_tcp);
    }
    has_services
        .then(|| read_line(PUBLIC_ADDRESS_FILE).map(|address| EntryPoint { address, open }))
        .transpose()
}

fn haproxy_runs() -> bool {
    let pid = read(PID_FILE, |text| text.trim().parse::<u32>().ok());
    pid.is_ok_and(|pid| Path::new(&format!("/proc/{pid}")).exists())
}

fn with_service(
    mut listener: ForwardedPort,
    table: &ServiceTable,
) -> Option<(ForwardedPort, ServiceOptions)> {
    let (balancer, _) = listener.listener.split_once('/')?;
    let mut ports = table.ports.iter();
    let service = ports
        .find(|it| it.balancer == balancer && it.port == (listener.port, listener.protocol))?;
    listener.target_port = service.node_port;
    listener.sticky |= service.sticky;
    listener.proxy_protocol = service.proxy_protocol.unwrap_or(listener.proxy_protocol);
    for (&address, is_included) in &table.nodes {
        if listener.backends.iter().any(|it| it.address == address) {
            listener.avoided.extend((!is_included).then_some(address));
        } else if service.options.health_port.is_some() && *is_included {
            // A worker is removed from the listener before it is drained, and until then it may have the Service's only
            // pods. So it is added back as an avoided backend, which HAProxy uses only as a last resort.
            let machine = ResourceId::new(format!("node/{address}"));
            listener.backends.push(ProxyBackend { machine, address });
            listener.avoided.push(address);
        }
    }
    Some((listener, service.options.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};

    #[test]
    fn a_worker_being_removed_is_the_last_resort_of_a_local_service() {
        let listener = |name| {
            let backends = [1, 2].map(
                |it| json!({"machine": format!("shop/w/{it}"), "address": format!("10.88.0.{it}")}),
            );
            from_value(json!({"role": name, "api": false, "port": 80, "target_port": 80, "backends": backends, "check": {}})).unwrap()
        };
        let table = from_value(json!({
            "nodes": {"10.88.0.1": true, "10.88.0.2": false, "10.88.0.3": true, "10.88.0.4": false},
            "ports": [{"balancer": "edge", "port": [80, "tcp"], "node_port": 30_080, "sticky": false,
                       "options": {"health_port": 31_000, "sources": ["192.0.2.0/24"]}}],
        }))
        .unwrap();
        assert_eq!(with_service(listener("other/web"), &table), None);
        let script = services_script("", &[with_service(listener("edge/web"), &table).unwrap()]);
        let servers = script.lines().filter(|it| it.contains(":30080 id "));
        assert_eq!(
            servers
                .map(|it| it.ends_with(" backup"))
                .collect::<Vec<_>>(),
            [false, true, true]
        );
        assert!(script.contains(" port 31000\n"));
        assert!(script.contains("{ src 192.0.2.0/24 }\n    tcp-request connection reject\n"));
    }
}
