//! Creation of resources at a provider: refusals, repeated requests, and new resources.
//!
//! Must not know how requests travel.

use super::api::invalid;
use super::faults::{CloudFault, ResourcePlace};
use super::profile::{Idempotency, ProviderProfile};
use super::resources::{ResourceLife, SimResource, provider_id};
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
    /// Adds the networks that contain a provider's existing subnets.
    ///
    /// # Panics
    /// If the provider has no account.
    pub fn add_foreign_networks(&mut self, provider: &Provider) {
        let account = self.account(&provider.name);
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
        let wanted = self.supported_resource(account, call)?;
        if let Some(outcome) = self.existing_result(env, account, call, &wanted) {
            return outcome;
        }
        if wanted.spec.kind() == Kind::Machine
            && let Some(error) = self.refusal(env, account, call, &wanted)
        {
            return Err(error);
        }
        if self.resources.living(account, &wanted.id).is_some() {
            let id = wanted.id.clone();
            env.note(CloudNote::Duplicated { id });
        }
        let serial = self.make(env, account, &wanted, Some(call.key));
        let resource = &mut self.resources.all[serial];
        resource.addresses.clone_from(&call.addresses);
        resource.fingerprint = wanted.spec.fingerprint_with(&call.addresses);
        let seen = resource.seen();
        if wanted.spec.kind() == Kind::RecordSet {
            self.publish(env, serial);
        }
        Ok(Reply::Exists(seen))
    }

    /// The wanted resource, if this provider offers that kind of resource.
    pub(super) fn supported_resource(
        &self,
        account: usize,
        call: &Call,
    ) -> Result<Arc<Resource>, ApiError> {
        let bad = |detail: String| Err(ApiError::new(ErrorClass::Invalid, detail));
        let Some(wanted) = &call.resource else {
            return bad(format!("{} of {} says not of what", call.verb, call.target));
        };
        let (kind, provider) = (wanted.spec.kind(), self.accounts[account].account.kind);
        let can = match kind {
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
        if !can {
            return bad(format!("{} cannot create a {kind}", call.adapter));
        }
        if wanted.id != call.target {
            return bad(format!("{} is not {}", wanted.id, call.target));
        }
        Ok(Arc::clone(wanted))
    }

    /// The answer to a repeated creation, by the provider's rule for idempotency.
    fn existing_result(
        &mut self,
        env: &mut dyn CloudEnv,
        account: usize,
        call: &Call,
        wanted: &Resource,
    ) -> Option<CallResult> {
        let profile = self.accounts[account].profile;
        let rule = if wanted.spec.kind() == Kind::RecordSet {
            profile.records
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
            return Some(self.same_token(serial, call, wanted));
        }
        let (living, leaving) = (
            self.resources.living(account, &wanted.id),
            self.resources.leaving(account, &wanted.id),
        );
        let busy = || Err(ApiError::new(ErrorClass::Busy, "409 it is being deleted"));
        match (rule, living, leaving) {
            (Idempotency::None | Idempotency::Token, _, _) | (_, None, None) => None,
            (Idempotency::Put, Some(_), _) => Some(self.update(env, account, call).map(|_| {
                let serial = self
                    .resources
                    .living(account, &wanted.id)
                    .expect("still there");
                Reply::Exists(self.resources.all[serial].seen())
            })),
            (Idempotency::Name | Idempotency::TokenAndName, Some(_), _) => {
                let detail = format!("409 the name {} is taken", wanted.id);
                Some(Err(ApiError::new(ErrorClass::Exists, detail)))
            }
            (_, None, Some(_)) => Some(busy()),
        }
    }

    /// The answer to a token that was used before. A deleted machine stays the answer to its token,
    /// and never runs again.
    fn same_token(&self, serial: usize, call: &Call, wanted: &Resource) -> CallResult {
        let resource = &self.resources.all[serial];
        let print = wanted.spec.fingerprint_with(&call.addresses);
        if *resource.id() != wanted.id || resource.fingerprint != print {
            return invalid("the token was used with other parameters".to_owned());
        }
        let state = if resource.lives() {
            resource.seen().state
        } else {
            MachineState::Error
        };
        Ok(Reply::Exists(ProviderResource {
            state,
            ..resource.seen()
        }))
    }

    /// Why the provider cannot create this machine now.
    fn refusal(
        &mut self,
        env: &dyn CloudEnv,
        account: usize,
        call: &Call,
        wanted: &Resource,
    ) -> Option<ApiError> {
        let open = &self.accounts[account];
        let have = open.machines;
        let over = open.account.quota.is_some_and(|quota| have >= quota);
        let place = (account, ResourcePlace::of(&wanted.spec).region.to_owned());
        let needs = open.profile.network && !self.resources.foreign_networks.contains(&place);
        let short = |fault| matches!(fault, CloudFault::Quota { machines } if have >= machines);
        if over || self.fault_applies(account, call, short) {
            let detail = format!("403 the account has {have} machines and may have no more");
            return Some(ApiError::new(ErrorClass::Quota, detail));
        }
        if self.fault_applies(account, call, |fault| fault == CloudFault::StockOut) {
            let at = ResourcePlace::of(&wanted.spec);
            let detail = format!("no {} left in {} {}", at.machine_type, at.region, at.zone);
            return Some(ApiError::new(ErrorClass::Capacity, detail.trim_end()));
        }
        let network = self.resources.network_for(account, wanted);
        match network.map(|serial| &self.resources.all[serial]) {
            None if needs => Some(ApiError::new(ErrorClass::NotFound, "there is no network")),
            Some(network) if needs && !network.shown(env.now()) => {
                let detail = "the network is not visible yet";
                Some(ApiError::new(ErrorClass::Busy, detail))
            }
            None | Some(_) => None,
        }
    }

    /// Creates the resource.
    pub(super) fn make(
        &mut self,
        env: &mut dyn CloudEnv,
        account: usize,
        wanted: &Arc<Resource>,
        key: Option<IdempotencyKey>,
    ) -> usize {
        let profile = self.accounts[account].profile;
        let nth = self.resources.of(&wanted.id).len();
        let mut rng = self.rng(account, &wanted.id, nth as u64, "create");
        let (now, kind) = (env.now(), wanted.spec.kind());
        let build = profile.build.draw(&mut rng);
        let lag = rng.between(Span::ZERO, lag_of(profile, kind));
        let unlucky = rng.unit();
        let name = self.accounts[account].account.name.as_str();
        let at = ResourcePlace::of(&wanted.spec);
        let is_machine = kind == Kind::Machine;
        let (mut fails_to_build, mut slow) = (false, 1.0);
        if is_machine {
            let fails = |t| matches!(t, CloudFault::FailedBuilds { rate } if unlucky < rate);
            let fails = |fault| fails(fault).then_some(());
            fails_to_build = self.faults.strongest(name, at, fails).is_some();
            slow = self.faults.slowness(name, at);
        }
        let provider_id = provider_id(profile.prefix, account, &wanted.id, nth);
        let mut resource = SimResource::new(account, wanted, provider_id, now);
        resource.shown_from = now + lag;
        if is_machine {
            resource.life = ResourceLife::Building;
            resource.will_fail = fails_to_build;
            resource.address = Some(self.resources.allocate(account, &wanted.id));
        }
        let serial = self.resources.add(resource, key);
        if is_machine {
            self.accounts[account].machines += 1;
            let build = Span((build.0 as f64 * slow) as u64);
            env.after(
                build.max(Span::from_ms(1)),
                CloudEvent::Built(serial as u64),
            );
        }
        serial
    }
}

/// How far reads may lag behind writes. DNS services show a record set as soon as they accept it.
pub(super) fn lag_of(profile: &ProviderProfile, kind: Kind) -> Span {
    if kind == Kind::RecordSet {
        Span::ZERO
    } else {
        profile.lag
    }
}
