//! The locations of a starter cluster's machines, and each provider's machine types and images.

use crate::args::{StarterDns, StarterProvider, StarterSize};
use quorate_manifest::manifest::ProviderKind;

/// Hetzner's machine types, by size.
const HETZNER_CHEAP: [&str; 3] = ["cx23", "cx33", "cx43"];
const HETZNER_REGULAR: [&str; 3] = ["cpx22", "cpx32", "cpx42"];

const AWS_IMAGE: &str = "resolve:ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id";
const AZURE_IMAGE: &str = "Canonical:ubuntu-24_04-lts:server:latest";

/// A region of a provider that creates machines.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct StarterLocation {
    pub(super) kind: ProviderKind,
    pub(super) region: String,
    pub(super) image: String,
}

/// Returns the manifest line with a fallback type for when this type is sold out; empty if that is rare.
pub(super) fn fallback_types(machine_type: &str) -> String {
    let mut pairs = HETZNER_CHEAP
        .into_iter()
        .zip(HETZNER_REGULAR)
        .chain([("cx53", "cpx62")]);
    let Some((_, fallback)) = pairs.find(|it| it.0 == machine_type) else {
        return String::new();
    };
    format!(
        "      machineTypes: [{fallback}]   # fallback if the type above is sold out, which is common; about four times the price\n"
    )
}

impl StarterLocation {
    pub(super) fn machine_type(&self, size: StarterSize) -> &'static str {
        let types = match (self.kind, self.region.as_str()) {
            (ProviderKind::Hetzner, "ash" | "hil") => ["cpx21", "cpx31", "cpx41"],
            (ProviderKind::Hetzner, "sin") => HETZNER_REGULAR,
            // Hetzner has its cheapest types only in Europe.
            (ProviderKind::Hetzner, _) => HETZNER_CHEAP,
            (ProviderKind::Digitalocean, _) => ["s-2vcpu-4gb", "s-4vcpu-8gb", "s-8vcpu-16gb"],
            // AWS lists no c6i in these regions.
            (
                ProviderKind::Aws,
                "ap-southeast-3" | "ap-southeast-4" | "eu-central-2" | "eu-south-2"
                | "me-central-1",
            ) => ["c5.large", "c5.xlarge", "c5.2xlarge"],
            // The Free plan allows c7i-flex.large, but no c6i. The price tables list it in these regions.
            (
                ProviderKind::Aws,
                "ap-northeast-1" | "ap-south-1" | "ap-southeast-1" | "ap-southeast-2"
                | "eu-central-1" | "eu-west-1" | "eu-west-2" | "eu-west-3" | "us-east-1"
                | "us-east-2" | "us-west-2",
            ) => ["c7i-flex.large", "c6i.xlarge", "c6i.2xlarge"],
            (ProviderKind::Aws, _) => ["c6i.large", "c6i.xlarge", "c6i.2xlarge"],
            (ProviderKind::Gcp, _) => ["e2-standard-2", "e2-standard-4", "e2-standard-8"],
            (ProviderKind::Azure, _) => ["Standard_D2s_v5", "Standard_D4s_v5", "Standard_D8s_v5"],
            (ProviderKind::Exoscale, _) => ["standard.medium", "standard.large", "cpu.extra-large"],
            (ProviderKind::Oci, _) => [
                "VM.Standard.E4.Flex 2/4",
                "VM.Standard.E4.Flex 4/8",
                "VM.Standard.E4.Flex 8/16",
            ],
            (ProviderKind::Verda, _) => ["CPU.4V.16G", "CPU.4V.16G", "CPU.8V.32G"],
            // CloudRift has only GPU machines, and each data center has its own types.
            (ProviderKind::Cloudrift, "eu-west-uk-lo-2") => ["rtx59-7-50-400-ec.1"; 3],
            (ProviderKind::Cloudrift, _) => ["rtx59-16c-nr.1"; 3],
            _ => ["2x4GiB", "4x8GiB", "8x16GiB"],
        };
        types[size as usize]
    }
}

/// Returns a cloud's default region and Ubuntu image, or `None` for a provider type that is not a cloud.
pub(super) fn cloud_defaults(kind: ProviderKind) -> Option<(&'static str, &'static str)> {
    Some(match kind {
        ProviderKind::Hetzner => ("fsn1", "ubuntu-24.04"),
        ProviderKind::Digitalocean => ("fra1", "ubuntu-24-04-x64"),
        ProviderKind::Aws => ("eu-central-1", AWS_IMAGE),
        ProviderKind::Gcp => ("europe-west3", "ubuntu-2404-lts-amd64"),
        // New tenants cannot use westeurope, and the price tables have no disks in Azure's German regions.
        ProviderKind::Azure => ("swedencentral", AZURE_IMAGE),
        ProviderKind::Exoscale => ("de-fra-1", "Linux Ubuntu 24.04 LTS 64-bit"),
        ProviderKind::Oci => ("eu-frankfurt-1", "Canonical-Ubuntu-24.04"),
        ProviderKind::Verda => ("FIN-01", "24.04.base"),
        ProviderKind::Cloudrift => ("us-east-nc-nr-1", "Ubuntu 24.04 Server (R580, CUDA 13.3)"),
        _ => return None,
    })
}

/// Returns the environment variable with a provider's token. Other clouds use the login of the vendor's own tools.
pub(super) fn token_variable(kind: ProviderKind) -> Option<&'static str> {
    Some(match kind {
        ProviderKind::Hetzner => "HCLOUD_TOKEN",
        ProviderKind::Digitalocean => "DIGITALOCEAN_TOKEN",
        ProviderKind::Cloudflare => "CLOUDFLARE_API_TOKEN",
        _ => return None,
    })
}

impl From<StarterProvider> for ProviderKind {
    fn from(provider: StarterProvider) -> Self {
        match provider {
            StarterProvider::Hetzner => Self::Hetzner,
            StarterProvider::Digitalocean => Self::Digitalocean,
            StarterProvider::Libvirt => Self::Libvirt,
            StarterProvider::Static => Self::Static,
            StarterProvider::Aws => Self::Aws,
            StarterProvider::Gcp => Self::Gcp,
            StarterProvider::Azure => Self::Azure,
            StarterProvider::Exoscale => Self::Exoscale,
            StarterProvider::Oci => Self::Oci,
            StarterProvider::Verda => Self::Verda,
            StarterProvider::Cloudrift => Self::Cloudrift,
        }
    }
}

impl From<StarterDns> for ProviderKind {
    fn from(provider: StarterDns) -> Self {
        match provider {
            StarterDns::Cloudflare => Self::Cloudflare,
            StarterDns::Hetzner => Self::Hetzner,
            StarterDns::Digitalocean => Self::Digitalocean,
            StarterDns::Aws => Self::Aws,
            StarterDns::Gcp => Self::Gcp,
            StarterDns::Azure => Self::Azure,
            StarterDns::Exoscale => Self::Exoscale,
            StarterDns::Oci => Self::Oci,
        }
    }
}
