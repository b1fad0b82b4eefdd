//! Collects the findings about an `InputManifest`, and provides the checks that many fields share.

use quorate_manifest::diagnostic::{Finding, Path, nearest};
use quorate_manifest::yaml::{YamlNode, quote};
use std::collections::BTreeMap;

/// The findings collected so far. Each has a fix.
pub(super) struct FindingCollector<'n> {
    pub(super) findings: Vec<Finding>,
    root: &'n YamlNode,
}

impl<'n> FindingCollector<'n> {
    pub(super) fn new(root: &'n YamlNode) -> Self {
        Self {
            findings: Vec::new(),
            root,
        }
    }

    /// The line of `path` in the input, for messages that refer to a second position.
    pub(super) fn line_of(&self, path: &Path) -> usize {
        self.root.locate(path).line
    }

    pub(super) fn error(
        &mut self,
        code: &'static str,
        path: &Path,
        message: impl Into<String>,
        fix: impl Into<String>,
    ) {
        self.findings
            .push(Finding::error(code, path, message).fix(fix));
    }

    pub(super) fn warning(
        &mut self,
        code: &'static str,
        path: &Path,
        message: impl Into<String>,
        fix: impl Into<String>,
    ) {
        self.findings
            .push(Finding::warning(code, path, message).fix(fix));
    }

    pub(super) fn note(
        &mut self,
        code: &'static str,
        path: &Path,
        message: impl Into<String>,
        fix: impl Into<String>,
    ) {
        self.findings
            .push(Finding::note(code, path, message).fix(fix));
    }

    /// Checks that a name has 1 to `max` characters, and warns if it is not a DNS label. The translation converts such
    /// a name to a DNS label. Claudie accepts it, and fails later when it creates machines.
    pub(super) fn validate_name(&mut self, path: &Path, name: &str, max: usize) {
        let length = name.chars().count();
        if length == 0 || length > max {
            let message = format!("the name has {length} characters, and 1 to {max} are allowed");
            let fix = format!("choose a name of at most {max} characters");
            return self.error("claudie-name", path, message, fix);
        }
        let label = super::names::as_label(name);
        if label.is_empty() {
            let message = format!("{} has no letter or digit", quote(name));
            let fix = "use lower-case letters, digits and `-`";
            self.error("claudie-name", path, message, fix);
        } else if label != name.to_ascii_lowercase() {
            let message = format!(
                "{} is not a DNS label, so Quorate uses `{label}`",
                quote(name)
            );
            let fix = "use lower-case letters, digits and `-`, because this name becomes part of \
                 machine names";
            self.warning("claudie-name", path, message, fix);
        }
    }

    /// Like `validate_name`, but also warns if the name exceeds Claudie's limit `claudie_max` and not Quorate's `max`.
    pub(super) fn validate_short_name(
        &mut self,
        path: &Path,
        name: &str,
        claudie_max: usize,
        max: usize,
    ) {
        let length = name.chars().count();
        if length > claudie_max && length <= max {
            let message = format!("the name has {length} characters, which Claudie would refuse");
            let fix = format!(
                "to use the file with Claudie too, choose a name of at most {claudie_max} characters"
            );
            self.warning("claudie-name", path, message, fix);
        }
        self.validate_name(path, name, max);
    }

    /// Reports names that occur more than once. `what` is the kind of thing that they name.
    pub(super) fn check_unique<'a>(
        &mut self,
        what: &str,
        names: impl IntoIterator<Item = (&'a str, Path)>,
    ) {
        let mut seen: BTreeMap<&str, Path> = BTreeMap::new();
        for (name, path) in names {
            match seen.get(name) {
                None => {
                    seen.insert(name, path);
                }
                Some(first) => {
                    let (name, line) = (quote(name), self.line_of(first));
                    let message = format!("the {what} {name} is given twice: first at line {line}");
                    self.error("claudie-duplicate", &path, message, "remove or rename one");
                }
            }
        }
    }

    /// Reports a reference to an undefined name. `what` is the kind of thing that it should refer to.
    pub(super) fn undefined<'a>(
        &mut self,
        what: &str,
        path: &Path,
        name: &str,
        known: impl IntoIterator<Item = &'a str>,
    ) {
        let message = format!("there is no {what} {}", quote(name));
        let fix = match nearest(name, known) {
            Some(closest) => format!("write `{closest}`"),
            None => format!("define the {what}, or refer to one that is defined"),
        };
        self.error("claudie-undefined", path, message, fix);
    }

    /// Reports a required field that is empty.
    pub(super) fn require_text(&mut self, path: &Path, text: &str) {
        if text.trim().is_empty() {
            let field = path.as_str().rsplit('.').next().unwrap_or_default();
            let message = format!("`{field}` is empty");
            self.error("claudie-empty", path, message, "fill it in");
        }
    }
}
