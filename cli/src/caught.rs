//! Catches panics in runs. A run that panics has found a bug, so it fails without aborting the other runs.

use quorate_chaos::outcome::{RunOutcome, RunSeries, Verdict};
use quorate_chaos::run::check;
use quorate_model::random::hash_name;
use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

thread_local! {
    /// Whether this thread's panics are stored instead of printed.
    static IS_CAUGHT: Cell<bool> = const { Cell::new(false) };
    static LAST_PANIC: Cell<Option<String>> = const { Cell::new(None) };
}

static INSTALL_HOOK: Once = Once::new();

/// A panic that was caught.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct CaughtPanic {
    /// The text that the standard library would have printed: the source location and the message.
    report: String,
}

/// Calls `work` and catches its panic, if any.
pub(crate) fn catch<T>(work: impl FnOnce() -> T) -> Result<T, CaughtPanic> {
    INSTALL_HOOK.call_once(|| {
        let default_hook = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if IS_CAUGHT.get() {
                LAST_PANIC.set(Some(info.to_string()))
            } else {
                default_hook(info)
            }
        }));
    });
    IS_CAUGHT.set(true);
    let result = panic::catch_unwind(AssertUnwindSafe(work));
    IS_CAUGHT.set(false);
    result.map_err(|_| CaughtPanic {
        report: LAST_PANIC.take().unwrap_or_default(),
    })
}

/// Executes a run, and turns a panic into a safety failure.
pub(crate) fn run(scenario: &str, seed: u64, run: impl FnOnce() -> RunOutcome) -> RunOutcome {
    catch(run).unwrap_or_else(|CaughtPanic { report }| {
        let name = "safety: Quorate does not panic";
        RunOutcome {
            scenario: scenario.to_owned(),
            seed,
            verdict: Verdict::FailSafety,
            trace_hash: format!("{:016x}", hash_name(&report)),
            events: 0,
            simulated: Default::default(),
            expectations: vec![check(name, Verdict::FailSafety, report)],
            recoveries: Vec::new(),
            clients: Vec::new(),
            parameters: Vec::new(),
            reached: Default::default(),
            diagnosis: Default::default(),
            notes: Vec::new(),
            series: RunSeries::default(),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_that_panics_fails_and_says_where() {
        let panics = run("s", 7, || panic!("a member has two voices"));
        assert_eq!((panics.seed, panics.verdict), (7, Verdict::FailSafety));
        let detail = &panics.expectations[0].detail;
        assert!(
            detail.contains("caught.rs") && detail.contains("two voices"),
            "{detail}"
        );
        assert_eq!(catch(|| 3), Ok(3), "the next one is not affected");
    }
}
