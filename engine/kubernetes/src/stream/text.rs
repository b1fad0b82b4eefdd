//! Decodes the input to UTF-8 in chunks, and strips the byte order mark and container logs.

use super::logs::LogFilter;
use crate::error::ReadError;
use std::io::Read;

const CHUNK_BYTES: u64 = 64 << 10;

/// Converts two bytes to a UTF-16 code unit.
type ByteOrder = fn([u8; 2]) -> u16;

pub(super) struct Utf8Text<'a> {
    input: &'a mut dyn Read,
    /// The byte order if the input is UTF-16, or `None` for UTF-8.
    utf16: Option<ByteOrder>,
    /// Bytes that were read but not yet decoded: an incomplete character.
    undecoded: Vec<u8>,
    text: String,
    /// The number of bytes of `text` that have been consumed.
    consumed: usize,
    is_at_eof: bool,
    logs: LogFilter,
}

impl<'a> Utf8Text<'a> {
    pub(super) fn new(input: &'a mut dyn Read) -> Result<Self, ReadError> {
        let mut text = Self {
            input,
            utf16: None,
            undecoded: Vec::new(),
            text: String::new(),
            consumed: 0,
            is_at_eof: false,
            logs: LogFilter::default(),
        };
        text.read()?;
        let (bom_length, utf16): (usize, Option<ByteOrder>) = match text.undecoded[..] {
            [0xFF, 0xFE, ..] => (2, Some(u16::from_le_bytes)),
            [0xFE, 0xFF, ..] => (2, Some(u16::from_be_bytes)),
            [0xEF, 0xBB, 0xBF, ..] => (3, None),
            _ => (0, None),
        };
        text.undecoded.drain(..bom_length);
        text.utf16 = utf16;
        Ok(text)
    }

    /// Returns the unconsumed part of the current chunk, which is empty at the end of the input.
    pub(super) fn chunk(&mut self) -> Result<&str, ReadError> {
        while self.consumed == self.text.len() && !self.is_at_eof {
            self.is_at_eof = self.read()? < CHUNK_BYTES;
            self.text.clear();
            self.text
                .push_str(&std::mem::take(&mut self.logs.carry_over));
            self.consumed = 0;
            let decoded_len = match self.utf16 {
                Some(order) => decode_utf16(&self.undecoded, order, &mut self.text),
                None => decode_utf8(&self.undecoded, &mut self.text),
            };
            self.undecoded.drain(..decoded_len);
            self.logs.apply(&mut self.text, self.is_at_eof);
        }
        if self.consumed == self.text.len() && self.logs.is_in_log {
            let what = "the input is cut off: it ends in the middle of a container log";
            return Err(ReadError::Input(what.to_owned()));
        }
        Ok(&self.text[self.consumed..])
    }

    /// Consumes part of the chunk. `bytes` must end at a character boundary.
    pub(super) fn consume(&mut self, bytes: usize) {
        self.consumed += bytes;
    }

    fn read(&mut self) -> Result<u64, ReadError> {
        let mut limited = (&mut self.input).take(CHUNK_BYTES);
        match limited.read_to_end(&mut self.undecoded) {
            Ok(bytes) => Ok(bytes as u64),
            Err(error) => Err(ReadError::Input(error.to_string())),
        }
    }
}

/// Returns the number of bytes consumed. Names are ASCII, so invalid sequences, such as letters in an annotation that a
/// console has garbled, are replaced instead of rejected.
fn decode_utf8(bytes: &[u8], text: &mut String) -> usize {
    let mut decoded_len = 0;
    loop {
        let rest = &bytes[decoded_len..];
        let error = match std::str::from_utf8(rest) {
            Ok(valid) => {
                text.push_str(valid);
                return bytes.len();
            }
            Err(error) => error,
        };
        text.push_str(&String::from_utf8_lossy(&rest[..error.valid_up_to()]));
        decoded_len += error.valid_up_to();
        let Some(invalid) = error.error_len() else {
            return decoded_len;
        };
        text.push(char::REPLACEMENT_CHARACTER);
        decoded_len += invalid;
    }
}

/// Returns the number of bytes consumed.
fn decode_utf16(bytes: &[u8], order: ByteOrder, text: &mut String) -> usize {
    let (mut pairs, _) = bytes.as_chunks::<2>();
    if let [before @ .., last] = pairs
        && (0xD800..0xDC00).contains(&order(*last))
    {
        pairs = before;
    }
    let characters = char::decode_utf16(pairs.iter().copied().map(order));
    text.extend(characters.map(|one| one.unwrap_or(char::REPLACEMENT_CHARACTER)));
    pairs.len() * 2
}
