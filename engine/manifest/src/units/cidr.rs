//! Blocks of IPv4 addresses, as text.

use super::{UnitError, unit_error};
use ipnet::Ipv4Net;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use std::borrow::Cow;
use std::net::Ipv4Addr;
use std::str::FromStr;

/// A block of IPv4 addresses: `10.88.0.0/16`. The address is the first of the block.
///
/// Manifest fields have the type [`Ipv4Net`]. This type describes and validates their text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cidr(pub Ipv4Net);

impl FromStr for Cidr {
    type Err = UnitError;
    fn from_str(text: &str) -> Result<Self, UnitError> {
        if let Ok(net) = text.parse::<Ipv4Net>() {
            if net.addr() == net.network() {
                return Ok(Self(net));
            }
            let first = net.trunc();
            return Err(UnitError {
                message: format!("`{text}` has host bits set"),
                fix: format!("write `{first}`"),
            });
        }
        if text.parse::<Ipv4Addr>().is_ok() {
            return Err(UnitError {
                message: format!("`{text}` has no prefix length"),
                fix: format!(
                    "write `{text}/32` for this address alone, or a block like `10.88.0.0/24`"
                ),
            });
        }
        Err(unit_error(
            text,
            "a block of IPv4 addresses",
            "`10.88.0.0/16`",
        ))
    }
}

impl JsonSchema for Cidr {
    fn schema_name() -> Cow<'static, str> {
        "Cidr".into()
    }
    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": "string",
            "pattern": r"^([0-9]{1,3}\.){3}[0-9]{1,3}/[0-9]{1,2}$",
            "examples": ["10.88.0.0/16"],
        })
    }
}
