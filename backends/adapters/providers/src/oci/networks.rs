//! The parts of a VCN: a regional subnet, an internet gateway, and the default route and security list.

use super::objects::{
    change, mark_incomplete, post, region_of, relabel, require_available, retry_404,
};
use super::tags::{self, TAG};
use super::{OciAdapter, OciApi};
use crate::cloud::{ApiChange, ApiCollection, CloudObject, TagChange, VendorApi};
use quorate_adapter_contract::labels::OwnershipLabels;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::{ApiResult, FieldError, typed_field};
use reqwest::Method;
use serde_json::{Value, json};

pub(super) const SUBNETS: &str = "/subnets";
const GATEWAYS: &str = "/internetGateways";

/// Returns the subnet or the gateway that Quorate created in a VCN.
async fn find_part(cloud: &OciAdapter, vcn: &CloudObject, path: &str) -> ApiResult<Option<Value>> {
    let api = cloud.iaas(region_of(vcn))?;
    let mut parts = api.list(path, &[("vcnId", &vcn.id)]).await?.into_iter();
    Ok(parts.find(|it| it["freeformTags"][TAG].is_string()))
}

/// Finds or creates a part of a VCN, and returns its OCID once it is available.
pub(super) async fn ensure_part(
    cloud: &OciAdapter,
    vcn: &CloudObject,
    path: &str,
) -> ApiResult<Value> {
    let mut body = json!({"vcnId": vcn.id, "displayName": vcn.name});
    match path {
        SUBNETS => body["cidrBlock"] = vcn.body["cidrBlock"].clone(),
        _ => body["isEnabled"] = true.into(),
    }
    // A part does not inherit the tags that other tools have added to the VCN.
    let ownership = vcn.ownership.as_ref().map(OwnershipLabels::to_map);
    let label_map = cloud.with_tags(&OciApi::NETWORKS, ownership.expect("the VCN is ours"));
    let part = match find_part(cloud, vcn, path).await? {
        Some(part) => part,
        None => {
            post(cloud, path, region_of(vcn), body, &label_map)
                .await?
                .body
        }
    };
    require_available(&part).map(|()| part["id"].clone())
}

fn route_table_change(vcn: &CloudObject, rules: &[Value]) -> Result<ApiChange, FieldError> {
    let id: &str = typed_field(&vcn.body, "defaultRouteTableId")?;
    let (path, body) = (format!("/routeTables/{id}"), json!({ "routeRules": rules }));
    Ok(change(Method::PUT, vcn, &path, body))
}

/// Creates the missing parts of a VCN, and returns the requests that configure it.
pub(super) async fn complete(cloud: &OciAdapter, vcn: &CloudObject) -> ApiResult<Vec<ApiChange>> {
    require_available(&vcn.body)?;
    let gateway = ensure_part(cloud, vcn, GATEWAYS).await.map_err(retry_404)?;
    ensure_part(cloud, vcn, SUBNETS).await.map_err(retry_404)?;
    let route = json!({"destination": "0.0.0.0/0", "networkEntityId": gateway});
    // The default security list opens SSH to everyone, regardless of the groups.
    let id: &str = typed_field(&vcn.body, "defaultSecurityListId")?;
    let egress = json!([{"destination": "0.0.0.0/0", "protocol": "all"}]);
    let rules = json!({"ingressSecurityRules": [], "egressSecurityRules": egress});
    let deny_ingress = change(Method::PUT, vcn, &format!("/securityLists/{id}"), rules);
    Ok(vec![deny_ingress, route_table_change(vcn, &[route])?])
}

async fn delete_part(cloud: &OciAdapter, vcn: &CloudObject, path: &str) -> ApiResult<()> {
    let found = find_part(cloud, vcn, path).await?;
    if let Some(part) = found.filter(|it| it["lifecycleState"] != "TERMINATING") {
        let path = format!("{path}/{}", typed_field::<&str>(&part, "id")?);
        let deletion = change(Method::DELETE, vcn, &path, Value::Null);
        cloud.send_change(&deletion).await?;
    }
    Ok(())
}

/// Deletes the parts of a VCN. The default route is kept while any subnet may still use it.
pub(super) async fn delete_parts(cloud: &OciAdapter, vcn: &CloudObject) -> ApiResult<()> {
    if let Some(relabeling) = relabel(
        &OciApi::NETWORKS,
        vcn,
        &mark_incomplete(vcn.all_labels.clone()),
    ) {
        cloud.send_change(&relabeling).await?;
    }
    delete_part(cloud, vcn, SUBNETS).await?;
    let api = cloud.iaas(region_of(vcn))?;
    if let Some(subnet) = api.list(SUBNETS, &[("vcnId", &vcn.id)]).await?.first() {
        let detail = format!("the VCN {} still has the subnet {}", vcn.name, subnet["id"]);
        return Err(ApiError::new(ErrorClass::Busy, detail));
    }
    cloud.send_change(&route_table_change(vcn, &[])?).await?;
    delete_part(cloud, vcn, GATEWAYS).await
}

/// Changes the tags of an object. For a VCN, its subnet and gateway are changed first.
pub(super) async fn update_tags(
    cloud: &OciAdapter,
    collection: &ApiCollection,
    object: &CloudObject,
    tag_change: &TagChange,
) -> ApiResult<()> {
    let mut targets = Vec::new();
    if *collection == OciApi::NETWORKS {
        for path in [SUBNETS, GATEWAYS] {
            let part = find_part(cloud, object, path).await?;
            targets.extend(part.map(|part| (path, part)));
        }
    }
    targets.push((collection.path, object.body.clone()));
    for (path, target) in targets {
        let path = format!("{path}/{}", typed_field::<&str>(&target, "id")?);
        let body =
            json!({"freeformTags": tags::write(&tag_change.applied_to(&tags::read(&target)))});
        let request = change(Method::PUT, object, &path, body);
        cloud.send_change(&request).await.map_err(retry_404)?;
    }
    Ok(())
}
