//! Sets relays in WireGuard: the addresses of a machine move to the tunnel of its relay node.

use crate::system::{ErrorLog, INTERFACE, StoredConfig, list, replace_file, run};
use quorate_hosts::{AllowedAddresses, Relays, tunnel_address};
use std::convert::Infallible;
use std::io;
use std::path::Path;
use std::time::Duration;
use tokio::sync::watch;

/// The file that lists the active relays. It exists as long as the interface may differ from the stored mesh links.
/// Observations and `quorate status` read it.
const RELAYS_FILE: &str = "/run/quorate-failover/detours";

/// The table and protocol number that identify the agent's routes. The routes are in the table `local`, because the
/// stored mesh links define the routes in `main`.
const OWN_ROUTES: &str = "table local proto 113";

/// A restart of the mesh removes all relays, so they are set again at this interval.
const REAPPLY_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) async fn run_loop(mut desired: watch::Receiver<Relays>) -> Infallible {
    let mut errors = ErrorLog::default();
    loop {
        let relays = desired.borrow_and_update().clone();
        let result = if relays.is_empty() {
            undo().await
        } else {
            set(&relays).await
        };
        errors.check("configure the relays", result);
        let _ = tokio::time::timeout(REAPPLY_INTERVAL, desired.changed()).await;
    }
}

async fn set(relays: &Relays) -> io::Result<()> {
    let config = StoredConfig::read()?;
    let lines: String = relays
        .iter()
        .map(|(to, relay_node)| format!("{to} {relay_node}\n"))
        .collect();
    replace_file(RELAYS_FILE, &lines)?;
    let own_tunnel_ip = tunnel_address(config.settings.address);
    let mut routes = format!("route replace local {own_tunnel_ip} dev lo {OWN_ROUTES}\n");
    for to in relays.keys().copied().map(tunnel_address) {
        routes += &format!("route replace {to} dev {INTERFACE} src {own_tunnel_ip} {OWN_ROUTES}\n");
    }
    run("ip -batch -", &routes).await?;
    set_allowed_ips(&config, relays).await
}

pub(crate) async fn undo() -> io::Result<()> {
    if !Path::new(RELAYS_FILE).exists() {
        return Ok(());
    }
    set_allowed_ips(&StoredConfig::read()?, &Relays::new()).await?;
    run(&format!("ip route flush {OWN_ROUTES}"), "").await?;
    std::fs::remove_file(RELAYS_FILE)
}

async fn set_allowed_ips(config: &StoredConfig, relays: &Relays) -> io::Result<()> {
    let live = run(&format!("wg show {INTERFACE} allowed-ips"), "").await?;
    let changes = changes(&live, &config.routes.allowed(relays))?;
    if !changes.is_empty() {
        run(&format!("wg set {INTERFACE}{changes}"), "").await?;
        let relays = relays
            .iter()
            .map(|(to, relay_node)| format!("{to} through {relay_node}"));
        eprintln!("relays: [{}]", list(relays));
    }
    Ok(())
}

/// Returns the `wg set` arguments for the peers whose addresses differ in the output of `wg show allowed-ips`.
fn changes(live: &str, desired: &AllowedAddresses) -> io::Result<String> {
    let peer = |line: &str| {
        let mut words = line.split_whitespace().map(str::to_owned);
        Some((words.next()?, words.collect()))
    };
    let live: AllowedAddresses = live.lines().filter_map(peer).collect();
    // Quorate is setting new links, or replacing a key.
    if !live.keys().eq(desired.keys()) {
        return Err(io::Error::other(
            "the interface's peers differ from the stored mesh configuration",
        ));
    }
    let changed = desired
        .iter()
        .filter(|(key, allowed)| live[*key] != **allowed);
    Ok(changed
        .map(|(key, it)| format!(" peer {key} allowed-ips {}", list(it)))
        .collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_peers_that_differ_change_and_none_while_a_key_is_replaced() {
        let peer =
            |key: &str, all: &str| (key.to_owned(), all.split(' ').map(str::to_owned).collect());
        let desired = [
            peer("A=", "10.88.0.1/32 10.88.0.3/32"),
            peer("B=", "10.88.0.2/32"),
        ]
        .into();
        let live = "B=\t10.88.0.2/32\nA=\t(none)\n";
        let expected = " peer A= allowed-ips 10.88.0.1/32,10.88.0.3/32";
        assert_eq!(changes(live, &desired).unwrap(), expected);
        assert!(changes(&format!("{live}NEW=\t10.88.0.1/32\n"), &desired).is_err());
    }
}
