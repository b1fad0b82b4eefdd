//! Requests that start and restart a machine.

use super::invalid;
use crate::cloud::resources::ResourceLife;
use crate::cloud::{CloudEnv, SimCloud};
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply, Verb};
use quorate_model::resource::Kind;

impl SimCloud {
    /// Starts a machine that is stopped, or resets one that runs. The provider knows of no power cut:
    /// it accepts both requests for such a machine, and nothing happens.
    pub(super) fn switch_power(
        &mut self,
        env: &mut dyn CloudEnv,
        account: usize,
        call: &Call,
    ) -> CallResult {
        let now = env.now();
        let found = self.resources.living(account, &call.target);
        let Some(serial) = found.filter(|&serial| self.resources.all[serial].shown(now)) else {
            return Err(ApiError::new(ErrorClass::NotFound, "404 not found"));
        };
        let resource = &self.resources.all[serial];
        if resource.kind != Kind::Machine || !resource.is_created() {
            return invalid(format!("no provider can {} {}", call.verb, call.target));
        }
        match resource.life {
            ResourceLife::Stopped => self.power_on(env, serial),
            ResourceLife::Running if call.verb == Verb::Restart => self.reset(env, serial),
            ResourceLife::Running | ResourceLife::Building => {}
            ResourceLife::Failed => return invalid(format!("{} was never built", call.target)),
            ResourceLife::Deleting | ResourceLife::Gone => unreachable!("it lives"),
        }
        Ok(Reply::Done)
    }
}
