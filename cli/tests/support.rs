//! `status --nodes`, `ssh`, `inventory` and `bundle`, on machines at simulated clouds.

use crate::harness::{assert_contains, text};
use crate::killed_applies::clouds::SimulatedClouds;
use crate::stopped_machines::converged;
use std::process::Command;

/// Runs a command without cloud credentials, and returns its exit code and output.
fn without_accounts(clouds: &SimulatedClouds, args: &[&str]) -> (Option<i32>, String) {
    let mut command = clouds.command(args);
    let names = command.get_envs().map(|(name, _)| name.to_owned());
    let names: Vec<_> = names.filter(|it| it != "PATH" && it != "HOME").collect();
    for name in names {
        command.env_remove(name);
    }
    let output = command.output().unwrap();
    (output.status.code(), text(&output))
}

fn stored(clouds: &SimulatedClouds, file: &str) -> String {
    let text = std::fs::read_to_string(clouds.dir().join("machines").join(file));
    text.unwrap().trim().to_owned()
}

#[test]
fn a_person_can_look_into_the_machines() {
    let clouds = converged();
    let status = ["status", "shop.yaml", "--nodes", "--no-mesh"];
    let status = text(&clouds.run(&status));
    assert_contains(
        &status,
        "Cluster shop is healthy: 3 nodes, none with a problem",
    );
    ssh_finds_a_machine_by_each_name(&clouds);
    a_missing_key_is_named(&clouds);
    inventory_has_addresses_and_host_keys(&clouds);
    bundle_has_what_can_be_read_and_no_secret(&clouds);
}

fn ssh_finds_a_machine_by_each_name(clouds: &SimulatedClouds) {
    let address = stored(clouds, "shop_g_1/address");
    for target in [&["g/1"][..], &["shop.yaml", "shop-g-1"], &[&address]] {
        let args = [&["ssh"], target, &["--", "uptime"]].concat();
        let (code, printed) = without_accounts(clouds, &args);
        assert_eq!(code, Some(7), "{printed}");
        assert_contains(&printed, "shop_g_1: uptime");
    }
    let (code, printed) = without_accounts(clouds, &["ssh", "g/2"]);
    assert_eq!(code, Some(255), "{printed}");
    assert_contains(&printed, "one of shop/a/1, shop/g/1, shop/z/1");
}

fn a_missing_key_is_named(clouds: &SimulatedClouds) {
    let manifest = std::fs::read_to_string(clouds.dir().join("shop.yaml")).unwrap();
    let manifest = manifest.replace("{ file: key }", "{ env: SHOP_KEY }");
    std::fs::write(clouds.dir().join("keyless.yaml"), manifest).unwrap();
    let (_, printed) = without_accounts(clouds, &["ssh", "keyless.yaml", "g/1", "--", "uptime"]);
    assert_contains(&printed, "SHOP_KEY");
}

fn inventory_has_addresses_and_host_keys(clouds: &SimulatedClouds) {
    let (code, printed) = without_accounts(clouds, &["inventory", "shop.yaml"]);
    assert_eq!(code, Some(0), "{printed}");
    let [address, pin] = ["shop_z_1/address", "shop_z_1/pin"].map(|it| stored(clouds, it));
    for part in [
        &format!("    shop-z-1:\n      ansible_host: \"{address}\"\n"),
        &format!("-o 'KnownHostsCommand=/bin/echo {pin}'"),
        "    provider_az:\n      hosts:\n        shop-z-1:\n",
    ] {
        assert!(printed.contains(part), "{part} in {printed}");
    }
}

fn bundle_has_what_can_be_read_and_no_secret(clouds: &SimulatedClouds) {
    // The third machine has no log, so its job fails.
    for machine in ["shop_a_1", "shop_g_1"] {
        let log = clouds.dir().join("machines").join(machine).join("log");
        std::fs::write(log, "kubelet: started with password=hunter2\n").unwrap();
    }
    let printed = clouds.expect("bundle shop.yaml", 0);
    assert_contains(&printed, "the logs of 2 of 3 machines");
    let file = |name: &str| {
        let mut tar = Command::new("tar");
        let member = format!("quorate-bundle/{name}");
        tar.args(["-xzOf", "quorate-bundle.tar.gz", &member]);
        String::from_utf8(tar.current_dir(clouds.dir()).output().unwrap().stdout).unwrap()
    };
    assert_eq!(
        file("machines/shop-g-1.txt"),
        "kubelet: started with password=(removed)\n"
    );
    assert!(file("about.txt").contains("machines/shop-z-1.txt is missing"));
    for name in ["manifest.json", "state.json", "status.json"] {
        let document: serde_json::Value = serde_json::from_str(&file(name)).unwrap();
        assert!(document.to_string().contains("\"shop\""), "{name}");
    }
}
