//! Responses of etcd's JSON gateway.

use serde::de::Deserializer;
use serde::{Deserialize, Serialize};
use std::net::{Ipv4Addr, SocketAddrV4};

/// Reads a 64-bit number, which is a string in JSON.
fn number<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    let text = String::deserialize(deserializer)?;
    text.parse().map_err(serde::de::Error::custom)
}

/// A member in etcd's list.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct ListedMember {
    #[serde(rename = "ID", deserialize_with = "number")]
    pub(crate) id: u64,
    /// Empty if the member never started.
    #[serde(default)]
    pub(crate) name: String,
    #[serde(default, rename = "peerURLs")]
    pub(crate) peers: Vec<String>,
    #[serde(default, rename = "clientURLs")]
    pub(crate) clients: Vec<String>,
    #[serde(default, rename = "isLearner")]
    pub(crate) learner: bool,
}

impl ListedMember {
    /// The member's client address in the mesh.
    pub(crate) fn client(&self) -> Option<SocketAddrV4> {
        self.clients.iter().find_map(|url| address(url))
    }

    /// The member's peer address in the mesh.
    pub(crate) fn peer(&self) -> Option<Ipv4Addr> {
        self.peers.iter().find_map(|url| Some(*address(url)?.ip()))
    }
}

/// The address in a URL such as `https://10.88.0.1:2379`.
fn address(url: &str) -> Option<SocketAddrV4> {
    url.split_once("://")?.1.trim_end_matches('/').parse().ok()
}

/// The status of a member.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct MemberStatus {
    pub(crate) header: ResponseHeader,
    /// The leader's ID, or 0 if the member knows no leader.
    #[serde(default, deserialize_with = "number")]
    pub(crate) leader: u64,
    #[serde(default, rename = "raftIndex", deserialize_with = "number")]
    pub(crate) index: u64,
    #[serde(default)]
    pub(crate) errors: Vec<String>,
    #[serde(default, rename = "isLearner")]
    pub(crate) learner: bool,
    #[serde(default)]
    pub(crate) version: String,
}

/// The header of every response.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct ResponseHeader {
    #[serde(deserialize_with = "number")]
    pub(crate) member_id: u64,
    #[serde(default, deserialize_with = "number")]
    pub(crate) revision: u64,
}

#[derive(Deserialize)]
pub(super) struct MemberList {
    #[serde(default)]
    pub(super) members: Vec<ListedMember>,
}

#[derive(Deserialize)]
pub(super) struct GatewayError {
    #[serde(default)]
    pub(super) code: i64,
    #[serde(default)]
    pub(super) message: String,
    #[serde(default)]
    pub(super) error: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_list_parses_etcd_json() {
        let text = r#"{"header":{"cluster_id":"4","member_id":"17","raft_term":"2"},"members":[
            {"ID":"1456013218028169","peerURLs":["https://10.88.0.2:2380"],"isLearner":true},
            {"ID":"17174312720584679057","name":"shop-cp-1","peerURLs":["https://10.88.0.1:2380"],
             "clientURLs":["https://10.88.0.1:2379"]}]}"#;
        let members = serde_json::from_str::<MemberList>(text).unwrap().members;
        assert_eq!(members[0].id, 1_456_013_218_028_169);
        assert!(members[0].learner && members[0].name.is_empty());
        assert_eq!(members[0].client(), None);
        assert_eq!(members[0].peer(), Some(Ipv4Addr::new(10, 88, 0, 2)));
        assert_eq!(members[1].client(), "10.88.0.1:2379".parse().ok());
    }

    #[test]
    fn member_status_without_a_leader_parses() {
        let text = r#"{"header":{"cluster_id":"4","member_id":"17","raft_term":"2"},
            "version":"3.4.23","raftIndex":"4","errors":["etcdserver: no leader"]}"#;
        let status: MemberStatus = serde_json::from_str(text).unwrap();
        assert_eq!((status.leader, status.index), (0, 4));
        assert_eq!(status.errors.len(), 1);
    }
}
