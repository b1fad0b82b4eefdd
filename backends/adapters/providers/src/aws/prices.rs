//! The prices of instances and volumes from the Price List API, and spot prices from EC2.

use super::dialect::JSON_DIALECT;
use super::query::{AwsClients, Parameters};
use crate::prices::{ListedPrices, MachineItem, PriceQuery, to_problem};
use jiff::Timestamp;
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::aws;
use quorate_vendor_http::aws::AwsSignature;
use quorate_vendor_http::http::{ApiBody, ApiClient, ApiTimeouts, HttpRequest, from_text, typed};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// This endpoint serves the prices of all regions.
const ENDPOINT: &str = "https://api.pricing.us-east-1.amazonaws.com";

const ACCESS_FIX: &str = "use a valid access key, of a user with the permissions pricing:GetProducts \
    and ec2:DescribeSpotPriceHistory";

/// A query for one product returns far fewer pages than this.
const PAGES_MAX: usize = 20;

/// Selects the standard Linux product among the products of an instance type.
const LINUX_FILTERS: [(&str, &str); 5] = [
    ("operatingSystem", "Linux"),
    ("tenancy", "Shared"),
    ("preInstalledSw", "NA"),
    ("capacitystatus", "Used"),
    ("marketoption", "OnDemand"),
];

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ProductPage {
    /// Each element is a [`Product`] encoded as JSON.
    price_list: Vec<String>,
    next_token: Option<String>,
}

#[derive(Deserialize)]
struct Product {
    terms: Terms,
}

#[derive(Deserialize)]
struct Terms {
    /// Missing if the product is only sold as a reservation.
    #[serde(default, rename = "OnDemand")]
    on_demand: BTreeMap<String, Term>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Term {
    price_dimensions: BTreeMap<String, Dimension>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Dimension {
    unit: String,
    /// By currency.
    price_per_unit: BTreeMap<String, Amount>,
}

#[derive(Deserialize)]
struct Amount(#[serde(deserialize_with = "from_text")] f64);

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct SpotPrice {
    availability_zone: String,
    #[serde(deserialize_with = "from_text")]
    spot_price: f64,
    timestamp: String,
}

pub(crate) async fn list_prices(
    instance: &ProviderInstance,
    endpoint: Option<String>,
    query: &PriceQuery,
) -> Result<ListedPrices, PreflightProblem> {
    let (key, timeouts) = (aws::key(instance)?, ApiTimeouts::default());
    let signature = AwsSignature {
        key: key.clone(),
        region: "us-east-1".to_owned(),
        service: "pricing",
    };
    let base = endpoint.as_deref().unwrap_or(ENDPOINT);
    let pricing = ApiClient::authorized(base, Arc::new(signature), JSON_DIALECT, timeouts)?;
    let ec2 = AwsClients::new(key, endpoint, timeouts);
    let prices = query_prices(&pricing, &ec2, query).await;
    prices.map_err(to_problem(instance, ACCESS_FIX))
}

async fn query_prices(
    pricing: &ApiClient,
    ec2: &AwsClients,
    query: &PriceQuery,
) -> Result<ListedPrices, ApiError> {
    let mut prices = ListedPrices::new("AWS Price List API; spot from the price history of EC2");
    for item in &query.machines {
        let mut fields = vec![("instanceType", item.machine_type.as_str())];
        fields.extend(LINUX_FILTERS);
        let price = on_demand_price(pricing, &item.region, &fields, "Hrs").await?;
        // EC2 rejects a request for an instance type that does not exist.
        if price.is_some() {
            prices.add_machine(item, price, spot_price(ec2, item).await?);
        }
    }
    for item in &query.disks {
        let fields = [("productFamily", "Storage"), ("volumeApiName", "gp3")];
        // AWS's "GB" means GiB.
        prices.add_disk(
            item,
            on_demand_price(pricing, &item.region, &fields, "GB-Mo").await?,
        );
    }
    Ok(prices)
}

/// Returns the price in US dollars per `unit` of the product with these fields.
async fn on_demand_price(
    pricing: &ApiClient,
    region: &str,
    fields: &[(&str, &str)],
    unit: &str,
) -> Result<Option<f64>, ApiError> {
    let fields = fields.iter().copied().chain([("regionCode", region)]);
    let filter = |(field, value)| json!({"Type": "TERM_MATCH", "Field": field, "Value": value});
    let filters: Vec<Value> = fields.map(filter).collect();
    let mut body =
        json!({"ServiceCode": "AmazonEC2", "FormatVersion": "aws_v1", "Filters": filters});
    for _ in 0..PAGES_MAX {
        let request = HttpRequest {
            headers: &[
                ("content-type", "application/x-amz-json-1.1"),
                ("x-amz-target", "AWSPriceListService.GetProducts"),
            ],
            action: Some("GetProducts"),
            ..HttpRequest::read_by_post("/", ApiBody::Json(&body))
        };
        let page: ProductPage = typed(&pricing.send(request).await?.body)?;
        for text in &page.price_list {
            let product: Product = typed(&serde_json::from_str::<Value>(text).unwrap_or_default())
                .map_err(|error| error.within("PriceList"))?;
            let terms = product.terms.on_demand.values();
            let dimensions = terms.flat_map(|term| term.price_dimensions.values());
            let matching = dimensions.filter(|it| it.unit.eq_ignore_ascii_case(unit));
            let mut dollars = matching.filter_map(|it| it.price_per_unit.get("USD"));
            if let Some(price) = dollars.find(|amount| amount.0 > 0.0) {
                return Ok(Some(price.0));
            }
        }
        match page.next_token.filter(|token| !token.is_empty()) {
            Some(token) => body["NextToken"] = json!(token),
            None => return Ok(None),
        }
    }
    let detail = "AWS: GetProducts returned too many pages";
    Err(ApiError::new(ErrorClass::Invalid, detail))
}

/// Returns the mean of the zones' current spot prices.
async fn spot_price(ec2: &AwsClients, item: &MachineItem) -> Result<Option<f64>, ApiError> {
    let parameters = Parameters::default()
        .with("InstanceType.1", &item.machine_type)
        .with("ProductDescription.1", "Linux/UNIX")
        .with("StartTime", Timestamp::now().strftime("%Y-%m-%dT%H:%M:%SZ"));
    let (action, field) = ("DescribeSpotPriceHistory", "spotPriceHistorySet");
    let mut history: Vec<SpotPrice> = ec2
        .describe(&item.region, action, field, &parameters)
        .await?;
    history.sort_by(|a, b| a.timestamp.cmp(&b.timestamp));
    let newest = history
        .into_iter()
        .map(|it| (it.availability_zone, it.spot_price));
    let by_zone: BTreeMap<String, f64> = newest.collect();
    Ok((!by_zone.is_empty()).then(|| by_zone.values().sum::<f64>() / by_zone.len() as f64))
}
