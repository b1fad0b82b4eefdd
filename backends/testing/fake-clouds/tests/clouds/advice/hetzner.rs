//! Advice about Hetzner Cloud.

use super::mistake::{follow, mistake};
use super::user::Step::{Apply, Destroy, Fault, Set, Unset};
use super::user::{Account, TOKEN, User};
use quorate_fake_clouds::CloudVendor;
use quorate_model::call::Verb;
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction};
use reqwest::Method;
use serde_json::{Value, json};

const LOCATION_DISABLED: &str = r#"{"do": "provider.stock-out", "where": {"region": "fsn1"}, "share": "100%", "code": "location_disabled"}"#;
const SOLD_OUT_IN_REGION: &str =
    r#"{"do": "provider.stock-out", "where":{"region":"fsn1","machineType":"cx23"}}"#;
const SOLD_OUT_EVERYWHERE: &str = r#"{"do": "provider.stock-out", "where":{"machineType":"cx23"}}"#;

const ACCOUNT: Account = Account {
    vendor: CloudVendor::Hetzner,
    kind: "hetzner",
    setup: &[
        Set("HCLOUD_ENDPOINT", "<url>"),
        Set("HCLOUD_TOKEN", TOKEN),
        Set("region", "fsn1"),
        Set("type", "cx23"),
        Set("image", "debian-12"),
    ],
};

#[tokio::test]
async fn advice_on_access_helps() {
    let mistakes = [
        mistake(&[Unset("HCLOUD_TOKEN")])
            .says(&["no token", "`credentials`", "HCLOUD_TOKEN"])
            .remedy(&[Set("HCLOUD_TOKEN", TOKEN)])
            .remedy(&[Set("credentials", TOKEN)]),
        mistake(&[Set("credentials", "old")])
            .says(&["`credentials` or, without that field, in HCLOUD_TOKEN"])
            .remedy(&[Set("credentials", TOKEN)])
            .remedy(&[Unset("credentials")]),
        mistake(&[Set("HCLOUD_ENDPOINT", "http://<address>/api")])
            .says(&["HCLOUD_ENDPOINT", "with its version at the end"])
            .remedy(&[Set("HCLOUD_ENDPOINT", "http://<address>/v1")])
            .remedy(&[Set("endpoint", "<url>")]),
        mistake(&[Set("endpoint", "<address>/v1")])
            .says(&["`http` is allowed only for localhost"])
            .remedy(&[Set("endpoint", "http://<address>/v1")]),
    ];
    follow(&ACCOUNT, &mistakes).await;
}

#[tokio::test]
async fn advice_on_resources_helps() {
    let mistakes = [
        mistake(&[Set("image", "none")])
            .says(&["use an image that `hcloud image list` shows, or the ID"])
            .remedy(&[Set("image", "ubuntu-24.04")])
            .remedy(&[Set("image", "114690387")]),
        mistake(&[Set("spot", "true")])
            .says(&["remove `spot`"])
            .remedy(&[Unset("spot")]),
        mistake(&[Set("count", "101")])
            .says(&["move pools to another region"])
            .remedy(&[Set("last-region", "nbg1")]),
        mistake(&[Set("uid", "2"), Apply, Set("uid", "1")])
            .says(&["rename the cluster, or rename or delete that resource"])
            .remedy(&[Set("cluster", "other")])
            .remedy(&[Set("uid", "2"), Destroy, Set("uid", "1")]),
        mistake(&[Apply, Set("cidr", "10.1.0.0/24")])
            .says(&["its old `networkCidr` (10.0.0.0/24 per region), or remove the machines"])
            .remedy(&[Set("cidr", "10.0.0.0/24")])
            .remedy(&[Destroy]),
        mistake(&[Fault(LOCATION_DISABLED)])
            .says(&["give the pool another `region`"])
            .remedy(&[Set("region", "nbg1")]),
        mistake(&[Fault(SOLD_OUT_IN_REGION)])
            .says(&[
                "choose another type, or one of",
                "nbg1",
                "`machineTypes`",
                "cx33",
            ])
            .remedy(&[Set("type", "cx33")])
            .remedy(&[Set("region", "nbg1")])
            .remedy(&[Set("types", "cx33")]),
        mistake(&[Fault(SOLD_OUT_EVERYWHERE)])
            .says(&["choose another type: no region offers", "cx33"])
            .remedy(&[Set("type", "cx33")]),
    ];
    follow(&ACCOUNT, &mistakes).await;
}

#[tokio::test]
async fn advice_removes_the_protection_at_hetzner() {
    for (kind, protection) in [
        ("server", json!({"delete": true, "rebuild": true})),
        ("network", json!({"delete": true})),
    ] {
        let user = User::new(&ACCOUNT).await;
        user.apply().await.unwrap();
        let object = user.cloud.things().into_iter().find(|it| it.kind == kind);
        let path = format!("/{kind}s/{}/actions/change_protection", object.unwrap().id);
        user.request(Method::POST, &path, &protection).await;
        let said = user.destroy().await.unwrap_err();
        let command = format!("hcloud {kind} disable-protection <name> ");
        let levels = said.split('`').find_map(|it| it.strip_prefix(&command));
        let off: Value = levels
            .expect(&said)
            .split(' ')
            .map(|it| (it, false))
            .collect();
        user.request(Method::POST, &path, &off).await;
        assert_eq!(user.destroy().await, Ok(()));
    }
}

#[tokio::test]
async fn advice_replaces_a_machine_that_cannot_change() {
    let mut user = User::new(&ACCOUNT).await;
    user.take(&[Apply, Set("type", "cx33")]).await;
    let (adapter, machine) = (user.open().unwrap(), user.resources().pop().unwrap());
    let said = user
        .call(&*adapter, Verb::Update, &machine)
        .await
        .unwrap_err();
    assert!(said.contains("apply, and add it again"), "{said}");
    for verb in [Verb::Delete, Verb::Create, Verb::Update] {
        assert_eq!(user.call(&*adapter, verb, &machine).await, Ok(()), "{verb}");
    }
}

#[tokio::test]
async fn advice_on_an_unreachable_endpoint_helps() {
    let mut user = User::new(&ACCOUNT).await;
    user.stranger = FakeHttpServer::start(|_| FakeReaction::Cut).await;
    user.take(&[Set("endpoint", "<stranger>")]).await;
    let said = user.apply().await.unwrap_err();
    assert!(said.contains("can reach the endpoint"), "{said}");
    user.take(&[Set("endpoint", "<url>"), Apply]).await;
}

#[tokio::test]
async fn advice_on_a_deleted_network_helps() {
    let user = User::new(&ACCOUNT).await;
    let (adapter, all) = (user.open().unwrap(), user.resources());
    for verb in [Verb::Create, Verb::Delete] {
        user.call(&*adapter, verb, &all[0]).await.unwrap();
    }
    let outcome = user.call(&*adapter, Verb::Create, &all[2]).await;
    let said = outcome.unwrap_err();
    assert!(said.contains("was deleted: run again"), "{said}");
    assert_eq!(user.apply().await, Ok(()));
}

#[tokio::test]
async fn advice_frees_the_name_of_a_placement_group() {
    for method in [Method::PUT, Method::DELETE] {
        let user = User::new(&ACCOUNT).await;
        let group = json!({"name": "shop-w-spread1", "type": "spread"});
        let made = user
            .request(Method::POST, "/placement_groups", &group)
            .await;
        let said = user.apply().await.unwrap_err();
        assert!(said.contains("rename or delete it"), "{said}");
        let path = format!("/placement_groups/{}", made["placement_group"]["id"]);
        user.request(method, &path, &json!({"name": "other"})).await;
        assert_eq!(user.apply().await, Ok(()));
    }
}
