//! Reads and writes a baseline as hand-editable YAML.

use super::{Baseline, Entry, GateFinding, Recovery};
use quorate_manifest::units::{Duration, Percent};
use quorate_manifest::yaml::{YamlNode, YamlScalar, YamlValue, parse, scalar_text};
use std::cmp::Reverse;

/// The version of the file format.
const VERSION: &str = "1";

const HEADER: &str =
    "# Findings that `quorate chaos --baseline` accepts. Each entry needs a reason.";

/// An error in a baseline file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BaselineError {
    /// The line of the error.
    pub line: usize,
    /// A description of the error, and how to correct it.
    pub message: String,
}

fn error_at<T>(line: usize, message: impl Into<String>) -> Result<T, BaselineError> {
    Err(BaselineError {
        line,
        message: message.into(),
    })
}

impl Baseline {
    /// Reads a baseline. An empty file accepts nothing.
    ///
    /// # Errors
    /// Returns the first error in the text.
    pub fn read(text: &str) -> Result<Self, BaselineError> {
        let parsed = parse(text.as_bytes());
        if let Some(first) = parsed.diagnostics.first() {
            return error_at(first.span.line, &first.finding.message);
        }
        let lines: Vec<&str> = text.lines().collect();
        let top = lines.iter().take_while(|it| it.starts_with('#'));
        let comments = top.map(|it| (*it).to_owned()).collect();
        let root = match parsed.documents.as_slice() {
            [] => return Ok(Self::new(comments, Vec::new())),
            [root] => root,
            [_, second, ..] => {
                return error_at(second.span.line, "a baseline has only one YAML document");
            }
        };
        match text_of(root, "version")? {
            VERSION => check_fields(root, &["version", "accepted"])?,
            "" => {
                return error_at(
                    root.span.line,
                    "this is not a baseline: `version: 1` is missing",
                );
            }
            other => {
                let message = format!(
                    "the baseline has version {other}, and this release of Quorate reads version {VERSION}"
                );
                return error_at(root.span.line, message);
            }
        }
        let items = match field(root, "accepted") {
            None => &[][..],
            Some(YamlNode {
                value: YamlValue::Sequence(items),
                ..
            }) => items.as_slice(),
            Some(other) => {
                return error_at(
                    other.span.line,
                    "`accepted` must be a list; begin each entry with `- `",
                );
            }
        };
        let entries = items.iter().map(|item| read_entry(item, &lines));
        Ok(Self::new(comments, entries.collect::<Result<_, _>>()?))
    }

    /// Renders the file, with a trailing newline.
    #[must_use]
    pub fn text(&self) -> String {
        let mut lines = self.comments.clone();
        if lines.is_empty() {
            lines.push(HEADER.to_owned());
        }
        lines.push(format!("version: {VERSION}\naccepted:"));
        for Entry {
            finding,
            reason,
            comments,
        } in &self.entries
        {
            lines.extend(comments.iter().map(|it| format!("  {it}")));
            lines.push(format!("  - subject: {}", scalar_text(&finding.subject)));
            lines.push(format!("    failure: {}", scalar_text(&finding.failure)));
            lines.push(format!("    recovery: {}", finding.recovery));
            lines.push(format!("    reason: {}", scalar_text(reason)));
        }
        lines.join("\n") + "\n"
    }
}

fn read_entry(node: &YamlNode, lines: &[&str]) -> Result<Entry, BaselineError> {
    check_fields(node, &["subject", "failure", "recovery", "reason"])?;
    let head = node.head();
    let required = |name: &str| match text_of(node, name)? {
        "" => error_at(head.line, format!("this entry has no `{name}`")),
        text => Ok(text.to_owned()),
    };
    let (subject, failure) = (required("subject")?, required("failure")?);
    let recovery = match required("recovery")?.as_str() {
        "never" => Recovery::Never,
        "unknown" => Recovery::Unknown,
        text => match (text.parse::<Duration>(), text.parse::<Percent>()) {
            (Ok(time), _) => Recovery::Seconds(time.0.as_secs()),
            (_, Ok(share)) => Recovery::Availability(Reverse(share)),
            _ => {
                let message = format!(
                    "the `recovery` of this entry is `{text}`; write `never`, `unknown`, a time such as `15m` or an availability such as `99.5%`"
                );
                return error_at(head.line, message);
            }
        },
    };
    // A line that is indented further belongs to the reason of the previous entry.
    let is_comment =
        |line: &str| line.trim_start().starts_with('#') && line.find('#') < Some(head.column);
    let above = lines.get(..head.line.saturating_sub(1)).unwrap_or_default();
    let start = above
        .iter()
        .rposition(|it| !is_comment(it))
        .map_or(above.len(), |at| at + 1);
    Ok(Entry {
        finding: GateFinding {
            subject,
            failure,
            recovery,
        },
        reason: text_of(node, "reason")?.to_owned(),
        comments: above[start..]
            .iter()
            .map(|it| it.trim().to_owned())
            .collect(),
    })
}

fn field<'a>(node: &'a YamlNode, name: &str) -> Option<&'a YamlNode> {
    node.get(name)
        .filter(|it| !matches!(it.scalar(), Some(YamlScalar::Null)))
}

/// Returns the trimmed text of a field, or an empty string if the field is missing.
fn text_of<'a>(node: &'a YamlNode, name: &str) -> Result<&'a str, BaselineError> {
    let Some(value) = field(node, name) else {
        return Ok("");
    };
    match value.text() {
        Some(text) => Ok(text.trim()),
        None => error_at(
            value.span.line,
            format!("`{name}` must be text; put it in quotes"),
        ),
    }
}

fn check_fields(node: &YamlNode, names: &[&str]) -> Result<(), BaselineError> {
    let field_list = names.join("`, `");
    let YamlValue::Mapping(fields) = &node.value else {
        return error_at(
            node.span.line,
            format!("an entry must have the fields `{field_list}`"),
        );
    };
    match fields.iter().find(|it| !names.contains(&it.key.as_str())) {
        Some(other) => error_at(
            other.key_span.line,
            format!("there is no field `{}`; use `{field_list}`", other.key),
        ),
        None => Ok(()),
    }
}
