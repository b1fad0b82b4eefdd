//! Reads a recorded response of Azure from `$QUORATE_SPECS/azure`.

use super::*;
use quorate_model::call::MachineState;
use quorate_testing::openapi::{read, specs_folder};

#[test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
fn a_recorded_machine_is_read() {
    let Some(folder) = specs_folder("azure") else {
        return;
    };
    let name = "_subscriptions_99999999_providers_Microsoft_Compute_virtualMachines.json";
    let response = read(&folder.join("recorded").join(name));
    let machine = CloudObject::parse::<AzureApi>(response["value"][0].clone()).unwrap();
    let shows = AzureApi::machine(&machine).unwrap();
    assert_eq!(shows.region.as_deref(), Some("eastus"));
    assert_eq!(shows.machine_type.as_deref(), Some("Standard_A1"));
    assert_eq!(shows.image.as_deref(), Some("OpenLogic:CentOS:7.3:latest"));
    // An old word for it, from before there was a state of the power.
    assert_eq!(shows.state, MachineState::Building);
    assert!((DIALECT.next_page)(&response).is_some());
}
