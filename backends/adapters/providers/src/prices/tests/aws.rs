//! AWS: products of the Price List API, and the spot prices of EC2.

use super::*;
use std::process::Command;

const KEY: &str = r#"{"AccessKeyId": "id", "SecretAccessKey": "s3cr3t"}"#;

fn product(unit: &str, dollars: &str) -> String {
    let dimensions = json!({"A.B.C": {"unit": unit, "pricePerUnit": {"USD": dollars}}});
    let reserved = json!({"A.D": {"priceDimensions": {"A.D.C": {"unit": unit, "pricePerUnit": {"USD": "9"}}}}});
    let terms = json!({"OnDemand": {"A.B": {"priceDimensions": dimensions}}, "Reserved": reserved});
    json!({"product": {"sku": "A"}, "terms": terms}).to_string()
}

fn products(request: &Value) -> Value {
    let filters = request["Filters"].as_array().unwrap();
    let has = |value: &str| filters.iter().any(|filter| filter["Value"] == value);
    assert!(has("eu-west-1"), "{request}");
    match (
        has("gp3"),
        has("m7i.large") && has("Linux"),
        request["NextToken"].is_null(),
    ) {
        (true, _, _) => json!({"PriceList": [product("GB-Mo", "0.0900000000")]}),
        (_, true, true) => json!({"PriceList": [product("Hrs", "0.0000000000")], "NextToken": "n"}),
        (_, true, false) => json!({"PriceList": [product("Hrs", "0.1100000000")]}),
        (_, false, _) => json!({"PriceList": []}),
    }
}

/// The fields of an entry of the spot price history.
const SPOT: [&str; 3] = ["availabilityZone", "spotPrice", "timestamp"];

fn respond(request: &ReceivedRequest) -> FakeReaction {
    if !request.body.is_null() {
        return FakeReaction::json(200, &products(&request.body));
    }
    let entries = [
        ("a", "0.03", "02"),
        ("a", "0.09", "01"),
        ("b", "0.05", "01"),
    ];
    let entries = entries.map(|(zone, price, day)| {
        let [a, b, c] = SPOT;
        format!(
            "<item><{a}>{zone}</{a}><{b}>{price}</{b}><{c}>2026-01-{day}T00:00:00.000Z</{c}></item>"
        )
    });
    let entries = entries.concat();
    let text = format!(
        "<DescribeSpotPriceHistoryResponse><spotPriceHistorySet>{entries}</spotPriceHistorySet>\
         <nextToken/></DescribeSpotPriceHistoryResponse>"
    );
    FakeReaction::text(200, text)
}

/// Queries the prices and checks them. Returns the server, which has recorded the requests.
async fn query_aws() -> FakeHttpServer {
    let server = FakeHttpServer::start(respond).await;
    let instance = instance("aws", KEY);
    let price_query = query("eu-west-1", &["m7i.large", "x9.large"], &[None]);
    let found = fetch_prices(&instance, server.url(), &price_query).await;
    let expected = [
        "m7i.large 0.1100 USD/hour, spot 0.0400",
        "disk 0.0900 USD/GiB-month",
    ];
    assert_eq!(found, expected);
    let requests = server.requests();
    let forms: Vec<_> = requests.iter().filter(|it| it.body.is_null()).collect();
    assert_eq!(forms.len(), 1, "EC2 is not asked about an unknown type");
    assert!(forms[0].headers["authorization"].contains("/eu-west-1/ec2/"));
    server
}

#[tokio::test]
async fn aws_gives_on_demand_and_the_mean_of_spot() {
    query_aws().await;
}

#[tokio::test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn aws_prices_match_the_description() {
    let server = query_aws().await;
    let requests = server.requests();
    let (forms, lists): (Vec<_>, Vec<_>) = requests.iter().partition(|it| it.body.is_null());
    let Some(dir) = specs_dir("aws") else {
        return;
    };
    let description = |name: &str| -> Value {
        let output = Command::new("gzip").arg("-dc").arg(dir.join(name)).output();
        serde_json::from_slice(&output.unwrap().stdout).expect(name)
    };
    let pricing = description("pricing.service-2.json.gz");
    let named = |what: &str| pricing["metadata"][what].as_str().unwrap();
    for request in lists {
        let target = format!("{}.GetProducts", named("targetPrefix"));
        assert_eq!(request.headers["x-amz-target"], target);
        assert!(request.headers["content-type"].ends_with(named("jsonVersion")));
        assert!(request.headers["authorization"].contains(&format!("/{}/", named("signingName"))));
        assert_shape(&pricing, "GetProductsRequest", &request.body);
        assert_shape(&pricing, "GetProductsResponse", &products(&request.body));
    }
    assert_spot_history(&description("ec2.service-2.json.gz"), &forms[0].text);
}

fn assert_shape(description: &Value, name: &str, value: &Value) {
    let shape = &description["shapes"][name];
    let inner = |member: &Value, value: &Value| {
        let inner = member["shape"].as_str();
        let inner = inner.unwrap_or_else(|| panic!("{name}: {value}"));
        assert_shape(description, inner, value);
    };
    match (shape["type"].as_str().unwrap(), value) {
        ("structure", Value::Object(fields)) => {
            for needed in shape["required"].as_array().into_iter().flatten() {
                assert!(
                    fields.contains_key(needed.as_str().unwrap()),
                    "{name}: {needed}"
                );
            }
            for (field, value) in fields {
                inner(&shape["members"][field], value);
            }
        }
        ("list", Value::Array(entries)) => {
            for entry in entries {
                inner(&shape["member"], entry);
            }
        }
        ("string", Value::String(_)) => {
            let allowed = shape["enum"].as_array();
            assert!(allowed.is_none_or(|all| all.contains(value)), "{value}");
        }
        (kind, _) => panic!("{name} is a {kind}: {value}"),
    }
}

fn assert_spot_history(ec2: &Value, form: &str) {
    let has = |shape: &str, name: &str| {
        let members = ec2["shapes"][shape]["members"].as_object().unwrap();
        let mut names = members
            .values()
            .filter_map(|it| it["locationName"].as_str());
        names.any(|it| it.eq_ignore_ascii_case(name))
    };
    assert!(form.contains("Action=DescribeSpotPriceHistory&"), "{form}");
    let names = form
        .split('&')
        .filter_map(|pair| pair.split(['=', '.']).next());
    for name in names.filter(|name| !["Action", "Version"].contains(name)) {
        assert!(has("DescribeSpotPriceHistoryRequest", name), "{name}");
    }
    assert!(has("DescribeSpotPriceHistoryResult", "spotPriceHistorySet"));
    assert!(SPOT.iter().all(|name| has("SpotPrice", name)));
}

#[tokio::test]
async fn advice_on_permissions_helps() {
    let instance = instance("aws", KEY);
    let price_query = query("eu-west-1", &["m7i.large"], &[]);
    assert_access_helps(&instance, &price_query, "pricing:GetProducts", respond).await;
}
