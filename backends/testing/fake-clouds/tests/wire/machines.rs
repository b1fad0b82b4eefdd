//! Tests the machines behind simulated servers, with a host that only reports the calls that it receives.

use super::client::request;
use super::{fast, server};
use ipnet::Ipv4Net;
use quorate_fake_clouds::{MachineHost, MachineTask, SimulatedMachine, serve_with_machines};
use quorate_manifest::time::Span;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

#[derive(Debug)]
enum HostCall {
    Start(SimulatedMachine),
    Stop(String),
}

struct ReportingHost(UnboundedSender<HostCall>);

impl ReportingHost {
    fn report(&self, call: HostCall) -> MachineTask<'_> {
        self.0.send(call).expect("the test listens");
        Box::pin(async {})
    }
}

impl MachineHost for ReportingHost {
    fn addresses(&self) -> Ipv4Net {
        "198.18.16.0/20".parse().expect("a range")
    }

    fn start<'a>(&'a self, machine: &'a SimulatedMachine) -> MachineTask<'a> {
        self.report(HostCall::Start(machine.clone()))
    }

    fn stop<'a>(&'a self, id: &'a str) -> MachineTask<'a> {
        self.report(HostCall::Stop(id.to_owned()))
    }
}

async fn next(calls: &mut UnboundedReceiver<HostCall>) -> HostCall {
    let calls = tokio::time::timeout(Duration::from_secs(60), calls.recv());
    calls.await.expect("it is told soon").expect("it is told")
}

#[tokio::test]
async fn a_host_runs_one_machine_for_each_server() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback");
    let (report, mut calls) = unbounded_channel();
    let host = Arc::new(ReportingHost(report));
    let cloud = serve_with_machines(listener, fast(), host).await;
    let cloud = cloud.expect("it is on loopback");
    let mut ids = Vec::new();
    for name in ["a", "b"] {
        let mut body = server(name);
        body["user_data"] = json!("#cloud-config\n");
        let created = request(&cloud, "POST", "/v1/servers", &body).await;
        let created = created.body["server"].clone();
        let HostCall::Start(machine) = next(&mut calls).await else {
            panic!("the server was created");
        };
        let address = json!(machine.public);
        assert_eq!(address, created["public_net"]["ipv4"]["ip"]);
        assert!(address.to_string().contains("198.18.16."), "{address}");
        assert_eq!(
            (&*machine.name, &*machine.user_data),
            (name, "#cloud-config\n")
        );
        assert_eq!(machine.id, created["id"].to_string());
        ids.push(machine.id);
    }
    cloud.skip(Span::from_secs(3_600));
    let path = format!("/v1/servers/{}", ids[0]);
    let deleted = request(&cloud, "DELETE", &path, &Value::Null).await;
    assert_eq!(deleted.status, 200);
    cloud.skip(Span::from_secs(3_600));
    let stop = next(&mut calls).await;
    assert!(
        matches!(&stop, HostCall::Stop(id) if *id == ids[0]),
        "{stop:?}"
    );
    // The remaining machines stop with the cloud.
    cloud.stop().await.expect("it stops");
    let stop = next(&mut calls).await;
    assert!(
        matches!(&stop, HostCall::Stop(id) if *id == ids[1]),
        "{stop:?}"
    );
}
