use super::*;
use crate::fake::{access, node_files};
use crate::node::SshNode;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_fake_cluster::{FakeApi, FakeMachines, FakeRunner, TestPki, control_plane};
use quorate_node::{ApiRoute, ClusterObject, FileChange, NodeDriver as _, SHORT_TIMEOUT};
use serde_json::json;
use std::sync::Arc;

const FROM_KUBECTL: &str = "from kubectl";
const FROM_TUNNEL: &str = r#"{"from":"tunnel"}"#;

fn admin_conf(server: &TestPki, client: &TestPki) -> String {
    let config = json!({
        "clusters": [{"cluster": {
            "server": "https://api.shop:6443",
            "certificate-authority-data": STANDARD.encode(server.text("ca.crt")),
        }}],
        "users": [{"user": {
            "client-certificate-data": STANDARD.encode(client.text("node.crt")),
            "client-key-data": STANDARD.encode(client.text("node.key")),
        }}],
    });
    config.to_string()
}

async fn cluster(pki: &TestPki) -> ClusterAccess<FakeRunner> {
    let api = FakeApi::serve(pki).await;
    api.put("/api/v1/nodes/a", json!({"from": "tunnel"}));
    let mut machines = FakeMachines::default();
    let local = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 6443);
    machines
        .routes
        .insert((control_plane(1), local), api.address);
    let files = node_files(&[(ADMIN_CONF.to_owned(), admin_conf(pki, pki))]);
    machines.output = [("read", files), ("run", format!("{FROM_KUBECTL}\n0 "))].into();
    access(&Arc::new(machines))
}

async fn read_files(node: &mut SshNode<'_, FakeRunner>) {
    let step = NodeStep::Read {
        lock: None,
        texts: vec![ADMIN_CONF.to_owned()],
        names: Vec::new(),
    };
    node.step("read", &step).await.unwrap();
}

async fn get_node(node: &mut SshNode<'_, FakeRunner>, route: ApiRoute, name: &str) -> String {
    let object = ClusterObject {
        resource: "nodes".to_owned(),
        namespace: None,
        name: name.to_owned(),
    };
    let step = NodeStep::Api(route, ClusterRequest::Get(object));
    node.step("run", &step).await.unwrap().output
}

#[tokio::test]
async fn only_successful_reads_of_the_administrator_skip_kubectl() {
    let access = cluster(&TestPki::new(&[])).await;
    let node = &mut SshNode::new(&access, &control_plane(1), &[], SHORT_TIMEOUT);
    assert_eq!(get_node(node, ApiRoute::Local, "a").await, FROM_KUBECTL);
    read_files(node).await;
    assert_eq!(get_node(node, ApiRoute::Local, "b").await, FROM_KUBECTL);
    assert_eq!(get_node(node, ApiRoute::Kubelet, "a").await, FROM_KUBECTL);
    assert_eq!(get_node(node, ApiRoute::Local, "a").await, FROM_TUNNEL);
}

/// Otherwise a CA rotation would find an API server ready that the node itself cannot use.
#[tokio::test]
async fn replaced_credentials_are_not_used() {
    let (pki, other) = (TestPki::new(&[]), TestPki::new(&[]));
    let access = cluster(&pki).await;
    let node = &mut SshNode::new(&access, &control_plane(1), &[], SHORT_TIMEOUT);
    let write = |server, client| FileChange::write(ADMIN_CONF, admin_conf(server, client));
    let replace = FileChange::Move("/new".to_owned(), ADMIN_CONF.to_owned());
    for (title, change) in [
        ("run", write(&other, &pki)),
        ("run", write(&pki, &other)),
        ("run", replace),
        ("run", FileChange::Remove("/etc/kubernetes".to_owned())),
        ("no response", FileChange::Sync),
    ] {
        read_files(node).await;
        assert_eq!(get_node(node, ApiRoute::Local, "a").await, FROM_TUNNEL);
        let changed = node.step(title, &NodeStep::Change(vec![change])).await;
        assert_eq!(changed.is_ok(), title == "run");
        assert_eq!(get_node(node, ApiRoute::Local, "a").await, FROM_KUBECTL);
    }
}
