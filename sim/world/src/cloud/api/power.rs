//! Requests that start and restart a machine.

use super::invalid;
use crate::cloud::resources::ResourceState;
use crate::cloud::{CloudEnv, SimCloud};
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply, Verb};
use quorate_model::resource::Kind;

impl SimCloud {
    /// Starts a stopped machine, or resets a running one. The provider does not notice a power cut: it accepts both
    /// requests for a machine without power, and nothing happens.
    pub(super) fn switch_power(
        &mut self,
        env: &mut dyn CloudEnv,
        account: usize,
        call: &Call,
    ) -> CallResult {
        let now = env.now();
        let found = self.resources.active(account, &call.target);
        let Some(serial) = found.filter(|&serial| self.resources.all[serial].is_visible(now))
        else {
            return Err(ApiError::new(ErrorClass::NotFound, "404 not found"));
        };
        let resource = &self.resources.all[serial];
        if resource.kind != Kind::Machine || !resource.is_created() {
            return invalid(format!("no provider can {} {}", call.verb, call.target));
        }
        match resource.state {
            ResourceState::Stopped => self.power_on(env, serial),
            ResourceState::Running if call.verb == Verb::Restart => self.reset(env, serial),
            ResourceState::Running | ResourceState::Building => {}
            ResourceState::Failed => return invalid(format!("{} was never built", call.target)),
            ResourceState::Deleting | ResourceState::Gone => unreachable!("it lives"),
        }
        Ok(Reply::Done)
    }
}
