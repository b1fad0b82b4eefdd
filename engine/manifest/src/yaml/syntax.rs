//! Turns parser errors into diagnostics that help users find the cause and the line.

use super::text::InputText;
use super::{quote, yaml_error};
use crate::diagnostic::{Diagnostic, TextSpan};
use saphyr_parser::ScanError;

/// Explains a parser error. `bracket` is the bracket that is still open at the error, if any.
pub(super) fn explain(
    text: &InputText<'_>,
    error: &ScanError,
    bracket: Option<TextSpan>,
) -> Diagnostic {
    let mark = error.marker();
    let span = text.span(mark, mark);
    let info = error.info();
    if let Some(position) = tab_indent(text, span, info) {
        let message = "this line is indented by a tab, which YAML does not allow";
        return yaml_error("yaml-tab", position, message, "indent with spaces");
    }
    if bracket.is_some() && has_bare_variable(text, span) {
        let message = "inside brackets, YAML reads the `{` of a variable as the start of a mapping";
        let fix = "put the value in quotes: \"${NAME}\"; a number stays a number";
        return yaml_error("yaml-syntax", span, message, fix);
    }
    if let Some(bracket) = bracket.filter(|_| info.contains("flow")) {
        let message = format!("this bracket is still open at line {}: {info}", span.line);
        let fix = "close it, or put a comma in between";
        return yaml_error("yaml-syntax", bracket, message, fix);
    }
    let known_cause = trailing_comma(text, span)
        .or_else(|| pasted_line_error(text, span))
        .or_else(|| missing_space(text, span, info));
    if let Some(found) = known_cause {
        return found;
    }
    let fix = if info.contains("mapping values") || info.contains("simple key") {
        "check the indentation, and put text that contains `: ` in quotes"
    } else if info.contains("anchor") {
        "define the anchor before it is used, in the same document"
    } else if info.contains("escape") {
        "use single quotes, or double the backslash"
    } else if info.contains("quoted") {
        "close the quotes with the same straight character, and write nothing after them"
    } else {
        "check indentation, quotes and brackets on this line and the one before"
    };
    let message = format!("this is not YAML: {info}");
    yaml_error("yaml-syntax", span, message, fix)
}

/// Whether the line has `${` outside of quotes.
fn has_bare_variable(text: &InputText<'_>, span: TextSpan) -> bool {
    text.line(span.line).is_some_and(|(line, _)| {
        let mut outside = line.split(['"', '\'']).step_by(2);
        outside.any(|part| part.contains("${"))
    })
}

/// Finds a line that is indented by a tab: the line of the error, or a line that continues its value.
fn tab_indent(text: &InputText<'_>, span: TextSpan, info: &str) -> Option<TextSpan> {
    if text.indented_by_tab(span) {
        return Some(span);
    }
    if !info.contains("found a tab") {
        return None;
    }
    (span.line + 1..=span.line + 3)
        .filter_map(|number| text.line(number))
        .map(|(_, position)| position)
        .find(|position| text.indented_by_tab(*position))
}

/// Detects a comma after a complete value, as in JSON.
fn trailing_comma(text: &InputText<'_>, span: TextSpan) -> Option<Diagnostic> {
    let after = text.rest(span).strip_prefix(',')?;
    let after = after.lines().next().unwrap_or_default().trim();
    let position = TextSpan {
        end: span.start + 1,
        ..span
    };
    let message = "a comma ends this line, and YAML expects none";
    (after.is_empty() || after.starts_with('#'))
        .then(|| yaml_error("yaml-comma", position, message, "remove the comma"))
}

/// Detects a line that starts as in Markdown or a word processor: the line of the error, or the previous line.
fn pasted_line_error(text: &InputText<'_>, span: TextSpan) -> Option<Diagnostic> {
    let mut numbers = [span.line, span.line - 1].into_iter();
    numbers.find_map(|number| markup_error(text.line(number)?))
}

fn markup_error((line, position): (&str, TextSpan)) -> Option<Diagnostic> {
    if line.starts_with("```") {
        let message = "this line is Markdown and not YAML";
        let fix = "remove the lines that begin with ```";
        return Some(yaml_error("yaml-syntax", position, message, fix));
    }
    let bullet = line.chars().next()?;
    let message = format!("`{bullet}` does not begin an element of a list");
    matches!(bullet, '–' | '—' | '•' | '·' | '●')
        .then(|| yaml_error("yaml-syntax", position, message, "write `-` and a space"))
}

/// Detects a missing space after a colon. YAML reads `region:fsn1` as text, so the parser fails only on the next line.
fn missing_space(text: &InputText<'_>, span: TextSpan, info: &str) -> Option<Diagnostic> {
    if !(info.contains("mapping values") || info.contains("simple key")) {
        return None;
    }
    let (line, position) = text.line(span.line - 1)?;
    let field = line.strip_prefix("- ").unwrap_or(line);
    let end = field.find(|c: char| !c.is_ascii_alphanumeric())?;
    let (name, rest) = field.split_at(end);
    let value = rest.strip_prefix([':', '：'])?;
    let is_key = name.starts_with(|c: char| c.is_ascii_alphabetic());
    if !is_key || value.is_empty() || value.starts_with('/') || rest.starts_with(": ") {
        return None;
    }
    let message = format!("{} needs a colon and a space after it", quote(name));
    let field = quote(&format!("{name}: {}", value.trim_start()));
    let fix = format!("write {field}");
    Some(yaml_error("yaml-syntax", position, message, &fix))
}
