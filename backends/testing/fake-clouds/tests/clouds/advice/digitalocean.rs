//! Advice about DigitalOcean.

use super::mistake::{follow, mistake};
use super::user::Step::{Quota, Set, Unset};
use super::user::{Account, TOKEN, User};
use quorate_fake_clouds::CloudVendor;
use reqwest::Method;
use serde_json::json;

const ACCOUNT: Account = Account {
    vendor: CloudVendor::DigitalOcean,
    kind: "digitalocean",
    setup: &[
        Set("DIGITALOCEAN_API_URL", "<url>"),
        Set("DIGITALOCEAN_TOKEN", TOKEN),
        Set("region", "fra1"),
        Set("type", "s-2vcpu-4gb"),
        Set("image", "debian-12-x64"),
    ],
};

#[tokio::test]
async fn advice_on_access_and_machines_helps() {
    let mistakes = [
        mistake(&[
            Unset("DIGITALOCEAN_TOKEN"),
            Set("DIGITALOCEAN_ACCESS_TOKEN", "old"),
        ])
        .says(&["`credentials`", "DIGITALOCEAN_TOKEN"])
        .remedy(&[Set("DIGITALOCEAN_TOKEN", TOKEN)])
        .remedy(&[Set("credentials", TOKEN)]),
        mistake(&[Set("credentials", "old")])
            .says(&["`credentials` or, without that field, in DIGITALOCEAN_TOKEN"])
            .remedy(&[Set("credentials", TOKEN)])
            .remedy(&[Unset("credentials")]),
        mistake(&[Set("DIGITALOCEAN_API_URL", "<url>/v2")])
            .says(&["DIGITALOCEAN_API_URL", "without its version"])
            .remedy(&[Set("DIGITALOCEAN_API_URL", "<url>")])
            .remedy(&[Set("endpoint", "<url>")]),
        mistake(&[Set("image", "none")])
            .says(&["`doctl compute image list --public` shows, or the ID"])
            .remedy(&[Set("image", "debian-13-x64")])
            .remedy(&[Set("image", "194381366")]),
        mistake(&[Quota(1), Set("count", "2")])
            .says(&["ask for a higher limit", "or choose fewer machines"])
            .remedy(&[Quota(2)])
            .remedy(&[Set("count", "1")]),
    ];
    follow(&ACCOUNT, &mistakes).await;
}

#[tokio::test]
async fn advice_frees_the_default_vpc_at_digitalocean() {
    let user = User::new(&ACCOUNT).await;
    user.apply().await.unwrap();
    let all = user.request(Method::GET, "/v2/vpcs", &json!({})).await;
    let make_default = async |name: &str| {
        let mut vpcs = all["vpcs"].as_array().unwrap().iter();
        let id = vpcs.find(|it| it["name"] == name).unwrap()["id"].as_str();
        let path = format!("/v2/vpcs/{}", id.unwrap());
        user.request(Method::PATCH, &path, &json!({"default": true}))
            .await;
    };
    make_default("shop-network-p-fra1").await;
    let said = user.destroy().await.unwrap_err();
    assert!(said.contains("make another one the default"), "{said}");
    make_default("default-fra1").await;
    assert_eq!(user.destroy().await, Ok(()));
}
