//! Runs the machines of a simulated cloud as containers in the local libvirt.

use crate::args::SimServeArgs;
use crate::terminal;
use clap::ValueEnum as _;
use ipnet::Ipv4Net;
use quorate_adapter_contract::PreflightProblem;
use quorate_fake_clouds::{
    CloudVendor, MachineHost, MachineTask, PrivateAddress, SimulatedMachine,
};
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::text::plain;
use quorate_model::call::ApiError;
use quorate_providers::{ContainerHost, ContainerInterface, ContainerOrder};

/// The vendors whose images differ from a plain distribution.
const SPECIAL_IMAGES: [(CloudVendor, ProviderKind); 3] = [
    (CloudVendor::Exoscale, ProviderKind::Exoscale),
    (CloudVendor::Oci, ProviderKind::Oci),
    (CloudVendor::CloudRift, ProviderKind::Cloudrift),
];

/// A libvirt container host that reports its errors on stderr.
pub(super) struct Containers {
    libvirt: ContainerHost,
    addresses: Ipv4Net,
    /// The provider whose image the containers imitate. `None` for a plain distribution.
    image_of: Option<ProviderKind>,
}

fn print_error(result: Result<(), ApiError>) {
    if let Err(error) = result {
        terminal::eprint(&format!("error: {}\n", plain(&error.to_string())));
    }
}

impl Containers {
    /// Returns `None` if the command line requests no machines.
    ///
    /// # Errors
    /// If the containers cannot be created on this computer.
    pub(super) async fn open(
        args: &SimServeArgs,
        vendor: CloudVendor,
    ) -> Result<Option<Self>, PreflightProblem> {
        let (Some(endpoint), Some(image)) = (&args.machines, &args.image) else {
            return Ok(None);
        };
        let vendor_name = args.provider.to_possible_value();
        let vendor_name = vendor_name.expect("every vendor can be chosen");
        let prefix = format!("quorate-sim-{}", vendor_name.get_name());
        let addresses = vendor.machine_addresses();
        let libvirt = ContainerHost::open(endpoint, image, &prefix, addresses).await?;
        let special = SPECIAL_IMAGES.iter().find(|(it, _)| *it == vendor);
        Ok(Some(Self {
            libvirt,
            addresses,
            image_of: special.map(|(_, kind)| *kind),
        }))
    }

    /// Removes the resources that the machines share.
    pub(super) async fn clear(&self) {
        print_error(self.libvirt.clear().await);
    }
}

impl MachineHost for Containers {
    fn addresses(&self) -> Ipv4Net {
        self.addresses
    }

    fn start<'a>(&'a self, machine: &'a SimulatedMachine) -> MachineTask<'a> {
        let private = |net: &PrivateAddress| ContainerInterface {
            network: net.network.clone(),
            range: net.range,
            address: net.address,
        };
        let order = ContainerOrder {
            id: machine.id.clone(),
            name: machine.name.clone(),
            public: machine.public,
            nat: machine.nat,
            private: machine.private.iter().map(private).collect(),
            user_data: machine.user_data.clone(),
            image_of: self.image_of,
        };
        Box::pin(async move { print_error(self.libvirt.start(&order).await) })
    }

    fn stop<'a>(&'a self, id: &'a str) -> MachineTask<'a> {
        Box::pin(async move { print_error(self.libvirt.stop(id).await) })
    }
}
