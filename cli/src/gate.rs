//! The baseline of `quorate chaos`, a file of accepted findings: reads it, updates it, and compares findings with it.

use crate::args::GateArgs;
use crate::exit::Exit;
use crate::{input, terminal};
use quorate_impact::{Baseline, Comparison, GateFinding, GateScope};
use quorate_manifest::text::plain;
use std::collections::BTreeMap;
use std::path::Path;

/// The flags that decide which findings fail a check, and the baseline file that `--baseline` names.
pub(crate) struct Gate {
    args: GateArgs,
    /// `None` if there is no baseline file yet.
    baseline: Option<Baseline>,
    /// Maps each subject (the object that a finding concerns) whose name can change to its stable name in the baseline.
    pub(crate) stable_subjects: BTreeMap<String, String>,
}

impl Gate {
    /// Reads the baseline, or prints why it cannot be used.
    pub(crate) fn open(args: &GateArgs) -> Result<Self, Exit> {
        let baseline = match &args.baseline {
            Some(file) if file.as_os_str() == "-" => {
                terminal::error("`--baseline` takes the name of a file, not `-`");
                return Err(Exit::Usage);
            }
            Some(file) if !matches!(file.try_exists(), Ok(false)) => Some(read_baseline(file)?),
            Some(file) if !args.update_baseline => {
                terminal::error(&format!(
                    "the baseline {} does not exist; to create it, add `--update-baseline --reason TEXT`",
                    file.display()
                ));
                return Err(Exit::Invalid);
            }
            _ => None,
        };
        Ok(Self {
            args: args.clone(),
            baseline,
            stable_subjects: BTreeMap::new(),
        })
    }

    /// Compares the findings with the baseline, after updating the baseline if requested. `is_complete` is true if all
    /// failures were evaluated.
    pub(crate) fn compare(
        &self,
        findings: &[GateFinding],
        is_complete: bool,
    ) -> Result<Comparison, Exit> {
        let Some(file) = &self.args.baseline else {
            return Ok(Comparison::default());
        };
        let scope = GateScope {
            is_complete,
            has_unknowns: self.args.fail_on_unknown,
        };
        let baseline = self.baseline.clone().unwrap_or_default();
        let mut baseline = baseline.with_stable_subjects(self.stable_subjects.clone(), findings);
        if self.args.update_baseline {
            let reason = self.args.reason.as_deref().unwrap_or_default();
            baseline = baseline.updated(findings, scope, reason);
            let text = baseline.text();
            if self.baseline.as_ref().is_none_or(|it| it.text() != text) {
                replace_file(file, &text)?;
                let name = plain(&file.display().to_string());
                terminal::eprint(&format!("Wrote the baseline {name}.\n"));
            }
        }
        Ok(baseline.compare(findings, scope))
    }
}

fn read_baseline(file: &Path) -> Result<Baseline, Exit> {
    let text = input::text(file).map_err(|error| {
        terminal::error(&error);
        Exit::Invalid
    })?;
    Baseline::read(&text).map_err(|error| {
        terminal::error(&format!(
            "{}:{}: {}",
            file.display(),
            error.line,
            error.message
        ));
        Exit::Invalid
    })
}

/// Replaces a file atomically. Links, pipes and devices are written in place.
pub(crate) fn replace_file(file: &Path, text: &str) -> Result<(), Exit> {
    let written = if file.symlink_metadata().is_ok_and(|it| !it.is_file()) {
        std::fs::write(file, text)
    } else {
        let temp_file = file.with_extension(format!("{}.tmp", std::process::id()));
        let moved =
            std::fs::write(&temp_file, text).and_then(|()| std::fs::rename(&temp_file, file));
        moved.inspect_err(|_| drop(std::fs::remove_file(&temp_file)))
    };
    written.map_err(|error| {
        terminal::unwritable(file, &error);
        Exit::Invalid
    })
}
