//! A serde deserializer over the tree, whose errors have a position.

use super::{YamlEntry, YamlNode, YamlScalar, YamlValue, quote, yaml_error};
use crate::diagnostic::{Diagnostic, TextSpan, nearest};
use crate::text::plain;
use serde::de::value::StrDeserializer;
use serde::de::{
    self, DeserializeOwned, DeserializeSeed, EnumAccess, IntoDeserializer, MapAccess, SeqAccess,
    VariantAccess, Visitor,
};
use serde::forward_to_deserialize_any;
use std::fmt;

/// Decodes a node.
///
/// # Errors
/// The first error that the type reports, at the innermost node that it concerns.
pub fn decode<T: DeserializeOwned>(node: &YamlNode) -> Result<T, Box<Diagnostic>> {
    T::deserialize(NodeDecoder(node)).map_err(|error| {
        let span = error.span.unwrap_or_else(|| node.head());
        let fix = error
            .fix
            .as_deref()
            .unwrap_or("change the value as the message says");
        Box::new(yaml_error("value", span, plain(&error.message), fix))
    })
}

#[derive(Debug)]
struct DecodeError {
    message: String,
    fix: Option<String>,
    span: Option<TextSpan>,
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for DecodeError {}

impl de::Error for DecodeError {
    fn custom<M: fmt::Display>(message: M) -> Self {
        Self {
            message: message.to_string(),
            fix: None,
            span: None,
        }
    }

    /// An unknown variant is by far the most frequent error that schema validation misses, because schemars does not
    /// describe the keys of maps.
    fn unknown_variant(variant: &str, expected: &'static [&'static str]) -> Self {
        let list: Vec<String> = expected.iter().map(|word| format!("`{word}`")).collect();
        let list = list.join(", ");
        let near = nearest(variant, expected.iter().copied());
        Self {
            message: format!("{} is none of {list}", quote(variant)),
            fix: Some(near.map_or(format!("write one of {list}"), |n| format!("write `{n}`"))),
            span: None,
        }
    }
}

/// Gives an error this span, unless it already has the span of an inner node.
fn locate<T>(span: TextSpan, result: Result<T, DecodeError>) -> Result<T, DecodeError> {
    result.map_err(|error| DecodeError {
        span: error.span.or(Some(span)),
        ..error
    })
}

#[derive(Clone, Copy)]
struct NodeDecoder<'n>(&'n YamlNode);

impl<'de> de::Deserializer<'de> for NodeDecoder<'_> {
    type Error = DecodeError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        let result = match &self.0.value {
            YamlValue::Scalar { text, style } => match YamlScalar::of(text, *style) {
                YamlScalar::Null => visitor.visit_unit(),
                YamlScalar::Bool(value) => visitor.visit_bool(value),
                YamlScalar::Integer(value) => match (u64::try_from(value), i64::try_from(value)) {
                    (Ok(value), _) => visitor.visit_u64(value),
                    (Err(_), Ok(value)) => visitor.visit_i64(value),
                    (Err(_), Err(_)) => visitor.visit_i128(value),
                },
                YamlScalar::Float(value) => visitor.visit_f64(value),
                YamlScalar::Text(value) => visitor.visit_str(value),
            },
            YamlValue::Sequence(items) => visitor.visit_seq(SequenceItems(items)),
            YamlValue::Mapping(entries) => visitor.visit_map(MappingFields {
                entries,
                current: None,
            }),
        };
        locate(self.0.head(), result)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        if self.0.scalar() == Some(YamlScalar::Null) {
            visitor.visit_none()
        } else {
            visitor.visit_some(self)
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, DecodeError> {
        locate(self.0.head(), visitor.visit_newtype_struct(self))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, DecodeError> {
        let result = match &self.0.value {
            YamlValue::Scalar { text, .. } => visitor.visit_enum(NamedVariant {
                name: text,
                value: None,
            }),
            YamlValue::Mapping(entries) if entries.len() == 1 => visitor.visit_enum(NamedVariant {
                name: &entries[0].key,
                value: Some(&entries[0].value),
            }),
            YamlValue::Mapping(_) | YamlValue::Sequence(_) => Err(de::Error::custom(
                "exactly one of the possible fields is expected here",
            )),
        };
        locate(self.0.head(), result)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit
        unit_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}

struct SequenceItems<'n>(&'n [YamlNode]);

impl<'de> SeqAccess<'de> for SequenceItems<'_> {
    type Error = DecodeError;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, DecodeError> {
        let Some((first, rest)) = self.0.split_first() else {
            return Ok(None);
        };
        self.0 = rest;
        locate(first.head(), seed.deserialize(NodeDecoder(first))).map(Some)
    }
}

struct MappingFields<'n> {
    entries: &'n [YamlEntry],
    current: Option<&'n YamlEntry>,
}

impl<'de> MapAccess<'de> for MappingFields<'_> {
    type Error = DecodeError;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, DecodeError> {
        let Some((first, rest)) = self.entries.split_first() else {
            return Ok(None);
        };
        (self.entries, self.current) = (rest, Some(first));
        let key: StrDeserializer<'_, DecodeError> = first.key.as_str().into_deserializer();
        locate(first.key_span, seed.deserialize(key)).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<S::Value, DecodeError> {
        let entry = self
            .current
            .take()
            .expect("serde asks for a value after its key");
        locate(entry.head(), seed.deserialize(NodeDecoder(&entry.value)))
    }
}

struct NamedVariant<'n> {
    name: &'n str,
    value: Option<&'n YamlNode>,
}

impl<'de, 'n> EnumAccess<'de> for NamedVariant<'n> {
    type Error = DecodeError;
    type Variant = VariantContent<'n>;

    fn variant_seed<S: DeserializeSeed<'de>>(
        self,
        seed: S,
    ) -> Result<(S::Value, VariantContent<'n>), DecodeError> {
        let name: StrDeserializer<'_, DecodeError> = self.name.into_deserializer();
        Ok((seed.deserialize(name)?, VariantContent(self.value)))
    }
}

struct VariantContent<'n>(Option<&'n YamlNode>);

impl<'n> VariantContent<'n> {
    fn node(&self) -> Result<NodeDecoder<'n>, DecodeError> {
        let missing = || de::Error::custom("a value is expected after this name");
        self.0.map(NodeDecoder).ok_or_else(missing)
    }
}

impl<'de> VariantAccess<'de> for VariantContent<'_> {
    type Error = DecodeError;

    fn unit_variant(self) -> Result<(), DecodeError> {
        match self.0 {
            None => Ok(()),
            Some(node) if node.scalar() == Some(YamlScalar::Null) => Ok(()),
            Some(_) => Err(de::Error::custom("no value is expected after this name")),
        }
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(
        self,
        seed: T,
    ) -> Result<T::Value, DecodeError> {
        seed.deserialize(self.node()?)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, DecodeError> {
        de::Deserializer::deserialize_any(self.node()?, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, DecodeError> {
        de::Deserializer::deserialize_any(self.node()?, visitor)
    }
}
