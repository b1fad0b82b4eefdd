//! Routers, which connect private networks to the external network.

use super::FakeOpenStack;
use crate::wire::{VendorRefusal, VendorResult};
use serde_json::{Value, json};

const INTERFACE: &str = "network:router_interface";

pub(super) fn is_interface(port: &Value) -> bool {
    port["device_owner"] == INTERFACE
}

impl FakeOpenStack {
    pub(super) fn check_gateway(&self, router: &Value) -> VendorResult<()> {
        let gateway = &router["external_gateway_info"]["network_id"];
        if gateway.is_null() {
            return Ok(());
        }
        if self.object("network", gateway)?["router:external"] == true {
            Ok(())
        } else {
            Err(VendorRefusal::new(
                400,
                format!("Bad router request: Network {gateway} is not an external network."),
            ))
        }
    }

    /// Returns whether a router connects the network to the external network.
    pub(super) fn has_external_gateway(&self, network: &Value) -> bool {
        let mut ports = self.store.all("port");
        ports.any(|port| {
            let router = self.store.get("router", &port["device_id"]);
            let gateway = router.map(|router| &router["external_gateway_info"]);
            port["network_id"] == *network && gateway.is_some_and(|gateway| !gateway.is_null())
        })
    }

    /// Handles `add_router_interface` with a subnet, and `remove_router_interface` with a subnet or a port.
    pub(super) fn change_interface(
        &mut self,
        router: &Value,
        action: &str,
        body: &Value,
    ) -> VendorResult<Value> {
        self.object("router", router)?;
        let (subnet, port) = (&body["subnet_id"], &body["port_id"]);
        let is_target = |it: &&Value| {
            let is_named = it["id"] == *port || it["fixed_ips"][0]["subnet_id"] == *subnet;
            is_named && it["device_id"] == *router
        };
        let existing = self.store.all("port").find(is_target).cloned();
        match (action, existing) {
            ("add_router_interface", None) => {
                let subnet = self.object("subnet", subnet)?;
                let fixed = json!({"subnet_id": subnet["id"], "ip_address": subnet["gateway_ip"]});
                let port = json!({
                    "name": "",
                    "description": "",
                    "network_id": subnet["network_id"],
                    "fixed_ips": [fixed],
                    "security_groups": [],
                    "device_id": router,
                    "device_owner": INTERFACE,
                });
                let port = self.store.add("port", port);
                Ok(json!({"id": router, "port_id": port, "subnet_id": body["subnet_id"]}))
            }
            ("add_router_interface", Some(_)) => {
                let why = "Bad router request: Router already has a port on subnet.";
                Err(VendorRefusal::coded(400, "BadRequest", why))
            }
            ("remove_router_interface", Some(port)) => {
                let network = &port["network_id"];
                let is_needed = self.store.all("floatingip").any(|it| {
                    let port = self.store.get("port", &it["port_id"]);
                    port.is_some_and(|port| port["network_id"] == *network)
                });
                if is_needed {
                    let why = "Router interface is required by one or more floating IPs.";
                    let code = "RouterInterfaceInUseByFloatingIP";
                    return Err(VendorRefusal::coded(409, code, why));
                }
                self.store.remove("port", |it| it["id"] == port["id"]);
                Ok(json!({"id": router, "port_id": port["id"]}))
            }
            ("remove_router_interface", None) => Err(VendorRefusal::new(
                404,
                "Router does not have an interface there.",
            )),
            (_, _) => Err(VendorRefusal::new(404, "The resource could not be found.")),
        }
    }
}
