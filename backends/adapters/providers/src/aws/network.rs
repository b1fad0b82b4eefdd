//! A private network: a VPC with a subnet in each zone, an internet gateway and a route to that gateway.
//!
//! Each part is looked up before it is created, so a retry continues where the previous attempt stopped. The
//! fingerprint is written last: a VPC without it is incomplete.

use super::dialect::not_found_as_busy;
use super::listing::{created_object, labels_of};
use super::own_vpc::OwnVpc;
use super::query::{Parameters, with_name};
use super::{AwsApi, GATEWAYS};
use crate::cloud::{CloudObject, LabelMap, TagChange, VendorApi};
use ipnet::Ipv4Net;
use quorate_adapter_contract::labels::{FINGERPRINT, ID, PROVIDER, UID};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::{or_empty, typed, unless_missing};
use serde::Deserialize;
use serde_json::{Value, json};

const ANYWHERE: &str = "0.0.0.0/0";

/// A request to create a network. [`Self::body`] serializes it for the shared adapter, and [`Self::read`] parses it.
pub(super) struct NetworkOrder {
    pub(super) name: String,
    pub(super) region: String,
    pub(super) cidr: Ipv4Net,
    labels: LabelMap,
}

impl NetworkOrder {
    pub(super) fn body(name: &str, region: &str, cidr: Ipv4Net, labels: &LabelMap) -> Value {
        json!({"name": name, "region": region, "cidr": cidr, "labels": labels})
    }

    pub(super) fn read(body: &Value) -> Self {
        let parse = || {
            Some(Self {
                name: body["name"].as_str()?.to_owned(),
                region: body["region"].as_str()?.to_owned(),
                cidr: body["cidr"].as_str()?.parse().ok()?,
                labels: serde_json::from_value(body["labels"].clone()).ok()?,
            })
        };
        parse().expect("`body` wrote it")
    }

    /// Returns the labels of an incomplete object, which has no fingerprint.
    pub(super) fn initial_labels(&self) -> LabelMap {
        let mut labels = self.labels.clone();
        labels.remove(FINGERPRINT);
        labels
    }
}

/// Returns whether an object has the owner and ID in `labels`, and its creation was not completed.
pub(super) fn is_incomplete(object: &Value, labels: &LabelMap) -> bool {
    let found = labels_of(object);
    let is_equal = |name: &&str| found.contains_key(*name) && found.get(*name) == labels.get(*name);
    let unfinished = found
        .get(FINGERPRINT)
        .is_some_and(|it| *it == format!("{:016x}", 0));
    unfinished && [UID, PROVIDER, ID].iter().all(is_equal)
}

/// Returns the object as it looks after all its tags are written.
pub(super) fn with_tags(mut object: Value, name: &str, labels: &LabelMap) -> Value {
    let all = with_name(name, labels);
    let tags = all
        .iter()
        .map(|(key, value)| json!({"key": key, "value": value}));
    object["tagSet"] = tags.collect();
    object
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Vpc {
    pub(super) cidr_block: Ipv4Net,
    region: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Gateway {
    id: String,
    region: String,
    #[serde(deserialize_with = "or_empty")]
    attachment_set: Vec<Attachment>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Attachment {
    vpc_id: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct RouteTable {
    pub(super) route_table_id: String,
    #[serde(deserialize_with = "or_empty")]
    route_set: Vec<Route>,
}

/// An entry of a route table. The fields are optional, because routes can have other kinds of destinations and targets.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Route {
    destination_cidr_block: Option<String>,
    gateway_id: Option<String>,
}

impl AwsApi {
    pub(super) async fn create_network(&self, body: &Value) -> Result<Value, ApiError> {
        let order = NetworkOrder::read(body);
        let (collection, region) = (&Self::NETWORKS, order.region.as_str());
        let query = [("tag:Name".to_owned(), order.name.clone())];
        let found = self.list_everywhere(collection, &query).await?;
        let is_named = |vpc: &Value| vpc["name"] == order.name.as_str();
        let vpc = match found.into_iter().find(is_named) {
            Some(vpc) if is_incomplete(&vpc, &order.labels) => vpc,
            Some(_) => {
                let detail = format!(
                    "the name {} is taken by an existing {}",
                    order.name, collection.singular
                );
                return Err(ApiError::new(ErrorClass::Exists, detail));
            }
            None => {
                let parameters = Parameters::default().with("CidrBlock", order.cidr).tagged(
                    "vpc",
                    &order.name,
                    &order.initial_labels(),
                );
                let response = self.clients.change(region, "CreateVpc", &parameters);
                let vpc = created_object(collection, region, &response.await?, "vpc")?;
                let vpc = with_tags(vpc, &order.name, &order.initial_labels());
                self.cache.record_created(collection, &vpc);
                vpc
            }
        };
        self.complete_network(&vpc, &order).await
    }

    /// Completes a network whose creation was interrupted, before the first machine is created in it. The network keeps
    /// its labels, so a later plan still updates it.
    pub(super) async fn complete_if_interrupted(&self, vpc: &CloudObject) -> Result<(), ApiError> {
        if !is_incomplete(&vpc.body, &vpc.all_labels) {
            return Ok(());
        }
        let Vpc { cidr_block, region } = vpc.read()?;
        let order = NetworkOrder {
            name: vpc.name.clone(),
            region,
            cidr: cidr_block,
            labels: vpc.all_labels.clone(),
        };
        self.complete_network(&vpc.body, &order).await?;
        Ok(())
    }

    /// Creates the missing parts of a VPC, and then labels it.
    pub(super) async fn complete_network(
        &self,
        vpc: &Value,
        order: &NetworkOrder,
    ) -> Result<Value, ApiError> {
        let own = OwnVpc::verify(&self.owner, vpc)?;
        self.cache.record_region_use(&order.region);
        // Run both to completion: a cancelled request could leave an untracked part behind.
        let (subnets, gateway) = tokio::join!(
            self.ensure_subnets(&own, order),
            self.ensure_gateway(&own, order)
        );
        subnets.and(gateway).map_err(not_found_as_busy)?;
        self.tag(&order.region, own.id(), &order.name, &order.labels)
            .await?;
        let completed = with_tags(vpc.clone(), &order.name, &order.labels);
        self.cache.record_created(&Self::NETWORKS, &completed);
        Ok(json!({ (Self::NETWORKS.singular): completed }))
    }

    /// Writes tags, and keeps the object's other tags.
    pub(super) async fn tag(
        &self,
        region: &str,
        id: &str,
        name: &str,
        labels: &LabelMap,
    ) -> Result<Value, ApiError> {
        let parameters = Parameters::default().with("ResourceId.1", id);
        let parameters = parameters.tags("", &with_name(name, labels));
        self.clients.change(region, "CreateTags", &parameters).await
    }

    async fn ensure_gateway(&self, vpc: &OwnVpc, order: &NetworkOrder) -> Result<(), ApiError> {
        let region = order.region.as_str();
        let filters =
            [UID, PROVIDER, ID].map(|name| (format!("tag:{name}"), order.labels[name].clone()));
        let found = self.list_in(region, &GATEWAYS, &filters).await?;
        let gateway = match found.into_iter().next() {
            Some(gateway) => gateway,
            None => {
                // The gateway is labeled as an extra: an auxiliary object that is deleted with the region's network.
                let mut labels = order.labels.clone();
                labels.insert(FINGERPRINT.to_owned(), format!("{:016x}", 0));
                let tags = Parameters::default().tagged("internet-gateway", &order.name, &labels);
                let response = self.clients.change(region, "CreateInternetGateway", &tags);
                created_object(&GATEWAYS, region, &response.await?, "internetGateway")?
            }
        };
        let gateway: Gateway = typed(&gateway)?;
        let id = &gateway.id;
        if gateway.attachment_set.is_empty() {
            let parameters = Parameters::default()
                .with("InternetGatewayId", id)
                .with("VpcId", vpc.id());
            self.clients
                .change(region, "AttachInternetGateway", &parameters)
                .await?;
        }
        self.ensure_route(vpc, id).await
    }

    /// The main route table applies to all subnets that have no route table of their own.
    pub(super) async fn main_route_table(&self, vpc: &OwnVpc) -> Result<RouteTable, ApiError> {
        let main = Parameters::default()
            .filter("vpc-id", &[vpc.id()])
            .filter("association.main", &["true"]);
        let tables: Vec<RouteTable> = self
            .clients
            .describe(vpc.region(), "DescribeRouteTables", "routeTableSet", &main)
            .await?;
        tables.into_iter().next().ok_or_else(|| {
            let detail = format!("AWS does not list the routes of {} yet", vpc.id());
            ApiError::new(ErrorClass::Busy, detail)
        })
    }

    async fn ensure_route(&self, vpc: &OwnVpc, gateway: &str) -> Result<(), ApiError> {
        let (region, table) = (vpc.region(), self.main_route_table(vpc).await?);
        // AWS creates the table together with the VPC, but does not copy the VPC's tags.
        let tags = TagChange {
            set: self.tags.clone(),
            ..TagChange::default()
        };
        let id = std::slice::from_ref(&table.route_table_id);
        self.retag(region, id, &tags).await?;
        let is_default = |route: &&Route| route.destination_cidr_block.as_deref() == Some(ANYWHERE);
        let default_route = table.route_set.iter().find(is_default);
        if default_route
            .is_some_and(|default_route| default_route.gateway_id.as_deref() == Some(gateway))
        {
            return Ok(());
        }
        // A route to a deleted gateway remains in the table, and must be replaced.
        let action = match default_route {
            Some(_) => "ReplaceRoute",
            None => "CreateRoute",
        };
        let route = Parameters::default()
            .with("RouteTableId", &table.route_table_id)
            .with("DestinationCidrBlock", ANYWHERE)
            .with("GatewayId", gateway);
        self.clients.change(region, action, &route).await?;
        Ok(())
    }

    /// Deletes an empty VPC. Its gateway is deleted earlier, as one of `REGION_EXTRAS`.
    pub(super) async fn delete_network(&self, vpc: &OwnVpc) -> Result<Value, ApiError> {
        self.delete_subnets(vpc).await?;
        let parameters = Parameters::default().with("VpcId", vpc.id());
        self.clients
            .change(vpc.region(), "DeleteVpc", &parameters)
            .await
    }

    /// Detaches and deletes a gateway, and marks its VPC as incomplete.
    pub(super) async fn delete_gateway(&self, gateway: &Value) -> Result<Value, ApiError> {
        let gateway: Gateway = typed(gateway)?;
        let (region, id) = (&gateway.region, &gateway.id);
        if let Some(Attachment { vpc_id: vpc }) = gateway.attachment_set.first() {
            // Somebody may have attached the gateway to another VPC. A VPC that is not listed is new, or has been
            // deleted.
            let by_id = [("vpc-id".to_owned(), vpc.clone())];
            for attached in self.list_in(region, &Self::NETWORKS, &by_id).await? {
                OwnVpc::verify(&self.owner, &attached)?;
            }
            let fingerprint_tag = Parameters::default()
                .with("ResourceId.1", vpc)
                .with("Tag.1.Key", FINGERPRINT);
            unless_missing(
                self.clients
                    .change(region, "DeleteTags", &fingerprint_tag)
                    .await,
            )?;
            let attachment = Parameters::default()
                .with("InternetGatewayId", id)
                .with("VpcId", vpc);
            // Lists can show a detached gateway as attached for some time.
            let detached = self
                .clients
                .change(region, "DetachInternetGateway", &attachment);
            unless_missing(detached.await)?;
        }
        let by_id = Parameters::default().with("InternetGatewayId", id);
        self.clients
            .change(region, "DeleteInternetGateway", &by_id)
            .await
    }
}
