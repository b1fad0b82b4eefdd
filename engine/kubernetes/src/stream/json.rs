//! Finds where the objects of JSON begin and end, and leaves their syntax to whoever reads them.
//!
//! Two thirds of what kubectl prints is indentation, which is dropped here.

use super::text::Utf8Text;
use super::{OBJECT_BYTES, Piece, PieceSink, too_large};
use crate::cursor::plain_length;
use crate::error::ReadError;

/// Whether a text begins as JSON does. YAML in braces has no quotes around its keys.
pub(super) fn begins(text: &str) -> bool {
    let mut signs = text.bytes().filter(|byte| !byte.is_ascii_whitespace());
    match signs.next() {
        Some(b'{') => matches!(signs.next(), Some(b'"') | None),
        Some(b'[') => true,
        _ => false,
    }
}

/// Splits documents that follow each other: objects, lists, or arrays of objects as jq prints them.
pub(super) fn split(text: &mut Utf8Text<'_>, sink: PieceSink<'_>) -> Result<(), ReadError> {
    let mut json = JsonText { text, line: 1 };
    while let Some(sign) = json.next_sign()? {
        match sign {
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
            self.value(&mut key)?;
            self.expect(b':')?;
            if key == b"\"items\"" && self.sign()? == b'[' {
                is_list = true;
                self.items(&[&fields[..], b"}"].concat(), sink)?;
            } else {
                if fields.len() > 1 {
                    fields.push(b',');
                }
                fields.extend(key);
                fields.push(b':');
                self.value(&mut fields)?;
            }
            more = self.goes_on(b'}')?;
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
            self.sign()?;
            let line = self.line;
            item.clear();
            self.value(&mut item)?;
            sink(Piece::Item(line, &item))?;
            more = self.goes_on(b']')?;
        }
        Ok(())
    }

    /// Consumes a comma or the closing sign.
    fn goes_on(&mut self, closing: u8) -> Result<bool, ReadError> {
        if self.skip(closing)? {
            return Ok(false);
        }
        self.expect(b',').map(|()| true)
    }

    fn expect(&mut self, sign: u8) -> Result<(), ReadError> {
        if self.skip(sign)? {
            return Ok(());
        }
        let what = format!("this is not JSON: `{}` is missing", char::from(sign));
        Err(ReadError::syntax(self.line, what))
    }

    /// Consumes this sign if it is the next one.
    fn skip(&mut self, sign: u8) -> Result<bool, ReadError> {
        let found = self.sign()? == sign;
        self.text.consume(usize::from(found));
        Ok(found)
    }

    /// The next sign, where the text must not end.
    fn sign(&mut self) -> Result<u8, ReadError> {
        let sign = self.next_sign()?;
        sign.ok_or(ReadError::CutOff { line: self.line })
    }

    /// Consumes white space, and shows what follows.
    fn next_sign(&mut self) -> Result<Option<u8>, ReadError> {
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

    /// Appends the next value.
    fn value(&mut self, out: &mut Vec<u8>) -> Result<(), ReadError> {
        let (mut scan, first_line) = (ValueScan::default(), self.line);
        while !scan.is_done {
            let chunk = self.text.chunk()?.as_bytes();
            if chunk.is_empty() {
                return Err(ReadError::CutOff { line: self.line });
            }
            let used = scan.copy(chunk, out, &mut self.line);
            self.text.consume(used);
            if out.len() > OBJECT_BYTES {
                return Err(too_large(first_line));
            }
        }
        Ok(())
    }
}

/// How far a value is read.
#[derive(Default)]
struct ValueScan {
    depth: usize,
    in_string: bool,
    after_backslash: bool,
    is_done: bool,
}

impl ValueScan {
    /// Copies bytes until the value ends, and returns how many it has used.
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
                // It ends a number or a word, and belongs to what is around that.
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

    /// Copies a string up to its end or its next backslash.
    fn copy_string(&mut self, bytes: &[u8], out: &mut Vec<u8>) -> usize {
        let escaped = usize::from(std::mem::take(&mut self.after_backslash));
        let Some(plain) = plain_length(&bytes[escaped..]) else {
            out.extend_from_slice(bytes);
            return bytes.len();
        };
        let last = escaped + plain;
        out.extend_from_slice(&bytes[..=last]);
        self.after_backslash = bytes[last] == b'\\';
        self.in_string = self.after_backslash;
        self.is_done = !self.in_string && self.depth == 0;
        last + 1
    }
}
