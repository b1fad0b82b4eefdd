//! Tests how the adapter handles responses that the fake cloud never sends.

use super::*;
use quorate_adapter_contract::Secret;
use quorate_model::call::ErrorClass;
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction, ReceivedRequest};

/// An adapter for a cluster with machines in these regions.
fn adapter(fake: &FakeHttpServer, regions: &[&str]) -> AwsAdapter {
    let provider = serde_json::from_value(json!({"name": "aws", "type": "aws"})).unwrap();
    let key = Secret::new(r#"{"AccessKeyId": "t", "SecretAccessKey": "t"}"#);
    let instance = ProviderInstance {
        regions: regions.iter().map(|region| (*region).to_owned()).collect(),
        ..ProviderInstance::new("shop", 1, provider, Some(key))
    };
    AwsAdapter::new(instance, Some(fake.url())).unwrap()
}

fn xml_response(status: u16, inner: &str) -> FakeReaction {
    FakeReaction::text(status, format!("<R>{inner}</R>"))
}

fn refusal(code: &str) -> FakeReaction {
    let errors = format!("<Errors><Error><Code>{code}</Code></Error></Errors>");
    xml_response(400, &errors)
}

/// Lists show a detached gateway as attached for some time. The gateway must not outlive its VPC.
#[tokio::test]
async fn a_gateway_is_deleted_if_it_is_detached_already() {
    let fake = FakeHttpServer::start(|request: &ReceivedRequest| {
        if request.text.contains("Action=DetachInternetGateway") {
            refusal("Gateway.NotAttached")
        } else {
            xml_response(200, "<return>true</return><vpcSet/>")
        }
    })
    .await;
    let cloud = adapter(&fake, &[]);
    let attached = json!([{"vpcId": "vpc-1"}]);
    let gateway = json!({"region": "eu-west-1", "id": "igw-1", "attachmentSet": attached});
    cloud.vendor().delete_gateway(&gateway).await.unwrap();
    let requests = fake.requests();
    let last = &requests.last().unwrap().text;
    assert!(last.contains("Action=DeleteInternetGateway"), "{last}");
}

#[tokio::test]
async fn a_vpc_of_somebody_else_is_neither_deleted_nor_detached() {
    let listed = "<vpcSet><item><vpcId>vpc-1</vpcId></item></vpcSet><subnetSet/>";
    let fake = FakeHttpServer::start(move |_: &ReceivedRequest| xml_response(200, listed)).await;
    let cloud = adapter(&fake, &[]);
    let body = json!({"region": "eu-west-1", "id": "vpc-1", "name": "company"});
    let vpc = CloudObject::parse::<AwsApi>(body).unwrap();
    let deleted = AwsApi::delete_object(&cloud, &AwsApi::NETWORKS, &vpc).await;
    assert_eq!(deleted.unwrap_err().class, ErrorClass::Invalid);
    let attached = json!([{"vpcId": "vpc-1"}]);
    let gateway = json!({"region": "eu-west-1", "id": "igw-1", "attachmentSet": attached});
    let detached = cloud.vendor().delete_gateway(&gateway).await;
    assert_eq!(detached.unwrap_err().class, ErrorClass::Invalid);
    let requests = fake.requests();
    let only_reads = |request: &ReceivedRequest| request.text.contains("Action=Describe");
    assert!(requests.iter().all(only_reads));
}

/// Organizations deny access to some regions, and any region can have an outage.
#[tokio::test]
async fn a_region_without_machines_may_fail() {
    let fake = FakeHttpServer::start(|request: &ReceivedRequest| {
        if request.text.contains("Action=DescribeRegions") {
            let region = |name: &str| format!("<item><regionName>{name}</regionName></item>");
            let all = ["eu-central-1", "eu-west-1", "eu-west-2", "us-east-1"].map(region);
            return xml_response(200, &format!("<regionInfo>{}</regionInfo>", all.concat()));
        }
        let authorization = &request.headers["authorization"];
        if authorization.contains("/eu-west-1/") {
            refusal("UnauthorizedOperation")
        } else if authorization.contains("/eu-west-2/") {
            let message = "<Message>with an explicit deny in a service control policy</Message>";
            let error = format!("<Code>UnauthorizedOperation</Code>{message}");
            xml_response(403, &format!("<Errors><Error>{error}</Error></Errors>"))
        } else if authorization.contains("/us-east-1/") {
            refusal("Unavailable")
        } else {
            xml_response(200, "<reservationSet></reservationSet>")
        }
    })
    .await;
    let list = async |regions: &[&str], query: &str| {
        let cloud = adapter(&fake, regions);
        let query = [(query.to_owned(), "1".to_owned())];
        let vendor = cloud.vendor();
        let found = vendor.list_everywhere(&AwsApi::MACHINES, &query).await;
        found.map_err(|error| error.class)
    };
    assert_eq!(
        list(&["eu-central-1"], "tag:quorate.dev/uid").await,
        Ok(Vec::new())
    );
    let refused = list(&["eu-central-1", "eu-west-1"], "tag:quorate.dev/uid").await;
    assert_eq!(refused, Err(ErrorClass::Auth));
    let denied = list(&["eu-west-2"], "tag:quorate.dev/uid").await;
    assert_eq!(denied, Err(ErrorClass::Policy));
    let down = list(&["us-east-1"], "tag:quorate.dev/uid").await;
    assert_eq!(down, Err(ErrorClass::Retryable));
    // The search for a cluster whose state is lost needs the regions of its manifest, and no other.
    assert_eq!(list(&["eu-central-1"], "tag-key").await, Ok(Vec::new()));
    let adopting = list(&["us-east-1"], "tag-key").await;
    assert_eq!(adopting, Err(ErrorClass::Retryable));
}

#[tokio::test]
async fn an_unreachable_region_without_machines_is_not_waited_for() {
    let fake = FakeHttpServer::start(|request: &ReceivedRequest| {
        if request.text.contains("Action=DescribeRegions") {
            return xml_response(
                200,
                "<regionInfo><item><regionName>me-south-1</regionName></item></regionInfo>",
            );
        }
        FakeReaction::Hang
    })
    .await;
    let cloud = adapter(&fake, &["eu-central-1"]);
    let list = cloud.vendor().list_everywhere(&AwsApi::MACHINES, &[]);
    // This is the timeout of an observation.
    let found = tokio::time::timeout(std::time::Duration::from_secs(15), list).await;
    assert_eq!(found, Ok(Ok(Vec::new())));
}
