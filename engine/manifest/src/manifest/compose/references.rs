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
    let mut all = Vec::new();
    while let Some((before, after)) = rest.split_once("${") {
        rest = after;
        if let Some(before) = before.strip_suffix('$') {
            all.extend([TextPart::Text(before), TextPart::Text("${")]);
            continue;
        }
        all.push(TextPart::Text(before));
        let (name, tail) = after.split_at(after.find(|c| !is_in_name(c)).unwrap_or(after.len()));
        match tail.strip_prefix('}').filter(|_| is_name(name)) {
            Some(tail) => {
                all.push(TextPart::Variable(name));
                rest = tail;
            }
            None => all.push(TextPart::Malformed),
        }
    }
    all.push(TextPart::Text(rest));
    all.retain(|part| *part != TextPart::Text(""));
    all
}

/// Whether a shell can set a variable of this name.
pub(super) fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| !c.is_ascii_digit()) && text.chars().all(is_in_name)
}

fn is_in_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}
