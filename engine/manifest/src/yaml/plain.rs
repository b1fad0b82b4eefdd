//! Handles typed and pasted plain scalars that contain characters which only look like YAML syntax.

use super::text::{InputText, is_unicode_space};
use super::{quote, yaml_error};
use crate::diagnostic::{Diagnostic, TextSpan};
use saphyr_parser::{Event, ScalarStyle};

/// Returns the intended text of a plain scalar, and an error if the intent is uncertain.
///
/// Trims Unicode spaces that YAML treats as content. Reports a single word that ends in a comma or is in typographic
/// quotes. Quoted scalars do not come here, so any text can still be written.
pub(super) fn clean_plain(text: &str, span: TextSpan) -> (&str, Option<Diagnostic>) {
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
        return (value, Some(yaml_error("yaml-comma", span, message, fix)));
    }
    if let Some(value) = without_quotes(text) {
        let message = format!("the quotes of {} belong to the value", quote(text));
        let fix = "write straight quotes, or none";
        return (value, Some(yaml_error("yaml-quotes", span, message, fix)));
    }
    (text, None)
}

/// The error for a line whose indentation, dash or colon uses a Unicode space that YAML treats as content.
pub(super) fn unicode_space_error(
    text: &InputText<'_>,
    event: &Event<'_>,
    span: TextSpan,
) -> Option<Diagnostic> {
    let Event::Scalar(value, ScalarStyle::Plain, ..) = event else {
        return None;
    };
    let value = value.strip_prefix('-').unwrap_or(value);
    let after_colon = value.split_once(':').map(|(_, after)| after);
    let has_space = value.starts_with(is_unicode_space)
        || after_colon.is_some_and(|after| after.starts_with(is_unicode_space));
    let message = "this line has a no-break space, which YAML does not treat as whitespace";
    let fix = "replace all no-break spaces by ordinary ones";
    (has_space && text.starts_line(span)).then(|| yaml_error("yaml-space", span, message, fix))
}

/// Zero-width characters that get copied along with text.
fn is_invisible(c: char) -> bool {
    matches!(c, '\u{200b}' | '\u{200e}' | '\u{2060}')
}

/// The text between typographic quotes, which word processors substitute for straight quotes.
fn without_quotes(text: &str) -> Option<&str> {
    let inner = text.strip_prefix(is_quote)?;
    let inner = inner.strip_suffix(|c: char| is_quote(c) || matches!(c, '"' | '\''))?;
    (!inner.contains(is_quote)).then_some(inner)
}

fn is_quote(c: char) -> bool {
    matches!(c, '“' | '”' | '„' | '‟' | '‘' | '’' | '‚' | '‛' | '«' | '»')
}
