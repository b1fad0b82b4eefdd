//! Finds the boundaries of JSON objects. Checking their syntax is left to the consumer.
//!
//! Two thirds of what kubectl prints is indentation, which is dropped here.

use super::text::Utf8Text;
use super::{MAX_OBJECT_BYTES, Piece, PieceSink, too_large};
use crate::cursor::plain_length;
use crate::error::ReadError;

/// Whether the text starts like JSON. Flow-style YAML differs in having no quotes around its keys.
pub(super) fn is_json(text: &str) -> bool {
    let mut bytes = text.bytes().filter(|byte| !byte.is_ascii_whitespace());
    match bytes.next() {
        Some(b'{') => matches!(bytes.next(), Some(b'"') | None),
        Some(b'[') => true,
        _ => false,
    }
}

/// Splits consecutive documents: objects, lists, or arrays of objects as jq prints them.
pub(super) fn split(text: &mut Utf8Text<'_>, sink: PieceSink<'_>) -> Result<(), ReadError> {
    let mut json = JsonText { text, line: 1 };
    while let Some(byte) = json.try_peek()? {
        match byte {
            b'[' => {
                json.items(b"{}", sink)?;
                sink(Piece::ListEnd(b"{}"))?;
            }
            _ => json.document(sink)?,
        }
    }
    Ok(())
}

struct JsonText<'t, 'a> {
    text: &'t mut Utf8Text<'a>,
    line: usize,
}

impl JsonText<'_, '_> {
    fn document(&mut self, sink: PieceSink<'_>) -> Result<(), ReadError> {
        self.expect(b'{')?;
        let line = self.line;
        let (mut fields, mut is_list) = (b"{".to_vec(), false);
        let mut more = !self.skip(b'}')?;
        while more {
            let mut key = Vec::new();
            self.copy_value(&mut key)?;
            self.expect(b':')?;
            if key == b"\"items\"" && self.peek()? == b'[' {
                is_list = true;
                self.items(&[&fields[..], b"}"].concat(), sink)?;
            } else {
                if fields.len() > 1 {
                    fields.push(b',');
                }
                fields.extend(key);
                fields.push(b':');
                self.copy_value(&mut fields)?;
            }
            more = self.has_more(b'}')?;
        }
        fields.push(b'}');
        if is_list {
            sink(Piece::ListEnd(&fields))
        } else {
            sink(Piece::Document(line, &fields))
        }
    }

    fn items(&mut self, fields: &[u8], sink: PieceSink<'_>) -> Result<(), ReadError> {
        self.expect(b'[')?;
        sink(Piece::List(fields))?;
        let mut item = Vec::new();
        let mut more = !self.skip(b']')?;
        while more {
            self.peek()?;
            let line = self.line;
            item.clear();
            self.copy_value(&mut item)?;
            sink(Piece::Item(line, &item))?;
            more = self.has_more(b']')?;
        }
        Ok(())
    }

    /// Consumes a comma or the closing bracket, and returns whether another element follows.
    fn has_more(&mut self, closing: u8) -> Result<bool, ReadError> {
        if self.skip(closing)? {
            return Ok(false);
        }
        self.expect(b',').map(|()| true)
    }

    fn expect(&mut self, expected: u8) -> Result<(), ReadError> {
        if self.skip(expected)? {
            return Ok(());
        }
        let what = format!("this is not JSON: `{}` is missing", char::from(expected));
        Err(ReadError::syntax(self.line, what))
    }

    /// Consumes the next byte if it equals `expected`.
    fn skip(&mut self, expected: u8) -> Result<bool, ReadError> {
        let found = self.peek()? == expected;
        self.text.consume(usize::from(found));
        Ok(found)
    }

    /// Like `try_peek`, but the end of the input is an error.
    fn peek(&mut self) -> Result<u8, ReadError> {
        let byte = self.try_peek()?;
        byte.ok_or(ReadError::CutOff { line: self.line })
    }

    /// Skips whitespace, and returns the next byte without consuming it.
    fn try_peek(&mut self) -> Result<Option<u8>, ReadError> {
        loop {
            match self.text.chunk()?.bytes().next() {
                Some(byte) if byte.is_ascii_whitespace() => {
                    self.line += usize::from(byte == b'\n');
                    self.text.consume(1);
                }
                other => return Ok(other),
            }
        }
    }

    /// Appends the next value to `out`.
    fn copy_value(&mut self, out: &mut Vec<u8>) -> Result<(), ReadError> {
        let (mut scan, first_line) = (ValueScan::default(), self.line);
        while !scan.is_done {
            let chunk = self.text.chunk()?.as_bytes();
            if chunk.is_empty() {
                return Err(ReadError::CutOff { line: self.line });
            }
            let consumed = scan.copy(chunk, out, &mut self.line);
            self.text.consume(consumed);
            if out.len() > MAX_OBJECT_BYTES {
                return Err(too_large(first_line));
            }
        }
        Ok(())
    }
}

/// The progress of scanning one value.
#[derive(Default)]
struct ValueScan {
    depth: usize,
    in_string: bool,
    after_backslash: bool,
    is_done: bool,
}

impl ValueScan {
    /// Copies bytes until the value ends, and returns the number of bytes consumed.
    fn copy(&mut self, bytes: &[u8], out: &mut Vec<u8>, line: &mut usize) -> usize {
        let mut at = 0;
        while at < bytes.len() && !self.is_done {
            if self.in_string {
                at += self.copy_string(&bytes[at..], out);
                continue;
            }
            let byte = bytes[at];
            match byte {
                b' ' | b'\t' | b'\r' => {}
                b'\n' => {
                    *line += 1;
                    while let [b' ', b' ', b' ', b' ', ..] = bytes[at + 1..] {
                        at += 4;
                    }
                }
                // This byte terminates a number or a literal, and belongs to the enclosing value.
                b',' | b'}' | b']' if self.depth == 0 => {
                    self.is_done = true;
                    break;
                }
                _ => {
                    out.push(byte);
                    match byte {
                        b'"' => self.in_string = true,
                        b'{' | b'[' => self.depth += 1,
                        b'}' | b']' => {
                            self.depth -= 1;
                            self.is_done = self.depth == 0;
                        }
                        _ => {}
                    }
                }
            }
            at += 1;
        }
        at
    }

    /// Copies a string through its closing quote or its next backslash, and returns the number of bytes consumed.
    fn copy_string(&mut self, bytes: &[u8], out: &mut Vec<u8>) -> usize {
        let escaped_len = usize::from(std::mem::take(&mut self.after_backslash));
        let Some(plain_len) = plain_length(&bytes[escaped_len..]) else {
            out.extend_from_slice(bytes);
            return bytes.len();
        };
        let last = escaped_len + plain_len;
        out.extend_from_slice(&bytes[..=last]);
        self.after_backslash = bytes[last] == b'\\';
        self.in_string = self.after_backslash;
        self.is_done = !self.in_string && self.depth == 0;
        last + 1
    }
}
