//! A plan that blocks a resource says what to do about it. Following that advice gives a plan that makes progress.

use super::data::{break_machine, upgraded};
use super::databases::with_database;
use super::*;
use quorate_fixtures::with_data;
use quorate_model::call::MachineState;

type Edit = fn(&mut Manifest);

/// After `mistake`, a resource is blocked with these words. After `follow`, it is not blocked, and the plan has steps.
fn assert_helps(
    old: &Manifest,
    observed: &Observation,
    (words, mistake, follow): (&str, Edit, Edit),
) {
    let mut new = old.clone();
    mistake(&mut new);
    let before = planned(&new, observed);
    let blocked = before.blocked.iter().find(|it| it.reason.contains(words));
    let blocked = blocked.unwrap_or_else(|| panic!("{words}: {:#?}", before.blocked));
    follow(&mut new);
    let after = planned(&new, observed);
    let mut left = after.blocked.iter();
    let left = left.find(|it| it.resource == blocked.resource || it.reason == blocked.reason);
    assert_eq!(left, None, "{words}");
    assert!(!after.is_empty(), "{words}");
}

/// Declares a provider a second time, under the name `second`.
fn duplicate_provider(manifest: &mut Manifest, provider: usize) {
    let mut second = manifest.spec.providers[provider].clone();
    second.name = "second".to_owned();
    manifest.spec.providers.push(second);
}

#[test]
fn advice_on_versions_hosts_networks_and_zones_helps() {
    let cases: [(&str, Edit, Edit); 6] = [
        (
            "upgrade to 1.36 first",
            |it| *it = with_version(it, "1.37.0"),
            |it| *it = with_version(it, "1.36.0"),
        ),
        (
            "set the version to 1.35 or newer",
            |it| *it = with_version(it, "1.34.0"),
            |it| *it = with_version(it, "1.35.3"),
        ),
        (
            "give this host `number: 2`",
            |it| drop(it.spec.node_pools[3].hosts.remove(0)),
            |it| it.spec.node_pools[3].hosts[0].number = 2.try_into().ok(),
        ),
        (
            "first apply the manifest without it",
            |it| {
                let mut other = it.spec.node_pools[3].clone();
                other.name = "other".to_owned();
                other.hosts = it.spec.node_pools[3].hosts.split_off(1);
                it.spec.node_pools.push(other);
            },
            |it| drop(it.spec.node_pools.pop()),
        ),
        (
            "add a second provider with the new range and move the node pools there",
            |it| it.spec.providers[2].network_cidr = "10.40.0.0/16".parse().ok(),
            |it| {
                duplicate_provider(it, 2);
                it.spec.providers[2] = three_clouds().spec.providers.remove(2);
                let pools = it.spec.node_pools.iter_mut();
                for pool in pools.filter(|pool| pool.provider == "gcp") {
                    pool.provider = "second".to_owned();
                }
            },
        ),
        (
            "add its DNS provider a second time",
            |it| {
                let dns = &mut it.spec.dns[0];
                (dns.zone, dns.hostname) = ("shop.example.com".to_owned(), "api".to_owned());
            },
            |it| {
                duplicate_provider(it, 3);
                it.spec.dns[0].provider = "second".to_owned();
            },
        ),
    ];
    let old = three_clouds();
    let mut observed = built(&old);
    observed
        .providers
        .insert("second".to_owned(), Ok(Vec::new()));
    for listed in observed.providers.values_mut().flatten().flatten() {
        listed
            .fields
            .insert("zone".to_owned(), "example.com".to_owned());
    }
    for case in cases {
        assert_helps(&old, &observed, case);
    }
}

/// Adds a third host that differs from the first only in its port.
fn add_host_at_same_address(manifest: &mut Manifest) {
    let hosts = &mut manifest.spec.node_pools[3].hosts;
    let mut host = hosts[0].clone();
    host.ssh_port = 2222;
    hosts.push(host);
}

#[test]
fn advice_on_a_shared_address_helps() {
    let old = three_clouds();
    let case: (&str, Edit, Edit) = ("its own `address`", add_host_at_same_address, |it| {
        it.spec.node_pools[3].hosts[2].address = "203.0.113.99".to_owned();
    });
    assert_helps(&old, &built(&old), case);
}

#[test]
fn hosts_that_were_prepared_at_one_address_are_not_told_to_swap_numbers() {
    let mut old = three_clouds();
    add_host_at_same_address(&mut old);
    let observed = built(&old);
    for new in [old, three_clouds()] {
        let blocked = planned(&new, &observed).blocked;
        let says = |words: &str| blocked.iter().any(|it| it.reason.contains(words));
        assert!(
            says("its own `address`") && !says("`number:"),
            "{blocked:#?}"
        );
    }
}

#[test]
fn advice_on_data_helps() {
    let old = with_data(None, &[("w", 3)]);
    let discards: (&str, Edit, Edit) = (
        "add w/1 or the PersistentVolumeClaims to spec.volumes.mayLose",
        |it| *it = with_other_machines(it),
        |it| it.spec.volumes.may_lose = vec!["w/1".to_owned()],
    );
    let mut observed = built(&old);
    break_machine(&mut observed, "w/1", Some(MachineState::Running));
    assert_helps(&old, &observed, discards);
    let moves: (&str, Edit, Edit) = (
        "add the PersistentVolumeClaims to spec.volumes.mayInterrupt",
        |it| *it = with_other_machines(it),
        |it| it.spec.volumes.may_interrupt = vec!["default/data-db-0".to_owned()],
    );
    assert_helps(&old, &built(&old), moves);

    let old = with_database();
    let mut observed = built(&old);
    break_machine(&mut observed, "w/3", Some(MachineState::Running));
    let interrupts: (&str, Edit, Edit) = (
        "add w/1 to spec.volumes.mayInterrupt",
        |it| *it = upgraded(it),
        |it| it.spec.volumes.may_interrupt = vec!["w/1".to_owned()],
    );
    assert_helps(&old, &observed, interrupts);
    let removes: (&str, Edit, Edit) = (
        "add w/2 to spec.volumes.mayInterrupt for a drain, or to mayLose for its removal",
        |it| *it = with_other_machines(it),
        |it| it.spec.volumes.may_lose = vec!["w/2".to_owned()],
    );
    assert_helps(&old, &observed, removes);
}

#[test]
fn advice_on_address_ranges_helps() {
    let crowd: Edit = |it| it.spec.node_pools[1].count = Some(251);
    let cases: [(&str, Edit, Edit); 4] = [
        ("to another region", crowd, |it| {
            it.spec.node_pools[1].region = Some("nbg1".to_owned());
        }),
        ("or to a second provider", crowd, |it| {
            duplicate_provider(it, 0);
            it.spec.node_pools[1].provider = "second".to_owned();
        }),
        (
            "give the provider its old `networkCidr`",
            |it| it.spec.providers[0].network_cidr = "10.40.0.0/16".parse().ok(),
            |it| it.spec.providers[0].network_cidr = None,
        ),
        (
            "set it back to a range with 10.88.0.1",
            |it| it.spec.mesh.cidr = "10.99.0.0/16".parse().unwrap(),
            |it| it.spec.mesh.cidr = "10.88.0.0/20".parse().unwrap(),
        ),
    ];
    let mut observed = built(&small_cluster(1, 1));
    observed
        .providers
        .insert("second".to_owned(), Ok(Vec::new()));
    for case in cases {
        assert_helps(&small_cluster(1, 2), &observed, case);
    }
}

/// This is the advice of an evacuation that makes no progress.
#[test]
fn machine_in_may_lose_is_removed_without_waiting_for_its_evacuation() {
    let mut observed = built(&with_data(Some("longhorn"), &[("w", 3)]));
    view(&mut observed).data.nodes[2].evacuating = true;
    let mut new = with_data(Some("longhorn"), &[("w", 2)]);
    let wait = "read shop/w/3/storage".to_owned();
    assert_requires(&planned(&new, &observed), "delete shop/w/3", &wait);
    new.spec.volumes.may_lose = vec!["w/3".to_owned()];
    let plan = planned(&new, &observed);
    at(&plan, "delete shop/w/3");
    assert!(!titles(&plan).contains(&wait));
}
