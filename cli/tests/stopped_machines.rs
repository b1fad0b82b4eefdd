//! The owner powers off all machines at AWS, Google Cloud and Azure. `apply` must start them and delete none.
//!
//! The clouds are simulated, and a script stands in for ssh and the machines.

use crate::harness::{assert_contains, exits_with, kill, lines_of};
use crate::killed_applies::clouds::SimulatedClouds;
use std::process::{Command, Stdio};
use std::time::Duration;

const MACHINES: [&str; 3] = ["shop_a_1", "shop_g_1", "shop_z_1"];
const RUNNING: [&str; 3] = ["running", "RUNNING", "Succeeded"];
const OFF: [&str; 3] = ["stopped", "TERMINATED", "deallocated"];

pub(crate) const AZURE_VERSION: &str = "api-version=2026-04-01";
const AZURE_MACHINES: &str = "/subscriptions/5ca1ab1e-0000-4000-8000-000000000001/providers/\
    Microsoft.Compute/virtualMachines";

pub(crate) fn apply(clouds: &SimulatedClouds) -> Command {
    let mut apply = clouds.command(&["apply", "shop.yaml", "--yes"]);
    // No machine requests the mesh agent, so any file works. Hashing the whole program would be slow.
    apply.args(["--agent", "clouds"]);
    apply
}

/// Installs the script that stands in for ssh and the machines.
pub(crate) fn with_machines(clouds: &SimulatedClouds) {
    let dir = clouds.dir();
    let ssh = include_str!("stopped_machines/ssh.sh");
    quorate_testing::write_program(&dir.join("bin/ssh"), ssh);
    let addresses: Vec<_> = clouds.addresses().collect();
    std::fs::write(dir.join("clouds"), addresses.join("\n")).unwrap();
}

/// Returns simulated clouds with three machines in a mesh.
pub(crate) fn converged() -> SimulatedClouds {
    let clouds = SimulatedClouds::start(1, "faults: []");
    with_machines(&clouds);
    exits_with(0, &mut apply(&clouds));
    clouds
}

/// The ids and the states of all machines.
fn machines(clouds: &SimulatedClouds) -> (Vec<u64>, Vec<String>) {
    clouds.machines().into_iter().unzip()
}

/// Finds the link to the machine `name` in a vendor's list, and returns the part that starts at `prefix`.
fn path_in(list: &str, prefix: &str, name: &str) -> String {
    let end = format!("/{name}");
    let mut links = list.split('"').filter(|text| text.ends_with(&end));
    let link =
        links.find(|link| link.contains("/instances/") || link.contains("/virtualmachines/"));
    let link = link.unwrap_or_else(|| panic!("{list}"));
    link[link.find(prefix).unwrap()..].to_owned()
}

/// Returns the API path of the machine `name` at Google Cloud.
pub(crate) fn google_machine(clouds: &SimulatedClouds, name: &str) -> String {
    let request = "GET /compute/v1/projects/lab/aggregated/instances";
    path_in(&clouds.send("gcp", request, ""), "/projects/", name)
}

/// Returns the API path of the machine `name` at Azure.
pub(crate) fn azure_machine(clouds: &SimulatedClouds, name: &str) -> String {
    let request = format!("GET {AZURE_MACHINES}?{AZURE_VERSION}");
    path_in(&clouds.send("azure", &request, ""), "/subscriptions/", name)
}

/// Powers off all machines, and returns the path of the request that starts the machine at Google Cloud.
fn switch_off(clouds: &SimulatedClouds) -> String {
    let instance = machines(clouds).0[0];
    let stop = format!("Action=StopInstances&Version=2016-11-15&InstanceId.1=i-{instance:017x}");
    clouds.send("aws", "POST /", &stop);
    let google = google_machine(clouds, "shop-g-1");
    clouds.send("gcp", &format!("POST /compute/v1{google}/stop"), "");
    let azure = azure_machine(clouds, "shop-z-1");
    let deallocate = format!("POST {azure}/deallocate?{AZURE_VERSION}");
    clouds.send("azure", &deallocate, "");
    assert!(reach(clouds, OFF), "{:?}", machines(clouds));
    format!("{google}/start")
}

/// Returns whether the machines reach `states` within a minute.
fn reach(clouds: &SimulatedClouds, states: [&str; 3]) -> bool {
    (0..1_200).any(|_| {
        std::thread::sleep(Duration::from_millis(50));
        machines(clouds).1 == states
    })
}

/// Reads a file that the fake ssh keeps for each machine.
fn stored(clouds: &SimulatedClouds, file: &str) -> [String; 3] {
    let machines = clouds.dir().join("machines");
    let read = |name| std::fs::read_to_string(machines.join(name).join(file)).unwrap();
    MACHINES.map(|name| read(name).trim().to_owned())
}

#[test]
fn apply_starts_all_machines_and_tells_the_mesh_their_new_addresses() {
    let clouds = converged();
    let (ids, objects) = (machines(&clouds).0, clouds.resources());
    let [before, pins, keys] = ["address", "pin", "key"].map(|file| stored(&clouds, file));
    switch_off(&clouds);

    let printed = exits_with(0, &mut apply(&clouds));
    assert_eq!(
        machines(&clouds),
        (ids, RUNNING.map(String::from).into()),
        "{printed}"
    );
    assert_eq!(clouds.resources(), objects);
    assert_eq!(
        [stored(&clouds, "pin"), stored(&clouds, "key")],
        [pins, keys]
    );
    let after = stored(&clouds, "address");
    let moved = [0, 1, 2].map(|at| before[at] != after[at]);
    assert_eq!(moved, [true, true, false], "{printed}");
    for (own, links) in stored(&clouds, "links").iter().enumerate() {
        for other in (0..3).filter(|other| *other != own) {
            let endpoint = format!(" {}:", after[other]);
            assert!(
                links.contains(&endpoint),
                "{endpoint} in {links}\n{printed}"
            );
        }
    }
}

#[test]
fn without_the_permission_a_machine_stays_off_and_the_others_start() {
    let clouds = converged();
    let ids = machines(&clouds).0;
    let start = switch_off(&clouds);
    let forbidden = format!(
        "faults: [{{ do: provider.api-error, status: 403, code: forbidden, requests: {{ path: {start} }} }}]"
    );
    clouds.send("gcp", "POST /_quorate/faults", &forbidden);

    let mut refused = apply(&clouds).stderr(Stdio::piped()).spawn().unwrap();
    let watchdog = quorate_testing::Watchdog::start(&refused);
    let mut printed = lines_of(refused.stderr.take());
    let reason = printed.find(|line| line.contains("shop/g/1 was not changed"));
    drop(watchdog);
    let others_run = reach(&clouds, [RUNNING[0], OFF[1], RUNNING[2]]);
    kill(&mut refused);
    let reason = reason.expect("apply says why");
    assert_contains(&reason, "`compute.instances.start`");
    assert!(others_run, "{:?}", machines(&clouds));
    assert_eq!(machines(&clouds).0, ids);
    clouds.expect("providers test shop.yaml", 0);
    clouds.expect("destroy shop.yaml --yes", 0);
    assert_eq!(clouds.machines(), []);
}
