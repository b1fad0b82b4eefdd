//! A provider's API: carries requests out by the rules of the provider's profile.
//!
//! Each request is carried out at one instant, so two concurrent requests have an order. Must not
//! know what a machine does once it runs.

mod changes;
mod power;
mod rate_limit;
mod records;

use super::faults::{ApiOutage, CloudFault, ResourcePlace};
use super::resources::{SimResource, SimResources, cluster};
use super::{CONNECT_TIMEOUT, CloudEnv, CloudEvent, SimCloud};
use quorate_manifest::time::Span;
use quorate_model::call::{AdapterId, ApiError, Call, CallResult, ErrorClass, Reply, Verb};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The random draws of one request. All are always drawn, so that a fault more or less does not
/// change the draws of the others.
struct CallDraws {
    lost: f64,
    carried_out: bool,
    error: f64,
}

impl SimCloud {
    /// Sends a request to a provider.
    pub(super) fn send(&mut self, env: &mut dyn CloudEnv, number: u64, name: &str) {
        let profile = self.accounts[self.account(name)].profile;
        let request = self.requests.get_mut(&number).expect("it was just made");
        let latency = profile.request.draw(&mut request.rng);
        request.one_way = Span(latency.0 / 2).max(Span::from_ms(1));
        env.after(request.one_way, CloudEvent::Arrive(number));
    }

    /// A request has arrived at the provider.
    pub(super) fn arrive(&mut self, env: &mut dyn CloudEnv, number: u64, name: &str) {
        let account = self.account(name);
        let request = self.requests.get_mut(&number).expect("it is under way");
        let rng = CallDraws {
            lost: request.rng.unit(),
            carried_out: request.rng.chance(0.5),
            error: request.rng.unit(),
        };
        let (call, one_way) = (Arc::clone(&request.call), request.one_way);
        match self.api_outage(account, &call) {
            Some(ApiOutage::Silent) => {
                let rest = CONNECT_TIMEOUT - one_way;
                return self.fail(env, number, rest, "connection timed out");
            }
            Some(ApiOutage::Unavailable) => {
                let error = ApiError::new(ErrorClass::Retryable, "503 service unavailable");
                return self.reply(env, number, one_way, Err(error));
            }
            None => {}
        }
        if self.fault_applies(account, &call, |fault| fault == CloudFault::LoginRefused) {
            let error = ApiError::new(ErrorClass::Auth, "401 unauthorized");
            return self.reply(env, number, one_way, Err(error));
        }
        if self.fault_applies(
            account,
            &call,
            |fault| matches!(fault, CloudFault::LostReplies { rate } if rng.lost < rate),
        ) {
            if !rng.carried_out {
                return self.lose(env, number, false);
            }
            self.requests
                .get_mut(&number)
                .expect("it is under way")
                .lost = true;
        }
        let outcome = match self.rate_limit_error(env, account, &call) {
            Some(error) => Err(error),
            None if self.fault_applies(
                account,
                &call,
                |fault| matches!(fault, CloudFault::Errors { rate } if rng.error < rate),
            ) =>
            {
                let detail = "500 internal server error";
                Err(ApiError::new(ErrorClass::Retryable, detail))
            }
            None => self.carry_out(env, account, &call),
        };
        let name = self.accounts[account].account.name.as_str();
        let late = self
            .faults
            .reply_delay(name, place(&self.resources, account, &call));
        self.reply(env, number, one_way + late, outcome);
    }

    /// Whether the answer is lost because the API has become unreachable meanwhile.
    pub(super) fn cut_off(&mut self, call: &Call) -> bool {
        match &call.adapter {
            AdapterId::Provider(name) => {
                let account = self.account(name);
                self.api_outage(account, call) == Some(ApiOutage::Silent)
            }
            AdapterId::Machines | AdapterId::Cluster => false,
        }
    }

    /// Whether and how the API is down for this request. A list must be complete, so it needs every
    /// region that holds resources of the cluster.
    fn api_outage(&mut self, account: usize, call: &Call) -> Option<ApiOutage> {
        if self.faults.is_empty() {
            return None;
        }
        let mut places = BTreeSet::from([place(&self.resources, account, call)]);
        if call.verb == Verb::List {
            let of_cluster = |resource: &&SimResource| {
                resource.account == account
                    && resource.exists()
                    && cluster(resource.id()) == cluster(&call.target)
            };
            let owned = self.resources.all.iter().filter(of_cluster);
            places.extend(owned.map(|resource| ResourcePlace::of(&resource.desired.spec)));
        }
        let name = self.accounts[account].account.name.as_str();
        let mut all = places.into_iter();
        all.find_map(|place| self.faults.api_outage(name, place))
    }

    pub(super) fn fault_applies(
        &mut self,
        account: usize,
        call: &Call,
        applies: impl Fn(CloudFault) -> bool,
    ) -> bool {
        let name = self.accounts[account].account.name.as_str();
        let place = place(&self.resources, account, call);
        let pick = |fault| applies(fault).then_some(());
        self.faults.strongest(name, place, pick).is_some()
    }

    fn carry_out(&mut self, env: &mut dyn CloudEnv, account: usize, call: &Call) -> CallResult {
        let now = env.now();
        match call.verb {
            Verb::List => {
                let mine = |resource: &&SimResource| {
                    resource.account == account
                        && resource.shown(now)
                        && cluster(resource.id()) == cluster(&call.target)
                };
                let all = self.resources.all.iter().filter(mine);
                Ok(Reply::List(all.map(SimResource::seen).collect()))
            }
            Verb::Await => Ok(match self.resources.shown(account, &call.target, now) {
                Some(serial) => Reply::Exists(self.resources.all[serial].seen()),
                None => Reply::Absent,
            }),
            Verb::Create => self.create(env, account, call),
            Verb::Update => self.update(env, account, call),
            Verb::Delete => self.delete(env, account, call),
            Verb::Start | Verb::Restart => self.switch_power(env, account, call),
            Verb::Probe
            | Verb::Read
            | Verb::Init
            | Verb::AddLearner
            | Verb::Promote
            | Verb::MoveLeader
            | Verb::RemoveMember
            | Verb::Drain
            | Verb::Evacuate
            | Verb::Evict
            | Verb::Detach
            | Verb::SwitchOver
            | Verb::Retire => invalid(format!("a provider cannot {}", call.verb)),
        }
    }
}

/// The place of the call's target: the wanted one, or where the resource exists now.
fn place<'a>(resources: &'a SimResources, account: usize, call: &'a Call) -> ResourcePlace<'a> {
    let known = || {
        let serial = resources.living(account, &call.target)?;
        Some(ResourcePlace::of(&resources.all[serial].desired.spec))
    };
    let wanted = call
        .resource
        .as_ref()
        .map(|wanted| ResourcePlace::of(&wanted.spec));
    wanted.or_else(known).unwrap_or_default()
}

pub(super) fn invalid(detail: String) -> CallResult {
    Err(ApiError::new(ErrorClass::Invalid, detail))
}
