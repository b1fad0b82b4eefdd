//! `variables`: reads their values from the files and the environment, and substitutes each `${NAME}`.
//!
//! Only a file that has `variables` is changed, so scripts in other files stay as they are. Only environment variables
//! with the prefix `QUORATE_VAR_` are read, so no manifest can copy a credential into a state or a report.

use super::references::{TextPart, is_name, parts};
use super::{Findings, Layer, ManifestSources};
use crate::diagnostic::{Finding, Path, Severity, TextSpan, nearest};
use crate::yaml::{
    MAX_BYTES, MAX_NODES, YamlEntry, YamlNode, YamlScalar, YamlStyle, YamlValue, quote,
};
use std::collections::BTreeMap;

/// The prefix of a variable's name in the environment.
const PREFIX: &str = "QUORATE_VAR_";

/// The bytes charged for each node in addition to its text, so that one limit bounds both bytes and nodes.
const NODE_BYTES: usize = MAX_BYTES / MAX_NODES;

struct Variable {
    /// The position of the variable's name in the last file that declares it.
    span: TextSpan,
    value: Option<YamlNode>,
    is_used: bool,
}

pub(super) struct Variables<'a> {
    by_name: BTreeMap<String, Variable>,
    /// The number of bytes that may still be substituted, or `None` once the limit was exceeded.
    budget: Option<usize>,
    report: &'a mut Findings,
}

impl Variables<'_> {
    /// Removes `variables` from the files, and substitutes the values.
    pub(super) fn substitute(
        layers: &mut [Layer],
        sources: ManifestSources<'_>,
        report: &mut Findings,
    ) {
        let mut variables = Variables {
            by_name: BTreeMap::new(),
            budget: Some(MAX_BYTES),
            report,
        };
        let declare = |layer: &mut Layer| {
            let declared = layer.root.take("variables");
            declared.map(|entry| variables.declare(entry)).is_some()
        };
        let has_variables: Vec<bool> = layers.iter_mut().map(declare).collect();
        variables.read_environment(sources);
        let is_only_file = layers.len() == 1;
        for (layer, has_variables) in layers.iter_mut().zip(has_variables) {
            each_reference(&mut layer.root, &mut |node| {
                if has_variables {
                    variables.replace(node)
                } else {
                    variables.report_undeclared(node, is_only_file)
                }
            });
        }
        variables.report_unused();
    }

    fn declare(&mut self, declared: YamlEntry) {
        let YamlValue::Mapping(entries) = declared.value.value else {
            let message = "`variables` takes names and their values";
            let fix = "write `variables: { NAME: VALUE }`, or `variables: {}`";
            return (self.report).error("variable-form", declared.key_span, message, fix);
        };
        for mut entry in entries {
            if !is_name(&entry.key) {
                let message = format!("{} is not a valid variable name", quote(&entry.key));
                let fix = "use letters, digits and `_`, and do not begin with a digit";
                (self.report).error("variable-form", entry.key_span, &message, fix);
                continue;
            }
            each_reference(&mut entry.value, &mut |node| {
                let message = "the value of a variable cannot have `${` in it";
                let fix = "write the value out, or join the variables where they are used";
                self.report.error("variable-form", node.span, message, fix);
            });
            let variable = Variable {
                span: entry.key_span,
                value: Some(entry.value).filter(|it| it.scalar() != Some(YamlScalar::Null)),
                is_used: false,
            };
            self.by_name.insert(entry.key, variable);
        }
    }

    /// Reads from the environment only the variables that have no value in any file: a leftover shell variable must not
    /// change another cluster.
    fn read_environment(&mut self, sources: ManifestSources<'_>) {
        for (name, variable) in &mut self.by_name {
            let env_name = format!("{PREFIX}{name}");
            let Some(text) = (sources.environment)(&env_name).filter(|it| !it.trim().is_empty())
            else {
                continue;
            };
            let finding = if variable.value.is_some() {
                let message =
                    format!("`{env_name}` has no effect: this file gives `{name}` a value");
                Finding::warning("variable-ignored", &Path::root(), message)
                    .fix(format!("unset `{env_name}`, or remove the value here"))
            } else {
                variable.value = Some(scalar_of(text.trim(), variable.span));
                let message = format!("`{name}` gets its value from `{env_name}`");
                Finding::note("variable-from-environment", &Path::root(), message)
                    .why("the value is stored in the state, and plans and reports show it")
                    .fix("do not put a secret in a variable; refer to secrets with `credentials`")
            };
            self.report.add(finding, variable.span);
        }
    }

    fn replace(&mut self, node: &mut YamlNode) {
        let (text, span) = (node.text().unwrap_or_default().to_owned(), node.span);
        let parts = parts(&text);
        if let [TextPart::Variable(name)] = parts[..] {
            // The scalar is a single reference, so it takes the value's type, and the value's position for messages.
            if let Some(value) = self.value(name, span) {
                *node = value;
            }
            return;
        }
        let mut joined = String::new();
        for part in parts {
            match part {
                TextPart::Text(text) => joined.push_str(text),
                TextPart::Variable(name) => match self.value(name, span).map(|it| it.value) {
                    Some(YamlValue::Scalar { text, .. }) => joined.push_str(&text),
                    Some(_) => {
                        let message = format!(
                            "`{name}` is a list or a mapping, so it cannot be part of a string"
                        );
                        let fix = format!("write `${{{name}}}` alone");
                        self.report.error("variable-form", span, &message, &fix);
                    }
                    None => {}
                },
                TextPart::Malformed => {
                    let message = "`${` is not followed by the name of a variable and `}`";
                    let fix = "write `${NAME}`, with its default in `variables`; for the text `${` write `$${`";
                    self.report.error("variable-form", span, message, fix);
                }
            }
        }
        node.value = YamlValue::Scalar {
            text: joined,
            style: YamlStyle::Quoted,
        };
    }

    /// Returns the value for the reference at `span`, or `None` after an error.
    fn value(&mut self, name: &str, span: TextSpan) -> Option<YamlNode> {
        let budget = self.budget?;
        let Some(variable) = self.by_name.get_mut(name) else {
            let fix = match nearest(name, self.by_name.keys().map(String::as_str)) {
                Some(near) => format!("write `${{{near}}}`, or add `{name}` to `variables`"),
                None => {
                    format!("add `{name}` to `variables`; if this is text, write `$${{{name}}}`")
                }
            };
            let message = format!("there is no variable `{name}`");
            self.report.error("variable-not-set", span, &message, &fix);
            return None;
        };
        let is_first_use = !std::mem::replace(&mut variable.is_used, true);
        let Some(value) = &variable.value else {
            if is_first_use {
                let message = format!("the variable `{name}` is not set");
                let fix = format!("give it a value in `variables`, or set `{PREFIX}{name}`");
                self.report.error("variable-not-set", span, &message, &fix);
            }
            return None;
        };
        self.budget = budget.checked_sub(size(value));
        if self.budget.is_none() {
            let message = format!("the variables expand to more than {} MiB", MAX_BYTES >> 20);
            let fix = "write less; variables count each time they are used";
            self.report.error("yaml-too-large", span, &message, fix);
        }
        self.budget.map(|_| value.clone())
    }

    /// Reports an apparent reference in a file without `variables`. Skips text with spaces, which is probably a script,
    /// unless it names a declared variable.
    fn report_undeclared(&mut self, node: &YamlNode, is_only_file: bool) {
        let text = node.text().unwrap_or_default();
        let is_word = !text.contains(char::is_whitespace);
        let name = parts(text).into_iter().find_map(|part| match part {
            TextPart::Variable(name) if is_word || self.by_name.contains_key(name) => Some(name),
            _ => None,
        });
        let Some(name) = name else { return };
        let message =
            format!("`${{{name}}}` is not substituted, because this file has no `variables`");
        let mut finding = Finding::error("variable-not-declared", &Path::root(), message).fix(format!(
            "add `variables: {{ {name}: null }}` beside `spec`; if this is text, add `variables: {{}}` \
             and write `$${{{name}}}`"
        ));
        if is_only_file {
            finding.severity = Severity::Warning;
        }
        self.report.add(finding, node.span);
    }

    /// Reports unused variables, because a misspelt name would leave the default in effect.
    fn report_unused(&mut self) {
        if self.report.has_errors() {
            return;
        }
        let unused = self.by_name.iter().filter(|(_, it)| !it.is_used);
        for (name, variable) in unused.take(crate::yaml::MAX_ERRORS) {
            let used_variables = self.by_name.iter().filter(|(_, it)| it.is_used);
            let message = format!("no file uses the variable `{name}`");
            let finding = match nearest(name, used_variables.map(|(name, _)| name.as_str())) {
                Some(near) => Finding::error("variable-unused", &Path::root(), message)
                    .fix(format!("write `{near}`, or remove it")),
                None => {
                    Finding::warning("variable-unused", &Path::root(), message).fix("remove it")
                }
            };
            self.report.add(finding, variable.span);
        }
    }
}

/// Visits each scalar that contains `${`.
fn each_reference(node: &mut YamlNode, visit: &mut dyn FnMut(&mut YamlNode)) {
    match &mut node.value {
        YamlValue::Scalar { text, .. } if text.contains("${") => visit(node),
        YamlValue::Scalar { .. } => {}
        YamlValue::Sequence(items) => items.iter_mut().for_each(|it| each_reference(it, visit)),
        YamlValue::Mapping(entries) => entries
            .iter_mut()
            .for_each(|it| each_reference(&mut it.value, visit)),
    }
}

/// Parses an environment value: a number or a boolean as in YAML, unless it is quoted. The result is never `null`,
/// which would remove a field.
fn scalar_of(text: &str, span: TextSpan) -> YamlNode {
    let quoted = text.strip_prefix('"').and_then(|it| it.strip_suffix('"'));
    let style = if quoted.is_some() || YamlScalar::of(text, YamlStyle::Plain) == YamlScalar::Null {
        YamlStyle::Quoted
    } else {
        YamlStyle::Plain
    };
    let text = quoted.unwrap_or(text).to_owned();
    let value = YamlValue::Scalar { text, style };
    YamlNode { span, value }
}

fn size(node: &YamlNode) -> usize {
    NODE_BYTES
        + match &node.value {
            YamlValue::Scalar { text, .. } => text.len(),
            YamlValue::Sequence(items) => items.iter().map(size).sum(),
            YamlValue::Mapping(all) => all.iter().map(|it| it.key.len() + size(&it.value)).sum(),
        }
}
