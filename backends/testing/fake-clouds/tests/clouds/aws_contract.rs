//! Checks the adapter's requests and the fake EC2's responses against the service description in `$QUORATE_SPECS/aws`:
//! unknown and missing parameters, types, enums, and unknown elements.

use crate::aws::{FIXTURE, company};
use crate::by_hand;
use crate::fixture::{self, call, call_each, list, observe, with_spec};
use quorate_adapter_contract::{ProviderAdapter, Secret};
use quorate_fake_clouds::FakeCloud;
use quorate_manifest::time::Span;
use quorate_model::call::{ErrorClass, MachineState, Verb};
use quorate_model::drift::drift;
use quorate_model::resource::OpenPort;
use quorate_providers::aws::AwsAdapter;
use quorate_vendor_http::xml::XmlElement;
use reqwest::Url;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::process::Command;
use std::sync::{Arc, Mutex};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

type Form = BTreeMap<String, String>;

/// The bytes of one connection: those that the adapter sent, and those that it received.
type Conversation = Arc<Mutex<[Vec<u8>; 2]>>;

/// Starts a proxy that forwards all traffic to `server` and records it.
async fn record(server: SocketAddr) -> (SocketAddr, Arc<Mutex<Vec<Conversation>>>) {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    let all = Arc::new(Mutex::new(Vec::new()));
    let recording = Arc::clone(&all);
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let conversation = Conversation::default();
            recording.lock().unwrap().push(Arc::clone(&conversation));
            let server = TcpStream::connect(server).await.unwrap();
            let (from_client, to_client) = client.into_split();
            let (from_server, to_server) = server.into_split();
            let own = Arc::clone(&conversation);
            tokio::spawn(forward(from_client, to_server, own, 0));
            tokio::spawn(forward(from_server, to_client, conversation, 1));
        }
    });
    (address, all)
}

async fn forward(
    mut from: tokio::net::tcp::OwnedReadHalf,
    mut to: tokio::net::tcp::OwnedWriteHalf,
    recording: Conversation,
    side: usize,
) {
    let mut part = vec![0; 1 << 14];
    while let Ok(length @ 1..) = from.read(&mut part).await {
        recording.lock().unwrap()[side].extend_from_slice(&part[..length]);
        if to.write_all(&part[..length]).await.is_err() {
            break;
        }
    }
}

/// Returns the bodies of all HTTP messages in one direction.
fn bodies(mut bytes: &[u8]) -> Vec<String> {
    let mut all = Vec::new();
    while let Some(end) = bytes.windows(4).position(|window| window == b"\r\n\r\n") {
        let head = String::from_utf8_lossy(&bytes[..end]).to_ascii_lowercase();
        let length = head.split("content-length: ").nth(1);
        let length = length.and_then(|rest| rest.lines().next()?.parse().ok());
        let message_end = end + 4 + length.unwrap_or(0);
        all.push(String::from_utf8_lossy(&bytes[end + 4..message_end]).into_owned());
        bytes = &bytes[message_end..];
    }
    all
}

/// The service description, which validates requests and responses.
struct Description(Value);

impl Description {
    fn shape(&self, name: &Value) -> &Value {
        &self.0["shapes"][name.as_str().unwrap_or_default()]
    }

    fn request_errors(&self, form: &Form) -> Vec<String> {
        let operation = &self.0["operations"][form["Action"].as_str()];
        if operation.is_null() {
            return vec![format!("there is no {}", form["Action"])];
        }
        let known = ["Action", "Version"].map(str::to_owned);
        let (mut known, mut found) = (BTreeSet::from(known), Vec::new());
        if self.0["metadata"]["apiVersion"] != form["Version"].as_str() {
            found.push("the version is another".to_owned());
        }
        let input = self.shape(&operation["input"]["shape"]);
        self.walk(input, "", form, &mut known, &mut found);
        let unknown = form.keys().filter(|name| !known.contains(*name));
        found.extend(unknown.map(|name| format!("{name} is unknown")));
        found
    }

    fn walk(
        &self,
        shape: &Value,
        path: &str,
        form: &Form,
        known: &mut BTreeSet<String>,
        found: &mut Vec<String>,
    ) {
        let is_present = |path: &str| {
            let inside = format!("{path}.");
            form.keys()
                .any(|name| name == path || name.starts_with(&inside))
        };
        let dot = if path.is_empty() { "" } else { "." };
        match shape["type"].as_str() {
            Some("structure") => {
                let required = shape["required"].as_array();
                for (name, member) in shape["members"].as_object().unwrap() {
                    let path = format!("{path}{dot}{}", query_name(name, member));
                    if is_present(&path) {
                        self.walk(self.shape(&member["shape"]), &path, form, known, found);
                    } else if required.is_some_and(|all| all.contains(&json!(name))) {
                        found.push(format!("{path} is missing"));
                    }
                }
            }
            Some("list") => {
                let member = self.shape(&shape["member"]["shape"]);
                let numbered = (1..).map(|number| format!("{path}.{number}"));
                for path in numbered.take_while(|path| is_present(path)) {
                    self.walk(member, &path, form, known, found);
                }
            }
            kind => {
                let value = form.get(path).map_or("", String::as_str);
                let allowed = shape["enum"].as_array();
                let fits = match kind {
                    Some("integer" | "long") => value.parse::<i64>().is_ok(),
                    Some("boolean") => value == "true" || value == "false",
                    _ => allowed.is_none_or(|all| all.contains(&json!(value))),
                };
                if !fits {
                    found.push(format!("{path} is {value}"));
                }
                known.insert(path.to_owned());
            }
        }
    }

    /// Returns the elements of a response that the description does not have.
    fn response_errors(&self, action: &str, response: &XmlElement) -> Vec<String> {
        let output = self.shape(&self.0["operations"][action]["output"]["shape"]);
        let mut found = Vec::new();
        for child in &response.children {
            // Responses without content report success in `return`.
            if child.name != "requestId" && child.name != "return" {
                self.check_element(output, child, &mut found);
            }
        }
        found
    }

    /// `shape` is the shape of the parent element of `child`.
    fn check_element(&self, shape: &Value, child: &XmlElement, found: &mut Vec<String>) {
        let of_list = (child.name == "item").then(|| &shape["member"]);
        let members = shape["members"].as_object().into_iter().flatten();
        let mut named = members.filter(|(name, member)| {
            let known = member["locationName"].as_str().unwrap_or(name);
            known == child.name
        });
        let member = of_list.or_else(|| named.next().map(|(_, member)| member));
        match member.filter(|member| !member.is_null()) {
            Some(member) => {
                let inner = self.shape(&member["shape"]);
                for child in &child.children {
                    self.check_element(inner, child, found);
                }
            }
            None => found.push(format!("{} is unknown", child.name)),
        }
    }
}

/// A parameter has the name of its element, capitalized.
fn query_name(name: &str, member: &Value) -> String {
    let own = member["queryName"].as_str();
    let own = own.or_else(|| member["locationName"].as_str());
    let own = own.unwrap_or(name);
    format!("{}{}", own[..1].to_ascii_uppercase(), &own[1..])
}

fn adapter(endpoint: String, key: String) -> AwsAdapter {
    let mut instance = FIXTURE.instance(1, Some(Secret::new(key)));
    instance.regions.insert(FIXTURE.region.to_owned());
    AwsAdapter::new(instance, Some(endpoint)).unwrap()
}

/// Sends all kinds of requests. `parameter` names an image, and `wait` lets the cloud finish its work.
async fn use_everything(ours: &AwsAdapter, parameter: &str, wait: impl Fn()) {
    let (network, firewall) = (FIXTURE.network(), FIXTURE.firewall(&[443]));
    let image = format!("resolve:ssm:/aws/service/{parameter}");
    let fields = json!({"image": image, "spot": true, "creation": {"disks_gib": [20]}});
    let machine = with_spec(&FIXTURE.machine("shop/lb/1"), fields);
    let desired = [network, firewall, machine];
    assert_eq!(ours.preflight(&desired).await.problems, []);
    for resource in &desired {
        ours.call(&call(Verb::Create, resource)).await.unwrap();
        wait();
    }
    let listed = list(ours, &desired[0]).await.unwrap();
    assert_eq!(listed.len(), desired.len(), "{listed:?}");
    for (shown, desired) in listed.iter().zip(&desired) {
        assert_eq!(shown.fingerprint, desired.spec.fingerprint(), "{shown:?}");
        assert_eq!(shown.state, MachineState::Running, "{shown:?}");
        assert_eq!(drift(&desired.spec, shown), []);
    }
    let with_roles = FIXTURE.firewall_with_role(&[], "lb", OpenPort::ssh());
    for firewall in [&with_roles, &with_roles, &desired[1], &desired[1]] {
        match ours.call(&call(Verb::Update, firewall)).await {
            Err(error) if error.class == ErrorClass::Busy => {}
            outcome => drop(outcome.unwrap()),
        }
    }
    ours.call(&call(Verb::Restart, &desired[2])).await.unwrap();
    ours.owners().await.unwrap();
    for resource in desired.iter().rev() {
        ours.call(&call(Verb::Delete, resource)).await.unwrap();
        wait();
    }
}

/// Stops and starts an on-demand machine. `address` is the API's address.
async fn stop_and_start(ours: &AwsAdapter, address: SocketAddr, wait: impl Fn()) {
    let machine = FIXTURE.machine("shop/cp/1");
    let desired = [FIXTURE.network(), FIXTURE.firewall(&[]), machine.clone()];
    for resource in &desired {
        ours.call(&call(Verb::Create, resource)).await.unwrap();
        wait();
    }
    let shown = observe(ours, Verb::Await, &machine).await;
    let stop = by_hand::stop(address, FIXTURE.vendor, "StopInstances", &shown);
    stop.await.unwrap();
    wait();
    ours.call(&call(Verb::Start, &machine)).await.unwrap();
    for resource in desired.iter().rev() {
        ours.call(&call(Verb::Delete, resource)).await.unwrap();
        wait();
    }
}

/// Sends the requests for existing subnets, keys, Secure Boot and changes of tags.
async fn use_company_account(cloud: &FakeCloud, address: SocketAddr) {
    let with = |provider: Value| {
        let mut instance = FIXTURE.instance_with_token(1);
        instance.provider = serde_json::from_value(provider).unwrap();
        AwsAdapter::new(instance, Some(format!("http://{address}"))).unwrap()
    };
    let secure =
        json!({"image": company::SECURE_IMAGE, "spot": true, "creation": {"secure_boot": true}});
    let mut desired = [FIXTURE.firewall(&[]), company::machine("shop/w/1", secure)];
    let ours = with(company::compliant());
    assert_eq!(ours.preflight(&desired).await.problems, []);
    call_each(cloud, &ours, Verb::Create, &desired).await;
    let retagged = company::compliant_except("/tags", json!({"cost-center": "18"}));
    let ours = with(retagged);
    call_each(cloud, &ours, Verb::Update, &desired).await;
    desired.reverse();
    call_each(cloud, &ours, Verb::Delete, &desired).await;
}

/// `ci/vendors/contract/moto_aws.py` starts moto, and afterwards checks what was created and what remains.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs moto: run `ci/vendors/cloud-contract moto`"]
async fn ec2_works_with_moto() {
    let given = ["QUORATE_MOTO", "QUORATE_MOTO_KEY"].map(std::env::var);
    let [Ok(endpoint), Ok(key)] = given else {
        quorate_testing::skip_outside("ci/vendors/cloud-contract", "needs moto");
        return;
    };
    let parameter = "ami-amazon-linux-latest/amzn2-ami-hvm-x86_64-gp2";
    use_everything(&adapter(endpoint, key), parameter, || ()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn ec2_requests_and_responses_match_the_service_description() {
    let Some(dir) = std::env::var_os("QUORATE_SPECS") else {
        quorate_testing::skip(quorate_testing::NO_SPECS);
        return;
    };
    let path = std::path::Path::new(&dir).join("aws/ec2.service-2.json.gz");
    let unpacked = Command::new("gzip").arg("-dc").arg(path).output().unwrap();
    let description = Description(serde_json::from_slice(&unpacked.stdout).unwrap());
    let cloud = company::account(false).await;
    let (address, conversations) = record(cloud.address()).await;
    let ours = adapter(
        format!("http://{address}"),
        (FIXTURE.secret)(fixture::TOKEN),
    );
    let wait = || cloud.skip(Span::from_secs(600));
    use_everything(&ours, "debian/release/12/latest/amd64", wait).await;
    stop_and_start(&ours, address, wait).await;
    use_company_account(&cloud, address).await;
    assert_eq!(cloud.objects(), []);
    let mut actions = BTreeSet::new();
    for conversation in conversations.lock().unwrap().iter() {
        let conversation = conversation.lock().unwrap();
        let [sent, received] = [0, 1].map(|side| bodies(&conversation[side]));
        for (sent, received) in sent.iter().zip(&received) {
            // These requests are for other services.
            if sent.starts_with('{') || sent.contains("GetCallerIdentity") {
                continue;
            }
            let url = Url::parse(&format!("http://form/?{sent}")).unwrap();
            let form: Form = url.query_pairs().into_owned().collect();
            let errors = description.request_errors(&form);
            assert_eq!(errors, Vec::<String>::new(), "{form:?}");
            let action = form["Action"].clone();
            // The response to a dry run is always an error, which the description does not cover.
            if form.contains_key("DryRun") {
                actions.insert(format!("{action} as a dry run"));
                continue;
            }
            let response = XmlElement::parse(received).unwrap();
            let unknown = description.response_errors(&action, &response);
            assert_eq!(unknown, Vec::<String>::new(), "{action}: {received}");
            actions.insert(action);
        }
    }
    assert!(actions.len() >= 35, "{actions:?}");
    let wrong = [
        ("Action", "DeleteVpc"),
        ("Version", "2016-11-15"),
        ("Vpc", "vpc-1"),
    ];
    let wrong = wrong.map(|(name, value)| (name.to_owned(), value.to_owned()));
    assert_eq!(description.request_errors(&wrong.into()).len(), 2);
}
