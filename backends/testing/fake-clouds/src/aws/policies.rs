//! Dry runs, and the policies and settings of an account in a landing zone.
//!
//! The denied network actions and VPC Block Public Access follow the Landing Zone Accelerator's universal
//! configuration. The required tag and encryption represent companies' own policies. Messages follow AWS users' logs.

use super::FakeAws;
use super::form::{Ec2Refusal, Ec2Result, Form};
use serde_json::{Value, json};

const POLICY: &str =
    "arn:aws:organizations::111122223333:policy/o-a1b2c3d4e5/service_control_policy/p-netsec02";

/// The only customer managed KMS key that the caller may use.
const KEY: &str = "arn:aws:kms:eu-central-1:123456789012:key/company";

/// The denied actions, each with the type of resource that its denial names.
const NETWORK_ACTIONS: [(&str, &str); 5] = [
    ("CreateVpc", "vpc"),
    ("CreateSubnet", "subnet"),
    ("CreateRoute", "route-table"),
    ("CreateInternetGateway", "internet-gateway"),
    ("AttachInternetGateway", "internet-gateway"),
];

impl FakeAws {
    pub(super) fn enforce_policies(
        &self,
        region: &str,
        action: &str,
        form: &Form,
    ) -> Ec2Result<()> {
        if !self.landing_zone {
            return Ok(());
        }
        let resource = if action == "RunInstances" {
            denied_resource_type(form)
        } else {
            let found = NETWORK_ACTIONS.iter().find(|it| it.0 == action);
            found.map(|it| it.1)
        };
        if let Some(resource) = resource {
            let message = format!(
                "You are not authorized to perform this operation. User: arn:aws:sts::123456789012:assumed-role/\
                 AWSReservedSSO_AdministratorAccess_0123456789abcdef/operator@example.com is not authorized to \
                 perform: ec2:{action} on resource: arn:aws:ec2:{region}:123456789012:{resource}/* with an explicit \
                 deny in a service control policy: {POLICY}. Encoded authorization failure message: {}",
                "5ca1ab1e".repeat(100)
            );
            return Err(Ec2Refusal::with_status(
                403,
                "UnauthorizedOperation",
                message,
            ));
        }
        // By default, this account exposes tags in the instance metadata.
        let shows_tags = form.get("MetadataOptions.InstanceMetadataTags") != Some("disabled");
        let mut keys = form.tags_of("instance").into_keys();
        match keys.find(|key| shows_tags && key.contains('/')) {
            Some(key) => {
                let message = format!("'{key}' is not a valid tag key.");
                Err(Ec2Refusal::new("InvalidParameterValue", message))
            }
            None => Ok(()),
        }
    }

    /// Returns the response to a dry run that the policies allow. It changes nothing.
    pub(super) fn dry_run(&self, region: &str, action: &str, form: &Form) -> Ec2Refusal {
        if action == "RunInstances" {
            let subnet = form
                .get("SubnetId")
                .or(form.get("NetworkInterface.1.SubnetId"));
            if subnet.is_some()
                && let Err(refusal) = self.new_instance(region, form)
            {
                return refusal;
            }
            // Accounts outside a landing zone have a default VPC, which is simulated only here.
            if subnet.is_none() && self.landing_zone {
                return Ec2Refusal::new("VPCIdNotSpecified", "No default VPC for this user");
            }
        }
        let message = "Request would have succeeded, but DryRun flag is set.";
        Ec2Refusal::with_status(412, "DryRunOperation", message)
    }

    pub(super) fn block_public_access_options(&self) -> Value {
        let mode = if self.landing_zone {
            "block-bidirectional"
        } else {
            "off"
        };
        json!({"vpcBlockPublicAccessOptions": {"internetGatewayBlockMode": mode}})
    }
}

/// Returns the type of the first resource of a launch that a policy denies. Each resource is evaluated separately.
fn denied_resource_type(form: &Form) -> Option<&'static str> {
    let mut parts = ["instance", "volume", "network-interface"].into_iter();
    let untagged = parts.find(|part| !form.tags_of(part).contains_key("cost-center"));
    let encrypted = form.volume_fields("Ebs.Encrypted");
    let is_unencrypted = encrypted.is_empty() || encrypted.iter().any(|it| *it != Some("true"));
    untagged.or(is_unencrypted.then_some("volume"))
}

/// Returns whether all KMS keys are usable. EC2 accepts a launch with any key, and then terminates the instance.
pub(super) fn has_usable_keys(form: &Form) -> bool {
    let keys = form.volume_fields("Ebs.KmsKeyId");
    keys.into_iter().flatten().all(|key| key == KEY)
}
