//! Updates and deletions of resources at a provider.

use super::invalid;
use crate::cloud::creation::read_lag;
use crate::cloud::faults::ResourceLocation;
use crate::cloud::resources::{InstalledResource, ResourceState};
use crate::cloud::{CloudEffect, CloudEnv, SimCloud};
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply};
use quorate_model::resource::{Kind, ResourceSpec};

impl SimCloud {
    pub(in crate::cloud) fn update(
        &mut self,
        env: &mut dyn CloudEnv,
        account: usize,
        call: &Call,
    ) -> CallResult {
        let desired = self.supported_resource(account, call)?;
        let now = env.now();
        let found = self.resources.active(account, &call.target);
        let Some(serial) = found.filter(|&serial| self.resources.all[serial].is_visible(now))
        else {
            return Err(ApiError::new(ErrorClass::NotFound, "404 not found"));
        };
        if !can_update_in_place(&self.resources.all[serial].desired.spec, &desired.spec) {
            return invalid(format!(
                "{} cannot be changed like this in place",
                desired.id
            ));
        }
        let resource = &mut self.resources.all[serial];
        let update = InstalledResource::new(&desired, call, None);
        let is_unchanged =
            resource.fingerprint == update.fingerprint && resource.addresses == update.addresses;
        resource.desired = desired;
        resource.fingerprint = update.fingerprint;
        resource.addresses = update.addresses;
        let (kind, is_off) = (resource.kind, resource.state == ResourceState::Stopped);
        if kind == Kind::RecordSet && !is_unchanged {
            self.publish(env, serial);
        }
        if kind == Kind::Machine && is_off {
            self.power_on(env, serial);
        }
        Ok(Reply::Done)
    }

    /// Deletes every visible resource with this id, because a real adapter also finds resources by their label.
    pub(super) fn delete(
        &mut self,
        env: &mut dyn CloudEnv,
        account: usize,
        call: &Call,
    ) -> CallResult {
        let now = env.now();
        let mut serials = self.resources.serials_of(&call.target).to_vec();
        serials.retain(|&serial| {
            let resource = &self.resources.all[serial];
            resource.account == account && resource.is_active() && resource.is_visible(now)
        });
        for &serial in &serials {
            let resource = &self.resources.all[serial];
            if !resource.is_created() {
                return invalid(format!("{} existed before and is kept", call.target));
            }
            if self.resources.in_use(resource) {
                return Err(ApiError::new(ErrorClass::Busy, "409 machines still use it"));
            }
        }
        for serial in serials {
            let kind = self.resources.all[serial].kind;
            if kind == Kind::Machine {
                self.start_deletion(env, serial);
                continue;
            }
            self.remove(env, serial);
            if kind == Kind::RecordSet {
                let id = call.target.clone();
                env.changed(CloudEffect::RecordsGone { id });
            }
        }
        Ok(Reply::Done)
    }

    /// Removes a resource. Reads may still show it for a short time.
    pub(in crate::cloud) fn remove(&mut self, env: &dyn CloudEnv, serial: usize) {
        let resource = &self.resources.all[serial];
        assert!(resource.exists(), "{} ends once", resource.id());
        let (account, id) = (resource.account, resource.id().clone());
        let mut rng = self.rng(account, &id, serial as u64, "linger");
        let profile = self.accounts[account].profile;
        let now = env.now();
        let resource = &mut self.resources.all[serial];
        let lag = rng.between(Span::ZERO, read_lag(profile, resource.kind));
        if resource.kind == Kind::Machine {
            self.accounts[account].machines -= 1;
        }
        resource.state = ResourceState::Gone;
        resource.gone_at = Some(now);
        resource.visible_until = now + lag;
    }
}

/// Whether a provider can update the resource without replacing it.
fn can_update_in_place(current: &ResourceSpec, desired: &ResourceSpec) -> bool {
    let same_location = ResourceLocation::of(current) == ResourceLocation::of(desired);
    match (current, desired) {
        (
            ResourceSpec::Machine {
                image,
                spot,
                system_disk_gib,
                creation,
                ..
            },
            ResourceSpec::Machine {
                image: i,
                spot: s,
                system_disk_gib: d,
                creation: c,
                ..
            },
        ) => {
            let is_same = creation.gpus == c.gpus
                && (creation.private, creation.secure_boot) == (c.private, c.secure_boot);
            same_location && image == i && spot == s && system_disk_gib == d && is_same
        }
        (ResourceSpec::Network { cidr, .. }, ResourceSpec::Network { cidr: c, .. }) => {
            same_location && cidr == c
        }
        (ResourceSpec::Firewall { .. }, ResourceSpec::Firewall { .. }) => same_location,
        (
            ResourceSpec::RecordSet { zone, name, .. },
            ResourceSpec::RecordSet {
                zone: z, name: n, ..
            },
        ) => zone == z && name == n,
        _ => false,
    }
}
