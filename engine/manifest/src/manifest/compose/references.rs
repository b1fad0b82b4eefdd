//! Parses `${NAME}` references in text. `$${` is the escape for a literal `${`.

/// A literal or a reference within a string.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TextPart<'t> {
    Text(&'t str),
    Variable(&'t str),
    /// A `${` that is not followed by a name and `}`.
    Malformed,
}

pub(super) fn parts(mut rest: &str) -> Vec<TextPart<'_>> {
    let mut parts = Vec::new();
    while let Some((before, after)) = rest.split_once("${") {
        rest = after;
        if let Some(before) = before.strip_suffix('$') {
            parts.extend([TextPart::Text(before), TextPart::Text("${")]);
            continue;
        }
        parts.push(TextPart::Text(before));
        let (name, tail) = after.split_at(after.find(|c| !is_name_char(c)).unwrap_or(after.len()));
        match tail.strip_prefix('}').filter(|_| is_name(name)) {
            Some(tail) => {
                parts.push(TextPart::Variable(name));
                rest = tail;
            }
            None => parts.push(TextPart::Malformed),
        }
    }
    parts.push(TextPart::Text(rest));
    parts.retain(|part| *part != TextPart::Text(""));
    parts
}

/// Whether a shell can set a variable of this name.
pub(super) fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| !c.is_ascii_digit()) && text.chars().all(is_name_char)
}

fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}
