//! The loss of many pods, whose replacements wait for the API rate limits of the control plane.

use crate::LostNodes::{Deleted, Kept};
use crate::needs::tests::fixture::{App, Dump, deployment, hit, mount, stateful};
use crate::{Assessment, LossOptions, LossVerdict, LostNodes};
use serde_json::json;

const NO_LIMIT: &str = "--kube-api-qps=-1";

/// The zones a and b with four nodes each, and the control plane's pods with these flags.
fn cluster(manager: &[&str], scheduler: &[&str]) -> Dump {
    let component = |name: &str, flags: &[&str]| {
        let container = json!({"name": name, "image": name, "command": [name], "args": flags});
        deployment(&format!("kube-system/{name}")).pod(json!({"containers": [container]}))
    };
    Dump::new()
        .nodes("a1 a2 a3 a4 b1 b2 b3 b4", "", "")
        .run(component("kube-controller-manager", manager), "b1")
        .run(component("kube-scheduler", scheduler), "b1")
}

/// Spreads `pods` pods of `app` over zone a.
fn crowd(dump: Dump, app: App, pods: usize) -> Dump {
    let nodes = ["a1", "a2", "a3", "a4"].into_iter().cycle().take(pods);
    dump.run(app, &Vec::from_iter(nodes).join(" "))
}

/// 400 pods, and one pod of `shop/web`.
fn crowded(dump: Dump, web: App) -> Dump {
    crowd(dump, deployment("shop/crowd"), 400).run(web, "a1")
}

fn assess(dump: &Dump, lost_nodes: LostNodes) -> Assessment {
    dump.assess_with(&LossOptions {
        lost_nodes: Some(lost_nodes),
        only: vec!["zone-us-east1-a".to_owned()],
        seeds: 1..=1,
        ..LossOptions::default()
    })
}

fn recovery_seconds(dump: &Dump, lost_nodes: LostNodes, name: &str) -> u64 {
    let found = assess(dump, lost_nodes);
    hit(&found, "zone-a", name).back_after_seconds.unwrap()
}

fn web_seconds(manager: &[&str], scheduler: &[&str], lost_nodes: LostNodes) -> u64 {
    let dump = crowded(cluster(manager, scheduler), deployment("shop/web"));
    recovery_seconds(&dump, lost_nodes, "shop/web")
}

#[test]
fn pods_of_deleted_nodes_are_collected_one_after_the_other() {
    assert_eq!(web_seconds(&[NO_LIMIT], &[NO_LIMIT], Deleted), 150);
    // Beyond the burst of 30, 802 requests take 38 s.
    assert_eq!(web_seconds(&[], &[], Deleted), 150 + 38);
}

#[test]
fn ninth_node_misses_the_first_pass_of_garbage_collection() {
    let lost: Vec<String> = (1..=12).map(|it| format!("a{it}")).collect();
    let pods = lost.iter().cycle().take(720).map(String::as_str);
    let dump = cluster(&[], &[])
        .nodes(&lost[4..].join(" "), "", "")
        .nodes("b5 b6 b7", "", "")
        .run(
            deployment("shop/web").declare("needs", "720"),
            &Vec::from_iter(pods).join(" "),
        );
    // 480 pods take 46.5 s, the pause 20 s, and 240 pods 22.5 s.
    assert_eq!(recovery_seconds(&dump, Deleted, "shop/web"), 150 + 89);
}

#[test]
fn many_small_workloads_wait_for_the_replica_set_controller() {
    let dump = (0..100).fold(cluster(&[], &[]), |dump, number| {
        dump.run(deployment(&format!("shop/w{number}")), "a1")
    });
    // Garbage collection would end after 8 s, but the controller sends 400 requests.
    assert_eq!(recovery_seconds(&dump, Deleted, "shop/w0"), 150 + 18);
}

#[test]
fn evictions_start_while_further_nodes_are_tainted() {
    let unlimited = web_seconds(&[NO_LIMIT], &[NO_LIMIT], Kept);
    // Marking the pods takes 20 s. The 1,203 requests take 58 s, of which 30 s pass before the last taint.
    let evicted = unlimited + 20 + 58 - 30;
    let found = web_seconds(&[], &[], Kept);
    assert!((evicted..evicted + 20).contains(&found), "{found}");
}

#[test]
fn each_component_has_its_own_flags() {
    let slow = ["--kube-api-qps", "2", "--kube-api-burst=1"];
    assert_eq!(web_seconds(&[NO_LIMIT], &slow, Deleted), 150 + 200);
    let found = web_seconds(&slow, &[NO_LIMIT], Deleted);
    assert!(found >= 150 + 400, "{found}");
    let dump = crowded(
        cluster(&["--kube-api-qps=$(QPS)"], &[]),
        deployment("shop/web"),
    );
    let found = assess(&dump, Deleted);
    assert_eq!(found.verdict, LossVerdict::Unknown);
    assert_eq!(found.unknowns[0].subject, "--kube-api-qps");
}

#[test]
fn workload_that_needs_one_pod_does_not_wait_for_its_others() {
    let with = |needs| {
        let app = deployment("shop/crowd").declare("needs", needs);
        recovery_seconds(&crowd(cluster(&[], &[]), app, 400), Deleted, "shop/crowd")
    };
    assert_eq!([with("1"), with("400")], [150 + 20, 150 + 38]);
}

#[test]
fn pod_with_a_short_toleration_is_evicted_before_the_others_queue_up() {
    let web = deployment("shop/web")
        .pod(json!({"tolerations": [{"operator": "Exists", "tolerationSeconds": 10}]}));
    let dump = crowded(cluster(&[], &[]), web);
    assert_eq!(
        recovery_seconds(&dump, Kept, "shop/web"),
        55 + 20 + 30 + 10 + 30
    );
}

#[test]
fn volume_is_detached_after_its_pod_is_collected() {
    let with = |flags| {
        let dump = crowd(
            cluster(flags, &["--kube-api-qps=2"]),
            deployment("shop/crowd"),
            400,
        );
        let dump = dump
            .run(stateful("shop/db").pod(mount("data")), "a1")
            .volume("shop/data", json!({"accessModes": ["ReadWriteOnce"]}));
        recovery_seconds(&dump, Deleted, "shop/db")
    };
    // The slow scheduler binds the pod while its volume is still attached.
    assert_eq!([with(&[NO_LIMIT]), with(&[])], [510, 510 + 38]);
}

#[test]
fn lost_pods_get_requests_until_they_are_marked() {
    let with = |flags| {
        let web = deployment("shop/web").declare("rto", "60s");
        let dump = crowd(cluster(flags, &[]), deployment("shop/crowd"), 400).run(web, "a1 b1");
        assess(&dump, Deleted)
    };
    assert_eq!(with(&[NO_LIMIT]).verdict, LossVerdict::Survives);
    let cause = hit(&with(&[]), "zone-a", "shop/web").cause.clone();
    assert!(
        cause.contains("requests to lost pods and recovers after 1m15s"),
        "{cause}"
    );
}
