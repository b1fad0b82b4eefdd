//! The rules for starts and restarts: afterwards the same machine is running.

use super::{ConformanceRun, error_class};
use quorate_adapter_contract::ProviderAdapter;
use quorate_model::call::{CallResult, ErrorClass, MachineState, ProviderResource, Reply, Verb};
use quorate_model::resource::{Kind, Resource};
use std::sync::Arc;
use std::time::Instant;

impl ConformanceRun<'_> {
    fn first_machine(&self) -> Option<Arc<Resource>> {
        let mut all = self.sample.resources.iter();
        all.find(|it| it.spec.kind() == Kind::Machine).cloned()
    }

    /// Starts or restarts a machine without a spec, as for a machine that was removed from the manifest. Repeats the
    /// call while the machine is busy.
    async fn change_power(
        &mut self,
        provider: &dyn ProviderAdapter,
        verb: Verb,
        machine: &Resource,
    ) -> CallResult {
        let key = self.new_key();
        let call = self.call_without_spec(verb, &machine.id, key);
        let start = Instant::now();
        loop {
            let outcome = self.send(provider, call.clone()).await;
            if error_class(&outcome) != Some(ErrorClass::Busy)
                || start.elapsed() >= self.sample.timeout
            {
                return outcome;
            }
            self.pause().await;
        }
    }

    /// Checks that a start or restart keeps the same machine. Only a stopped machine may get a new public address.
    pub(super) async fn starts_and_restarts(&mut self, provider: &dyn ProviderAdapter) {
        let Some(machine) = self.first_machine() else {
            return;
        };
        let Some(before) = self.until_running(provider, &machine).await else {
            return;
        };
        for verb in [Verb::Start, Verb::Restart] {
            let after = self.change_power_and_wait(provider, verb, &machine).await;
            self.expect(after.as_ref() == Some(&before), || {
                format!("a {verb} changed a running machine from {before:?} to {after:?}")
            });
        }
        if !self.stop_and_wait(provider, &machine, &before).await {
            return;
        }
        let after = self
            .change_power_and_wait(provider, Verb::Start, &machine)
            .await;
        let address = after.as_ref().and_then(|after| after.address);
        let expected = ProviderResource {
            address: address.or(before.address),
            ..before
        };
        self.expect(after.as_ref() == Some(&expected), || {
            format!("a stopped machine came back as {after:?}, not as {expected:?}")
        });
    }

    async fn change_power_and_wait(
        &mut self,
        provider: &dyn ProviderAdapter,
        verb: Verb,
        machine: &Arc<Resource>,
    ) -> Option<ProviderResource> {
        let outcome = self.change_power(provider, verb, machine).await;
        self.expect(
            matches!(outcome, Ok(Reply::Done | Reply::Exists(_))),
            || format!("the {verb} of {} answers {outcome:?}", machine.id),
        );
        self.pause().await;
        self.until_running(provider, machine).await
    }

    /// Powers the machine off, and returns whether it is then listed as stopped. Records a failure if it is not.
    async fn stop_and_wait(
        &mut self,
        provider: &dyn ProviderAdapter,
        machine: &Arc<Resource>,
        running: &ProviderResource,
    ) -> bool {
        let start = Instant::now();
        let mut state = None;
        while let Some(switch_off) = &self.sample.switch_off {
            // Do not power off a machine that is shown as stopped: another request would start the shutdown again.
            if state != Some(MachineState::Stopped) {
                switch_off(running).await;
            }
            self.pause().await;
            let list = self.list(provider).await;
            let shown = list.iter().find(|it| it.id == machine.id);
            state = shown.map(|shown| shown.state);
            if state == Some(MachineState::Stopped) && shown.is_some_and(|it| it.powered_off) {
                return true;
            }
            let may_stop = matches!(
                state,
                Some(MachineState::Running | MachineState::Building | MachineState::Stopped)
            );
            if !may_stop || start.elapsed() >= self.sample.timeout {
                let id = &machine.id;
                self.failures
                    .push(format!("{id} was switched off, and is listed as {state:?}"));
                break;
            }
        }
        false
    }

    /// Checks that starting or restarting a machine that the cluster does not have fails with `NotFound`. `because`
    /// says in the failure message why the machine is absent.
    pub(super) async fn check_cannot_start(
        &mut self,
        provider: &dyn ProviderAdapter,
        because: &str,
    ) {
        let Some(machine) = self.first_machine() else {
            return;
        };
        for verb in [Verb::Start, Verb::Restart] {
            let outcome = self.change_power(provider, verb, &machine).await;
            self.expect(error_class(&outcome) == Some(ErrorClass::NotFound), || {
                format!(
                    "{} {because}, but its {verb} answers {outcome:?}",
                    machine.id
                )
            });
        }
    }
}
