//! Currencies, and their codes in ISO 4217.

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize, Serializer};
use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

/// A currency. Price tables use euros or dollars, and totals can use any currency that has an exchange rate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Currency {
    /// Euro.
    #[default]
    Eur,
    /// US dollar.
    Usd,
    /// Any other currency, with its code in capital letters.
    #[serde(skip)]
    Other([u8; 3]),
}

impl FromStr for Currency {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.trim().to_ascii_uppercase().as_str() {
            "EUR" => Ok(Self::Eur),
            "USD" => Ok(Self::Usd),
            code => <[u8; 3]>::try_from(code.as_bytes())
                .ok()
                .filter(|letters| letters.iter().all(u8::is_ascii_uppercase))
                .map(Self::Other)
                .ok_or("expected a three-letter currency code, such as USD"),
        }
    }
}

impl fmt::Display for Currency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Eur => f.pad("EUR"),
            Self::Usd => f.pad("USD"),
            Self::Other(code) => f.pad(&String::from_utf8_lossy(code)),
        }
    }
}

impl Serialize for Currency {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.to_string())
    }
}

impl JsonSchema for Currency {
    fn schema_name() -> Cow<'static, str> {
        "Currency".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({"description": "An ISO 4217 currency code, such as `EUR`.", "type": "string"})
    }
}
