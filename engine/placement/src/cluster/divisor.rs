//! Exact division by multiplication. On some processors, divisions take most of the scoring time.

/// A non-zero number with its precomputed reciprocal, for dividing many values by that number.
#[derive(Debug, Clone, Copy)]
pub(super) struct Divisor {
    pub(super) value: u64,
    /// `1 / value` in fixed point with 64 fractional bits, at most one unit too small.
    reciprocal: u64,
}

impl Divisor {
    pub(super) fn new(value: u64) -> Option<Self> {
        let reciprocal = u64::MAX.checked_div(value)?;
        Some(Self { value, reciprocal })
    }

    /// The quotient, rounded down.
    #[inline]
    pub(super) fn divide(self, dividend: u64) -> u64 {
        let estimate = ((u128::from(dividend) * u128::from(self.reciprocal)) >> 64) as u64;
        estimate + u64::from(dividend - estimate * self.value >= self.value)
    }
}

#[cfg(test)]
mod tests {
    use super::Divisor;

    #[test]
    fn quotients_are_exact() {
        let powers = (1..64)
            .map(|it| 1_u64 << it)
            .chain((1..40).map(|it| 3_u64.pow(it)));
        let numbers: Vec<u64> = powers
            .flat_map(|it| [it - 1, it, it + 1])
            .chain([0, u64::MAX])
            .collect();
        for value in &numbers {
            for dividend in &numbers {
                let quotient = Divisor::new(*value).map(|it| it.divide(*dividend));
                assert_eq!(
                    quotient,
                    dividend.checked_div(*value),
                    "{dividend} / {value}"
                );
            }
        }
    }
}
