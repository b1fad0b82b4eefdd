//! Word wrapping. A word is never split, however long it is.

use unicode_width::UnicodeWidthStr;

/// Wraps text between words into lines of at most `width` columns. A longer word gets a line of its own. Returns at
/// least one line.
#[must_use]
pub fn wrapped(text: &str, width: usize) -> Vec<String> {
    let mut lines = vec![String::new()];
    let mut line_width = 0;
    for word in text.split(' ').filter(|word| !word.is_empty()) {
        let line = lines.last_mut().expect("there is a line");
        if line_width == 0 {
            line.push_str(word);
            line_width = word.width();
        } else if line_width + 1 + word.width() <= width {
            line.push(' ');
            line.push_str(word);
            line_width += 1 + word.width();
        } else {
            lines.push(word.to_owned());
            line_width = word.width();
        }
    }
    lines
}

/// The width of the longest word.
pub(super) fn longest_word(text: &str) -> usize {
    let words = text.split(' ').map(UnicodeWidthStr::width);
    words.max().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrapped_breaks_between_words_only() {
        assert_eq!(wrapped("one two three", 7), ["one two", "three"]);
        assert_eq!(wrapped("a abcdefghij kl", 4), ["a", "abcdefghij", "kl"]);
        assert_eq!(wrapped("", 4), [""]);
        assert_eq!(wrapped("東京 都", 5), ["東京", "都"]);
    }
}
