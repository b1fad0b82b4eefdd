//! Deserializes responses into types. A missing field is an error that names the field, never an empty value.
//!
//! A response type has only the fields that Quorate uses. A field has a default only if the vendor omits it when it is
//! empty.

use quorate_model::call::{ApiError, ErrorClass, ErrorOrigin};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use std::fmt::Display;
use std::str::FromStr;

/// A field of a response is missing or has the wrong type. The error names the field.
#[derive(Debug, thiserror::Error)]
pub enum FieldError {
    /// The field with this name is missing.
    #[error("missing field `{0}`")]
    Missing(String),
    /// The response does not match the expected type at some path.
    #[error(transparent)]
    Mismatch(#[from] serde_path_to_error::Error<serde_json::Error>),
    /// An error in a named part of a response.
    #[error("{subject}: {error}")]
    Within {
        /// The field, object or request that contains the error.
        subject: String,
        /// The underlying error.
        error: Box<FieldError>,
    },
}

impl FieldError {
    /// Creates the error for a missing field that only some objects of a type require.
    #[must_use]
    pub fn missing(field: &str) -> Self {
        Self::Missing(field.to_owned())
    }

    /// Adds the object or request that contains the error.
    #[must_use]
    pub fn within(self, container: &str) -> Self {
        Self::Within {
            subject: container.to_owned(),
            error: Box::new(self),
        }
    }

    /// Converts an error in the response to a mutating request. The change may have been applied, so it is `Unknown`.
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

/// Deserializes a response, or a part of it.
///
/// # Errors
/// A field that the type requires is missing, or has the wrong type.
pub fn typed<'a, T: Deserialize<'a>>(response: &'a Value) -> Result<T, FieldError> {
    Ok(serde_path_to_error::deserialize(response)?)
}

/// Deserializes one field of a response, such as `server` or `result`.
///
/// # Errors
/// The field, or a required field inside it, is missing or has the wrong type.
pub fn typed_field<'a, T: Deserialize<'a>>(
    response: &'a Value,
    field: &str,
) -> Result<T, FieldError> {
    let part = response
        .get(field)
        .ok_or_else(|| FieldError::missing(field))?;
    typed(part).map_err(|error| error.within(field))
}

/// Any object of which only the name is needed.
#[derive(Debug, Clone, Deserialize)]
pub struct Named {
    /// The object's name.
    pub name: String,
}

/// Any object of which only the ID is needed.
#[derive(Debug, Clone, Deserialize)]
pub struct Identified<T = String> {
    /// The object's ID.
    pub id: T,
}

/// For `deserialize_with`: treats null as the default value. XML has no other way to write an empty list.
///
/// # Errors
/// The field has the wrong type.
pub fn or_empty<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    deserializer: D,
) -> Result<T, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or_default())
}

/// For `deserialize_with`: parses a number or a boolean from a string, because XML has only text.
///
/// # Errors
/// The text is not a valid value of the type.
pub fn from_text<'de, D: Deserializer<'de>, T: FromStr<Err: Display>>(
    deserializer: D,
) -> Result<T, D::Error> {
    String::deserialize(deserializer)?
        .parse()
        .map_err(D::Error::custom)
}
