use super::listeners::listeners;
use super::outage::{Outage, OutageWatch, collect_responses};
use super::*;
use quorate_hosts::{LinkHealth, NetworkReport};
use quorate_manifest::manifest::Manifest;
use quorate_model::call::{AdapterId, ApiError};
use quorate_model::resource::ResourceId;
use serde_json::{Value, json};
use std::cell::Cell;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The providers a, b and c, each with the pools `cp`, `lb` and `w`. The workers at a have their own region.
fn manifest() -> Manifest {
    let pools = ["a", "b", "c"].map(|provider| {
        [("cp", "control-plane"), ("lb", "load-balancer"), ("w", "worker")].map(|(name, role)| {
            let region = if (provider, name) == ("a", "w") { "east" } else { "west" };
            json!({"name": format!("{provider}-{name}"), "provider": provider, "region": region, "roles": [role]})
        })
    });
    let listeners = json!([{"name": "api", "kind": "api", "port": 6443}, {"name": "http", "kind": "ingress", "port": 80}]);
    let spec = json!({"providers": [], "nodePools": pools.concat(), "failover": {},
        "loadBalancers": [{"name": "web", "pools": ["a-lb", "b-lb", "c-lb"], "roles": listeners}]});
    serde_json::from_value(json!({"apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"}, "spec": spec})).unwrap()
}

/// A healthy network with this many workers at each provider. With two, the machines at a are 10.0.0.1 to 10.0.0.4.
fn network(workers: u8) -> NetworkView {
    let manifest = manifest();
    let ids = manifest.spec.node_pools.iter().flat_map(|pool| {
        let count = if pool.name.ends_with('w') { workers } else { 1 };
        (1..=count).map(|number| ResourceId::new(format!("shop/{}/{number}", pool.name)))
    });
    let mut network = NetworkView::new(
        &manifest,
        ids.zip((1..).map(|it| Ipv4Addr::new(10, 0, 0, it))),
    );
    for from in network.machines.keys() {
        let peers = network.machines.keys().filter(|to| *to != from);
        let links = peers.map(|to| LinkHealth {
            pings_sent: 20,
            min_rtt: Some(Duration::from_millis(20)),
            ..LinkHealth::unmeasured(to.clone())
        });
        let report = NetworkReport {
            links: links.collect(),
            ..NetworkReport::default()
        };
        network.reports.insert(from.clone(), Ok(report));
    }
    network
}

/// Changes the tunnels, in both directions, between machines whose names start with `one` and the remaining machines
/// whose names start with `other`.
fn damaged(
    mut network: NetworkView,
    [one, other]: [&str; 2],
    mut change: impl FnMut(&mut LinkHealth),
) -> NetworkView {
    let is_in = |id: &ResourceId, prefix: &str| id.as_str()["shop/".len()..].starts_with(prefix);
    let crosses = |from: &ResourceId, to: &ResourceId| {
        is_in(from, one) && !is_in(to, one) && is_in(to, other)
    };
    for (from, report) in &mut network.reports {
        let links = report.as_mut().unwrap().links.iter_mut();
        links
            .filter(|it| crosses(from, &it.machine) || crosses(&it.machine, from))
            .for_each(&mut change);
    }
    network
}

fn cut(link: &mut LinkHealth) {
    (link.pings_lost, link.ping_large_ok, link.min_rtt) = (20, Some(false), None);
}

fn lossy(link: &mut LinkHealth) {
    (link.pings_lost, link.ping_large_ok) = (6, Some(false));
}

fn report<'a>(network: &'a mut NetworkView, pool: &str) -> &'a mut NetworkReport {
    let machine = ResourceId::new(format!("shop/{pool}/1"));
    network.reports.get_mut(&machine).unwrap().as_mut().unwrap()
}

#[track_caller]
fn assert_explains(network: &NetworkView, expected: &[&str]) {
    let summary = |it: &Incident| it.summary(it.age_s.map(|age| format!("-{age}")).as_deref());
    let found: Vec<_> = diagnose(&manifest(), network).iter().map(summary).collect();
    let mut pairs = found.iter().zip(expected);
    let matches = found.len() == expected.len() && pairs.all(|(it, prefix)| it.starts_with(prefix));
    assert!(matches, "{found:#?} are not {expected:#?}");
}

#[test]
fn pings_locate_the_smallest_fault() {
    assert_explains(&network(2), &[]);
    let faults: [(fn(&mut LinkHealth), _); 4] = [
        (cut, "has been "),
        (
            lossy,
            "has lost 30% of its packets (round trip). It is unknown",
        ),
        (
            |it| it.ping_large_ok = Some(false),
            "has lost its large packets",
        ),
        (
            |it| it.min_rtt = Some(Duration::from_millis(520)),
            "has been slow (520 ms",
        ),
    ];
    for (fault, cause) in faults {
        for (ends, scope) in [
            (["b", ""], "Provider b"),
            (["a-w", ""], "Region east of provider a"),
            (["c-w/2", ""], "Node c-w/2"),
            (["a", "c"], "The path between providers a and c"),
        ] {
            assert_explains(
                &damaged(network(2), ends, fault),
                &[&format!("{scope} {cause}")],
            );
        }
        let everywhere = damaged(damaged(network(2), ["a", ""], fault), ["b", ""], fault);
        assert_explains(
            &everywhere,
            &[&format!("Every path between providers {cause}")],
        );
        assert_explains(&damaged(network(2), ["a-w/1", "b-w/1"], fault), &[]);
    }
}

#[test]
fn dead_node_does_not_distort_the_loss_of_a_provider() {
    let network = damaged(damaged(network(2), ["a", ""], lossy), ["b-w/1", ""], cut);
    assert_explains(
        &network,
        &["Node b-w/1 has been unreachable", "Provider a has lost 30%"],
    );
}

#[test]
fn one_of_two_providers_is_blamed_only_if_it_does_not_respond() {
    let mut network = damaged(network(2), ["a", ""], cut);
    network.machines.retain(|_, it| it.provider != "c");
    assert_explains(
        &network,
        &["The path between providers a and b has been down"],
    );
    network.reports.retain(|id, _| id.pool().starts_with('a'));
    assert_explains(&network, &["Provider b has been unreachable"]);
}

#[test]
fn random_loss_is_located_and_background_loss_is_ignored() {
    let mut seed = 1_u64;
    let mut lose = |link: &mut LinkHealth, percent: u64| {
        for _ in link.pings_lost..20 {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            link.pings_lost += u32::from((seed >> 33) % 100 < percent);
        }
    };
    // These are the round trips with 5, 15, 30 and 60% loss in each direction.
    for percent in [10, 28, 51, 84].repeat(10) {
        let noisy = damaged(network(1), ["a", ""], |it| lose(it, 1));
        assert_explains(&noisy, &[]);
        assert_explains(
            &damaged(noisy, ["b", ""], |it| lose(it, percent)),
            &["Provider b has lost"],
        );
    }
}

/// Gives the witnesses at b and c this status. The witness at a considers all others degraded.
fn witnessed(mut network: NetworkView, status: &Value) -> NetworkView {
    let bad = json!({"loss": 0.5, "degradation": {"symptom": "loss", "ageSeconds": 7}});
    let at_a = if status["links"].is_null() {
        json!({})
    } else {
        json!({"links": {"b": bad, "c": bad}, "obstacle": "othersUnhealthy"})
    };
    for (provider, mut status) in [("a", at_a), ("b", status.clone()), ("c", status.clone())] {
        status["provider"] = json!(provider);
        report(&mut network, &format!("{provider}-cp")).agent_status = Some(status.to_string());
    }
    network
}

#[test]
fn witnesses_add_the_start_and_what_happens_to_traffic() {
    let at_a =
        |value: Value| Value::from_iter((1..=4).map(|it| (format!("10.0.0.{it}"), value.clone())));
    let links = json!({"a": {"loss": 0.51, "degradation": {"symptom": "loss", "ageSeconds": 90}}});
    let avoidance = json!({"provider": "a", "machines": at_a(json!("loss"))});
    let loss = "Provider a has lost 51% of its packets since -90 (round trip).";
    for (status, expected) in [
        (
            json!({"links": links, "avoidance": avoidance}),
            format!("{loss} Traffic avoids it."),
        ),
        (
            json!({"links": links, "obstacle": "tooFewPods"}),
            format!("{loss} Traffic does not avoid it: the other providers have too few"),
        ),
        (
            json!({"degradedMachines": {"10.0.0.3": {"symptom": "pods", "ageSeconds": 9}}, "avoidance": {"machines": {"10.0.0.3": "pods"}}}),
            "Node a-w/1 has not forwarded packets to its pods since -9. Traffic avoids it."
                .to_owned(),
        ),
        (
            json!({"degradedMachines": at_a(json!({"symptom": "loss", "ageSeconds": 9, "returnsInSeconds": 40})), "avoidance": avoidance}),
            "Provider a has recovered. Traffic returns in 40 s.".to_owned(),
        ),
    ] {
        assert_explains(&witnessed(network(2), &status), &[&expected]);
    }
    let isolated = witnessed(
        damaged(network(2), ["a", ""], cut),
        &json!({"lost": at_a(json!(300))}),
    );
    assert_explains(
        &isolated,
        &["Provider a has been unreachable since -300. Traffic avoids it."],
    );
}

#[test]
fn listener_serves_only_with_a_healthy_backend() {
    use ListenerState::{NoBackend, Serving, Unknown, Unreachable};
    let mut network = damaged(network(1), ["c", ""], cut);
    network.reports.retain(|id, _| !id.pool().starts_with('c'));
    let backends = [("web-api", 3), ("web-api-whole", 0), ("web-http", 1)];
    report(&mut network, "a-lb").backends = backends.map(|it| (it.0.to_owned(), it.1)).into();
    let found = listeners(&manifest(), &network, &diagnose(&manifest(), &network));
    let states: Vec<Vec<_>> = found
        .into_iter()
        .map(|it| it.machines.into_values().collect())
        .collect();
    assert_eq!(
        states,
        [
            [NoBackend, Unknown, Unreachable],
            [Serving, Unknown, Unreachable]
        ]
    );
}

/// The outage and the seconds until it is detected, if the machines at a and the others respond after these times.
async fn outage_after(mut network: NetworkView, at_a: u64, others: u64) -> (Outage, u64) {
    let (sample, started) = (network.sample(), Instant::now());
    let reports = std::mem::take(&mut network.reports).into_iter();
    let responses = reports
        .filter(|it| sample.contains(&it.0))
        .map(|it| async move {
            let is_at_a = it.0.pool().starts_with('a');
            sleep(Duration::from_secs(if is_at_a { at_a } else { others })).await;
            it
        });
    let outage = collect_responses(&mut network, &sample, responses.collect()).await;
    (outage, started.elapsed().as_secs())
}

#[tokio::test(start_paused = true)]
async fn waiting_ends_early_only_for_machines_that_their_peers_cannot_reach() {
    let isolated = |workers| damaged(network(workers), ["a", ""], cut);
    for (network, at_a, others, expected) in [
        (isolated(2), 600, 3, (4, 5)),
        (isolated(40), 600, 3, (42, 5)),
        (isolated(2), 13, 10, (0, 13)),
        (network(2), 14, 1, (0, 14)),
        (network(40), 14, 12, (0, 14)),
    ] {
        let (outage, seconds) = outage_after(network, at_a, others).await;
        assert_eq!((outage.machines.len(), seconds), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn outage_ends_only_the_requests_that_it_affects() {
    let started = Instant::now();
    let (outage, _) = outage_after(damaged(network(2), ["a", ""], cut), 600, 3).await;
    let watch = OutageWatch(tokio::sync::watch::channel(outage).1);
    for (adapter, expected) in [
        (AdapterId::Provider("a".into()), (false, 5)),
        (AdapterId::Cluster, (false, 8)),
        (AdapterId::Provider("b".into()), (true, 22)),
    ] {
        let slow = || async {
            sleep(Duration::from_secs(14)).await;
            Ok(())
        };
        let result = watch.read(&adapter, None, slow).await;
        assert_eq!((result.is_ok(), started.elapsed().as_secs()), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn request_through_a_degraded_control_plane_node_starts_again() {
    let (updates, watch) = tokio::sync::watch::channel(Outage::default());
    let is_first = Cell::new(true);
    let request = || async {
        let hangs = is_first.replace(false);
        if hangs {
            updates.send_modify(|it| it.is_rerouted = true);
            sleep(Duration::from_secs(600)).await;
        }
        Ok::<_, ApiError>(hangs)
    };
    let watch = OutageWatch(watch);
    let result = watch.read(&AdapterId::Cluster, None, request).await;
    assert_eq!(result, Ok(false));
}
