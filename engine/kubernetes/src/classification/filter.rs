//! Reduces an object to its modeled fields. Filtering the result again changes nothing.

use super::{Class, Content, FIELDS, Section, flags};
use crate::cursor::{Cursor, unquoted};
use crate::error::ReadError;
use crate::stream::RawObject;
use serde_json::Value;

/// An object without its irrelevant fields. An unknown field has `true` in place of its value.
#[derive(Default)]
pub(crate) struct Filtered {
    pub(crate) json: Vec<u8>,
    pub(crate) unknown: Vec<UnknownField>,
    /// The assumptions about the fields that were left out.
    pub(crate) assumptions: Vec<&'static str>,
    /// The fields that configure containers, such as `env`, each as a separate JSON object. They are never saved.
    pub(crate) settings: Vec<u8>,
}

/// A field that makes a verdict unknown.
pub(crate) struct UnknownField {
    /// The field's path, such as `spec.containers.resources.claims`.
    pub(crate) path: String,
    /// Why the field makes the verdict unknown, or `None` if the table has no message for the field.
    message: Option<&'static str>,
}

impl UnknownField {
    /// Describes why this field of an object of this kind makes the verdict unknown for the pods that depend on it.
    pub(crate) fn rule(&self, kind: &str) -> String {
        let unlisted = || format!("its {kind} has the unknown field `{}`", self.path);
        self.message.map_or_else(unlisted, str::to_owned)
    }
}

/// Filters an object, using the table's section for `type_name`.
pub(crate) fn filter(raw: &RawObject<'_>, type_name: &str) -> Result<Filtered, ReadError> {
    let section = FIELDS.section(type_name);
    let section = section.expect("the table has every modeled kind");
    let (api_version, kind) = (Value::from(raw.api_version), Value::from(raw.kind));
    let mut filter = Filter {
        cursor: Cursor::new(raw.json),
        path: Vec::new(),
        out: Filtered::default(),
    };
    let header = format!(r#"{{"apiVersion":{api_version},"kind":{kind}"#);
    filter.out.json.reserve(raw.json.len());
    filter.out.json.extend(header.bytes());
    match filter.copy_fields(section) {
        Some(()) => Ok(filter.out),
        None => Err(ReadError::malformed(raw.line, raw.json)),
    }
}

/// An empty value counts as absent, because Helm charts render empty values for the fields that they do not use.
fn is_empty(value: &[u8]) -> bool {
    matches!(value, b"[]" | b"{}" | b"\"\"")
}

struct Filter<'a> {
    cursor: Cursor<'a>,
    /// The keys that lead to the cursor.
    path: Vec<&'a [u8]>,
    out: Filtered,
}

impl<'a> Filter<'a> {
    /// Copies an object whose opening brace has already been written.
    fn copy_fields(&mut self, section: &Section) -> Option<()> {
        let mut has_more = self.cursor.open(b'{', b'}')?;
        while has_more {
            let key = self.cursor.key()?;
            self.path.push(key);
            self.copy_field(key, section)?;
            self.path.pop();
            has_more = self.cursor.has_more(b'}')?;
        }
        self.out.json.push(b'}');
        Some(())
    }

    fn copy_field(&mut self, key: &'a [u8], section: &Section) -> Option<()> {
        let name = unquoted(key)?;
        let is_in_header = self.path.len() == 1 && matches!(&*name, b"apiVersion" | b"kind");
        if self.cursor.peek()? == b'n' {
            return (self.cursor.value()? == b"null").then_some(());
        }
        match section.entry(&name).map(|it| (it.class, it.content)) {
            _ if is_in_header => self.cursor.value().map(drop),
            Some((Class::Irrelevant(_), _)) => self.cursor.value().map(drop),
            Some((Class::Assumed(sentence), _)) => {
                if !is_empty(self.cursor.value()?) && !self.out.assumptions.contains(&sentence) {
                    self.out.assumptions.push(sentence);
                }
                Some(())
            }
            Some((Class::Modeled, content)) => self.copy_modeled(key, content),
            Some((Class::Unknown(message), _)) => self.mark_unknown(key, Some(message)),
            Some((Class::Custom, _)) | None => self.mark_unknown(key, None),
        }
    }

    fn copy_modeled(&mut self, key: &[u8], content: Content) -> Option<()> {
        match content {
            Content::Whole => {
                let value = self.cursor.value()?;
                self.write(key, value);
            }
            Content::Settings => {
                self.take_setting(key)?;
            }
            Content::Flags => {
                let flags = flags::modeled(self.take_setting(key)?);
                if !flags.is_empty() {
                    self.write(key, Value::from(flags).to_string().as_bytes());
                }
            }
            Content::Fields(at) if self.cursor.peek()? == b'[' => {
                self.write(key, b"[");
                let mut has_more = self.cursor.open(b'[', b']')?;
                while has_more {
                    self.copy_object(&FIELDS.0[at])?;
                    has_more = self.cursor.has_more(b']')?;
                    self.out.json.extend(has_more.then_some(b','));
                }
                self.out.json.push(b']');
            }
            Content::Fields(at) => {
                self.write(key, b"");
                self.copy_object(&FIELDS.0[at])?;
            }
        }
        Some(())
    }

    /// Filters a nested object. Copies any other value unchanged, so that the decoder reports the error.
    fn copy_object(&mut self, section: &Section) -> Option<()> {
        if self.cursor.peek()? != b'{' {
            self.out.json.extend_from_slice(self.cursor.value()?);
            return Some(());
        }
        self.out.json.push(b'{');
        self.copy_fields(section)
    }

    /// Reads the next value, appends it to `settings` together with its key, and returns it.
    fn take_setting(&mut self, key: &[u8]) -> Option<&'a [u8]> {
        let value = self.cursor.value()?;
        for part in [b"{", key, b":", value, b"},"] {
            self.out.settings.extend_from_slice(part);
        }
        Some(value)
    }

    fn mark_unknown(&mut self, key: &[u8], message: Option<&'static str>) -> Option<()> {
        if !is_empty(self.cursor.value()?) {
            self.write(key, b"true");
            let path = String::from_utf8_lossy(&self.path.join(&b'.')).replace('"', "");
            if self.out.unknown.iter().all(|it| it.path != path) {
                self.out.unknown.push(UnknownField { path, message });
            }
        }
        Some(())
    }

    fn write(&mut self, key: &[u8], value: &[u8]) {
        let json = &mut self.out.json;
        if json.last() != Some(&b'{') {
            json.push(b',');
        }
        json.extend_from_slice(key);
        json.push(b':');
        json.extend_from_slice(value);
    }
}
