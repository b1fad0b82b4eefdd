//! The protocol by which `wg` configures a device: WireGuard's cross-platform userspace API
//! (<https://www.wireguard.com/xplatform/>).
//!
//! A request consists of `key=value` lines up to an empty line. It is parsed completely before it is applied, so an
//! invalid request changes nothing. This module knows no socket and applies nothing itself.

use crate::keys::{PresharedKey, PrivateKey};
use ipnet::IpNet;
use quorate_model::mesh::MeshKey;
use std::fmt::Write;
use std::net::SocketAddr;
use std::time::Duration;

/// `EINVAL`: the request is invalid.
pub const ERRNO_INVALID: i32 = 22;
/// `E2BIG`: the request is too long.
pub const ERRNO_TOO_LONG: i32 = 7;
/// `EIO`: the operating system reported an error without an error number.
pub const ERRNO_IO: i32 = 5;

/// A request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UapiRequest {
    /// Returns the device's state.
    Get,
    /// Changes the device.
    Set(DeviceChange),
}

/// A change of a device; `None` leaves a value as it is.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeviceChange {
    /// The new private key. `Some(None)` removes the key.
    pub private_key: Option<Option<PrivateKey>>,
    /// UDP port to listen on; 0 for any.
    pub listen_port: Option<u16>,
    /// The fwmark of datagrams; 0 for none.
    pub fwmark: Option<u32>,
    /// Whether existing peers are removed first.
    pub replace_peers: bool,
    /// Changes of peers, in order.
    pub peers: Vec<PeerChange>,
}

/// A change of one peer; `None` leaves a value as it is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerChange {
    /// The peer's public key.
    pub key: MeshKey,
    /// Whether the peer is removed.
    pub remove: bool,
    /// Whether an unknown peer is ignored instead of added.
    pub update_only: bool,
    /// The new preshared key. `Some(None)` removes the key.
    pub preshared_key: Option<Option<PresharedKey>>,
    /// The peer's endpoint, which is used until the peer sends from another address.
    pub endpoint: Option<SocketAddr>,
    /// The persistent keepalive interval in seconds; 0 disables it.
    pub keepalive_s: Option<u16>,
    /// Whether the peer's allowed IPs are removed first.
    pub replace_allowed: bool,
    /// Changes to the peer's allowed IPs: `true` adds a network, and `false` removes it.
    pub allowed: Vec<(IpNet, bool)>,
}

impl PeerChange {
    /// A change that only adds the peer.
    #[must_use]
    pub fn new(key: MeshKey) -> Self {
        Self {
            key,
            remove: false,
            update_only: false,
            preshared_key: None,
            endpoint: None,
            keepalive_s: None,
            replace_allowed: false,
            allowed: Vec::new(),
        }
    }
}

/// The state of a device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeviceView {
    /// The device's private key.
    pub private_key: Option<PrivateKey>,
    /// The UDP port that the device listens on.
    pub listen_port: u16,
    /// The fwmark of the device's datagrams; 0 for none.
    pub fwmark: u32,
    /// The peers, sorted by public key.
    pub peers: Vec<PeerView>,
}

/// The state of a peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerView {
    /// The peer's public key.
    pub key: MeshKey,
    /// The peer's preshared key.
    pub preshared_key: Option<PresharedKey>,
    /// The peer's endpoint.
    pub endpoint: Option<SocketAddr>,
    /// The time of the last handshake, since 1970.
    pub last_handshake: Option<Duration>,
    /// Bytes of datagrams received from the peer.
    pub rx_bytes: u64,
    /// Bytes of datagrams sent to the peer.
    pub tx_bytes: u64,
    /// The persistent keepalive interval in seconds; 0 disables it.
    pub keepalive_s: u16,
    /// The peer's allowed IPs.
    pub allowed: Vec<IpNet>,
}

/// An error in a request. It never contains a value, which may be secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UapiError {
    /// Neither `get=1` nor `set=1`.
    #[error("a request begins with get=1 or set=1")]
    Operation,
    /// Not `key=value`.
    #[error("line {0} is not key=value")]
    Line(usize),
    /// The key is unknown, or not allowed here.
    #[error("line {0} has a key that is not allowed there")]
    Key(usize),
    /// The value is invalid for this key.
    #[error("line {0}: `{1}` cannot have this value")]
    Value(usize, &'static str),
}

/// Parses a request without the empty line that ends it.
///
/// # Errors
/// Returns the first error in the request.
pub fn parse(text: &str) -> Result<UapiRequest, UapiError> {
    let mut lines = text.lines().enumerate().map(|(at, line)| (at + 1, line));
    match lines.next() {
        Some((_, "get=1")) => match lines.next() {
            None => Ok(UapiRequest::Get),
            Some((at, _)) => Err(UapiError::Key(at)),
        },
        Some((_, "set=1")) => {
            let mut change = DeviceChange::default();
            for (at, line) in lines {
                let (key, value) = line.split_once('=').ok_or(UapiError::Line(at))?;
                match change.peers.last_mut() {
                    _ if key == "public_key" => {
                        let key = MeshKey(parse_hex_key(at, "public_key", value)?);
                        change.peers.push(PeerChange::new(key));
                    }
                    Some(peer) => peer_line(peer, at, key, value)?,
                    None => device_line(&mut change, at, key, value)?,
                }
            }
            Ok(UapiRequest::Set(change))
        }
        _ => Err(UapiError::Operation),
    }
}

fn device_line(
    change: &mut DeviceChange,
    line: usize,
    key: &str,
    value: &str,
) -> Result<(), UapiError> {
    match key {
        "private_key" => {
            let bytes = parse_hex_key(line, "private_key", value)?;
            let key = (bytes != [0; 32]).then(|| PrivateKey::from_bytes(bytes));
            change.private_key = Some(key);
        }
        "listen_port" => change.listen_port = Some(parse_number(line, "listen_port", value)?),
        "fwmark" => {
            // `wg` writes it in decimal; hexadecimal is accepted, too.
            let mark = match value.strip_prefix("0x") {
                Some(hex) => u32::from_str_radix(hex, 16).ok(),
                None => value.parse().ok(),
            };
            change.fwmark = Some(mark.ok_or(UapiError::Value(line, "fwmark"))?);
        }
        "replace_peers" => change.replace_peers = parse_true(line, "replace_peers", value)?,
        _ => return Err(UapiError::Key(line)),
    }
    Ok(())
}

fn peer_line(peer: &mut PeerChange, at: usize, key: &str, value: &str) -> Result<(), UapiError> {
    match key {
        "remove" => peer.remove = parse_true(at, "remove", value)?,
        "update_only" => peer.update_only = parse_true(at, "update_only", value)?,
        "preshared_key" => {
            let bytes = parse_hex_key(at, "preshared_key", value)?;
            peer.preshared_key = Some((bytes != [0; 32]).then_some(PresharedKey(bytes)));
        }
        "endpoint" => {
            let endpoint = value
                .parse()
                .map_err(|_| UapiError::Value(at, "endpoint"))?;
            peer.endpoint = Some(endpoint);
        }
        "persistent_keepalive_interval" => {
            peer.keepalive_s = Some(parse_number(at, "persistent_keepalive_interval", value)?);
        }
        "replace_allowed_ips" => {
            peer.replace_allowed = parse_true(at, "replace_allowed_ips", value)?
        }
        "allowed_ip" => {
            let (network, keep) = match value.strip_prefix('-') {
                Some(network) => (network, false),
                None => (value, true),
            };
            let network = network.parse::<IpNet>();
            let network = network.map_err(|_| UapiError::Value(at, "allowed_ip"))?;
            peer.allowed.push((network.trunc(), keep));
        }
        "protocol_version" if value == "1" => {}
        "protocol_version" => return Err(UapiError::Value(at, "protocol_version")),
        _ => return Err(UapiError::Key(at)),
    }
    Ok(())
}

fn parse_true(line: usize, key: &'static str, value: &str) -> Result<bool, UapiError> {
    if value == "true" {
        Ok(true)
    } else {
        Err(UapiError::Value(line, key))
    }
}

fn parse_number(line: usize, key: &'static str, value: &str) -> Result<u16, UapiError> {
    value.parse().map_err(|_| UapiError::Value(line, key))
}

fn parse_hex_key(at: usize, key: &'static str, value: &str) -> Result<[u8; 32], UapiError> {
    let invalid = UapiError::Value(at, key);
    let digits = value.as_bytes();
    if digits.len() != 64 {
        return Err(invalid);
    }
    let mut bytes = [0; 32];
    for (byte, pair) in bytes.iter_mut().zip(digits.chunks_exact(2)) {
        let digit = |at: usize| char::from(pair[at]).to_digit(16);
        let (Some(high), Some(low)) = (digit(0), digit(1)) else {
            return Err(invalid);
        };
        *byte = (high << 4 | low) as u8;
    }
    Ok(bytes)
}

/// Returns the response to a change: 0, or an error number, which is negated as `wg` (`src/ipc-uapi.h`) expects.
#[must_use]
pub fn errno_response(errno: i32) -> String {
    format!("errno={}\n\n", -errno)
}

impl DeviceView {
    /// Returns the response to [`UapiRequest::Get`], including secrets.
    #[must_use]
    pub fn to_response(&self) -> String {
        let mut text = String::new();
        let mut line = |key: &str, value: &dyn std::fmt::Display| {
            writeln!(text, "{key}={value}").expect("a string can be written");
        };
        if let Some(key) = &self.private_key {
            line("private_key", &hex(&key.secret_bytes()));
        }
        line("listen_port", &self.listen_port);
        if self.fwmark != 0 {
            line("fwmark", &self.fwmark);
        }
        for peer in &self.peers {
            line("public_key", &hex(&peer.key.0));
            line(
                "preshared_key",
                &hex(&peer.preshared_key.map_or([0; 32], |key| key.0)),
            );
            line("protocol_version", &1);
            if let Some(endpoint) = peer.endpoint {
                line("endpoint", &endpoint);
            }
            let handshake = peer.last_handshake.unwrap_or_default();
            line("last_handshake_time_sec", &handshake.as_secs());
            line("last_handshake_time_nsec", &handshake.subsec_nanos());
            line("tx_bytes", &peer.tx_bytes);
            line("rx_bytes", &peer.rx_bytes);
            line("persistent_keepalive_interval", &peer.keepalive_s);
            for network in &peer.allowed {
                line("allowed_ip", network);
            }
        }
        text + &errno_response(0)
    }
}

fn hex(bytes: &[u8; 32]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
