//! Bare text as people type and paste it, with characters that only look like those of YAML.

use super::text::{InputText, is_odd_space};
use super::{mistake, quote};
use crate::diagnostic::{Diagnostic, TextSpan};
use saphyr_parser::{Event, ScalarStyle};

/// What a bare text means, and the mistake where that is in doubt.
///
/// Spaces around it that YAML takes for letters are dropped. Text of several words may well end with a
/// comma, and text in quotes is never changed, so every text can still be written.
pub(super) fn meaning(text: &str, span: TextSpan) -> (&str, Option<Diagnostic>) {
    let text = text.trim_matches(|c: char| c.is_whitespace() || is_invisible(c));
    if text.contains(char::is_whitespace) {
        return (text, None);
    }
    if let Some(value) = text.strip_suffix(',').filter(|value| !value.is_empty()) {
        let message = format!(
            "the comma at the end of {} belongs to the value",
            quote(text)
        );
        let fix = "remove the comma; if you mean it, put the value in quotes";
        let value = without_quotes(value).unwrap_or(value);
        return (value, Some(mistake("yaml-comma", span, message, fix)));
    }
    if let Some(value) = without_quotes(text) {
        let message = format!("the quotes of {} belong to the value", quote(text));
        let fix = "write straight quotes, or none";
        return (value, Some(mistake("yaml-quotes", span, message, fix)));
    }
    (text, None)
}

/// The mistake of a line whose indentation, dash or colon has a space that YAML takes for a letter.
pub(super) fn odd_spaces(
    text: &InputText<'_>,
    event: &Event<'_>,
    span: TextSpan,
) -> Option<Diagnostic> {
    let Event::Scalar(value, ScalarStyle::Plain, ..) = event else {
        return None;
    };
    let value = value.strip_prefix('-').unwrap_or(value);
    let after_colon = value.split_once(':').map(|(_, after)| after);
    let odd = value.starts_with(is_odd_space)
        || after_colon.is_some_and(|after| after.starts_with(is_odd_space));
    let message = "this line has a no-break space, which YAML does not treat as whitespace";
    let fix = "replace all no-break spaces by ordinary ones";
    (odd && text.begins_line(span)).then(|| mistake("yaml-space", span, message, fix))
}

/// Characters without width that are copied along with a text.
fn is_invisible(c: char) -> bool {
    matches!(c, '\u{200b}' | '\u{200e}' | '\u{2060}')
}

/// The text between typographic quotes, as word processors make them of straight ones.
fn without_quotes(text: &str) -> Option<&str> {
    let inner = text.strip_prefix(is_quote)?;
    let inner = inner.strip_suffix(|c: char| is_quote(c) || matches!(c, '"' | '\''))?;
    (!inner.contains(is_quote)).then_some(inner)
}

fn is_quote(c: char) -> bool {
    matches!(c, '“' | '”' | '„' | '‟' | '‘' | '’' | '‚' | '‛' | '«' | '»')
}
