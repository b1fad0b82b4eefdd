//! Splits JSON or YAML into single objects, and holds only one of them in memory.
//!
//! Knows lists and documents, but no other kind of object.

mod json;
mod text;
mod yaml;

use crate::error::{ReadError, message};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::io::Read;
use text::Utf8Text;

/// The largest object, in bytes. etcd stores none above 1.5 MB.
const OBJECT_BYTES: usize = 32 << 20;

/// The most lists inside of each other.
const LIST_DEPTH: usize = 4;

/// One object of the input.
pub(crate) struct RawObject<'a> {
    pub(crate) api_version: &'a str,
    pub(crate) kind: &'a str,
    /// Where it begins.
    pub(crate) line: usize,
    pub(crate) json: &'a [u8],
}

impl<'a> RawObject<'a> {
    /// An object that stands in no input.
    pub(crate) fn alone(kind: &'a str, json: &'a [u8]) -> Self {
        Self {
            api_version: "v1",
            kind,
            line: 1,
            json,
        }
    }

    /// The fields that a type asks for.
    pub(crate) fn parse<T: DeserializeOwned>(&self) -> Result<T, ReadError> {
        // To Kubernetes a field that is null is missing. Few objects have one that is asked for.
        serde_json::from_slice(self.json).or_else(|_| {
            let whole = serde_json::from_slice(self.json);
            let mut whole = whole.map_err(|error| ReadError::syntax(self.line, message(&error)))?;
            remove_nulls(&mut whole);
            serde_json::from_slice(whole.to_string().as_bytes()).map_err(|error| {
                let name = whole["metadata"]["name"].as_str();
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

/// What a format finds.
enum Piece<'a> {
    /// The `items` of a list begin. It has the fields of the list that stand before them.
    List(&'a [u8]),
    /// An item of that list, with its line.
    Item(usize, &'a [u8]),
    /// A whole document without `items`, with its line.
    Document(usize, &'a [u8]),
}

type PieceSink<'a> = &'a mut dyn FnMut(Piece<'_>) -> Result<(), ReadError>;

/// Takes the objects of an input.
pub(crate) type ObjectSink<'a> = &'a mut dyn FnMut(&RawObject<'_>) -> Result<(), ReadError>;

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct TypeMeta {
    api_version: String,
    kind: String,
}

impl TypeMeta {
    fn of(line: usize, json: &[u8]) -> Result<Self, ReadError> {
        // The message of serde would quote the value, which may be a part of a Secret.
        if !json.starts_with(b"{") {
            return Err(ReadError::syntax(line, "this is not a Kubernetes object"));
        }
        serde_json::from_slice(json).map_err(|error| ReadError::syntax(line, message(&error)))
    }
}

/// Passes each object to `sink`, in the order of the input.
pub(crate) fn each_object(input: &mut dyn Read, sink: ObjectSink<'_>) -> Result<(), ReadError> {
    objects_within(input, None, sink)
}

/// Whether the input begins with a list that has fields, even if it ends before the first item does.
pub(crate) fn begins_with_list(mut input: &[u8]) -> bool {
    let mut is_list = false;
    let _ = each_piece(&mut input, &mut |piece| {
        is_list = matches!(piece, Piece::List(fields) if fields != b"{}");
        Err(ReadError::Input(String::new()))
    });
    is_list
}

fn each_piece(input: &mut dyn Read, sink: PieceSink<'_>) -> Result<(), ReadError> {
    let mut text = Utf8Text::new(input)?;
    match json::begins(text.chunk()?) {
        true => json::split(&mut text, sink),
        false => yaml::split(&mut text, sink),
    }
}

/// `outer` has the line and the depth of the list that is the input, if it is an item itself.
fn objects_within(
    input: &mut dyn Read,
    outer: Option<(usize, usize)>,
    sink: ObjectSink<'_>,
) -> Result<(), ReadError> {
    let mut list = TypeMeta::default();
    each_piece(input, &mut |piece| {
        let (line, mut json, is_item) = match piece {
            Piece::List(fields) => {
                list = serde_json::from_slice(fields).unwrap_or_default();
                return Ok(());
            }
            Piece::Item(line, json) => (line, json, true),
            Piece::Document(line, json) => (line, json, false),
        };
        let (line, depth) = outer.unwrap_or((line, 0));
        let own = TypeMeta::of(line, json)?;
        // An API server names the kind only once for a list: `PodList`.
        let (api_version, kind) = match (own.kind.as_str(), list.kind.strip_suffix("List")) {
            ("", Some(kind)) if is_item => (&*list.api_version, kind),
            (kind, _) => (&*own.api_version, kind),
        };
        match kind {
            "" => Err(ReadError::syntax(line, "this object has no `kind`")),
            _ if api_version.is_empty() => {
                Err(ReadError::syntax(line, "this object has no `apiVersion`"))
            }
            "List" if depth == LIST_DEPTH => Err(ReadError::syntax(line, "too many nested lists")),
            "List" if is_item => objects_within(&mut json, Some((line, depth + 1)), sink),
            _ => sink(&RawObject {
                api_version,
                kind,
                line,
                json,
            }),
        }
    })
}

fn too_large(line: usize) -> ReadError {
    let what = format!("an object is larger than {} MiB", OBJECT_BYTES >> 20);
    ReadError::syntax(line, what)
}

#[cfg(test)]
mod tests;
