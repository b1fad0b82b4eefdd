//! Reads answers into types. A field that is missing is an error that names it, never an empty value.
//!
//! A type has the fields on which Quorate decides. It gives a default only to those that the vendor leaves out when
//! they are empty.

use quorate_model::call::{ApiError, ErrorClass, ErrorOrigin};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use std::fmt::Display;
use std::str::FromStr;

/// A field of an answer is missing or has another type. It names the field.
#[derive(Debug, thiserror::Error)]
pub enum FieldError {
    /// The field with this name is missing.
    #[error("missing field `{0}`")]
    Missing(String),
    /// The answer does not fit a type, at some path.
    #[error(transparent)]
    Mismatch(#[from] serde_path_to_error::Error<serde_json::Error>),
    /// One of these, in a part of an answer.
    #[error("{subject}: {error}")]
    Within {
        /// The field, object or request that it is about.
        subject: String,
        /// What is wrong there.
        error: Box<FieldError>,
    },
}

impl FieldError {
    /// For a field that only some objects of a type need.
    #[must_use]
    pub fn missing(field: &str) -> Self {
        Self::Missing(field.to_owned())
    }

    /// The same, with the object or request that it is about.
    #[must_use]
    pub fn of(self, subject: &str) -> Self {
        Self::Within {
            subject: subject.to_owned(),
            error: Box::new(self),
        }
    }

    /// For the answer to a change, which may have been made.
    #[must_use]
    pub fn after_change(self) -> ApiError {
        ApiError {
            class: ErrorClass::Unknown,
            ..self.into()
        }
    }
}

impl From<FieldError> for ApiError {
    fn from(error: FieldError) -> Self {
        Self {
            origin: ErrorOrigin::UnreadableResponse,
            ..Self::new(ErrorClass::Invalid, format!("unreadable response: {error}"))
        }
    }
}

/// Reads an answer, or a part of it, into a type.
///
/// # Errors
/// A field that the type requires is missing, or has another type.
pub fn typed<'a, T: Deserialize<'a>>(response: &'a Value) -> Result<T, FieldError> {
    Ok(serde_path_to_error::deserialize(response)?)
}

/// The same for a field of an answer, such as `server` or `result`.
///
/// # Errors
/// That field is missing, or one in it.
pub fn typed_field<'a, T: Deserialize<'a>>(
    response: &'a Value,
    field: &str,
) -> Result<T, FieldError> {
    let part = response
        .get(field)
        .ok_or_else(|| FieldError::missing(field))?;
    typed(part).map_err(|error| error.of(field))
}

/// Any object of which only the name counts.
#[derive(Debug, Clone, Deserialize)]
pub struct Named {
    /// Its name.
    pub name: String,
}

/// Any object of which only the id counts.
#[derive(Debug, Clone, Deserialize)]
pub struct Identified<T = String> {
    /// Its id.
    pub id: T,
}

/// For `deserialize_with`: null is an empty value. XML has no other way to write an empty list.
///
/// # Errors
/// The field has another type.
pub fn or_empty<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    from: D,
) -> Result<T, D::Error> {
    Ok(Option::deserialize(from)?.unwrap_or_default())
}

/// For `deserialize_with`: a number or a truth value of XML, which has only text.
///
/// # Errors
/// The text is something else.
pub fn from_text<'de, D: Deserializer<'de>, T: FromStr<Err: Display>>(
    from: D,
) -> Result<T, D::Error> {
    String::deserialize(from)?.parse().map_err(D::Error::custom)
}
