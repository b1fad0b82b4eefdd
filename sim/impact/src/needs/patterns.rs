//! What users ignore, and which of their patterns match nothing.

use crate::model::Model;
use crate::options::LossOptions;
use quorate_kubernetes::Name;
use quorate_kubernetes::software::{Pattern, Requirements};
use quorate_manifest::diagnostic::nearest;

pub(super) struct Ignored(Vec<Pattern>);

impl Ignored {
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

    /// A sentence for each pattern that has no effect. `names` has the kinds and names of the groups.
    pub(super) fn cautions<'m>(
        &self,
        model: &'m Model<'_>,
        requirements: &Requirements,
        mut names: Vec<(&'m str, &'m Name)>,
    ) -> Vec<String> {
        let workloads = model.workloads.iter();
        names.extend(workloads.filter_map(|it| Some((it.title.split(' ').next()?, &it.name))));
        let unmatched = requirements.patterns().filter_map(|pattern| {
            let hint = hint(pattern, &names)?;
            Some(format!(
                "The requirements for `{pattern}` match no workload.{hint}"
            ))
        });
        let mut cautions: Vec<String> = unmatched.collect();
        names.extend(model.objects.services.keys().map(|it| ("Service", it)));
        names.extend(
            model
                .objects
                .budgets
                .keys()
                .map(|it| ("PodDisruptionBudget", it)),
        );
        for pattern in &self.0 {
            let mut controllers = model.objects.controllers.keys();
            if let Some(hint) = hint(pattern, &names)
                && !controllers.any(|(kind, name)| pattern.matches(&kind.to_string(), name))
            {
                cautions.push(format!("`--ignore {pattern}` matches nothing.{hint}"));
            }
        }
        cautions
    }
}

/// `None` if the pattern matches. Otherwise a suggestion, which may be empty.
fn hint(pattern: &Pattern, names: &[(&str, &Name)]) -> Option<String> {
    if names.iter().any(|(kind, name)| pattern.matches(kind, name)) {
        return None;
    }
    let text = pattern.to_string();
    let same_name = names
        .iter()
        .find(|it| text.rsplit('/').next() == Some(it.1.name.as_str()));
    let meant = same_name.map(|it| it.1.to_string()).or_else(|| {
        let known: Vec<String> = names
            .iter()
            .flat_map(|it| [it.1.namespace.clone(), it.1.to_string()])
            .collect();
        nearest(&text, known.iter().map(String::as_str)).map(str::to_owned)
    });
    Some(
        meant
            .map(|it| format!(" Did you mean `{it}`?"))
            .unwrap_or_default(),
    )
}
