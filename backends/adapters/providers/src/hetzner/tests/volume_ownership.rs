//! Tests which volumes the adapter deletes, and which it leaves alone.

use super::*;

/// Returns a project whose only server, number 1, has a volume.
async fn with_volume() -> (FakeProject, HetznerAdapter) {
    let project = FakeProject::start().await;
    let adapter = project.adapter(1);
    for resource in [network("10.0.0.0/24"), firewall(&[]), machine_with_disk(1)] {
        observed(send_call(&adapter, Verb::Create, &resource).await);
    }
    (project, adapter)
}

fn delete_servers_by_hand(project: &FakeProject) {
    project.with(|store| {
        store.objects.remove("servers");
        store.alter("volumes", |volume| volume["server"] = Value::Null);
    });
}

async fn delete_first_server(adapter: &HetznerAdapter) {
    send_call(adapter, Verb::Delete, &machine(1)).await.unwrap();
}

/// Returns the values of a field across all listed resources.
async fn listed_values(adapter: &HetznerAdapter, field: &str) -> Vec<String> {
    let all = listed(adapter).await.into_iter();
    all.filter_map(|mut it| it.fields.remove(field)).collect()
}

#[tokio::test]
async fn a_volume_is_deleted_only_after_its_own_server() {
    let (project, adapter) = with_volume().await;
    let [own, other] = [1, 2].map(|number| call(Verb::Delete, &machine(number)));
    adapter.call(&other).await.unwrap();
    project.adapter(2).call(&own).await.unwrap();
    let path = format!("DELETE /servers/{}", project.objects_in("servers")[0]["id"]);
    project.refuse(&path, 423, "protected");
    assert_eq!(class(&adapter.call(&own).await), ErrorClass::Invalid);
    assert_eq!(project.count("volumes"), 1);
    project.accept_all();
    adapter.call(&own).await.unwrap();
    assert_eq!(project.count("volumes"), 0);
}

#[tokio::test]
async fn a_volume_that_a_user_keeps_survives_its_server_and_its_network() {
    for (field, value) in [
        ("protection", json!({"delete": true})),
        ("server", json!(99)),
    ] {
        let (project, adapter) = with_volume().await;
        project.with(|store| {
            store.insert("servers", json!({"id": 99, "name": "rescue", "labels": {}}));
            store.alter("volumes", |volume| volume[field] = value.clone());
        });
        delete_first_server(&adapter).await;
        let delete = call(Verb::Delete, &network("10.0.0.0/24"));
        let refused = adapter.call(&delete).await.unwrap_err();
        assert!(refused.detail.contains(labels::UID), "{refused}");
        project.alter("volumes", |volume| {
            let volume_labels = volume["labels"].as_object_mut().unwrap();
            volume_labels.remove(labels::UID);
        });
        adapter.call(&delete).await.unwrap();
        assert_eq!(project.count("volumes"), 1, "{field}");
    }
}

#[tokio::test]
async fn a_new_server_neither_inherits_nor_deletes_the_volume_of_a_lost_one() {
    let (project, adapter) = with_volume().await;
    delete_servers_by_hand(&project);
    let old = project.objects_in("volumes");
    let mut create = call(Verb::Create, &machine_with_disk(1));
    create.key = IdempotencyKey(8);
    project.refuse("POST /servers", 403, "resource_limit_exceeded");
    assert_eq!(class(&adapter.call(&create).await), ErrorClass::Quota);
    assert_eq!(project.objects_in("volumes"), old);
    project.accept_all();
    observed(adapter.call(&create).await);
    assert_eq!(project.count("volumes"), 2);

    project.with(|store| store.objects.remove("networks"));
    let delete = call(Verb::Delete, &network("10.0.0.0/24"));
    assert_eq!(class(&adapter.call(&delete).await), ErrorClass::Busy);
    delete_first_server(&adapter).await;
    assert_eq!(project.objects_in("volumes"), old);
}

#[tokio::test]
async fn the_volume_of_a_server_deleted_by_hand_is_listed_until_the_user_deletes_it() {
    let (project, adapter) = with_volume().await;
    delete_servers_by_hand(&project);
    delete_first_server(&adapter).await;
    let delete = call(Verb::Delete, &network("10.0.0.0/24"));
    let refused = adapter.call(&delete).await.unwrap_err();
    let name = project.with(|store| parse_object(store.objects_in("volumes")[0].clone()).name);
    assert!(refused.detail.contains(&name), "{refused}");
    let kept = listed_values(&adapter, ProviderResource::KEPT_DISKS).await;
    assert_eq!(kept, [format!("{name} (50 GiB)")]);
    project.with(|store| store.objects.remove("volumes"));
    adapter.call(&delete).await.unwrap();
}

#[tokio::test]
async fn the_list_shows_which_servers_have_no_volume() {
    let (_project, adapter) = with_volume().await;
    observed(send_call(&adapter, Verb::Create, &machine(2)).await);
    let disks = listed_values(&adapter, ProviderResource::DISKS).await;
    assert_eq!(disks, ["[50]", "[]"]);
    let kept = listed_values(&adapter, ProviderResource::KEPT_DISKS).await;
    assert!(kept.is_empty());
}
