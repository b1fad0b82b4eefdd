//! Starts and restarts machines. The vendor decides which request suits a machine's state.
//!
//! No request carries the call's idempotency key, because a later restart of the same machine may have the same key. A
//! repeated start finds the machine already starting. A restart whose response was lost may happen twice.

use super::machine_view::PowerOptions;
use super::{CloudAdapter, VendorApi};
use quorate_model::call::{ApiError, CallResult, ErrorClass, Reply, Verb};
use quorate_model::resource::{Kind, ResourceId};

impl<V: VendorApi> CloudAdapter<V> {
    /// Executes [`Verb::Start`] or [`Verb::Restart`]. Both start a machine that is off.
    pub(super) async fn start_or_restart(&self, verb: Verb, id: &ResourceId) -> CallResult {
        let fail = |class, why: &str| Err(ApiError::new(class, format!("{id} {why}")));
        let Some(machine) = self.find(Kind::Machine, id).await? else {
            return fail(ErrorClass::NotFound, "does not exist");
        };
        if V::machine(&machine)?.deleting {
            return fail(ErrorClass::NotFound, "is being deleted");
        }
        let request = match V::power(&machine)? {
            PowerOptions::Starting => return Ok(Reply::Done),
            PowerOptions::On(_) if verb == Verb::Start => return Ok(Reply::Done),
            PowerOptions::On(request) | PowerOptions::Off(request) => request,
            PowerOptions::Changing(state) => {
                let why = format!("is in the state `{state}` at {}", V::DIALECT.vendor);
                return fail(ErrorClass::Busy, &why);
            }
            PowerOptions::Blocked(why) => {
                return fail(ErrorClass::Invalid, &format!("was not changed: {why}"));
            }
        };
        match self.send_change(&request.change).await {
            Ok(()) => Ok(Reply::Done),
            Err(error) if error.class == ErrorClass::Auth => {
                // Omit the advice to get credentials, because the current ones have just read the machine.
                let (permission, refusal) = (request.permission, error.without_advice());
                let why = format!(
                    "was not changed: to {verb} it, the credentials need `{permission}`; add \
                     that permission, and run again ({refusal})"
                );
                fail(ErrorClass::Auth, &why)
            }
            Err(error) => Err(error),
        }
    }
}
