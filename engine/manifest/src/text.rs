//! Decodes external text, and formats text for display.

use std::borrow::Cow;
use std::collections::BTreeSet;

/// Converts a file to UTF-8 if it is UTF-16 with a byte order mark, as PowerShell's `>` and Notepad's "Unicode" write
/// it. Any other input is returned unchanged.
#[must_use]
pub fn to_utf8(bytes: &[u8]) -> Cow<'_, [u8]> {
    let text = match bytes {
        [0xFF, 0xFE, units @ ..] => utf16(units, u16::from_le_bytes),
        [0xFE, 0xFF, units @ ..] => utf16(units, u16::from_be_bytes),
        _ => None,
    };
    text.map_or(Cow::Borrowed(bytes), |text| Cow::Owned(text.into_bytes()))
}

fn utf16(bytes: &[u8], to_unit: fn([u8; 2]) -> u16) -> Option<String> {
    let (pairs, odd_byte) = bytes.as_chunks::<2>();
    let units: Vec<u16> = pairs.iter().copied().map(to_unit).collect();
    let text = String::from_utf16(&units).ok();
    text.filter(|_| odd_byte.is_empty())
}

/// Whether a character could control a terminal, break a line, or change the direction of writing.
#[must_use]
pub fn is_control(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Replaces each character for which [`is_control`] is true with `U+FFFD`.
#[must_use]
pub fn plain(text: &str) -> String {
    text.chars()
        .map(|c| if is_control(c) { '\u{fffd}' } else { c })
        .collect()
}

/// Formats a count with its noun: `1 run`, `3 runs`.
#[must_use]
pub fn count_text(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Lists up to three names: `a`, `a and b`, `a, b, c and 2 more`.
#[must_use]
pub fn list_names(names: &BTreeSet<String>) -> String {
    const MAX_LISTED: usize = 3;
    let mut parts: Vec<_> = names.iter().take(MAX_LISTED).cloned().collect();
    if names.len() > MAX_LISTED {
        parts.push(format!("{} more", names.len() - MAX_LISTED));
    }
    match parts.split_last() {
        None => String::new(),
        Some((only, [])) => only.clone(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
    }
}

/// A rounded amount of data, such as `512 MiB` or `1.5 GiB`.
#[must_use]
pub fn bytes_text(bytes: u64) -> String {
    match bytes >> 30 {
        0 => format!("{} MiB", bytes.div_ceil(1 << 20)),
        whole @ 1..100 => format!("{whole}.{} GiB", ((bytes % (1 << 30)) * 10) >> 30),
        whole => format!("{whole} GiB"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn to_utf8_decodes_utf16() {
        let units = || "é: 1\r\n".encode_utf16();
        let little: Vec<u8> = units().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = units().flat_map(u16::to_be_bytes).collect();
        for bytes in [
            [&b"\xff\xfe"[..], &little].concat(),
            [&b"\xfe\xff"[..], &big].concat(),
        ] {
            assert_eq!(*to_utf8(&bytes), *"é: 1\r\n".as_bytes());
        }
        for bytes in [&b"a: 1"[..], b"\xff\xfea", b"\xff\xfe\x00\xd8", b""] {
            assert_eq!(*to_utf8(bytes), *bytes);
        }
    }

    #[test]
    fn plain_removes_control_characters() {
        let text = "a\x1b[2Jb\n\u{202e}c";
        assert_eq!(plain(text), "a\u{fffd}[2Jb\u{fffd}\u{fffd}c");
    }

    #[test]
    fn count_text_has_a_singular() {
        let counts = [0, 1, 2].map(|count| count_text(count, "row"));
        assert_eq!(counts, ["0 rows", "1 row", "2 rows"]);
    }
}
