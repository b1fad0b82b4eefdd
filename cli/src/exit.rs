//! The exit codes, on which shell scripts may rely.

use quorate_chaos::outcome::Verdict;
use std::process::ExitCode;

/// The program's exit status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exit {
    /// Success; for a plan: no changes.
    Fine,
    /// The input has errors, a step failed, or an expectation failed.
    Failed,
    /// A plan has changes.
    Changes,
    /// A scenario cannot run, a run is inconclusive, a verdict is unknown, or a report cannot be written.
    Invalid,
    /// Two runs of one seed differ.
    Nondeterministic,
    /// Stopped on request, or not confirmed: 128 + SIGINT.
    Stopped,
    /// The command line is invalid: `EX_USAGE` of sysexits.h. Clap would use 2, which here means that a plan has
    /// changes.
    Usage,
    /// The exit code of a command that ran on a machine.
    Remote(u8),
}

/// The table of all codes, for `quorate --help`.
pub(crate) const TABLE: &str = "\
Exit codes:
  0   success: no errors, no changes, all expectations passed
  1   check, plan: errors in the input; chaos, drill, replay: an expectation failed;
      apply, destroy: a step failed; any command that cannot start
  2   plan: there are changes; status: something differs from the manifest
  3   chaos, drill, replay: a scenario cannot run, a run is inconclusive (a fault was
      never injected), or a report cannot be written;
      chaos, report: the verdict for an existing cluster is unknown;
      check, chaos, report: `--fail-on-unknown` found input that is not understood
  4   chaos, replay: two runs with the same seed differ, which is a bug in Quorate
  64  the command line is invalid
  74  the output cannot be written (141: broken pipe)
  130  stopped by a signal, or not confirmed";

/// Codes of `quorate check`.
pub(crate) const CHECK_CODES: &str =
    "Exit codes: 0 no errors, 1 errors, 3 `--fail-on-unknown` found input that is not understood";

/// Codes of `quorate plan`.
pub(crate) const PLAN_CODES: &str = "Exit codes: 0 no changes, 1 errors, 2 there are changes";

/// Codes of commands that change a real cluster.
#[cfg(feature = "live")]
pub(crate) const APPLY_CODES: &str =
    "Exit codes: 0 success, 1 a step failed, 130 stopped or not confirmed";

/// Codes of `quorate status`.
#[cfg(feature = "live")]
pub(crate) const STATUS_CODES: &str =
    "Exit codes: 0 matches the manifest, 1 cannot be observed, 2 something differs";

/// Codes of `quorate providers test`.
#[cfg(feature = "live")]
pub(crate) const PROVIDERS_CODES: &str = "Exit codes: 0 no problems, 1 problems";

/// Codes of `quorate drill`.
#[cfg(feature = "live")]
pub(crate) const DRILL_CODES: &str = "\
Exit codes: 0 all expectations passed, 1 an expectation failed, 3 the scenario cannot run, a run is
inconclusive, or a report cannot be written, 130 stopped";

/// Codes of commands that simulate scenarios.
pub(crate) const CHAOS_CODES: &str = "\
Exit codes: 0 all expectations passed, 1 an expectation failed, 3 a scenario cannot run, a run is
inconclusive, the verdict for an existing cluster is unknown, or a report cannot be written,
4 two runs with the same seed differ (a bug in Quorate)";

/// The output cannot be written: `EX_IOERR` of sysexits.h.
pub(crate) const UNWRITABLE: u8 = 74;

/// The code that a shell reports for a program that was killed by SIGPIPE: 128 + 13.
pub(crate) const BROKEN_PIPE: u8 = 141;

impl Exit {
    /// Returns the exit status for the overall verdict of a set of runs.
    pub(crate) fn of(verdict: Verdict) -> Self {
        match verdict {
            Verdict::Pass | Verdict::UnavailableByDesign | Verdict::Skipped => Self::Fine,
            Verdict::FailSlo | Verdict::FailLiveness | Verdict::FailSafety => Self::Failed,
            Verdict::Invalid => Self::Invalid,
            Verdict::Nondeterministic => Self::Nondeterministic,
        }
    }

    /// Returns the numeric exit code.
    pub(crate) fn code(self) -> u8 {
        match self {
            Self::Fine => 0,
            Self::Failed => 1,
            Self::Changes => 2,
            Self::Invalid => 3,
            Self::Nondeterministic => 4,
            Self::Stopped => 130,
            Self::Usage => 64,
            Self::Remote(code) => code,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.code())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exit_codes_are_listed() {
        let all = [
            Exit::Fine.code(),
            Exit::Failed.code(),
            Exit::Changes.code(),
            Exit::Invalid.code(),
            Exit::Nondeterministic.code(),
            Exit::Usage.code(),
            UNWRITABLE,
            Exit::Stopped.code(),
        ];
        let listed: Vec<u8> = TABLE
            .lines()
            .filter_map(|line| line.trim_start().split("  ").next()?.parse().ok())
            .collect();
        assert_eq!(listed, all);
        assert!(TABLE.contains(&BROKEN_PIPE.to_string()));
    }

    #[test]
    fn only_acceptable_verdicts_exit_with_zero() {
        let all = [
            (Verdict::Pass, 0),
            (Verdict::UnavailableByDesign, 0),
            (Verdict::Skipped, 0),
            (Verdict::FailSlo, 1),
            (Verdict::FailLiveness, 1),
            (Verdict::FailSafety, 1),
            (Verdict::Invalid, 3),
            (Verdict::Nondeterministic, 4),
        ];
        for (verdict, code) in all {
            assert_eq!(Exit::of(verdict).code(), code, "{verdict}");
            assert_eq!(code == 0, verdict.is_acceptable());
        }
    }
}
