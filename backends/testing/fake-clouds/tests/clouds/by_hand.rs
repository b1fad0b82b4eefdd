//! Stops a machine as a user would, with direct requests to each vendor's API.

use crate::fixture::TOKEN;
use quorate_adapter_contract::labels;
use quorate_fake_clouds::{CloudVendor, FakeCloud};
use quorate_model::call::ProviderResource;
use quorate_testing::conformance::SwitchOff;
use reqwest::{Client, RequestBuilder, StatusCode};
use serde_json::json;
use std::net::SocketAddr;
use std::time::Duration;

/// Returns the names of the vendor's actions that stop a machine.
pub(crate) fn stop_actions(vendor: CloudVendor) -> &'static [&'static str] {
    match vendor {
        CloudVendor::Hetzner => &["poweroff", "shutdown"],
        CloudVendor::DigitalOcean => &["power_off", "shutdown"],
        CloudVendor::Aws => &["StopInstances"],
        CloudVendor::Google => &["stop", "suspend"],
        CloudVendor::Azure => &["deallocate", "powerOff"],
        CloudVendor::OpenStack => &["os-stop", "pause", "suspend", "shelve"],
        CloudVendor::Oci => &["STOP", "SOFTSTOP"],
        CloudVendor::Verda => &["force_shutdown", "shutdown"],
        CloudVendor::Exoscale | CloudVendor::CloudRift => &["stop"],
        CloudVendor::Cloudflare => &[],
    }
}

/// Returns the `SwitchOff` hook for the conformance suite, which repeats failed requests.
pub(crate) fn switch_off(cloud: &FakeCloud, vendor: CloudVendor) -> SwitchOff {
    let address = cloud.address();
    Box::new(move |machine| {
        let machine = machine.clone();
        Box::pin(async move {
            // Retry here, because the suite's own lists can use up every request that a rate limit allows.
            for _ in 0..20 {
                let outcome = stop(address, vendor, stop_actions(vendor)[0], &machine).await;
                if outcome.err().and_then(|it| it.status()) != Some(StatusCode::TOO_MANY_REQUESTS) {
                    break;
                }
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        })
    })
}

/// Returns the path of an instance below `/projects`.
async fn google_path(
    client: &Client,
    address: SocketAddr,
    machine: &ProviderResource,
) -> reqwest::Result<String> {
    let name = labels::object_name(&machine.id);
    let all = format!("http://{address}/compute/v1/projects/lab/aggregated/instances");
    let all = client.get(all).bearer_auth(TOKEN).send().await?;
    let all = all.error_for_status()?.text().await?;
    let end = format!("/instances/{name}");
    let link = all.split('"').find(|text| text.ends_with(&end));
    let link = link.and_then(|link| link.split_once("/projects/"));
    let (_, path) = link.expect("the instance is listed");
    Ok(path.to_owned())
}

/// Stops a machine through the API at this address, with one of the vendor's [`stop_actions`].
pub(crate) async fn stop(
    address: SocketAddr,
    vendor: CloudVendor,
    action: &str,
    machine: &ProviderResource,
) -> reqwest::Result<()> {
    let client = Client::builder().no_proxy().build()?;
    let post = |path: &str| client.post(format!("http://{address}{path}"));
    let with = |request: RequestBuilder, body: serde_json::Value| request.body(body.to_string());
    let id = &machine.provider_id;
    let request = match vendor {
        CloudVendor::Hetzner => {
            post(&format!("/v1/servers/{id}/actions/{action}")).bearer_auth(TOKEN)
        }
        CloudVendor::DigitalOcean => {
            let request = post(&format!("/v2/droplets/{id}/actions")).bearer_auth(TOKEN);
            with(request, json!({ "type": action }))
        }
        CloudVendor::Aws => {
            let scope = format!(
                "{TOKEN}/20260101/{}/ec2/aws4_request",
                machine.fields["region"]
            );
            post("/")
                .header(
                    "authorization",
                    format!("AWS4-HMAC-SHA256 Credential={scope},"),
                )
                .body(format!(
                    "Action={action}&Version=2016-11-15&InstanceId.1={id}"
                ))
        }
        CloudVendor::Google => {
            let path = google_path(&client, address, machine).await?;
            post(&format!("/compute/v1/projects/{path}/{action}")).bearer_auth(TOKEN)
        }
        CloudVendor::Azure => {
            post(&format!("{id}/{action}?api-version=2026-04-01")).bearer_auth(TOKEN)
        }
        CloudVendor::OpenStack => {
            let user = json!({"name": "quorate", "password": TOKEN, "domain": {"id": "default"}});
            let identity = json!({"methods": ["password"], "password": {"user": user}});
            let scope = json!({"project": {"name": "quorate", "domain": {"id": "default"}}});
            let login = json!({"auth": {"identity": identity, "scope": scope}});
            let login = with(post("/identity/v3/auth/tokens"), login).send().await?;
            let token = login.error_for_status()?.headers()["x-subject-token"].clone();
            let request = post(&format!("/compute/v2.1/servers/{id}/action"));
            with(
                request.header("x-auth-token", token),
                json!({ action: null }),
            )
        }
        CloudVendor::Exoscale => {
            crate::exoscale::signed_put(&client, address, &format!("/instance/{id}:{action}"))
        }
        CloudVendor::Oci => {
            let path = format!("/eu-frankfurt-1/20160918/instances/{id}?action={action}");
            crate::oci::signed(post(&path)).await
        }
        CloudVendor::Verda => client
            .put(format!("http://{address}/v1/instances"))
            .bearer_auth(format!("access-{TOKEN}"))
            .json(&json!({"id": [id], "action": action})),
        CloudVendor::CloudRift => post("/api/v1/instances/stop")
            .header("x-api-key", TOKEN)
            .json(&json!({"version": "2026-10-12", "data": {"selector": {"ById": [id]}}})),
        CloudVendor::Cloudflare => panic!("it has no machines"),
    };
    request.send().await?.error_for_status().map(drop)
}
