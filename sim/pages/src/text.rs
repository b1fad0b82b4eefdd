//! Sanitizes untrusted text for display.

use quorate_manifest::text::plain;

/// Applies [`plain`] to each line of a text, and keeps the line breaks.
pub(crate) fn plain_lines(text: &str) -> String {
    let lines: Vec<String> = text.lines().map(plain).collect();
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_lines_keeps_line_breaks() {
        assert_eq!(plain_lines("a\x07\nb"), "a\u{fffd}\nb");
    }
}
