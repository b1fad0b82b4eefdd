//! Creation of resources at a provider: refusals, repeated requests, and new resources.
//!
//! This module does not depend on how requests travel.

use super::api::invalid;
use super::faults::{CloudFault, ResourceLocation};
use super::profile::{Idempotency, ProviderProfile};
use super::resources::{ResourceState, SimResource, provider_id};
use super::{CloudEnv, CloudEvent, CloudNote, SimCloud};
use quorate_manifest::manifest::{Provider, ProviderKind};
use quorate_manifest::time::Span;
use quorate_model::call::{
    ApiError, Call, CallResult, ErrorClass, IdempotencyKey, MachineState, ProviderResource, Reply,
    Verb,
};
use quorate_model::resource::{Kind, Resource};
use std::sync::Arc;

impl SimCloud {
    /// Adds the networks that contain a provider's existing subnets. They are *foreign*: Quorate did not create them.
    ///
    /// # Panics
    /// If the provider has no account.
    pub fn add_foreign_networks(&mut self, provider: &Provider) {
        let account = self.account_index(&provider.name);
        let regions = provider.regions.keys();
        let regions = regions.filter(|region| provider.uses_existing_subnets(region));
        let networks = regions.map(|region| (account, region.clone()));
        self.resources.foreign_networks.extend(networks);
    }

    pub(super) fn create(
        &mut self,
        env: &mut dyn CloudEnv,
        account: usize,
        call: &Call,
    ) -> CallResult {
        let desired = self.supported_resource(account, call)?;
        if let Some(outcome) = self.existing_result(env, account, call, &desired) {
            return outcome;
        }
        if desired.spec.kind() == Kind::Machine
            && let Some(error) = self.refusal(env, account, call, &desired)
        {
            return Err(error);
        }
        if self.resources.active(account, &desired.id).is_some() {
            let id = desired.id.clone();
            env.note(CloudNote::Duplicated { id });
        }
        let serial = self.create_resource(env, account, &desired, Some(call.key));
        let resource = &mut self.resources.all[serial];
        resource.addresses.clone_from(&call.addresses);
        resource.fingerprint = desired.spec.fingerprint_with(&call.addresses);
        let view = resource.view();
        if desired.spec.kind() == Kind::RecordSet {
            self.publish(env, serial);
        }
        Ok(Reply::Exists(view))
    }

    /// Returns the call's desired resource, if this provider offers that kind of resource.
    pub(super) fn supported_resource(
        &self,
        account: usize,
        call: &Call,
    ) -> Result<Arc<Resource>, ApiError> {
        let reject = |detail: String| Err(ApiError::new(ErrorClass::Invalid, detail));
        let Some(desired) = &call.resource else {
            return reject(format!("{} of {} says not of what", call.verb, call.target));
        };
        let (kind, provider) = (desired.spec.kind(), self.accounts[account].account.kind);
        let is_supported = match kind {
            Kind::RecordSet => provider.has_dns(),
            Kind::Machine if call.verb == Verb::Update => provider.has_machines(),
            Kind::Network | Kind::Firewall | Kind::Machine => {
                provider.has_machines() && provider != ProviderKind::Static
            }
            Kind::Host
            | Kind::Peer
            | Kind::Links
            | Kind::EtcdMember
            | Kind::ControlPlane
            | Kind::Worker
            | Kind::LoadBalancer
            | Kind::ApiProxy
            | Kind::FailoverAgent
            | Kind::Standby
            | Kind::Addon
            | Kind::StoragePool
            | Kind::ClusterDns
            | Kind::StorageNode => false,
        };
        if !is_supported {
            return reject(format!("{} cannot create a {kind}", call.adapter));
        }
        if desired.id != call.target {
            return reject(format!("{} is not {}", desired.id, call.target));
        }
        Ok(Arc::clone(desired))
    }

    /// Returns the response to a repeated creation, according to the provider's idempotency rule.
    fn existing_result(
        &mut self,
        env: &mut dyn CloudEnv,
        account: usize,
        call: &Call,
        desired: &Resource,
    ) -> Option<CallResult> {
        let profile = self.accounts[account].profile;
        let rule = if desired.spec.kind() == Kind::RecordSet {
            profile.record_idempotency
        } else {
            profile.idempotency
        };
        let by_token = match rule {
            Idempotency::Token | Idempotency::TokenAndName => {
                self.resources.by_key(account, call.key)
            }
            Idempotency::Name | Idempotency::Put | Idempotency::None => None,
        };
        if let Some(serial) = by_token {
            return Some(self.replay_token(serial, call, desired));
        }
        let (active, deleting) = (
            self.resources.active(account, &desired.id),
            self.resources.being_deleted(account, &desired.id),
        );
        let busy = || Err(ApiError::new(ErrorClass::Busy, "409 it is being deleted"));
        match (rule, active, deleting) {
            (Idempotency::None | Idempotency::Token, _, _) | (_, None, None) => None,
            (Idempotency::Put, Some(_), _) => Some(self.update(env, account, call).map(|_| {
                let serial = self
                    .resources
                    .active(account, &desired.id)
                    .expect("still there");
                Reply::Exists(self.resources.all[serial].view())
            })),
            (Idempotency::Name | Idempotency::TokenAndName, Some(_), _) => {
                let detail = format!("409 the name {} is taken", desired.id);
                Some(Err(ApiError::new(ErrorClass::Exists, detail)))
            }
            (_, None, Some(_)) => Some(busy()),
        }
    }

    /// Returns the response for an idempotency token that was used before. A token still returns its machine after the
    /// deletion, but that machine never runs again.
    fn replay_token(&self, serial: usize, call: &Call, desired: &Resource) -> CallResult {
        let resource = &self.resources.all[serial];
        let fingerprint = desired.spec.fingerprint_with(&call.addresses);
        if *resource.id() != desired.id || resource.fingerprint != fingerprint {
            return invalid("the token was used with other parameters".to_owned());
        }
        let state = if resource.is_active() {
            resource.view().state
        } else {
            MachineState::Error
        };
        Ok(Reply::Exists(ProviderResource {
            state,
            ..resource.view()
        }))
    }

    /// Returns the error with which the provider refuses to create this machine now, if any.
    fn refusal(
        &mut self,
        env: &dyn CloudEnv,
        account: usize,
        call: &Call,
        desired: &Resource,
    ) -> Option<ApiError> {
        let state = &self.accounts[account];
        let machine_count = state.machines;
        let is_over_quota = state
            .account
            .quota
            .is_some_and(|quota| machine_count >= quota);
        let account_region = (
            account,
            ResourceLocation::of(&desired.spec).region.to_owned(),
        );
        let requires_network = state.profile.requires_network
            && !self.resources.foreign_networks.contains(&account_region);
        let exceeds_quota =
            |fault| matches!(fault, CloudFault::Quota { machines } if machine_count >= machines);
        if is_over_quota || self.fault_applies(account, call, exceeds_quota) {
            let detail =
                format!("403 the account has {machine_count} machines and may have no more");
            return Some(ApiError::new(ErrorClass::Quota, detail));
        }
        if self.fault_applies(account, call, |fault| fault == CloudFault::StockOut) {
            let location = ResourceLocation::of(&desired.spec);
            let detail = format!(
                "no {} left in {} {}",
                location.machine_type, location.region, location.zone
            );
            return Some(ApiError::new(ErrorClass::Capacity, detail.trim_end()));
        }
        let network = self.resources.network_for(account, desired);
        match network.map(|serial| &self.resources.all[serial]) {
            None if requires_network => {
                Some(ApiError::new(ErrorClass::NotFound, "there is no network"))
            }
            Some(network) if requires_network && !network.is_visible(env.now()) => {
                let detail = "the network is not visible yet";
                Some(ApiError::new(ErrorClass::Busy, detail))
            }
            None | Some(_) => None,
        }
    }

    /// Creates the resource, and returns its serial number: its index in `SimResources::all`.
    pub(super) fn create_resource(
        &mut self,
        env: &mut dyn CloudEnv,
        account: usize,
        desired: &Arc<Resource>,
        key: Option<IdempotencyKey>,
    ) -> usize {
        let profile = self.accounts[account].profile;
        let nth = self.resources.serials_of(&desired.id).len();
        let mut rng = self.rng(account, &desired.id, nth as u64, "create");
        let (now, kind) = (env.now(), desired.spec.kind());
        let build_time = profile.build.draw(&mut rng);
        let lag = rng.between(Span::ZERO, read_lag(profile, kind));
        let failure_draw = rng.unit();
        let name = self.accounts[account].account.name.as_str();
        let location = ResourceLocation::of(&desired.spec);
        let is_machine = kind == Kind::Machine;
        let (mut fails_to_build, mut slowdown) = (false, 1.0);
        if is_machine {
            let fails = |t| matches!(t, CloudFault::FailedBuilds { rate } if failure_draw < rate);
            let fails = |fault| fails(fault).then_some(());
            fails_to_build = self.faults.strongest(name, location, fails).is_some();
            slowdown = self.faults.slowdown(name, location);
        }
        let provider_id = provider_id(profile.prefix, account, &desired.id, nth);
        let mut resource = SimResource::new(account, desired, provider_id, now);
        resource.visible_from = now + lag;
        if is_machine {
            resource.state = ResourceState::Building;
            resource.will_fail = fails_to_build;
            resource.address = Some(self.resources.allocate(account, &desired.id));
        }
        let serial = self.resources.add(resource, key);
        if is_machine {
            self.accounts[account].machines += 1;
            let build_time = Span((build_time.0 as f64 * slowdown) as u64);
            env.after(
                build_time.max(Span::from_ms(1)),
                CloudEvent::Built(serial as u64),
            );
        }
        serial
    }
}

/// How far reads may lag behind writes. DNS services show a record set as soon as they accept it.
pub(super) fn read_lag(profile: &ProviderProfile, kind: Kind) -> Span {
    if kind == Kind::RecordSet {
        Span::ZERO
    } else {
        profile.lag
    }
}
