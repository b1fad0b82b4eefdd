//! Converts YAML documents, and the items of their lists, to JSON one at a time.

use super::text::Utf8Text;
use super::{MAX_OBJECT_BYTES, Piece, PieceSink, too_large};
use crate::error::ReadError;
use quorate_manifest::yaml::{MAX_DEPTH, YamlScalar, YamlStyle};
use saphyr_parser::{Event, Parser, ScalarStyle, ScanError, Span};
use serde_json::{Map, Value};
use std::cell::Cell;
use std::collections::BTreeMap;

/// The overhead that each value adds to an object's size, besides its text.
const VALUE_BYTES: usize = 32;

/// Text copied from a web page often has this character in place of a space.
const NO_BREAK_SPACE: char = '\u{a0}';

pub(super) fn split(text: &mut Utf8Text<'_>, sink: PieceSink<'_>) -> Result<(), ReadError> {
    let (mut read_error, is_at_eof) = (None, Cell::new(false));
    let (mut next_line, mut nbsp_lines) = (1, Vec::new());
    let chunks = std::iter::from_fn(|| {
        let chunk = text.chunk().map_err(|error| read_error = Some(error));
        let chunk = chunk.unwrap_or_default();
        if chunk.contains(NO_BREAK_SPACE) {
            let lines = (next_line..).zip(chunk.split('\n'));
            nbsp_lines.extend(lines.filter(|it| has_bad_space(it.1)).map(|it| it.0));
        }
        next_line += chunk.matches('\n').count();
        // troubleshoot.sh redacts values with a text that YAML takes for an alias.
        let characters: Vec<char> = chunk.replace(" ***HIDDEN***", " HIDDEN").chars().collect();
        let chunk_len = chunk.len();
        text.consume(chunk_len);
        is_at_eof.set(characters.is_empty());
        (!characters.is_empty()).then_some(characters)
    });
    let mut yaml = YamlEvents {
        events: &mut Parser::new_from_iter(chunks.flatten()),
        is_at_eof: &is_at_eof,
        line: 1,
        anchors: BTreeMap::new(),
        size: 0,
    };
    let result = yaml.documents(sink);
    let result = result.map_err(|error| blame_no_break_space(error, &nbsp_lines));
    read_error.map_or(result, Err)
}

/// Whether a line has a no-break space where YAML needs a space.
fn has_bad_space(line: &str) -> bool {
    let before = line.split_once(NO_BREAK_SPACE).map(|it| it.0.trim());
    before.is_some_and(|it| it.is_empty() || it == "-" || it.ends_with(':'))
}

/// Attributes the error to a no-break space if one of `nbsp_lines` is the error's line or the line before it.
fn blame_no_break_space(error: ReadError, nbsp_lines: &[usize]) -> ReadError {
    let (ReadError::Syntax { line, .. } | ReadError::CutOff { line }) = error else {
        return error;
    };
    let what = "this line has a no-break space, which YAML does not treat as whitespace; replace it by an ordinary one";
    let culprit = nbsp_lines
        .iter()
        .find(|it| (**it..=**it + 1).contains(&line));
    culprit.map_or(error, |it| ReadError::syntax(*it, what))
}

struct YamlEvents<'p, 'a> {
    events: &'p mut dyn Iterator<Item = Result<(Event<'a>, Span), ScanError>>,
    /// Whether the parser has tried to read past the end of the input.
    is_at_eof: &'p Cell<bool>,
    /// The line of the last event.
    line: usize,
    /// The anchored values with their sizes.
    anchors: BTreeMap<usize, (Value, usize)>,
    /// The size of the current object so far, with aliases expanded.
    size: usize,
}

impl<'a> YamlEvents<'_, 'a> {
    fn documents(&mut self, sink: PieceSink<'_>) -> Result<(), ReadError> {
        loop {
            self.size = 0;
            match self.next()? {
                Event::StreamEnd => return Ok(()),
                Event::StreamStart | Event::DocumentStart(_) => {}
                Event::DocumentEnd => self.anchors.clear(),
                Event::MappingStart(..) => self.document(sink)?,
                Event::SequenceStart(..) => {
                    sink(Piece::List(b"{}"))?;
                    self.items(sink)?;
                    sink(Piece::ListEnd(b"{}"))?;
                }
                first => match self.value(first, 0)? {
                    // Skip empty documents. Helm prints one, with only comments, for a template without output.
                    Value::Null => {}
                    other => sink(Piece::Document(self.line, &to_json(&other)))?,
                },
            }
        }
    }

    fn document(&mut self, sink: PieceSink<'_>) -> Result<(), ReadError> {
        let line = self.line;
        let (mut fields, mut is_list) = (Map::new(), false);
        while let Some(key) = self.key()? {
            match self.next()? {
                Event::SequenceStart(..) if key == "items" => {
                    is_list = true;
                    sink(Piece::List(&to_json(&fields)))?;
                    self.items(sink)?;
                }
                first => insert_field(&mut fields, key, self.value(first, 1)?),
            }
        }
        // kubectl prints `kind` after `apiVersion` and `items`. So if the input ends with an `apiVersion` but no
        // `kind`, it was truncated.
        match (is_list, fields.contains_key("kind")) {
            (true, true) => sink(Piece::ListEnd(&to_json(&fields))),
            (_, false) if self.is_at_eof.get() && fields.contains_key("apiVersion") => {
                Err(ReadError::CutOff { line: self.line })
            }
            (true, false) => Err(ReadError::syntax(line, "this list has no `kind`")),
            (false, _) => sink(Piece::Document(line, &to_json(&fields))),
        }
    }

    fn items(&mut self, sink: PieceSink<'_>) -> Result<(), ReadError> {
        loop {
            self.size = 0;
            let first = self.next()?;
            if first == Event::SequenceEnd {
                return Ok(());
            }
            let line = self.line;
            let item = self.value(first, 2)?;
            sink(Piece::Item(line, &to_json(&item)))
                .map_err(|error| self.blame_truncation(error))?;
        }
    }

    fn value(&mut self, first: Event<'a>, depth: usize) -> Result<Value, ReadError> {
        if depth > MAX_DEPTH * 2 {
            return Err(ReadError::syntax(self.line, "it is nested too deeply"));
        }
        let start_size = self.size;
        self.grow(VALUE_BYTES)?;
        let (value, anchor) = match first {
            Event::Scalar(text, style, anchor, tag) => {
                self.grow(text.len())?;
                let is_text = tag.is_some_and(|tag| tag.suffix == "str");
                (
                    scalar(&text, is_text || style != ScalarStyle::Plain),
                    anchor,
                )
            }
            Event::SequenceStart(anchor, _) => {
                let mut items = Vec::new();
                loop {
                    match self.next()? {
                        Event::SequenceEnd => break (Value::Array(items), anchor),
                        first => items.push(self.value(first, depth + 1)?),
                    }
                }
            }
            Event::MappingStart(anchor, _) => {
                let mut fields = Map::new();
                while let Some(key) = self.key()? {
                    let first = self.next()?;
                    insert_field(&mut fields, key, self.value(first, depth + 1)?);
                }
                (Value::Object(fields), anchor)
            }
            Event::Alias(anchor) => {
                let Some((value, size)) = self.anchors.get(&anchor).cloned() else {
                    return Err(ReadError::syntax(self.line, "an alias contains itself"));
                };
                self.grow(size)?;
                (value, 0)
            }
            _ => return Err(ReadError::CutOff { line: self.line }),
        };
        if anchor != 0 {
            let size = self.size - start_size;
            self.anchors.insert(anchor, (value.clone(), size));
        }
        Ok(value)
    }

    /// The next key of a mapping, or `None` at its end.
    fn key(&mut self) -> Result<Option<String>, ReadError> {
        match self.next()? {
            Event::MappingEnd => Ok(None),
            Event::Scalar(key, ..) => self.grow(key.len()).map(|()| Some(key.into_owned())),
            _ => Err(ReadError::syntax(
                self.line,
                "a key is not a string; if this is a Helm template, give the output of `helm \
                 template`",
            )),
        }
    }

    fn next(&mut self) -> Result<Event<'a>, ReadError> {
        match self.events.next() {
            Some(Ok((event, span))) => {
                self.line = span.start.line();
                Ok(event)
            }
            Some(Err(error)) => {
                self.line = error.marker().line();
                let what = format!("this is not YAML: {}", error.info());
                Err(self.blame_truncation(ReadError::syntax(self.line, what)))
            }
            None => Ok(Event::StreamEnd),
        }
    }

    /// Attributes an error at the very end of the input to truncation.
    fn blame_truncation(&self, error: ReadError) -> ReadError {
        if self.is_at_eof.get() {
            ReadError::CutOff { line: self.line }
        } else {
            error
        }
    }

    fn grow(&mut self, bytes: usize) -> Result<(), ReadError> {
        self.size += bytes;
        if self.size > MAX_OBJECT_BYTES {
            Err(too_large(self.line))
        } else {
            Ok(())
        }
    }
}

/// Adds a field, or the fields of a merge key. Kubernetes treats a null field as missing.
fn insert_field(fields: &mut Map<String, Value>, key: String, value: Value) {
    match value {
        Value::Null => {}
        Value::Object(merged) if key == "<<" => {
            for (key, value) in merged {
                fields.entry(key).or_insert(value);
            }
        }
        Value::Array(mappings) if key == "<<" => {
            for merged in mappings {
                insert_field(fields, key.clone(), merged);
            }
        }
        value => drop(fields.insert(key, value)),
    }
}

fn scalar(text: &str, is_text: bool) -> Value {
    let style = if is_text {
        YamlStyle::Quoted
    } else {
        YamlStyle::Plain
    };
    // Kubernetes reads YAML 1.1, in which a file mode such as `0644` is octal.
    if !is_text
        && text.starts_with('0')
        && let Ok(value) = i64::from_str_radix(text, 8)
    {
        return value.into();
    }
    match YamlScalar::of(text, style) {
        YamlScalar::Null => Value::Null,
        YamlScalar::Bool(value) => value.into(),
        YamlScalar::Integer(value) => i64::try_from(value).map_or(text.into(), Value::from),
        YamlScalar::Float(value) if value.is_finite() => value.into(),
        YamlScalar::Float(_) | YamlScalar::Text(_) => text.into(),
    }
}

fn to_json(value: &impl serde::Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("keys are text")
}
