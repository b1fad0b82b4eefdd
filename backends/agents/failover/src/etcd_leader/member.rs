//! Requests to one etcd member: to its JSON gateway, and one Raft message to its peer port.

use crate::api;
use kube::{Client, Config};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use serde_json::{Value, json};
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;
use tokio::time::timeout;

const PKI: &str = "/etc/kubernetes/pki/etcd";
const CLIENT_PORT: u16 = 2379;
const PEER_PORT: u16 = 2380;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Voter {
    pub(super) address: Ipv4Addr,
    pub(super) id: u64,
}

pub(super) struct MemberStatus {
    /// The leader's ID, or 0 during an election.
    pub(super) leader: u64,
    pub(super) raft_index: u64,
    id: u64,
    cluster_id: u64,
    term: u64,
    version: String,
}

impl MemberStatus {
    /// Returns the member's term after a campaign that started in `previous_term` (0 if there was none). etcd reports
    /// the term of the last applied entry, which a lost election does not raise.
    pub(super) fn term_after(&self, previous_term: u64) -> u64 {
        (self.term + u64::from(self.leader == 0)).max(previous_term + 1)
    }

    pub(super) fn has_no_leader_except(&self, leader: Voter) -> bool {
        self.leader == 0 || self.leader == leader.id
    }
}

pub(super) struct Member {
    pub(super) address: Ipv4Addr,
    gateway: Client,
}

impl Member {
    pub(super) fn connect(address: Ipv4Addr) -> io::Result<Self> {
        let gateway = client(address, CLIENT_PORT)?;
        Ok(Self { address, gateway })
    }

    pub(super) async fn status(&self) -> io::Result<MemberStatus> {
        let status = self.post("/v3/maintenance/status", json!({})).await?;
        Ok(MemberStatus {
            leader: parse_u64(&status["leader"]),
            raft_index: parse_u64(&status["raftIndex"]),
            id: parse_u64(&status["header"]["member_id"]),
            cluster_id: parse_u64(&status["header"]["cluster_id"]),
            term: parse_u64(&status["raftTerm"]),
            version: status["version"].as_str().unwrap_or_default().to_owned(),
        })
    }

    /// Lists the voting members. The member responds from its own state, so this needs no quorum.
    pub(super) async fn voters(&self) -> io::Result<Vec<Voter>> {
        let list = self.post("/v3/cluster/member/list", json!({})).await?;
        parse_voters(&list)
            .ok_or_else(|| io::Error::other("a member's peer URL has no mesh address"))
    }

    /// Transfers the leadership. Only the leader accepts this request. It drops proposals during the transfer, for at
    /// most an election timeout.
    pub(super) async fn transfer_to(&self, successor: Voter) -> io::Result<()> {
        let body = json!({"targetID": successor.id.to_string()});
        self.post("/v3/maintenance/transfer-leadership", body)
            .await
            .map(drop)
    }

    /// Sends the message with which a leader completes a transfer. The member starts an election, in which the others
    /// vote although they still hear from the leader. It ignores the message if it is already in a later term.
    pub(super) async fn campaign(
        &self,
        status: &MemberStatus,
        leader: Voter,
        term: u64,
    ) -> io::Result<()> {
        let request = http::Request::post("/raft")
            .header("X-Etcd-Cluster-ID", format!("{:x}", status.cluster_id))
            .header("X-Server-Version", &status.version)
            .header("X-Min-Cluster-Version", "3.0.0")
            .body(timeout_now(status.id, leader.id, term))
            .map_err(io::Error::other)?;
        let peer = client(self.address, PEER_PORT)?;
        let response = timeout(REQUEST_TIMEOUT, peer.request_text(request)).await?;
        response.map(drop).map_err(io::Error::other)
    }

    async fn post(&self, path: &str, body: Value) -> io::Result<Value> {
        timeout(REQUEST_TIMEOUT, api::post(&self.gateway, path, &body)).await?
    }
}

fn client(address: Ipv4Addr, port: u16) -> io::Result<Client> {
    let _ = rustls::crypto::ring::default_provider().install_default();
    let ca = std::fs::read(format!("{PKI}/ca.crt"))?;
    let roots = CertificateDer::pem_slice_iter(&ca).flatten();
    let mut config = Config::new(
        format!("https://{address}:{port}")
            .parse()
            .expect("it is a URL"),
    );
    config.root_cert = Some(roots.map(|it| it.to_vec()).collect());
    config.auth_info.client_certificate = Some(format!("{PKI}/peer.crt"));
    config.auth_info.client_key = Some(format!("{PKI}/peer.key"));
    config.default_retry = false;
    // The parser's error is not shown, because it could quote the private key.
    Client::try_from(config)
        .map_err(|_| io::Error::other(format!("the peer certificate in {PKI} cannot be used")))
}

/// The gateway writes 64-bit numbers as strings, and omits zeros.
fn parse_u64(value: &Value) -> u64 {
    value.as_str().and_then(|it| it.parse().ok()).unwrap_or(0)
}

fn parse_voters(list: &Value) -> Option<Vec<Voter>> {
    let voter = |member: &Value| {
        let peer = member["peerURLs"][0].as_str()?.strip_prefix("https://")?;
        Some(Voter {
            address: *peer.parse::<SocketAddrV4>().ok()?.ip(),
            id: parse_u64(&member["ID"]),
        })
    };
    let members = list["members"].as_array()?.iter();
    members
        .filter(|it| it["isLearner"] != true)
        .map(voter)
        .collect()
}

/// Encodes a `raftpb.Message` of the type `MsgTimeoutNow`. Its first four fields are Protocol Buffers varints.
fn timeout_now(to: u64, from: u64, term: u64) -> Vec<u8> {
    const TYPE: u64 = 14;
    let mut bytes = Vec::new();
    for (field, mut value) in (1_u8..).zip([TYPE, to, from, term]) {
        bytes.push(field << 3);
        while value >= 0x80 {
            bytes.push(value as u8 | 0x80);
            value >>= 7;
        }
        bytes.push(value as u8);
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_raft_message_has_the_wire_format_of_protocol_buffers() {
        let expected = b"\x08\x0e\x10\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x18\x7f\x20\x80\x01";
        assert_eq!(timeout_now(u64::MAX, 127, 128), expected);
    }

    #[test]
    fn each_lost_election_raises_the_term_although_etcd_does_not_report_it() {
        for (leader, previous, expected) in [(9, 0, 3), (0, 3, 4), (0, 4, 5), (0, 0, 4)] {
            let status = MemberStatus {
                leader,
                raft_index: 120,
                id: 1,
                cluster_id: 1,
                term: 3,
                version: String::new(),
            };
            assert_eq!(status.term_after(previous), expected);
        }
    }

    #[test]
    fn learners_do_not_count_and_no_voter_is_skipped() {
        let mut list = json!({"members": [
            {"ID": "16379186606471948185", "peerURLs": ["https://10.88.0.3:2380"]},
            {"ID": "2", "peerURLs": ["https://other:2380"], "isLearner": true},
        ]});
        let (address, id) = (Ipv4Addr::new(10, 88, 0, 3), 16_379_186_606_471_948_185);
        assert_eq!(parse_voters(&list), Some(vec![Voter { address, id }]));
        list["members"][1]["isLearner"].take();
        assert_eq!(parse_voters(&list), None);
    }
}
