//! A provider's API: executes requests by the rules of the provider's profile.
//!
//! Each request is executed at one instant, so concurrent requests are ordered. This module does not depend on what a
//! machine does once it is running.

mod changes;
mod power;
mod rate_limit;
mod records;

use super::faults::{ApiOutage, CloudFault, ResourceLocation};
use super::resources::{SimResource, SimResources, cluster};
use super::{CONNECT_TIMEOUT, CloudEnv, CloudEvent, SimCloud};
use quorate_manifest::time::Span;
use quorate_model::call::{AdapterId, ApiError, Call, CallResult, ErrorClass, Reply, Verb};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The random numbers of one request. All are always drawn, so that adding or removing a fault changes no other draw.
struct CallDraws {
    /// The response is lost if this value, between 0 and 1, is below the fault's rate. `error` works the same way.
    lost: f64,
    /// Whether the request is executed even if its response is lost.
    is_executed: bool,
    error: f64,
}

impl SimCloud {
    /// Sends a request to a provider.
    pub(super) fn send(&mut self, env: &mut dyn CloudEnv, request_id: u64, provider: &str) {
        let profile = self.accounts[self.account_index(provider)].profile;
        let request = self
            .requests
            .get_mut(&request_id)
            .expect("it was just made");
        let latency = profile.request.draw(&mut request.rng);
        request.one_way = Span(latency.0 / 2).max(Span::from_ms(1));
        env.after(request.one_way, CloudEvent::Arrive(request_id));
    }

    /// Handles a request that has arrived at the provider.
    pub(super) fn arrive(&mut self, env: &mut dyn CloudEnv, request_id: u64, provider: &str) {
        let account = self.account_index(provider);
        let request = self.requests.get_mut(&request_id).expect("it is under way");
        let draws = CallDraws {
            lost: request.rng.unit(),
            is_executed: request.rng.chance(0.5),
            error: request.rng.unit(),
        };
        let (call, one_way) = (Arc::clone(&request.call), request.one_way);
        match self.api_outage(account, &call) {
            Some(ApiOutage::Unreachable) => {
                let remaining = CONNECT_TIMEOUT - one_way;
                return self.fail(env, request_id, remaining, "connection timed out");
            }
            Some(ApiOutage::Unavailable) => {
                let error = ApiError::new(ErrorClass::Retryable, "503 service unavailable");
                return self.reply(env, request_id, one_way, Err(error));
            }
            None => {}
        }
        if self.fault_applies(account, &call, |fault| fault == CloudFault::LoginRefused) {
            let error = ApiError::new(ErrorClass::Auth, "401 unauthorized");
            return self.reply(env, request_id, one_way, Err(error));
        }
        if self.fault_applies(
            account,
            &call,
            |fault| matches!(fault, CloudFault::LostReplies { rate } if draws.lost < rate),
        ) {
            if !draws.is_executed {
                return self.lose(env, request_id, false);
            }
            self.requests
                .get_mut(&request_id)
                .expect("it is under way")
                .loses_response = true;
        }
        let outcome = match self.rate_limit_error(env, account, &call) {
            Some(error) => Err(error),
            None if self.fault_applies(
                account,
                &call,
                |fault| matches!(fault, CloudFault::Errors { rate } if draws.error < rate),
            ) =>
            {
                let detail = "500 internal server error";
                Err(ApiError::new(ErrorClass::Retryable, detail))
            }
            None => self.execute(env, account, &call),
        };
        let provider = self.accounts[account].account.name.as_str();
        let delay = self
            .faults
            .reply_delay(provider, target_location(&self.resources, account, &call));
        self.reply(env, request_id, one_way + delay, outcome);
    }

    /// Whether the response is lost because the API has become unreachable in the meantime.
    pub(super) fn is_cut_off(&mut self, call: &Call) -> bool {
        match &call.adapter {
            AdapterId::Provider(name) => {
                let account = self.account_index(name);
                self.api_outage(account, call) == Some(ApiOutage::Unreachable)
            }
            AdapterId::Machines | AdapterId::Cluster => false,
        }
    }

    /// Returns the outage that affects this request, if any. A `List` must be complete, so it depends on every region
    /// that has resources of the cluster.
    fn api_outage(&mut self, account: usize, call: &Call) -> Option<ApiOutage> {
        if self.faults.is_empty() {
            return None;
        }
        let mut locations = BTreeSet::from([target_location(&self.resources, account, call)]);
        if call.verb == Verb::List {
            let is_owned = |resource: &&SimResource| {
                resource.account == account
                    && resource.exists()
                    && cluster(resource.id()) == cluster(&call.target)
            };
            let owned = self.resources.all.iter().filter(is_owned);
            locations.extend(owned.map(|resource| ResourceLocation::of(&resource.desired.spec)));
        }
        let name = self.accounts[account].account.name.as_str();
        let mut all = locations.into_iter();
        all.find_map(|location| self.faults.api_outage(name, location))
    }

    pub(super) fn fault_applies(
        &mut self,
        account: usize,
        call: &Call,
        applies: impl Fn(CloudFault) -> bool,
    ) -> bool {
        let name = self.accounts[account].account.name.as_str();
        let location = target_location(&self.resources, account, call);
        let pick = |fault| applies(fault).then_some(());
        self.faults.strongest(name, location, pick).is_some()
    }

    fn execute(&mut self, env: &mut dyn CloudEnv, account: usize, call: &Call) -> CallResult {
        let now = env.now();
        match call.verb {
            Verb::List => {
                let is_listed = |resource: &&SimResource| {
                    resource.account == account
                        && resource.is_visible(now)
                        && cluster(resource.id()) == cluster(&call.target)
                };
                let all = self.resources.all.iter().filter(is_listed);
                Ok(Reply::List(all.map(SimResource::view).collect()))
            }
            Verb::Await => Ok(match self.resources.visible(account, &call.target, now) {
                Some(serial) => Reply::Exists(self.resources.all[serial].view()),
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

/// Returns the location of the call's target: the desired location, or else the current one.
fn target_location<'a>(
    resources: &'a SimResources,
    account: usize,
    call: &'a Call,
) -> ResourceLocation<'a> {
    let current = || {
        let serial = resources.active(account, &call.target)?;
        Some(ResourceLocation::of(&resources.all[serial].desired.spec))
    };
    let desired = call
        .resource
        .as_ref()
        .map(|desired| ResourceLocation::of(&desired.spec));
    desired.or_else(current).unwrap_or_default()
}

pub(super) fn invalid(detail: String) -> CallResult {
    Err(ApiError::new(ErrorClass::Invalid, detail))
}
