//! The patterns for the objects that users ignore, and the detection of patterns that match nothing.

use crate::model::Model;
use crate::options::LossOptions;
use crate::result::NotUnderstood;
use quorate_kubernetes::Name;
use quorate_kubernetes::software::{Pattern, Requirements};
use quorate_manifest::diagnostic::nearest;

/// The patterns of `--ignore`.
pub(super) struct IgnorePatterns(Vec<Pattern>);

impl IgnorePatterns {
    pub(super) fn of(options: &LossOptions) -> Self {
        let texts = options.ignored.iter().flat_map(|it| it.split(','));
        Self(
            texts
                .filter(|it| !it.trim().is_empty())
                .map(Pattern::new)
                .collect(),
        )
    }

    pub(super) fn matches(&self, kind: &str, name: &Name) -> bool {
        self.0.iter().any(|it| it.matches(kind, name))
    }
}

/// The patterns that have no effect.
#[derive(Default)]
pub(super) struct UnmatchedPatterns {
    /// A warning for each pattern.
    pub(super) cautions: Vec<String>,
    /// The unmatched requirement patterns. A renamed workload would otherwise lose its requirement, and pass.
    pub(super) requirements: Vec<NotUnderstood>,
}

impl UnmatchedPatterns {
    /// `names` has the kinds and names of the workload groups.
    pub(super) fn of<'m>(
        model: &'m Model<'_>,
        mut names: Vec<(&'m str, &'m Name)>,
        requirements: &Requirements,
        ignored: &IgnorePatterns,
    ) -> Self {
        let objects = model.objects;
        // A controller that has no pods at the moment is missing from `names`, but a pattern can still match it.
        let is_for_no_controller = |pattern: &Pattern| {
            let mut controllers = objects.controllers.keys();
            !controllers.any(|(kind, name)| pattern.matches(&kind.to_string(), name))
        };
        let workloads = model.workloads.iter();
        names.extend(workloads.map(|it| (it.kind_name.as_str(), &it.name)));
        names.extend(
            objects
                .routes
                .keys()
                .map(|(kind, name)| (kind.name(), name)),
        );
        let mut unmatched = Self::default();
        for pattern in requirements.patterns() {
            if let Some(hint) = hint(pattern, &names).filter(|_| is_for_no_controller(pattern)) {
                let subject = format!("the requirements for `{pattern}`");
                let why = format!("The requirements for `{pattern}` match no workload{hint}");
                unmatched.cautions.push(format!("{why}."));
                unmatched.requirements.push(NotUnderstood {
                    subject,
                    why,
                    line: 0,
                    changes_verdict: false,
                });
            }
        }
        names.extend(objects.services.keys().map(|it| ("Service", it)));
        names.extend(objects.budgets.keys().map(|it| ("PodDisruptionBudget", it)));
        for pattern in &ignored.0 {
            if let Some(hint) = hint(pattern, &names).filter(|_| is_for_no_controller(pattern)) {
                let caution = format!("`--ignore {pattern}` matches nothing{hint}.");
                unmatched.cautions.push(caution);
            }
        }
        unmatched
    }
}

/// Returns `None` if the pattern matches, and otherwise a suggestion, which may be empty.
fn hint(pattern: &Pattern, names: &[(&str, &Name)]) -> Option<String> {
    if names.iter().any(|(kind, name)| pattern.matches(kind, name)) {
        return None;
    }
    let text = pattern.to_string();
    let same_name = names
        .iter()
        .find(|it| text.rsplit('/').next() == Some(it.1.name.as_str()));
    let suggestion = same_name.map(|it| it.1.to_string()).or_else(|| {
        let known: Vec<String> = names
            .iter()
            .flat_map(|it| [it.1.namespace.clone(), it.1.to_string()])
            .collect();
        nearest(&text, known.iter().map(String::as_str)).map(str::to_owned)
    });
    Some(
        suggestion
            .map(|it| format!(" (did you mean `{it}`?)"))
            .unwrap_or_default(),
    )
}
