//! Vendor-neutral views of machines, machine types and images.

use super::ApiChange;
use quorate_model::call::MachineState;
use std::net::Ipv4Addr;

/// A machine as the API shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MachineView {
    /// The lifecycle state. `Error` leads to a deletion, so it is only for a machine that has never run or is being
    /// deleted. An unknown state counts as `Building`.
    pub state: MachineState,
    /// Whether the machine is powered off: its processes have exited, and it is neither still stopping nor suspended.
    pub powered_off: bool,
    /// Whether a deletion is already in progress.
    pub deleting: bool,
    /// Public address.
    pub public: Option<Ipv4Addr>,
    /// Address in the private network.
    pub private: Option<Ipv4Addr>,
    /// The region, as a spec names it.
    pub region: Option<String>,
    /// The machine type, as a spec names it.
    pub machine_type: Option<String>,
    /// The image, as a spec names it.
    pub image: Option<String>,
}

/// A machine type that the vendor offers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MachineTypeOffer {
    /// The type's name in specs.
    pub name: String,
    /// The architecture that an image must have; `None` if the vendor has only one.
    pub architecture: Option<String>,
    /// The regions in which the type is available now; `None` if only a creation can tell.
    pub regions: Option<Vec<String>>,
}

/// An image that the vendor offers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageOffer {
    /// The architecture; `None` if it fits every machine type.
    pub architecture: Option<String>,
    /// Whether the image can be used now.
    pub ready: bool,
}

impl ImageOffer {
    /// An image that can be used now, with any machine type.
    pub(crate) const READY: Self = Self {
        architecture: None,
        ready: true,
    };

    /// Returns an offer only if the lookup found the image in every region.
    pub(crate) fn if_all_found<T>(lookups: &[Option<T>]) -> Vec<Self> {
        Vec::from_iter(lookups.iter().all(Option::is_some).then_some(Self::READY))
    }
}

/// The power action that is possible in a machine's current state.
#[derive(Debug, Clone, PartialEq)]
pub enum PowerOptions {
    /// The machine is running, and this request resets it.
    On(PowerRequest),
    /// The machine is off, and this request starts it.
    Off(PowerRequest),
    /// The machine is already booting.
    Starting,
    /// The machine is stopping, being moved or repaired, or in an unknown state. Holds the vendor's name for the state.
    Changing(String),
    /// The machine can only be started manually. Holds the reason.
    Blocked(&'static str),
}

/// A request that starts or resets a machine.
#[derive(Debug, Clone, PartialEq)]
pub struct PowerRequest {
    /// The request.
    pub change: ApiChange,
    /// The permission that the request requires, as the vendor names it.
    pub permission: &'static str,
}
