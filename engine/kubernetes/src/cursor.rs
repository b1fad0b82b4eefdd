//! Walks through JSON without decoding it. Each method returns `None` if the text is malformed.

use serde_json::Value;
use std::borrow::Cow;

pub(crate) struct Cursor<'a> {
    json: &'a [u8],
    at: usize,
}

impl<'a> Cursor<'a> {
    pub(crate) fn new(json: &'a [u8]) -> Self {
        Self { json, at: 0 }
    }

    /// The next byte that is not white space.
    pub(crate) fn peek(&mut self) -> Option<u8> {
        while self.at < self.json.len() {
            match self.json[self.at] {
                b' ' | b'\t' | b'\r' | b'\n' => self.at += 1,
                byte => return Some(byte),
            }
        }
        None
    }

    fn take(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == Some(byte);
        self.at += usize::from(is_next);
        is_next
    }

    /// Enters an object or an array, and returns whether it has any member.
    pub(crate) fn open(&mut self, opening: u8, closing: u8) -> Option<bool> {
        self.take(opening).then(|| !self.take(closing))
    }

    /// Returns whether another member follows the one that was just read.
    pub(crate) fn has_more(&mut self, closing: u8) -> Option<bool> {
        if self.take(b',') {
            return Some(true);
        }
        self.take(closing).then_some(false)
    }

    /// The next key, with its quotes.
    pub(crate) fn key(&mut self) -> Option<&'a [u8]> {
        let key = self.value()?;
        (key[0] == b'"' && self.take(b':')).then_some(key)
    }

    /// The text of the next value.
    pub(crate) fn value(&mut self) -> Option<&'a [u8]> {
        self.peek()?;
        let (json, start) = (self.json, self.at);
        let (mut at, mut depth) = (start, 0_usize);
        while at < json.len() {
            match json[at] {
                b'"' => {
                    at += 1 + plain_length(&json[at + 1..])?;
                    while json[at] == b'\\' {
                        at += 2 + plain_length(json.get(at + 2..)?)?;
                    }
                }
                b'{' | b'[' => depth += 1,
                b',' | b'}' | b']' if depth == 0 => break,
                b'}' | b']' => depth -= 1,
                _ => {
                    at += 1;
                    continue;
                }
            }
            at += 1;
            if depth == 0 {
                break;
            }
        }
        self.at = at;
        let value = json.get(start..at).filter(|it| !it.is_empty());
        value.map(<[u8]>::trim_ascii_end)
    }
}

/// The number of bytes before the first quote or backslash. A dump consists mostly of strings, so this compares eight
/// bytes at once.
pub(crate) fn plain_length(bytes: &[u8]) -> Option<usize> {
    /// The byte 0x01, repeated eight times.
    const ONES: u64 = u64::MAX / 0xFF;
    let mut rest = bytes;
    while let [a, b, c, d, e, f, g, h, ref after @ ..] = *rest {
        let word = u64::from_le_bytes([a, b, c, d, e, f, g, h]);
        let (quotes, backslashes) = (word ^ (ONES * 0x22), word ^ (ONES * 0x5C));
        // After the XOR, a matching byte is zero. Zero is the only ASCII byte whose top bit is set by subtracting one,
        // and `!word` excludes the bytes that are not ASCII.
        let found =
            (quotes.wrapping_sub(ONES) | backslashes.wrapping_sub(ONES)) & !word & (ONES << 7);
        if found != 0 {
            return Some(bytes.len() - rest.len() + found.trailing_zeros() as usize / 8);
        }
        rest = after;
    }
    let at = rest.iter().position(|byte| matches!(byte, b'"' | b'\\'))?;
    Some(bytes.len() - rest.len() + at)
}

/// The content of a quoted string.
pub(crate) fn unquoted(string: &[u8]) -> Option<Cow<'_, [u8]>> {
    match string {
        [b'"', plain @ .., b'"'] if !plain.contains(&b'\\') => Some(Cow::Borrowed(plain)),
        _ => {
            let text: String = serde_json::from_slice(string).ok()?;
            Some(Cow::Owned(text.into_bytes()))
        }
    }
}

/// The value at a path of field names. Reads no further than the end of that value.
pub(crate) fn value_at<'a>(json: &'a [u8], path: &[&str]) -> Option<&'a [u8]> {
    let mut cursor = Cursor::new(json);
    for name in path {
        cursor.open(b'{', b'}')?.then_some(())?;
        while *unquoted(cursor.key()?)? != *name.as_bytes() {
            cursor.value()?;
            cursor.has_more(b'}')?.then_some(())?;
        }
    }
    cursor.value()
}

/// The string at a path of field names, unless it is empty.
pub(crate) fn text_at(json: &[u8], path: &[&str]) -> Option<String> {
    let text: String = serde_json::from_slice(value_at(json, path)?).ok()?;
    Some(text).filter(|it| !it.is_empty())
}

/// The items of a decoded list. Any other value has none.
pub(crate) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    #[test]
    fn quote_is_found_after_any_byte_at_any_position() {
        for byte in (0..=u8::MAX).filter(|it| !matches!(it, b'"' | b'\\')) {
            for at in 0..20 {
                let mut bytes = [byte; 20];
                bytes[at] = b'"';
                assert_eq!(super::plain_length(&bytes), Some(at));
            }
        }
    }
}
