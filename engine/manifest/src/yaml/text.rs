//! Converts bytes to text that can be parsed, and the parser's markers to positions in that text.

use super::{MAX_BYTES, MAX_NODES, yaml_error};
use crate::diagnostic::{Diagnostic, TextSpan};
use saphyr_parser::Marker;

/// The maximum number of control characters that are reported individually.
const MAX_REPORTED: usize = 10;

/// Text that is UTF-8, small enough, and free of characters that YAML does not allow.
pub(super) struct InputText<'t> {
    /// The text without a byte order mark.
    pub(super) text: &'t str,
    /// The length of the byte order mark that precedes `text` in the input, or 0.
    bom_len: usize,
    /// The byte offset of every 64th character. Empty if each character is one byte.
    checkpoints: Vec<usize>,
}

const CHECKPOINT_DISTANCE: usize = 64;

impl<'t> InputText<'t> {
    /// Validates the bytes of a file.
    pub(super) fn new(bytes: &'t [u8]) -> Result<Self, Vec<Diagnostic>> {
        let start = TextSpan {
            line: 1,
            column: 1,
            start: 0,
            end: 0,
        };
        if bytes.len() > MAX_BYTES {
            let message = format!("the input is larger than {} MiB", MAX_BYTES >> 20);
            let fix = "give a manifest or a scenario; either is a few kilobytes";
            return Err(vec![yaml_error("yaml-too-large", start, message, fix)]);
        }
        if matches!(
            bytes,
            [0xFF, 0xFE, ..] | [0xFE, 0xFF, ..] | [0, _, ..] | [_, 0, ..]
        ) {
            let fix = "save the file as UTF-8";
            let message = "the text is UTF-16, and damaged or without a byte order mark";
            return Err(vec![yaml_error("yaml-not-utf8", start, message, fix)]);
        }
        let bom_len = if bytes.starts_with(&[0xEF, 0xBB, 0xBF]) {
            3
        } else {
            0
        };
        let text = match std::str::from_utf8(&bytes[bom_len..]) {
            Ok(text) => text,
            Err(error) => return Err(vec![not_utf8(bytes, bom_len + error.valid_up_to())]),
        };
        let forbidden = forbidden(text, bom_len);
        if !forbidden.is_empty() {
            return Err(forbidden);
        }
        // The scanner looks ahead to the end of a flow collection, so its size is limited first.
        let flow_marks = text
            .bytes()
            .filter(|b| matches!(b, b',' | b'[' | b'{'))
            .count();
        if flow_marks > MAX_NODES {
            let message = format!("the text has more than {MAX_NODES} elements");
            let fix = "split the input; a manifest of ten thousand nodes needs fewer";
            return Err(vec![yaml_error("yaml-too-many-nodes", start, message, fix)]);
        }
        let checkpoints = if text.is_ascii() {
            Vec::new()
        } else {
            text.char_indices()
                .step_by(CHECKPOINT_DISTANCE)
                .map(|(at, _)| at)
                .collect()
        };
        Ok(Self {
            text,
            bom_len,
            checkpoints,
        })
    }

    /// The byte offset in `text` of the character with this index.
    fn byte_offset(&self, index: usize) -> usize {
        if self.checkpoints.is_empty() {
            return index.min(self.text.len());
        }
        let Some(&base) = self.checkpoints.get(index / CHECKPOINT_DISTANCE) else {
            return self.text.len();
        };
        let within = self.text[base..]
            .char_indices()
            .nth(index % CHECKPOINT_DISTANCE);
        within.map_or(self.text.len(), |(at, _)| base + at)
    }

    /// The span between two of the parser's markers.
    pub(super) fn span(&self, start: &Marker, end: &Marker) -> TextSpan {
        let from = self.byte_offset(start.index());
        let to = self.byte_offset(end.index()).max(from);
        let (line, column) = if from == self.text.len() {
            // The parser counts one line too many if the last line has no newline.
            position_after(self.text)
        } else {
            (start.line().max(1), start.col() + 1)
        };
        TextSpan {
            line,
            column,
            start: self.bom_len + from,
            end: self.bom_len + to,
        }
    }

    /// Returns the text with ASCII spaces in place of Unicode spaces, which YAML treats as content, and of tabs after
    /// the indentation. Returns `None` if the text has neither. No character changes its index.
    pub(super) fn with_ascii_spaces(&self) -> Option<String> {
        let mut is_in_indent = true;
        let normalize = |c: char| {
            let is_space = is_unicode_space(c);
            is_in_indent =
                matches!(c, '\n' | '\r') || (is_in_indent && (is_space || matches!(c, ' ' | '\t')));
            if is_space || (c == '\t' && !is_in_indent) {
                ' '
            } else {
                c
            }
        };
        let spaced: String = self.text.chars().map(normalize).collect();
        (spaced != self.text).then_some(spaced)
    }

    /// The trimmed line with this number, and its span.
    pub(super) fn line(&self, number: usize) -> Option<(&'t str, TextSpan)> {
        let before = self.text.split_inclusive('\n').take(number.checked_sub(1)?);
        let from: usize = before.map(str::len).sum();
        let whole = self.text[from..].lines().next()?;
        let line = whole.trim_start();
        let indent = &whole[..whole.len() - line.len()];
        let line = line.trim_end();
        let start = self.bom_len + from + indent.len();
        let span = TextSpan {
            line: number,
            column: indent.chars().count() + 1,
            start,
            end: start + line.len(),
        };
        Some((line, span))
    }

    /// The text from the start of `span` on.
    pub(super) fn rest(&self, span: TextSpan) -> &'t str {
        &self.text[self.offset(span)..]
    }

    /// Whether only indentation precedes `span` on its line.
    pub(super) fn starts_line(&self, span: TextSpan) -> bool {
        let before = self.text[..self.offset(span)].trim_end_matches([' ', '\t']);
        before.is_empty() || before.ends_with(['\n', '\r'])
    }

    /// The offset in `text` at which `span` starts.
    fn offset(&self, span: TextSpan) -> usize {
        span.start.saturating_sub(self.bom_len).min(self.text.len())
    }

    /// Whether the line of `span` is indented by a tab.
    pub(super) fn indented_by_tab(&self, span: TextSpan) -> bool {
        let at = self.offset(span);
        let bytes = self.text.as_bytes();
        let from = bytes[..at]
            .iter()
            .rposition(|b| *b == b'\n')
            .map_or(0, |n| n + 1);
        let line = bytes[from..].split(|b| *b == b'\n').next().unwrap_or(&[]);
        let mut indent = line.iter().take_while(|b| matches!(b, b' ' | b'\t' | b'-'));
        indent.any(|b| *b == b'\t')
    }
}

/// Non-ASCII spaces, such as the no-break spaces of web pages and the wide spaces of Asian keyboards.
pub(super) fn is_unicode_space(c: char) -> bool {
    c.is_whitespace() && !c.is_ascii() && !matches!(c, '\u{85}' | '\u{2028}' | '\u{2029}')
}

/// The line and column of the position that follows `before`.
fn position_after(before: &str) -> (usize, usize) {
    let last = before.rsplit('\n').next().unwrap_or_default();
    (before.matches('\n').count() + 1, last.chars().count() + 1)
}

fn not_utf8(bytes: &[u8], at: usize) -> Diagnostic {
    let before = String::from_utf8_lossy(&bytes[..at]);
    let (line, column) = position_after(&before);
    let span = TextSpan {
        line,
        column,
        start: at,
        end: at + 1,
    };
    let message = format!("the byte 0x{:02X} is not UTF-8", bytes[at]);
    yaml_error("yaml-not-utf8", span, message, "save the file as UTF-8")
}

/// Reports control characters outside YAML's printable set (section 5.1), and byte order marks within the text.
fn forbidden(text: &str, bom_len: usize) -> Vec<Diagnostic> {
    let allowed = |c: char| !c.is_control() || matches!(c, '\t' | '\n' | '\r' | '\u{85}');
    if text.chars().all(|c| allowed(c) && c != '\u{FEFF}') {
        return Vec::new();
    }
    let mut out = Vec::new();
    let (mut line, mut column) = (1, 0);
    for (at, c) in text.char_indices() {
        column += 1;
        if !allowed(c) || c == '\u{FEFF}' {
            let span = TextSpan {
                line,
                column,
                start: bom_len + at,
                end: bom_len + at + c.len_utf8(),
            };
            let message = format!(
                "the character U+{:04X} is not allowed in YAML",
                u32::from(c)
            );
            let fix = "remove it, or write it as an escape in double quotes";
            out.push(yaml_error("yaml-character", span, message, fix));
        }
        if c == '\n' {
            (line, column) = (line + 1, 0);
        }
        if out.len() == MAX_REPORTED {
            break;
        }
    }
    out
}
