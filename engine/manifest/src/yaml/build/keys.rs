//! Checks the keys of mappings for invalid names and duplicates.

use crate::diagnostic::{Diagnostic, TextSpan};
use crate::yaml::{MAX_ERRORS, YamlNode, YamlStyle, YamlValue, quote, yaml_error};
use std::collections::BTreeMap;

/// A key that is waiting for its value. `name` is `None` if the pair is to be dropped.
pub(super) struct PendingKey {
    pub(super) name: Option<String>,
    pub(super) span: TextSpan,
    pub(super) is_merge_key: bool,
}

/// Validates the key of a new entry. `seen` has the mapping's earlier keys.
pub(super) fn begin_entry(
    node: &YamlNode,
    seen: &mut BTreeMap<String, TextSpan>,
    out: &mut Vec<Diagnostic>,
) -> PendingKey {
    let span = node.head();
    let dropped = PendingKey {
        name: None,
        span,
        is_merge_key: false,
    };
    let YamlValue::Scalar { text, style } = &node.value else {
        let fix = "write a plain name in front of the colon";
        report(
            out,
            yaml_error(
                "yaml-key",
                span,
                "a key must be a name, not a collection",
                fix,
            ),
        );
        return dropped;
    };
    if text.is_empty() || text.chars().any(char::is_control) {
        let what = if text.is_empty() {
            "no name"
        } else {
            "a control character in its name"
        };
        let fix = "write a plain name in front of the colon";
        report(
            out,
            yaml_error("yaml-key", span, format!("a key has {what}"), fix),
        );
        return dropped;
    }
    if let Some(first) = seen.get(text) {
        let name = quote(text);
        let (line, column) = (first.line, first.column);
        let message = format!("{name} is given twice: first at line {line}, column {column}");
        report(
            out,
            yaml_error("yaml-duplicate-key", span, message, "remove one of the two"),
        );
        return dropped;
    }
    seen.insert(text.clone(), span);
    PendingKey {
        name: Some(text.clone()),
        span,
        is_merge_key: *style == YamlStyle::Plain && text == "<<",
    }
}

/// Keeps only the first errors, because more would not help the user.
pub(super) fn report(out: &mut Vec<Diagnostic>, error: Diagnostic) {
    if out.len() < MAX_ERRORS {
        out.push(error);
    }
}
