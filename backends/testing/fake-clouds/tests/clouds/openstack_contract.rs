//! Checks a request and the fake cloud's response against the samples of Nova's own tests. A proxy in front of the
//! fake cloud records them.

use crate::fixture::{self, observe};
use crate::openstack::FIXTURE;
use quorate_fake_clouds::{CloudVendor, FakeCloudSettings};
use quorate_manifest::time::Span;
use quorate_model::call::Verb;
use quorate_providers::cloud::{ObjectFilter, VendorApi as _};
use quorate_providers::openstack::{OpenStackAdapter, OpenStackApi};
use quorate_testing::fake_server::{FakeHttpServer, forward_unchanged};
use quorate_testing::nova::sample;
use quorate_testing::openapi::specs_dir;
use serde_json::{Value, json};
use tokio::task::block_in_place;

/// Returns the adapter's request to create a server, and the server as the fake cloud shows it.
async fn created_server() -> (Value, Value) {
    let settings = FakeCloudSettings {
        speed: 300.0,
        ..FakeCloudSettings::new(CloudVendor::OpenStack)
    };
    let cloud = fixture::cloud(settings).await;
    let to = cloud.address();
    let proxy =
        FakeHttpServer::start(move |request| block_in_place(|| forward_unchanged(request, to)))
            .await;
    let endpoint = format!("http://{}/identity/v3", proxy.address);
    let adapter = OpenStackAdapter::new(FIXTURE.instance_with_token(1), Some(endpoint)).unwrap();
    let machine = FIXTURE.machine("shop/cp/1");
    for resource in [FIXTURE.network(), FIXTURE.firewall(&[]), machine] {
        observe(&adapter, Verb::Create, &resource).await;
    }
    cloud.skip(Span::from_secs(600));
    let collection = OpenStackApi::MACHINES;
    let servers = adapter
        .search(&collection, ObjectFilter::Ours)
        .await
        .unwrap();
    let requests = proxy.requests();
    let mut posts = requests.iter().filter(|it| it.method == "POST");
    let post = posts.find(|it| it.path == "/compute/v2.1/servers").unwrap();
    assert_eq!(post.headers["openstack-api-version"], "compute 2.47");
    (post.body["server"].clone(), servers[0].body.clone())
}

/// The fields of `ours` that `theirs` does not have.
fn unknown_fields(ours: &Value, theirs: &[Value]) -> Vec<String> {
    let names = ours.as_object().unwrap().keys();
    let unknown = names.filter(|name| theirs.iter().all(|other| other.get(name).is_none()));
    unknown.cloned().collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn servers_match_novas_samples() {
    let Some(dir) = specs_dir("openstack") else {
        return;
    };
    let (request, shown) = created_server().await;
    let names = ["v2.47/server-create-req", "v2.42/server-create-req"];
    let samples = names.map(|name| sample(&dir, name)["server"].clone());
    // Nova has the sample with a key pair in another directory.
    assert_eq!(unknown_fields(&request, &samples), ["key_name"]);
    let mut wrong = request.clone();
    wrong["user-data"] = json!("x");
    assert_eq!(unknown_fields(&wrong, &samples).len(), 2);

    let theirs = sample(&dir, "v2.47/server-get-resp")["server"].clone();
    assert_eq!(
        unknown_fields(&shown, std::slice::from_ref(&theirs)),
        Vec::<String>::new()
    );
    assert_eq!(
        unknown_fields(&shown["flavor"], std::slice::from_ref(&theirs["flavor"])),
        Vec::<String>::new()
    );
}
