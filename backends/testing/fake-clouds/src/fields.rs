//! The fields of a request's body, validated as they are read.
//!
//! Unknown fields are ignored, as the vendors do. The vendor's model writes the error messages.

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
    /// An empty body counts as an empty object.
    pub(crate) fn read(body: &[u8]) -> VendorResult<Self> {
        let map = match serde_json::from_slice(body) {
            _ if body.is_empty() => Map::new(),
            Ok(Value::Object(map)) => map,
            Ok(_) | Err(_) => return Err(E::malformed()),
        };
        Ok(Self::within(map, String::new()))
    }

    fn within(map: Map<String, Value>, prefix: String) -> Self {
        Self {
            map,
            prefix,
            errors: PhantomData,
        }
    }

    /// The field's path, for messages.
    pub(crate) fn full(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    pub(crate) fn wrong<T>(&self, name: &str, why: &str) -> VendorResult<T> {
        Err(E::invalid(&self.full(name), why))
    }

    /// `None` if the field is missing or null.
    pub(crate) fn get(&self, name: &str) -> Option<&Value> {
        self.map.get(name).filter(|value| !value.is_null())
    }

    fn must<T>(&self, name: &str, found: Option<T>) -> VendorResult<T> {
        found.map_or_else(|| self.wrong(name, "is missing"), Ok)
    }

    fn typed<'a, T>(
        &'a self,
        name: &str,
        what: &str,
        read: impl Fn(&'a Value) -> Option<T>,
    ) -> VendorResult<Option<T>> {
        let Some(value) = self.get(name) else {
            return Ok(None);
        };
        match read(value) {
            Some(read) => Ok(Some(read)),
            None => self.wrong(name, what),
        }
    }

    pub(crate) fn maybe_text(&self, name: &str) -> VendorResult<Option<&str>> {
        self.typed(name, "must be a string", Value::as_str)
    }

    pub(crate) fn text(&self, name: &str) -> VendorResult<&str> {
        self.maybe_text(name)
            .and_then(|found| self.must(name, found))
    }

    pub(crate) fn maybe_number(&self, name: &str) -> VendorResult<Option<u64>> {
        self.typed(name, "must be an integer", Value::as_u64)
    }

    pub(crate) fn number(&self, name: &str) -> VendorResult<u64> {
        self.maybe_number(name)
            .and_then(|found| self.must(name, found))
    }

    pub(crate) fn flag(&self, name: &str, default: bool) -> VendorResult<bool> {
        let found = self.typed(name, "must be a boolean", Value::as_bool)?;
        Ok(found.unwrap_or(default))
    }

    pub(crate) fn list(&self, name: &str) -> VendorResult<&[Value]> {
        let found = self.typed(name, "must be an array", Value::as_array)?;
        Ok(found.map_or(&[], Vec::as_slice))
    }

    /// A required array.
    pub(crate) fn given_list(&self, name: &str) -> VendorResult<&[Value]> {
        self.must(name, self.get(name))?;
        self.list(name)
    }

    pub(crate) fn numbers(&self, name: &str) -> VendorResult<Vec<u64>> {
        let each = self.list(name)?.iter().map(|value| {
            value
                .as_u64()
                .map_or_else(|| self.wrong(name, "must hold integers"), Ok)
        });
        each.collect()
    }

    pub(crate) fn texts(&self, name: &str) -> VendorResult<Vec<String>> {
        let each = self.list(name)?.iter().map(|value| match value.as_str() {
            Some(text) => Ok(text.to_owned()),
            None => self.wrong(name, "must hold strings"),
        });
        each.collect()
    }

    pub(crate) fn object(&self, name: &str) -> VendorResult<Option<Self>> {
        let found = self.typed(name, "must be an object", Value::as_object)?;
        Ok(found.map(|map| Self::within(map.clone(), format!("{}.", self.full(name)))))
    }

    pub(crate) fn objects(&self, name: &str) -> VendorResult<Vec<Self>> {
        let each = self.list(name)?.iter().enumerate();
        let each = each.map(|(at, value)| match value {
            Value::Object(map) => {
                let prefix = format!("{}.{at}.", self.full(name));
                Ok(Self::within(map.clone(), prefix))
            }
            _ => self.wrong(name, "must hold objects"),
        });
        each.collect()
    }

    pub(crate) fn maybe_address(&self, name: &str) -> VendorResult<Option<Ipv4Addr>> {
        let Some(text) = self.maybe_text(name)? else {
            return Ok(None);
        };
        match text.parse() {
            Ok(address) => Ok(Some(address)),
            Err(_) => self.wrong(name, "must be an IPv4 address"),
        }
    }

    pub(crate) fn maybe_block(&self, name: &str) -> VendorResult<Option<Ipv4Net>> {
        let Some(text) = self.maybe_text(name)? else {
            return Ok(None);
        };
        let Ok(block) = text.parse::<Ipv4Net>() else {
            return self.wrong(name, "must be an IPv4 network in CIDR notation");
        };
        if block.trunc() != block {
            let why = format!(
                "{block} is not the start of the cidr block {}",
                block.trunc()
            );
            return self.wrong(name, &why);
        }
        Ok(Some(block))
    }

    pub(crate) fn block(&self, name: &str) -> VendorResult<Ipv4Net> {
        self.maybe_block(name)
            .and_then(|found| self.must(name, found))
    }

    /// A name of up to `longest` characters, with any characters.
    pub(crate) fn name(&self, longest: usize) -> VendorResult<String> {
        let name = self.text("name")?;
        if name.is_empty() || name.chars().count() > longest {
            let why = format!("must have 1 to {longest} characters");
            return self.wrong("name", &why);
        }
        Ok(name.to_owned())
    }
}

/// Whether a text is a port or a range like `1024-5000`.
pub(crate) fn is_port_range(text: &str) -> bool {
    let (low, high) = text.split_once('-').unwrap_or((text, text));
    match (low.parse::<u16>(), high.parse::<u16>()) {
        (Ok(low), Ok(high)) => low > 0 && low <= high,
        (_, _) => false,
    }
}
