//! A model of Amazon EC2's Query API (2016-11-15) in two regions, and of the public parameters that lead to
//! images.
//!
//! Parameters and answers are those of the vendor's service description; error codes, client tokens and
//! what refuses a deletion are from the EC2 user guide; delays are from the provider's profile. New networks
//! and instances are in lists only after some time. A request's region and key are those of its
//! signature, which is not verified.
//!
//! Missing: volumes and their quotas, several instances in one request, key pairs, elastic addresses,
//! network interfaces of their own, pages, and IAM's permissions. Route 53 is another service.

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
use store::{Ec2Store, GATEWAY, GROUP, INSTANCE, ROUTES, SPREAD, SUBNET, VPC, select};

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

/// An account has no limit for all requests together: see `limits.rs`.
const NO_LIMIT: (u32, Span) = (u32::MAX, Span(1));

/// The header with the action of a request in the JSON protocol.
const TARGET: &str = "x-amz-target";

/// Faults and the log give dry runs their own path, so that a fault for an action affects only real requests.
const DRY_RUN: &str = "/DryRun";

pub(crate) struct FakeAws {
    account: FakeAccount,
    store: Ec2Store,
    free_plan: bool,
    landing_zone: bool,
    regions: &'static [&'static str],
    /// None if the settings have a limit of their own.
    limits: Option<ActionLimits>,
}

/// What the signature of a request says.
struct Credential<'a> {
    key: &'a str,
    region: &'a str,
}

impl<'a> Credential<'a> {
    /// `AWS4-HMAC-SHA256 Credential=KEY/DATE/REGION/SERVICE/aws4_request, ...`
    fn of(request: &'a VendorRequest) -> Option<Self> {
        let proof = request.headers.get("authorization")?;
        let (_, scope) = proof.split_once("Credential=")?;
        let mut parts = scope.split(',').next()?.rsplitn(5, '/').skip(2);
        let (region, _date, key) = (parts.next()?, parts.next()?, parts.next()?);
        Some(Self { key, region })
    }
}

impl FakeAws {
    pub(crate) fn new(settings: &FakeCloudSettings, calendar: ScaledCalendar) -> Self {
        let own_limit = settings.limit.is_some();
        let settings = FakeCloudSettings {
            limit: settings.limit.or(Some(NO_LIMIT)),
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
            limits: (!own_limit).then(ActionLimits::default),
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
            return Err(Ec2Refusal::of(401, "AuthFailure", message));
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
        let id = |name: &str| form.need(name).map(str::to_owned);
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
            "CreatePlacementGroup" => self.create_spread(context, region, &form),
            "DeletePlacementGroup" => self.delete_spread(region, &id("GroupName")?),
            "RunInstances" => self.run_instances(context, region, &form),
            "TerminateInstances" => self.terminate(context, region, &form),
            "StopInstances" => self.stop_instances(context, region, &form),
            "StartInstances" => self.start_instances(context, region, &form),
            "RebootInstances" => self.reboot_instances(region, &form),
            "ModifyInstanceAttribute" => self.set_groups(region, &form),
            "CreateTags" => self.retag(region, &form, true),
            "DeleteTags" => self.retag(region, &form, false),
            rules => {
                let field = if rules.ends_with("Egress") {
                    "ipPermissionsEgress"
                } else {
                    "ipPermissions"
                };
                self.change_rules(region, &form, field, rules.starts_with("Authorize"))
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
            "ImageAttribute" => return catalog::uefi_data(region, form.need("ImageId")?),
            "VpcBlockPublicAccessOptions" => return Ok(self.block_public_access_options()),
            "Tags" => ("tagSet", self.all_tags(region)),
            "Instances" => {
                let each = list(INSTANCE)?.into_iter();
                let each = each.map(|it| json!({"reservationId": "r-1", "instancesSet": [it]}));
                ("reservationSet", each.collect())
            }
            "Vpcs" => ("vpcSet", list(VPC)?),
            "Subnets" => ("subnetSet", list(SUBNET)?),
            "InternetGateways" => ("internetGatewaySet", list(GATEWAY)?),
            "RouteTables" => ("routeTableSet", list(ROUTES)?),
            "SecurityGroups" => ("securityGroupInfo", list(GROUP)?),
            _ => ("placementGroupSet", list(SPREAD)?),
        };
        Ok(json!({ field: found }))
    }
}

/// AWS's answer to a request that is refused before its action.
fn refusal(denied: DeniedRequest) -> Ec2Refusal {
    match denied {
        DeniedRequest::MissingToken | DeniedRequest::WrongToken => {
            let message = "AWS was not able to validate the provided access credentials";
            Ec2Refusal::of(401, "AuthFailure", message)
        }
        DeniedRequest::RateLimited(_) => {
            Ec2Refusal::of(503, "RequestLimitExceeded", "Request limit exceeded.")
        }
        DeniedRequest::Failed(status, code) => {
            let usual = if status == 503 {
                "Unavailable"
            } else {
                "InternalError"
            };
            let code = code.as_deref().unwrap_or(usual);
            Ec2Refusal::of(status, code, "An internal error has occurred")
        }
    }
}

/// The public parameter that a request to Systems Manager names.
fn parameter(region: &str, body: &[u8]) -> Ec2Result<Value> {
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

    /// All requests have the same path: faults and the log name their actions.
    fn path_of(&self, request: &VendorRequest) -> Option<String> {
        let target = request.headers.get(TARGET);
        let target = target.and_then(|target| Some(target.rsplit_once('.')?.1.to_owned()));
        let form = Form::read(&request.body);
        let action = target.as_deref().or(form.get("Action"))?;
        let prefix = if form.is_dry_run() { DRY_RUN } else { "" };
        Some(format!("{prefix}/{action}"))
    }

    fn advance(&mut self, now: Time) {
        self.store.pass(now);
    }

    fn respond(&mut self, context: &mut VendorContext<'_>) -> VendorResponse {
        let request = context.request;
        let proof = Credential::of(request);
        let region = proof.as_ref().map_or("", |proof| proof.region);
        let key = proof.as_ref().map(|proof| proof.key);
        let action = request
            .path
            .trim_start_matches(DRY_RUN)
            .trim_start_matches('/');
        let admitted = self.account.admit(context, key);
        let admitted = admitted.and_then(|()| match &mut self.limits {
            Some(limits) => limits.admit(context.now, region, action),
            None => Ok(()),
        });
        let as_json = request.headers.contains_key(TARGET);
        let outcome = admitted.map_err(refusal).and_then(|()| {
            if !as_json {
                self.route(context, region, action)
            } else if action == "GetServiceQuota" {
                self.service_quota(&request.body)
            } else if action == "GetAccountPlanState" {
                Ok(self.plan_state())
            } else {
                parameter(region, &request.body)
            }
        });
        match outcome {
            Ok(body) if as_json => VendorResponse::new(200, body),
            Ok(mut body) => {
                body["requestId"] = json!("5ca1ab1e-0000-4000-8000-000000000000");
                let document = xml(&format!("{action}Response"), &body);
                VendorResponse::new(200, Value::String(document))
            }
            Err(refused) => refused.answer(as_json),
        }
    }

    fn things(&self) -> Vec<FakeCloudObject> {
        self.store.things()
    }

    fn machines(&self) -> Vec<SimulatedMachine> {
        self.store.machines()
    }

    fn company_objects(&self) -> Value {
        self.store.company_objects()
    }
}
