//! Splits a JSON or YAML stream into objects, keeping only one object in memory at a time.
//!
//! This module unpacks lists and documents, and does not interpret any other kind.

mod json;
mod logs;
mod text;
mod yaml;

use crate::cursor::{text_at, value_at};
use crate::error::{NO_API_VERSION, NO_KIND, NO_OBJECT, ReadError, message};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::io::Read;
use text::Utf8Text;

/// The size limit of one object. etcd stores no object larger than 1.5 MB.
const MAX_OBJECT_BYTES: usize = 32 << 20;

const MAX_LIST_DEPTH: usize = 4;

/// One object of the input.
pub(crate) struct RawObject<'a> {
    pub(crate) api_version: &'a str,
    pub(crate) kind: &'a str,
    /// The line on which the object starts.
    pub(crate) line: usize,
    pub(crate) json: &'a [u8],
}

impl<'a> RawObject<'a> {
    /// Creates an object that is not part of an input stream.
    pub(crate) fn standalone(kind: &'a str, json: &'a [u8]) -> Self {
        Self {
            api_version: "v1",
            kind,
            line: 1,
            json,
        }
    }

    pub(crate) fn with_json(&self, json: &'a [u8]) -> Self {
        Self { json, ..*self }
    }

    /// Deserializes the fields that `T` declares.
    pub(crate) fn parse<T: DeserializeOwned>(&self) -> Result<T, ReadError> {
        // Kubernetes treats a null field as missing. Nulls are rare in fields of `T`, so remove them only on failure.
        serde_json::from_slice(self.json).or_else(|_| {
            let value = serde_json::from_slice(self.json);
            let mut value = value.map_err(|error| ReadError::syntax(self.line, message(&error)))?;
            remove_nulls(&mut value);
            serde_json::from_slice(value.to_string().as_bytes()).map_err(|error| {
                let name = value["metadata"]["name"].as_str();
                ReadError::Object {
                    line: self.line,
                    object: format!("{} {}", self.kind, name.unwrap_or("without a name")),
                    what: message(&error),
                }
            })
        })
    }
}

fn remove_nulls(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        Value::Object(fields) => {
            fields.retain(|_, value| !value.is_null());
            fields.values_mut().for_each(remove_nulls);
        }
        _ => {}
    }
}

/// A piece of the input, as the JSON or YAML splitter emits it.
enum Piece<'a> {
    /// The start of a list's `items`, with the list's fields that precede them.
    List(&'a [u8]),
    /// An item of the current list, with its line.
    Item(usize, &'a [u8]),
    /// The end of the current list, with all its fields except `items`.
    ListEnd(&'a [u8]),
    /// A whole document without `items`, with its line.
    Document(usize, &'a [u8]),
}

type PieceSink<'a> = &'a mut dyn FnMut(Piece<'_>) -> Result<(), ReadError>;

/// Receives the objects of an input.
pub(crate) type ObjectSink<'a> = &'a mut dyn FnMut(&RawObject<'_>) -> Result<(), ReadError>;

/// An API version and a kind.
pub(crate) type TypeName = (&'static str, &'static str);

/// Infers the type of an object that declares no kind.
type TypeGuesser<'a> = &'a dyn Fn(&[u8]) -> Option<TypeName>;

/// Passes each object to `sink`, in the order of the input.
/// Returns whether the input has an object or a list.
pub(crate) fn each_object(
    input: &mut dyn Read,
    guess: TypeGuesser<'_>,
    sink: ObjectSink<'_>,
) -> Result<bool, ReadError> {
    Splitter {
        guess,
        sink,
        outer_lines: Vec::new(),
    }
    .split(input)
}

/// Whether the input starts with a list that has fields, even if the input is truncated within the first item.
pub(crate) fn starts_with_list(mut input: &[u8]) -> bool {
    let mut is_list = false;
    let _ = each_piece(&mut input, &mut |piece| {
        is_list = matches!(piece, Piece::List(fields) if fields != b"{}");
        Err(ReadError::Input(String::new()))
    });
    is_list
}

fn each_piece(input: &mut dyn Read, sink: PieceSink<'_>) -> Result<(), ReadError> {
    let mut text = Utf8Text::new(input)?;
    if json::is_json(text.chunk()?) {
        json::split(&mut text, sink)
    } else {
        yaml::split(&mut text, sink)
    }
}

struct TypeMeta {
    api_version: String,
    kind: String,
}

impl TypeMeta {
    fn from_json(json: &[u8]) -> Option<Self> {
        Some(Self {
            kind: text_at(json, &["kind"])?,
            api_version: text_at(json, &["apiVersion"]).unwrap_or_default(),
        })
    }

    /// The type of a list's items. An API server states the kind only on the list, as in `PodList`.
    fn from_list(list: &[u8]) -> Option<Self> {
        let list = Self::from_json(list).filter(|it| !it.api_version.is_empty())?;
        let kind = list
            .kind
            .strip_suffix("List")
            .filter(|it| !it.is_empty())?
            .to_owned();
        Some(Self { kind, ..list })
    }
}

struct Splitter<'g, 's> {
    guess: TypeGuesser<'g>,
    sink: ObjectSink<'s>,
    /// The start lines of the enclosing nested lists, outermost first.
    outer_lines: Vec<usize>,
}

impl Splitter<'_, '_> {
    fn split(&mut self, input: &mut dyn Read) -> Result<bool, ReadError> {
        let (mut item_type, mut has_content) = (None, false);
        // Items without a kind, in a list whose kind may follow them.
        let mut untyped: Vec<(usize, Vec<u8>)> = Vec::new();
        let result = each_piece(input, &mut |piece| {
            has_content = true;
            match piece {
                Piece::List(fields) => item_type = TypeMeta::from_list(fields),
                Piece::Item(line, json) => {
                    match TypeMeta::from_json(json).as_ref().or(item_type.as_ref()) {
                        None if json.starts_with(b"{") => untyped.push((line, json.to_vec())),
                        meta => self.emit_object(line, json, meta)?,
                    }
                }
                Piece::ListEnd(fields) => {
                    let meta = TypeMeta::from_list(fields);
                    for (line, json) in untyped.drain(..) {
                        self.emit_object(line, &json, meta.as_ref())?;
                    }
                }
                Piece::Document(line, json) => {
                    self.emit_object(line, json, TypeMeta::from_json(json).as_ref())?
                }
            }
            Ok(())
        });
        // As in any other list, the objects before an error are still emitted.
        let _ = untyped
            .iter()
            .try_for_each(|(line, json)| self.emit_object(*line, json, None));
        result.map(|()| has_content)
    }

    fn emit_object(
        &mut self,
        line: usize,
        mut json: &[u8],
        meta: Option<&TypeMeta>,
    ) -> Result<(), ReadError> {
        let line = self.outer_lines.first().copied().unwrap_or(line);
        // Reject other values here, because serde's error message would quote the value, which may be part of a Secret.
        if !json.starts_with(b"{") {
            return Err(ReadError::syntax(line, NO_OBJECT));
        }
        let items = || value_at(json, &["items"]);
        let meta = meta.map(|it| (it.api_version.as_str(), it.kind.as_str()));
        let missing = |what: &str| match ReadError::malformed(line, json) {
            error if error.is_other_content() => Err(ReadError::syntax(line, what)),
            error => Err(error),
        };
        let (api_version, kind) = match meta.or_else(|| (self.guess)(json)) {
            None if matches!(items(), Some(b"null")) => return Ok(()),
            None if value_at(json, &["Items"]).is_some()
                && value_at(json, &["selfLink"]).is_some() =>
            {
                let what = "this is the internal format of an old kubectl; use a newer version";
                return Err(ReadError::syntax(line, what));
            }
            None => return missing(NO_KIND),
            Some(("", _)) => return missing(NO_API_VERSION),
            Some(meta) => meta,
        };
        if !kind.ends_with("List")
            || kind != "List" && value_at(json, &["metadata", "name"]).is_some()
        {
            return (self.sink)(&RawObject {
                api_version,
                kind,
                line,
                json,
            });
        }
        match items() {
            None | Some(b"null") => Ok(()),
            Some([b'[', ..]) if self.outer_lines.len() < MAX_LIST_DEPTH => {
                self.outer_lines.push(line);
                self.split(&mut json)?;
                self.outer_lines.pop();
                Ok(())
            }
            Some([b'[', ..]) => Err(ReadError::syntax(line, "too many nested lists")),
            Some(_) => Err(ReadError::syntax(line, "`items` is not a list")),
        }
    }
}

fn too_large(line: usize) -> ReadError {
    let what = format!("an object is larger than {} MiB", MAX_OBJECT_BYTES >> 20);
    ReadError::syntax(line, what)
}

#[cfg(test)]
mod tests;
