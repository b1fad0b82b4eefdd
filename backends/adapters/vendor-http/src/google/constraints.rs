//! Recognizes denials by organization policies, and names the manifest field that satisfies each constraint.
//!
//! Only the message identifies a denial, because Google also uses its reason, `conditionNotMet`, for an outdated
//! fingerprint.

const SUBNETS_FIX: &str =
    "set `regions.REGION.subnets` of the provider to a subnet that the policy allows";

const KEY_FIX: &str = "set `regions.REGION.diskEncryptionKey` of the provider to a Cloud KMS key that the policy allows";

/// The fix for each constraint. Names omit their service, so that they also match `compute.managed.NAME`.
const FIXES: [(&str, &str); 10] = [
    (
        "vmExternalIpAccess",
        "set `publicAddress: false` on the node pool and `regions.REGION.subnets` on the provider; for \
         machines that need a public address, ask for an exemption from this constraint",
    ),
    ("requireOsLogin", "set `osLogin: true` on the provider"),
    (
        "requireShieldedVm",
        "set `secureBoot: true` on the node pool, and use an image that supports Shielded VM",
    ),
    ("restrictNonCmekServices", KEY_FIX),
    ("restrictCmekCryptoKeyProjects", KEY_FIX),
    ("restrictSharedVpcSubnetworks", SUBNETS_FIX),
    ("restrictSharedVpcHostProjects", SUBNETS_FIX),
    ("requireVpcFlowLogs", SUBNETS_FIX),
    (
        "trustedImageProjects",
        "set `image` of the node pool to an image in a project that the policy allows",
    ),
    (
        "resourceLocations",
        "set `region` of the node pool to a region that the policy allows",
    ),
];

const LABELS_FIX: &str = "if the constraint requires labels, set them in `tags` of the provider; otherwise, \
    ask for an exemption from it";

const EXEMPTION_FIX: &str =
    "no manifest field satisfies this constraint: ask for an exemption from it for this project";

const PERIMETER_FIX: &str = "VPC Service Controls denied the request: run Quorate inside the service \
    perimeter, or ask for an ingress rule for its identity";

/// Returns advice on how to comply with the first constraint that a text names.
#[must_use]
pub fn constraint_fix(text: &str) -> &'static str {
    let mentioned = FIXES.iter();
    let mentioned =
        mentioned.filter_map(|(name, fix)| Some((text.find(&format!(".{name}"))?, *fix)));
    match mentioned.min() {
        Some((_, fix)) => fix,
        None if text.contains("customConstraints/") => LABELS_FIX,
        None => EXEMPTION_FIX,
    }
}

/// Returns the advice for a message that reports a denial by a policy, and `None` for any other message.
pub(super) fn denial_fix(message: &str) -> Option<&'static str> {
    if message.contains("vpcServiceControls") {
        return Some(PERIMETER_FIX);
    }
    let names_constraint = message.to_ascii_lowercase().contains("constraints/");
    names_constraint.then(|| constraint_fix(message))
}
