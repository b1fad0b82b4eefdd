//! A model of Amazon EC2's Query API (2016-11-15) in a few regions, and of the public Systems Manager parameters that
//! name images.
//!
//! Parameters and responses follow the vendor's service description; error codes, client tokens and the dependencies
//! that block a deletion follow the EC2 user guide; delays come from the provider's profile. New networks and instances
//! appear in lists only after a delay. A request's region and key come from its signature, which is not verified.
//!
//! Not modeled: volumes and their quotas, several instances in one request, key pairs, Elastic IPs, standalone network
//! interfaces, pagination, and IAM permissions. Route 53 is a separate service.

mod account_limits;
mod catalog;
mod company;
mod form;
mod groups;
mod instances;
mod limits;
mod network;
mod permissions;
mod policies;
mod power;
mod store;
mod tags;
#[cfg(test)]
mod tests;

use crate::account::{DeniedRequest, FakeAccount, VendorContext};
use crate::clock::ScaledCalendar;
use crate::cloud::{ServedApi, VendorModel};
use crate::machines::SimulatedMachine;
use crate::wire::{VendorRequest, VendorResponse};
use crate::{FakeCloudObject, FakeCloudSettings};
use form::{Ec2Refusal, Ec2Result, Form, xml};
use limits::ActionLimits;
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::{Span, Time};
use serde_json::{Value, json};
use store::{Ec2Store, GATEWAY, GROUP, INSTANCE, PLACEMENT_GROUP, ROUTES, SUBNET, VPC, select};

pub(crate) const API: ServedApi = ServedApi {
    version: "",
    base: "",
    exports: |endpoint, token| {
        format!(
            "AWS_ENDPOINT_URL={endpoint} AWS_REGION=eu-central-1 AWS_ACCESS_KEY_ID={token} \
             AWS_SECRET_ACCESS_KEY=any"
        )
    },
    model: |settings, calendar| Box::new(FakeAws::new(settings, calendar)),
};

/// Disables the account-wide rate limit, because EC2 limits each action separately: see `limits.rs`.
const NO_LIMIT: (u32, Span) = (u32::MAX, Span(1));

/// The header that names the action of a request in the JSON protocol.
const TARGET_HEADER: &str = "x-amz-target";

/// Dry runs get their own path in faults and in the log, so that a fault for an action affects only real requests.
const DRY_RUN_PREFIX: &str = "/DryRun";

pub(crate) struct FakeAws {
    account: FakeAccount,
    store: Ec2Store,
    free_plan: bool,
    landing_zone: bool,
    regions: &'static [&'static str],
    /// The rate limits of the actions, or `None` if the settings specify a limit.
    limits: Option<ActionLimits>,
}

/// The access key and the region in a request's signature.
struct Credential<'a> {
    key: &'a str,
    region: &'a str,
}

impl<'a> Credential<'a> {
    /// Parses the header `AWS4-HMAC-SHA256 Credential=KEY/DATE/REGION/SERVICE/aws4_request, ...`.
    fn of(request: &'a VendorRequest) -> Option<Self> {
        let header = request.headers.get("authorization")?;
        let (_, scope) = header.split_once("Credential=")?;
        let mut parts = scope.split(',').next()?.rsplitn(5, '/').skip(2);
        let (region, _date, key) = (parts.next()?, parts.next()?, parts.next()?);
        Some(Self { key, region })
    }
}

impl FakeAws {
    pub(crate) fn new(settings: &FakeCloudSettings, calendar: ScaledCalendar) -> Self {
        let has_custom_limit = settings.rate_limit.is_some();
        let settings = FakeCloudSettings {
            rate_limit: settings.rate_limit.or(Some(NO_LIMIT)),
            ..settings.clone()
        };
        let mut store = Ec2Store::new(settings.addresses);
        if settings.existing_network {
            store.add_company_network(settings.landing_zone);
        }
        Self {
            account: FakeAccount::new(&settings, calendar, ProviderKind::Aws),
            free_plan: settings.free_plan,
            landing_zone: settings.landing_zone,
            store,
            regions: &catalog::REGIONS[..settings.regions.min(catalog::REGIONS.len())],
            limits: (!has_custom_limit).then(ActionLimits::default),
        }
    }

    fn route(
        &mut self,
        context: &mut VendorContext<'_>,
        region: &str,
        action: &str,
    ) -> Ec2Result<Value> {
        if !self.regions.contains(&region) {
            let message = "AWS was not able to validate the provided access credentials";
            return Err(Ec2Refusal::with_status(401, "AuthFailure", message));
        }
        if action == "GetCallerIdentity" {
            let (account, arn) = ("123456789012", "arn:aws:iam::123456789012:user/quorate");
            return Ok(json!({"GetCallerIdentityResult": {"Account": account, "Arn": arn}}));
        }
        let form = Form::read(&context.request.body);
        form.check(action)?;
        self.enforce_policies(region, action, &form)?;
        if form.is_dry_run() {
            return Err(self.dry_run(region, action, &form));
        }
        if let Some(kind) = action.strip_prefix("Describe") {
            return self.describe(context.now, region, kind, &form);
        }
        let id = |name: &str| form.require(name).map(str::to_owned);
        match action {
            "CreateVpc" => self.create_vpc(context, region, &form),
            "DeleteVpc" => self.delete_vpc(region, &id("VpcId")?),
            "CreateSubnet" => self.create_subnet(context, region, &form),
            "DeleteSubnet" => self.delete_subnet(region, &id("SubnetId")?),
            "CreateInternetGateway" => Ok(self.create_gateway(context, region, &form)),
            "AttachInternetGateway" => self.attach_gateway(region, &form),
            "DetachInternetGateway" => self.detach_gateway(region, &form),
            "DeleteInternetGateway" => self.delete_gateway(region, &id("InternetGatewayId")?),
            "CreateRoute" => self.put_route(region, &form, false),
            "ReplaceRoute" => self.put_route(region, &form, true),
            "CreateSecurityGroup" => self.create_group(context, region, &form),
            "DeleteSecurityGroup" => self.delete_group(region, &id("GroupId")?),
            "CreatePlacementGroup" => self.create_placement_group(context, region, &form),
            "DeletePlacementGroup" => self.delete_placement_group(region, &id("GroupName")?),
            "RunInstances" => self.run_instances(context, region, &form),
            "TerminateInstances" => self.terminate(context, region, &form),
            "StopInstances" => self.stop_instances(context, region, &form),
            "StartInstances" => self.start_instances(context, region, &form),
            "RebootInstances" => self.reboot_instances(region, &form),
            "ModifyInstanceAttribute" => self.set_groups(region, &form),
            "CreateTags" => self.retag(region, &form, true),
            "DeleteTags" => self.retag(region, &form, false),
            rule_action => {
                let field = if rule_action.ends_with("Egress") {
                    "ipPermissionsEgress"
                } else {
                    "ipPermissions"
                };
                self.change_rules(region, &form, field, rule_action.starts_with("Authorize"))
            }
        }
    }

    fn describe(&self, now: Time, region: &str, kind: &str, form: &Form) -> Ec2Result<Value> {
        let list = |kind| self.store.list(now, region, kind, form);
        let (field, found) = match kind {
            "Regions" => ("regionInfo", catalog::regions(self.regions)),
            "AvailabilityZones" => (
                "availabilityZoneInfo",
                select(catalog::zones(region), form)?,
            ),
            "InstanceTypes" => ("instanceTypeSet", select(catalog::types(), form)?),
            "InstanceTypeOfferings" => {
                let all = catalog::offerings(region);
                ("instanceTypeOfferingSet", select(all, form)?)
            }
            "Images" => {
                let all = match form.filters().as_slice() {
                    [("image-id", ids)] => ids
                        .iter()
                        .filter_map(|id| catalog::image(region, id))
                        .collect(),
                    _ => catalog::images(region, &form.list("Owner")),
                };
                ("imagesSet", select(all, form)?)
            }
            "ImageAttribute" => return catalog::uefi_data(region, form.require("ImageId")?),
            "VpcBlockPublicAccessOptions" => return Ok(self.block_public_access_options()),
            "Tags" => ("tagSet", self.all_tags(region)),
            "Instances" => {
                let instances = list(INSTANCE)?.into_iter();
                let instances =
                    instances.map(|it| json!({"reservationId": "r-1", "instancesSet": [it]}));
                ("reservationSet", instances.collect())
            }
            "Vpcs" => ("vpcSet", list(VPC)?),
            "Subnets" => ("subnetSet", list(SUBNET)?),
            "InternetGateways" => ("internetGatewaySet", list(GATEWAY)?),
            "RouteTables" => ("routeTableSet", list(ROUTES)?),
            "SecurityGroups" => ("securityGroupInfo", list(GROUP)?),
            _ => ("placementGroupSet", list(PLACEMENT_GROUP)?),
        };
        Ok(json!({ field: found }))
    }
}

/// Returns AWS's error for a request that is refused before its action runs.
fn to_refusal(denied: DeniedRequest) -> Ec2Refusal {
    match denied {
        DeniedRequest::MissingToken | DeniedRequest::WrongToken => {
            let message = "AWS was not able to validate the provided access credentials";
            Ec2Refusal::with_status(401, "AuthFailure", message)
        }
        DeniedRequest::RateLimited(_) => {
            Ec2Refusal::with_status(503, "RequestLimitExceeded", "Request limit exceeded.")
        }
        DeniedRequest::Failed(status, code) => {
            let default_code = if status == 503 {
                "Unavailable"
            } else {
                "InternalError"
            };
            let code = code.as_deref().unwrap_or(default_code);
            Ec2Refusal::with_status(status, code, "An internal error has occurred")
        }
    }
}

/// Returns the public parameter that a request to Systems Manager names.
fn get_parameter(region: &str, body: &[u8]) -> Ec2Result<Value> {
    let body: Value = serde_json::from_slice(body).unwrap_or_default();
    let name = body["Name"].as_str().unwrap_or_default();
    match catalog::parameter(region, name) {
        Some(image) => {
            let found = json!({"Name": name, "Type": "String", "Value": image, "Version": 1});
            Ok(json!({ "Parameter": found }))
        }
        None => Err(Ec2Refusal::new("ParameterNotFound", "")),
    }
}

impl VendorModel for FakeAws {
    fn account(&self) -> &FakeAccount {
        &self.account
    }

    /// All EC2 requests have the same path, so faults and the log use the action as the path.
    fn path_of(&self, request: &VendorRequest) -> Option<String> {
        let target = request.headers.get(TARGET_HEADER);
        let target = target.and_then(|target| Some(target.rsplit_once('.')?.1.to_owned()));
        let form = Form::read(&request.body);
        let action = target.as_deref().or(form.get("Action"))?;
        let prefix = if form.is_dry_run() {
            DRY_RUN_PREFIX
        } else {
            ""
        };
        Some(format!("{prefix}/{action}"))
    }

    fn advance(&mut self, now: Time) {
        self.store.advance(now);
    }

    fn respond(&mut self, context: &mut VendorContext<'_>) -> VendorResponse {
        let request = context.request;
        let credential = Credential::of(request);
        let region = credential
            .as_ref()
            .map_or("", |credential| credential.region);
        let key = credential.as_ref().map(|credential| credential.key);
        let action = request
            .path
            .trim_start_matches(DRY_RUN_PREFIX)
            .trim_start_matches('/');
        let admitted = self.account.admit(context, key);
        let admitted = admitted.and_then(|()| match &mut self.limits {
            Some(limits) => limits.admit(context.now, region, action),
            None => Ok(()),
        });
        let is_json = request.headers.contains_key(TARGET_HEADER);
        let outcome = admitted.map_err(to_refusal).and_then(|()| {
            if !is_json {
                self.route(context, region, action)
            } else if action == "GetServiceQuota" {
                self.service_quota(&request.body)
            } else if action == "GetAccountPlanState" {
                Ok(self.plan_state())
            } else {
                get_parameter(region, &request.body)
            }
        });
        match outcome {
            Ok(body) if is_json => VendorResponse::new(200, body),
            Ok(mut body) => {
                body["requestId"] = json!("5ca1ab1e-0000-4000-8000-000000000000");
                let document = xml(&format!("{action}Response"), &body);
                VendorResponse::new(200, Value::String(document))
            }
            Err(refused) => refused.into_response(is_json),
        }
    }

    fn cloud_objects(&self) -> Vec<FakeCloudObject> {
        self.store.cloud_objects()
    }

    fn machines(&self) -> Vec<SimulatedMachine> {
        self.store.machines()
    }

    fn company_objects(&self) -> Value {
        self.store.company_objects()
    }
}
