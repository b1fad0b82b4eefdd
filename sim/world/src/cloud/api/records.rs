//! How record sets reach a provider's name servers.

use crate::cloud::resources::ResourceState;
use crate::cloud::{CloudEffect, CloudEnv, CloudEvent, SimCloud};
use quorate_model::resource::ResourceSpec;
use std::sync::Arc;

impl SimCloud {
    /// Sends a record set to the name servers.
    pub(in crate::cloud) fn publish(&mut self, env: &mut dyn CloudEnv, serial: usize) {
        let resource = &mut self.resources.all[serial];
        resource.revision += 1;
        let (account, id) = (resource.account, resource.id().clone());
        let revision = resource.revision;
        let mut rng = self.rng(account, &id, u64::from(revision), "publish");
        let delay = self.accounts[account].profile.publish.draw(&mut rng);
        env.after(delay, CloudEvent::Published(serial as u64, revision));
    }

    /// Handles the arrival of a record set's revision at the name servers. The latest revision wins.
    pub(in crate::cloud) fn on_published(
        &mut self,
        env: &mut dyn CloudEnv,
        serial: usize,
        revision: u32,
    ) {
        let resource = &mut self.resources.all[serial];
        if resource.state == ResourceState::Gone || revision != resource.revision {
            return;
        }
        assert!(resource.published < revision, "a version is published once");
        resource.published = revision;
        env.changed(self.records(serial));
    }

    /// Returns the addresses that the name servers serve, in the order of the record set's machines.
    pub(in crate::cloud) fn records(&self, serial: usize) -> CloudEffect {
        let resource = &self.resources.all[serial];
        let ResourceSpec::RecordSet { machines, .. } = &resource.desired.spec else {
            panic!("{} is a record set", resource.id());
        };
        let address = |id| {
            resource
                .addresses
                .iter()
                .find(|(machine, _)| machine == id)
                .cloned()
        };
        CloudEffect::Records {
            resource: Arc::clone(&resource.desired),
            addresses: machines.iter().filter_map(address).collect(),
        }
    }
}
