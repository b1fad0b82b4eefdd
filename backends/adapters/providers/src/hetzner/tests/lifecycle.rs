//! Tests the lifecycle from creation to deletion: the requests, ownership, and that nothing is left behind.

use super::*;
use crate::hetzner::servers::group_name;

#[tokio::test]
async fn create_makes_a_server_with_network_firewall_group_and_key() {
    let (project, _) = FakeProject::with_machine().await;
    let store = project.store.lock().unwrap();
    let first = |collection: &str| store.objects_in(collection)[0].clone();
    let [server] = store.objects_in("servers") else {
        panic!("one server");
    };
    let network = first("networks");
    assert_eq!(network["subnets"][0]["network_zone"], "eu-central");
    assert_eq!(server["networks"], json!([network["id"]]));
    assert_eq!(server["placement_group"], first("placement_groups")["id"]);
    assert_eq!(server["ssh_keys"], json!([first("ssh_keys")["name"]]));
    assert_eq!(server["firewalls"][0]["firewall"], first("firewalls")["id"]);
    // The firewall's label selector matches the server, too.
    let selector = &first("firewalls")["apply_to"][0]["label_selector"]["selector"];
    assert!(selects(selector.as_str().unwrap(), server), "{selector}");
    // The user data has the private host key, and a label has the public key.
    let boot = server["user_data"].as_str().unwrap();
    let public =
        crate::host_key::public_key_from_label(server["labels"][HOST_KEY].as_str().unwrap());
    assert!(boot.contains(&public.unwrap()) && boot.contains("PRIVATE KEY"));
    assert!(boot.contains(KEY_LINE));
}

#[tokio::test]
async fn create_is_idempotent_by_key() {
    let (project, adapter) = FakeProject::with_machine().await;
    for resource in [network("10.0.0.0/24"), firewall(&[80, 443]), machine(1)] {
        let again = observed(send_call(&adapter, Verb::Create, &resource).await);
        let shown = observed(send_call(&adapter, Verb::Await, &resource).await);
        assert_eq!(again, shown);
        assert_eq!(again.fingerprint, resource.spec.fingerprint());
        let mut other = call(Verb::Create, &resource);
        other.key = IdempotencyKey(8);
        assert_eq!(class(&adapter.call(&other).await), ErrorClass::Exists);
    }
    assert_eq!(project.count_all(), 5);
}

#[tokio::test]
async fn resources_of_other_clusters_are_left_alone() {
    let project = FakeProject::start().await;
    let (ours, theirs) = (project.adapter(1), project.adapter(2));
    project.create_all(&theirs).await;
    project.store.lock().unwrap().objects.remove("ssh_keys");
    let before = project.count_all();
    assert_eq!(listed(&ours).await, []);
    for resource in [machine(1), firewall(&[80, 443]), network("10.0.0.0/24")] {
        let described = send_call(&ours, Verb::Await, &resource).await;
        assert_eq!(described, Ok(Reply::Absent));
        let deleted = send_call(&ours, Verb::Delete, &resource).await;
        assert_eq!(deleted, Ok(Reply::Done));
        let updated = send_call(&ours, Verb::Update, &resource).await;
        assert_eq!(class(&updated), ErrorClass::NotFound);
        let created = send_call(&ours, Verb::Create, &resource).await;
        assert_eq!(class(&created), ErrorClass::Exists, "{}", resource.id);
    }
    assert_eq!(project.count_all(), before);
    let owners = ours.owners().await.unwrap();
    assert_eq!(owners, std::slice::from_ref(theirs.owner()));
}

#[tokio::test]
async fn two_instances_in_one_project_list_only_their_own() {
    let project = FakeProject::start().await;
    let (one, other) = (project.adapter(1), project.adapter_named("alt", 1));
    project.create_all(&one).await;
    assert_eq!(listed(&one).await.len(), 3);
    assert_eq!(listed(&other).await, []);
}

#[tokio::test]
async fn delete_removes_everything_in_order() {
    let (project, adapter) = FakeProject::with_machine().await;
    let delete = async |resource: &Arc<Resource>| send_call(&adapter, Verb::Delete, resource).await;
    let (net, fw, server) = (network("10.0.0.0/24"), firewall(&[80, 443]), machine(1));
    assert_eq!(class(&delete(&net).await), ErrorClass::Busy);
    assert_eq!(
        project.count_all(),
        5,
        "a network in use keeps what belongs to it"
    );
    for resource in [&server, &fw, &net] {
        assert_eq!(delete(resource).await, Ok(Reply::Done));
        assert_eq!(delete(resource).await, Ok(Reply::Done));
    }
    assert_eq!(project.count_all(), 0);
    assert_eq!(adapter.owners().await, Ok(Vec::new()));
}

#[tokio::test]
async fn delete_refuses_a_firewall_in_use() {
    let (project, adapter) = FakeProject::with_machine().await;
    let holders = [
        json!([{"type": "server", "server": {"id": 1}}]),
        json!([{
            "type": "label_selector",
            "label_selector": {"selector": "a==b"},
            "applied_to_resources": [{"type": "server", "server": {"id": 1}}],
        }]),
    ];
    for holder in holders {
        project.alter("firewalls", |firewall| {
            firewall["applied_to"] = holder.clone()
        });
        let deleted = send_call(&adapter, Verb::Delete, &firewall(&[80, 443])).await;
        assert_eq!(class(&deleted), ErrorClass::Busy);
        assert_eq!(project.count("firewalls"), 1);
    }
}

#[tokio::test]
async fn leftovers_of_a_network_are_listed_as_that_network() {
    let (project, adapter) = FakeProject::with_machine().await;
    project.with(|store| {
        for many in ["networks", "servers", "firewalls"] {
            store.objects.remove(many);
        }
    });
    let list = listed(&adapter).await;
    let net = network("10.0.0.0/24");
    let found: Vec<_> = list
        .iter()
        .map(|observed| (&observed.id, observed.kind))
        .collect();
    assert_eq!(
        found,
        [(&net.id, Kind::Network)],
        "once, for a key and a group"
    );
    assert_ne!(list[0].fingerprint, net.spec.fingerprint());
    // An update recreates the network, and a deletion removes the leftovers.
    observed(send_call(&adapter, Verb::Update, &net).await);
    assert_eq!(
        listed(&adapter).await[0].fingerprint,
        net.spec.fingerprint()
    );
    let deleted = send_call(&adapter, Verb::Delete, &net).await;
    assert_eq!(deleted, Ok(Reply::Done));
    assert_eq!(project.count_all(), 0);
}

#[tokio::test]
async fn an_existing_ssh_key_is_reused_and_kept() {
    let project = FakeProject::start().await;
    let adapter = project.adapter(1);
    let bare = KEY_LINE.rsplit_once(' ').unwrap().0;
    let theirs = json!({"id": 99, "name": "my key", "public_key": bare, "labels": {}});
    project.store.lock().unwrap().insert("ssh_keys", theirs);
    project.create_all(&adapter).await;
    let servers = project.objects_in("servers");
    assert_eq!(servers[0]["ssh_keys"], json!(["my key"]));
    for resource in [machine(1), firewall(&[80, 443]), network("10.0.0.0/24")] {
        let deleted = send_call(&adapter, Verb::Delete, &resource).await;
        assert_eq!(deleted, Ok(Reply::Done));
    }
    assert_eq!((project.count_all(), project.count("ssh_keys")), (1, 1));
}

#[tokio::test]
async fn update_restores_a_changed_firewall() {
    let (project, adapter) = FakeProject::with_machine().await;
    let observe =
        async |desired: &Arc<Resource>| observed(send_call(&adapter, Verb::Await, desired).await);
    project.alter("firewalls", |firewall| {
        firewall["rules"] = json!([]);
        firewall["applied_to"] = json!([]);
        firewall["labels"]["theirs"] = json!("kept");
    });
    let desired = firewall(&[443]);
    let rules = FirewallRules::of(&desired.spec).unwrap().to_text();
    assert_ne!(observe(&desired).await.fields["rules"], rules);
    for _ in 0..2 {
        let updated = send_call(&adapter, Verb::Update, &desired).await;
        assert_eq!(updated, Ok(Reply::Done));
    }
    let after = observe(&desired).await;
    assert_eq!(after.fields["rules"], rules);
    assert_eq!(after.fingerprint, desired.spec.fingerprint());
    let changes = project.fake.requests();
    let changes = changes.iter().filter(|request| request.method != "GET");
    let of_update = changes.skip(5).count();
    assert_eq!(
        of_update, 3,
        "rules, servers, labels; and nothing the second time"
    );
    let firewalls = project.objects_in("firewalls");
    assert_eq!(firewalls[0]["labels"]["theirs"], "kept");
    assert_eq!(firewalls[0]["applied_to"].as_array().unwrap().len(), 1);
}

#[tokio::test]
async fn update_restores_a_subnet_and_refuses_another_range() {
    let (project, adapter) = FakeProject::with_machine().await;
    let desired = network("10.0.0.0/24");
    project.alter("networks", |network| network["subnets"] = json!([]));
    let shown = observed(send_call(&adapter, Verb::Await, &desired).await);
    assert_ne!(shown.fields["cidr"], "10.0.0.0/24");
    let updated = send_call(&adapter, Verb::Update, &desired).await;
    assert_eq!(updated, Ok(Reply::Done));
    let shown = observed(send_call(&adapter, Verb::Await, &desired).await);
    assert_eq!(shown.fields["cidr"], "10.0.0.0/24");
    let moved = send_call(&adapter, Verb::Update, &network("10.9.0.0/24")).await;
    assert_eq!(class(&moved), ErrorClass::Invalid);
    let larger = machine_of(1, "fsn1", "cx33", "debian-12");
    let changed = send_call(&adapter, Verb::Update, &larger).await;
    assert_eq!(class(&changed), ErrorClass::Invalid);
}

#[tokio::test]
async fn a_renamed_server_is_found_by_its_labels() {
    let (project, adapter) = FakeProject::with_machine().await;
    project.alter("servers", |server| server["name"] = json!("pet"));
    observed(send_call(&adapter, Verb::Await, &machine(1)).await);
    let deleted = send_call(&adapter, Verb::Delete, &machine(1)).await;
    assert_eq!(deleted, Ok(Reply::Done));
    assert_eq!(project.count("servers"), 0);
}

#[test]
fn group_name_puts_ten_machines_into_a_group() {
    let group = |path: &str| group_name(&ResourceId::new(path));
    assert_eq!(group("shop/htz-cp/1"), "shop-htz-cp-spread1");
    assert_eq!(group("shop/htz-cp/10"), "shop-htz-cp-spread1");
    assert_eq!(group("shop/htz-cp/11"), "shop-htz-cp-spread2");
    assert_eq!(group("shop/htz-cp/0"), "shop-htz-cp-spread1");
}
