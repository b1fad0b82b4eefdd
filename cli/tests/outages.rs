//! `quorate status` while a simulated provider is degraded, and then down.

use crate::harness::{assert_contains, assert_exit, kill, lines_of, text};
use crate::killed_applies::clouds::SimulatedClouds;
use crate::stopped_machines::converged;
use std::net::TcpListener;
use std::process::Stdio;
use std::time::{Duration, Instant};

const STATUS: [&str; 4] = ["status", "shop.yaml", "--agent", "clouds"];

/// Writes a file that changes how the machine at AWS behaves.
fn set(clouds: &SimulatedClouds, file: &str, text: &str) {
    std::fs::write(clouds.dir().join("machines/shop_a_1").join(file), text).unwrap();
}

#[test]
fn status_names_the_cause_and_does_not_wait_for_a_provider_that_hangs() {
    let clouds = converged();
    watch_notices_loss(&clouds);

    set(&clouds, "pings", "20 0 0 - -");
    set(&clouds, "hangs", "");
    // A simulated outage closes connections after a simulated timeout, which is very short. This socket never responds.
    let hanging = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", hanging.local_addr().unwrap());
    let mut status = clouds.command(&STATUS);
    let started = Instant::now();
    let output = status.env("AWS_ENDPOINT_URL", endpoint).output().unwrap();
    let (took, printed) = (started.elapsed(), text(&output));
    assert!(took < Duration::from_secs(10), "{took:?}: {printed}");
    assert_exit(&output, 2);
    assert!(
        printed.starts_with("Provider aws has been unreachable."),
        "{printed}"
    );
    for words in [
        "could not be fully observed: 3 nodes, 1 with a problem",
        "its API did not respond in time",
    ] {
        assert_contains(&printed, words);
    }
    for words in [
        "credentials",
        "UDP",
        "SSH",
        "mesh to",
        "Nothing can be done",
    ] {
        assert!(!printed.contains(words), "{words}: {printed}");
    }
}

fn watch_notices_loss(clouds: &SimulatedClouds) {
    let mut command = clouds.command(&STATUS);
    let mut watch = command
        .args(["--watch=1", "--json"])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let _watchdog = quorate_testing::Watchdog::start(&watch);
    let mut lines = lines_of(watch.stdout.take());
    let healthy = lines.next();
    // One of three small pings returns, after 900 ms. No large ping returns.
    set(clouds, "pings", "3 1 0 900 900");
    let lossy = lines
        .take(3)
        .find(|it| it.contains("Node a/1 has lost 67% of its packets"));
    kill(&mut watch);
    assert!(healthy.unwrap().contains(r#""incidents":[]"#));
    assert!(!lossy.expect("the watch reports the loss").contains("MTU"));
}
