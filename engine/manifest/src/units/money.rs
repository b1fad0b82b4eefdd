//! Amounts of money.

use super::{UnitError, round, split, unit_error};
use std::fmt;
use std::str::FromStr;

/// An amount with its currency: `50 EUR`, `45.90 USD`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Money {
    /// Hundredths of the currency's unit.
    pub cents: u32,
    /// The currency.
    pub currency: MoneyCurrency,
}

/// A currency for which reports have an exchange rate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MoneyCurrency {
    /// Euro.
    Eur,
    /// US dollar.
    Usd,
}

impl FromStr for Money {
    type Err = UnitError;
    fn from_str(text: &str) -> Result<Self, UnitError> {
        let fail = || unit_error(text, "a price", "`50 EUR` or `45.90 USD`");
        let (amount, currency) = split(text.trim()).ok_or_else(fail)?;
        let currency = match currency.to_ascii_uppercase().as_str() {
            "EUR" => MoneyCurrency::Eur,
            "USD" => MoneyCurrency::Usd,
            _ => return Err(fail()),
        };
        let cents = u32::try_from(round(amount * 100.0)).map_err(|_| fail())?;
        Ok(Self { cents, currency })
    }
}

impl fmt::Display for Money {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let currency = match self.currency {
            MoneyCurrency::Eur => "EUR",
            MoneyCurrency::Usd => "USD",
        };
        match (self.cents / 100, self.cents % 100) {
            (units, 0) => write!(f, "{units} {currency}"),
            (units, cents) => write!(f, "{units}.{cents:02} {currency}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn money_needs_an_amount_and_a_known_currency() {
        for (text, shown) in [("50EUR", "50 EUR"), ("4.1 usd", "4.10 USD")] {
            assert_eq!(text.parse::<Money>().unwrap().to_string(), shown);
        }
        for text in ["50", "EUR", "-1 EUR", "5 GBP", "4,50 EUR", "99999999 EUR"] {
            assert!(text.parse::<Money>().is_err(), "{text}");
        }
    }
}
