//! Reads each vendor's prices from a server on loopback. With `$QUORATE_SPECS`, the requests and that server's
//! responses are checked against the vendors' API descriptions. Azure's price API has no such description.

mod aws;
mod google;

use super::*;
use quorate_adapter_contract::Secret;
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction, ReceivedRequest};
use quorate_testing::openapi::{read, resolved, specs_dir, to_json_schema, violations};
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

fn instance(kind: &str, secret: &str) -> ProviderInstance {
    let provider = serde_json::from_value(json!({"name": "p", "type": kind})).unwrap();
    ProviderInstance::new("shop", 1, provider, Some(Secret::new(secret)))
}

fn query(region: &str, types: &[&str], disks: &[Option<&str>]) -> PriceQuery {
    let machine = |name: &&str| MachineItem {
        region: region.to_owned(),
        machine_type: (*name).to_owned(),
    };
    let disk = |name: &Option<&str>| DiskItem {
        region: region.to_owned(),
        disk_type: name.map(str::to_owned),
    };
    PriceQuery {
        machines: types.iter().map(machine).collect(),
        disks: disks.iter().map(disk).collect(),
    }
}

/// Queries the server at `url`, and returns a line for each price.
async fn fetch_prices(instance: &ProviderInstance, url: String, query: &PriceQuery) -> Vec<String> {
    let listed = list_prices(instance, Some(url), query).await;
    let listed = listed.unwrap().expect("a price API");
    let (currency, machine_unit, disk_unit) =
        (listed.currency, listed.machine_unit, listed.disk_unit);
    let machines = listed.machines.iter().map(|(item, rate)| {
        let spot = rate.spot.map(|spot| format!(", spot {spot:.4}"));
        let (name, price, spot) = (&item.machine_type, rate.price, spot.unwrap_or_default());
        format!("{name} {price:.4} {currency}/{machine_unit}{spot}")
    });
    let disks = listed.disks.iter().map(|(item, price)| {
        let name = item.disk_type.as_deref().unwrap_or("disk");
        format!("{name} {price:.4} {currency}/{disk_unit}")
    });
    machines.chain(disks).collect()
}

/// Asserts that a refusal's fix contains `advice`, and that the query succeeds once access is granted.
async fn assert_access_helps(
    instance: &ProviderInstance,
    query: &PriceQuery,
    advice: &str,
    response: fn(&ReceivedRequest) -> FakeReaction,
) {
    let granted = Arc::new(AtomicBool::new(false));
    let access = Arc::clone(&granted);
    let server = FakeHttpServer::start(move |request| {
        if access.load(Ordering::SeqCst) {
            response(request)
        } else {
            FakeReaction::json(403, &json!({}))
        }
    });
    let server = server.await;
    let refused = list_prices(instance, Some(server.url()), query).await;
    let problem = refused.unwrap_err();
    assert!(problem.fix.contains(advice), "{problem:?}");
    granted.store(true, Ordering::SeqCst);
    assert_eq!(fetch_prices(instance, server.url(), query).await.len(), 1);
}

fn hetzner_pricing() -> Value {
    let price = |net: &str| json!({"net": net, "gross": "999.0000"});
    let at = |location: &str, month: &str| {
        json!({"location": location, "price_hourly": price("0.1"), "price_monthly": price(month),
            "included_traffic": 0, "price_per_tb_traffic": price("1")})
    };
    json!({"pricing": {
        "currency": "EUR", "vat_rate": "19.00", "server_backup": {"percentage": "20.00"},
        "floating_ip": {"price_monthly": price("3")}, "floating_ips": [], "primary_ips": [],
        "image": {"price_per_gb_month": price("0.01")}, "load_balancer_types": [],
        "volume": {"price_per_gb_month": price("0.0500000000")},
        "server_types": [
            {"id": 1, "name": "cx23", "prices": [at("fsn1", "5.0000")]},
            {"id": 2, "name": "cpx32", "prices": [at("fsn1", "30.0000"), at("sin", "40.0000")]},
        ],
    }})
}

/// Queries the prices and checks them. Returns the server, which has recorded the requests.
async fn query_hetzner() -> FakeHttpServer {
    let server = FakeHttpServer::start(|_| FakeReaction::json(200, &hetzner_pricing())).await;
    let price_query = query("sin", &["CPX32", "cx23"], &[None]);
    let found = fetch_prices(&instance("hetzner", "t"), server.url(), &price_query).await;
    assert_eq!(
        found,
        ["CPX32 40.0000 EUR/month", "disk 0.0500 EUR/GiB-month"]
    );
    server
}

#[tokio::test]
async fn hetzner_gives_net_prices_of_the_location() {
    query_hetzner().await;
}

#[tokio::test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn hetzner_prices_match_the_description() {
    let server = query_hetzner().await;
    let Some(dir) = specs_dir("hetzner") else {
        return;
    };
    let document = read(&dir.join("hcloud.json"));
    assert_eq!(violations(&server.requests()[0], &document), [""; 0]);
    assert_eq!(
        response_violations("/pricing", &hetzner_pricing(), &document),
        [""; 0]
    );
}

#[tokio::test]
async fn response_without_a_price_and_refusal_are_problems() {
    let mut broken = hetzner_pricing();
    broken["pricing"]["server_types"][0]["prices"][0]["price_monthly"] = json!({"gross": "1"});
    let refusal = json!({"error": {"code": "unauthorized", "message": "unable to authenticate"}});
    for (status, body, what, fix) in [
        (200, broken, "missing field `net`", "by hand"),
        (401, refusal, "unable to authenticate", "HCLOUD_TOKEN"),
    ] {
        let server = FakeHttpServer::start(move |_| FakeReaction::json(status, &body)).await;
        let (instance, price_query) =
            (instance("hetzner", "s3cr3t"), query("fsn1", &["cx23"], &[]));
        let problem = list_prices(&instance, Some(server.url()), &price_query)
            .await
            .unwrap_err();
        assert!(
            problem.what.contains(what) && problem.fix.contains(fix),
            "{problem:?}"
        );
    }
}

fn digitalocean_sizes(page: Option<&String>) -> Value {
    let size = |slug: &str, month: f64| {
        json!({"slug": slug, "price_monthly": month, "price_hourly": 0.1, "memory": 4096, "vcpus": 2,
            "disk": 80, "transfer": 4, "regions": ["fra1"], "available": true, "description": "Basic"})
    };
    match page {
        None => json!({"sizes": [size("s-2vcpu-4gb", 20.0)], "meta": {"total": 2},
            "links": {"pages": {"next": "http://127.0.0.1/v2/sizes?page=2&per_page=200"}}}),
        Some(_) => json!({"sizes": [size("c-4", 80.5)], "meta": {"total": 2}, "links": {}}),
    }
}

/// Queries the prices and checks them. Returns the server, which has recorded the requests.
async fn query_digitalocean() -> FakeHttpServer {
    let server = FakeHttpServer::start(|request| {
        FakeReaction::json(200, &digitalocean_sizes(request.query.get("page")))
    });
    let server = server.await;
    let price_query = query("fra1", &["c-4", "s-2vcpu-4gb", "huge"], &[None]);
    let found = fetch_prices(&instance("digitalocean", "t"), server.url(), &price_query).await;
    assert_eq!(
        found,
        ["c-4 80.5000 USD/month", "s-2vcpu-4gb 20.0000 USD/month"]
    );
    server
}

#[tokio::test]
async fn digitalocean_gives_the_sizes_of_all_pages() {
    query_digitalocean().await;
}

#[tokio::test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn digitalocean_prices_match_the_description() {
    let server = query_digitalocean().await;
    let Some(dir) = specs_dir("digitalocean") else {
        return;
    };
    let document = read(&dir.join("do-trimmed.json"));
    for request in server.requests() {
        assert_eq!(violations(&request, &document), [""; 0]);
        let response = digitalocean_sizes(request.query.get("page"));
        assert_eq!(
            response_violations("/v2/sizes", &response, &document),
            [""; 0]
        );
    }
}

fn azure_meters(filter: &str, next_page: bool) -> Value {
    let meter = |product: &str, sku: &str, name: &str, price: f64, since: &str| {
        json!({"productName": product, "skuName": sku, "meterName": name, "retailPrice": price,
            "effectiveStartDate": format!("{since}-01-01T00:00:00Z")})
    };
    let machine = |product: &str, sku: &str, price, since| meter(product, sku, sku, price, since);
    let disk =
        |product: &str, name: &str, price, since| meter(product, "P4 LRS", name, price, since);
    let linux = "Virtual Machines Dsv5 Series";
    let windows = "Virtual Machines Dsv5 Series Windows";
    let cloud_services = "Dsv5 Series Cloud Services";
    let managed = "Premium SSD Managed Disks";
    let (items, next) = if filter.ends_with("skuName eq 'P4 LRS'") {
        let disks = vec![
            disk(managed, "P4 LRS Disk", 5.5, "2020"),
            disk(managed, "P4 LRS Disk Mount", 0.3, "2021"),
            disk("Premium Page Blob", "P4 LRS Disk", 7.0, "2021"),
        ];
        (disks, None)
    } else if !filter.ends_with("armSkuName eq 'Standard_D2s_v5'") {
        (Vec::new(), None)
    } else if next_page {
        (
            vec![machine(linux, "Standard_D2s_v5 Spot", 0.02, "2024")],
            None,
        )
    } else {
        let machines = vec![
            machine(linux, "Standard_D2s_v5", 0.11, "2022"),
            machine(linux, "Standard_D2s_v5", 0.12, "2020"),
            machine(linux, "Standard_D2s_v5", 0.13, "2999"),
            machine(linux, "Standard_D2s_v5 Low Priority", 0.03, "2023"),
            machine(windows, "Standard_D2s_v5", 0.2, "2023"),
            machine(cloud_services, "Standard_D2s_v5", 0.21, "2023"),
        ];
        (
            machines,
            Some("http://127.0.0.1/api/retail/prices?$skip=1000"),
        )
    };
    json!({"Items": items, "NextPageLink": next})
}

#[tokio::test]
async fn azure_gives_todays_price_for_linux() {
    let server = FakeHttpServer::start(|request| {
        let next_page = request.query.contains_key("$skip");
        FakeReaction::json(200, &azure_meters(&request.query["$filter"], next_page))
    });
    let server = server.await;
    let price_query = query("westeurope", &["Standard_D2s_v5", "it's"], &[Some("P4")]);
    let found = fetch_prices(&instance("azure", ""), server.url(), &price_query).await;
    let expected = [
        "Standard_D2s_v5 0.1100 USD/hour, spot 0.0200",
        "P4 5.5000 USD/month",
    ];
    assert_eq!(found, expected);
    let odd = &server.requests()[2];
    let filter = "serviceName eq 'Virtual Machines' and priceType eq 'Consumption' and \
        armRegionName eq 'westeurope' and armSkuName eq 'it''s'";
    assert_eq!(odd.query["$filter"], filter);
    assert!(!odd.headers.contains_key("authorization"));
}

/// Returns the schema violations in the response to a GET of a path without parameters.
fn response_violations(path: &str, body: &Value, document: &Value) -> Vec<String> {
    let response = resolved(
        &document["paths"][path]["get"]["responses"]["200"],
        document,
    );
    let schema = &response["content"]["application/json"]["schema"];
    let validator = jsonschema::validator_for(&to_json_schema(schema, document)).unwrap();
    let errors = validator.iter_errors(body);
    errors
        .map(|e| format!("{path}: {} {e}", e.instance_path()))
        .collect()
}
