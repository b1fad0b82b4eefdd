//! The fields of a request's body, validated as they are read.
//!
//! Unknown fields are ignored, as they are by the real vendors. Each vendor's model writes the error messages.

use crate::wire::{VendorRefusal, VendorResult};
use ipnet::Ipv4Net;
use serde_json::{Map, Value};
use std::marker::PhantomData;
use std::net::Ipv4Addr;

/// The vendor's errors for an invalid body.
pub(crate) trait FieldErrors {
    /// The body is not a JSON object.
    fn malformed() -> VendorRefusal;
    fn invalid(field: &str, why: &str) -> VendorRefusal;
}

/// A JSON object in a request's body.
pub(crate) struct RequestFields<E> {
    map: Map<String, Value>,
    /// The path to the object, for messages.
    prefix: String,
    errors: PhantomData<fn() -> E>,
}

impl<E: FieldErrors> RequestFields<E> {
    /// Parses a request's body. An empty body counts as an empty object.
    pub(crate) fn read(body: &[u8]) -> VendorResult<Self> {
        let map = match serde_json::from_slice(body) {
            _ if body.is_empty() => Map::new(),
            Ok(Value::Object(map)) => map,
            Ok(_) | Err(_) => return Err(E::malformed()),
        };
        Ok(Self::with_prefix(map, String::new()))
    }

    fn with_prefix(map: Map<String, Value>, prefix: String) -> Self {
        Self {
            map,
            prefix,
            errors: PhantomData,
        }
    }

    pub(crate) fn field_path(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    pub(crate) fn reject<T>(&self, name: &str, why: &str) -> VendorResult<T> {
        Err(E::invalid(&self.field_path(name), why))
    }

    /// Returns `None` if the field is missing or null.
    pub(crate) fn get(&self, name: &str) -> Option<&Value> {
        self.map.get(name).filter(|value| !value.is_null())
    }

    fn require<T>(&self, name: &str, found: Option<T>) -> VendorResult<T> {
        found.map_or_else(|| self.reject(name, "is missing"), Ok)
    }

    fn get_as<'a, T>(
        &'a self,
        name: &str,
        type_error: &str,
        read: impl Fn(&'a Value) -> Option<T>,
    ) -> VendorResult<Option<T>> {
        let Some(value) = self.get(name) else {
            return Ok(None);
        };
        match read(value) {
            Some(read) => Ok(Some(read)),
            None => self.reject(name, type_error),
        }
    }

    pub(crate) fn maybe_text(&self, name: &str) -> VendorResult<Option<&str>> {
        self.get_as(name, "must be a string", Value::as_str)
    }

    pub(crate) fn text(&self, name: &str) -> VendorResult<&str> {
        self.maybe_text(name)
            .and_then(|found| self.require(name, found))
    }

    pub(crate) fn maybe_number(&self, name: &str) -> VendorResult<Option<u64>> {
        self.get_as(name, "must be an integer", Value::as_u64)
    }

    pub(crate) fn number(&self, name: &str) -> VendorResult<u64> {
        self.maybe_number(name)
            .and_then(|found| self.require(name, found))
    }

    pub(crate) fn flag(&self, name: &str, default: bool) -> VendorResult<bool> {
        let found = self.get_as(name, "must be a boolean", Value::as_bool)?;
        Ok(found.unwrap_or(default))
    }

    pub(crate) fn list(&self, name: &str) -> VendorResult<&[Value]> {
        let found = self.get_as(name, "must be an array", Value::as_array)?;
        Ok(found.map_or(&[], Vec::as_slice))
    }

    pub(crate) fn required_list(&self, name: &str) -> VendorResult<&[Value]> {
        self.require(name, self.get(name))?;
        self.list(name)
    }

    pub(crate) fn numbers(&self, name: &str) -> VendorResult<Vec<u64>> {
        let items = self.list(name)?.iter().map(|value| {
            value
                .as_u64()
                .map_or_else(|| self.reject(name, "must hold integers"), Ok)
        });
        items.collect()
    }

    pub(crate) fn texts(&self, name: &str) -> VendorResult<Vec<String>> {
        let items = self.list(name)?.iter().map(|value| match value.as_str() {
            Some(text) => Ok(text.to_owned()),
            None => self.reject(name, "must hold strings"),
        });
        items.collect()
    }

    pub(crate) fn object(&self, name: &str) -> VendorResult<Option<Self>> {
        let found = self.get_as(name, "must be an object", Value::as_object)?;
        Ok(found.map(|map| Self::with_prefix(map.clone(), format!("{}.", self.field_path(name)))))
    }

    pub(crate) fn objects(&self, name: &str) -> VendorResult<Vec<Self>> {
        let items = self.list(name)?.iter().enumerate();
        let items = items.map(|(index, value)| match value {
            Value::Object(map) => {
                let prefix = format!("{}.{index}.", self.field_path(name));
                Ok(Self::with_prefix(map.clone(), prefix))
            }
            _ => self.reject(name, "must hold objects"),
        });
        items.collect()
    }

    pub(crate) fn maybe_address(&self, name: &str) -> VendorResult<Option<Ipv4Addr>> {
        let Some(text) = self.maybe_text(name)? else {
            return Ok(None);
        };
        match text.parse() {
            Ok(address) => Ok(Some(address)),
            Err(_) => self.reject(name, "must be an IPv4 address"),
        }
    }

    pub(crate) fn maybe_cidr(&self, name: &str) -> VendorResult<Option<Ipv4Net>> {
        let Some(text) = self.maybe_text(name)? else {
            return Ok(None);
        };
        let Ok(block) = text.parse::<Ipv4Net>() else {
            return self.reject(name, "must be an IPv4 network in CIDR notation");
        };
        if block.trunc() != block {
            let why = format!(
                "{block} is not the start of the cidr block {}",
                block.trunc()
            );
            return self.reject(name, &why);
        }
        Ok(Some(block))
    }

    pub(crate) fn cidr(&self, name: &str) -> VendorResult<Ipv4Net> {
        self.maybe_cidr(name)
            .and_then(|found| self.require(name, found))
    }

    /// Reads the field `name`, which must have 1 to `max_length` characters of any kind.
    pub(crate) fn name(&self, max_length: usize) -> VendorResult<String> {
        let name = self.text("name")?;
        if name.is_empty() || name.chars().count() > max_length {
            let why = format!("must have 1 to {max_length} characters");
            return self.reject("name", &why);
        }
        Ok(name.to_owned())
    }
}

/// Returns whether `text` is a port or a range like `1024-5000`.
pub(crate) fn is_port_range(text: &str) -> bool {
    let (low, high) = text.split_once('-').unwrap_or((text, text));
    match (low.parse::<u16>(), high.parse::<u16>()) {
        (Ok(low), Ok(high)) => low > 0 && low <= high,
        (_, _) => false,
    }
}
