//! Reads a recorded response of Azure from `$QUORATE_SPECS/azure`.

use super::*;
use quorate_model::call::MachineState;
use quorate_testing::openapi::{read, specs_dir};

#[test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
fn a_recorded_machine_is_read() {
    let Some(dir) = specs_dir("azure") else {
        return;
    };
    let name = "_subscriptions_99999999_providers_Microsoft_Compute_virtualMachines.json";
    let response = read(&dir.join("recorded").join(name));
    let machine = CloudObject::parse::<AzureApi>(response["value"][0].clone()).unwrap();
    let view = AzureApi::machine(&machine).unwrap();
    assert_eq!(view.region.as_deref(), Some("eastus"));
    assert_eq!(view.machine_type.as_deref(), Some("Standard_A1"));
    assert_eq!(view.image.as_deref(), Some("OpenLogic:CentOS:7.3:latest"));
    // The recording has an old provisioning state, which predates power states.
    assert_eq!(view.state, MachineState::Building);
    assert!((DIALECT.next_page)(&response).is_some());
}
