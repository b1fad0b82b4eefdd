//! A run in which the program panics has found a bug: it is one failing run, not the end of all others.

use quorate_chaos::outcome::{RunOutcome, RunSeries, Verdict};
use quorate_chaos::run::check;
use quorate_model::random::hash_name;
use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

thread_local! {
    /// Panics of this thread are kept instead of printed.
    static IS_CAUGHT: Cell<bool> = const { Cell::new(false) };
    static LAST_PANIC: Cell<Option<String>> = const { Cell::new(None) };
}

static KEEPS_PANICS: Once = Once::new();

/// A panic that did not end the program.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct CaughtPanic {
    /// What the standard library would have printed: the place in the code, and the message.
    report: String,
}

/// Does something that may panic.
pub(crate) fn catch<T>(work: impl FnOnce() -> T) -> Result<T, CaughtPanic> {
    KEEPS_PANICS.call_once(|| {
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if IS_CAUGHT.get() {
                LAST_PANIC.set(Some(info.to_string()))
            } else {
                print(info)
            }
        }));
    });
    IS_CAUGHT.set(true);
    let done = panic::catch_unwind(AssertUnwindSafe(work));
    IS_CAUGHT.set(false);
    done.map_err(|_| CaughtPanic {
        report: LAST_PANIC.take().unwrap_or_default(),
    })
}

/// A run, or the failure that it ended with a panic.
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
