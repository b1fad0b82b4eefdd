//! Seeded random numbers: each is a function of seed, entity, purpose and counter.
//!
//! Every combination of entity and purpose has its own stream, so removing a fault or adding an entity changes no other
//! random number. This allows failing runs to be minimized, and two topologies to be compared with the same seed.
//! Floating-point functions use `libm`, so that results are identical on every machine.

use quorate_manifest::time::Span;
use rand::{Rng, TryRng};
use std::convert::Infallible;

/// The seed of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Seed(pub u64);

/// The random generator of one stream. It is cheap to create and to clone.
#[derive(Debug, Clone)]
pub struct SeededRng {
    /// The stream's key, plus [`GOLDEN_GAMMA`] for each number drawn so far.
    state: u64,
}

/// The increment of SplitMix64 (Steele, Lea, Flood 2014): an odd constant from the golden ratio.
const GOLDEN_GAMMA: u64 = 0x9E37_79B9_7F4A_7C15;

/// The finalizer of SplitMix64: a bijection in which every input bit affects every output bit.
#[must_use]
#[inline]
pub const fn mix(mut x: u64) -> u64 {
    x = (x ^ (x >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    x = (x ^ (x >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    x ^ (x >> 31)
}

/// Maps random bits to a number below `limit` (0 if `limit` is 0), using the high bits. Bias: below `limit / 2^64`.
#[must_use]
#[inline]
pub fn below(bits: u64, limit: u64) -> u64 {
    ((u128::from(bits) * u128::from(limit)) >> 64) as u64
}

/// A stable 64-bit hash of a name: FNV-1a, then [`mix`]. It does not resist deliberate collisions.
#[must_use]
pub const fn hash_name(name: &str) -> u64 {
    let bytes = name.as_bytes();
    let mut hash: u64 = 0xCBF2_9CE4_8422_2325;
    let mut i = 0;
    while i < bytes.len() {
        hash = (hash ^ bytes[i] as u64).wrapping_mul(0x0000_0100_0000_01B3);
        i += 1;
    }
    mix(hash)
}

/// `ln(1 + i / 256)`, by the series of `2 atanh(x)`.
const LOGS: [f64; 257] = {
    let (mut logs, mut i) = ([0.0; 257], 0);
    while i < logs.len() {
        let x = i as f64 / (512 + i) as f64;
        let (mut power, mut odd) = (2.0 * x, 1.0);
        while odd < 40.0 {
            logs[i] += power / odd;
            (power, odd) = (power * x * x, odd + 2.0);
        }
        i += 1;
    }
    logs
};

/// `-ln(bits / 2^64)` to five decimals. Every simulated request needs one, so it comes from a table.
#[inline]
fn minus_log(bits: u64) -> f64 {
    let zeros = (bits | 1).leading_zeros();
    let fraction = bits << zeros << 1;
    let (at, offset) = ((fraction >> 56) as usize, (fraction >> 24) as u32);
    let interpolated = (LOGS[at + 1] - LOGS[at]) * (f64::from(offset) / 4_294_967_296.0);
    f64::from(zeros + 1) * LOGS[256] - LOGS[at] - interpolated
}

impl Seed {
    /// The random generator of an entity (a node, a link, a step) for one purpose.
    #[must_use]
    pub fn stream(self, entity: &str, purpose: &str) -> SeededRng {
        self.stream_of(hash_name(entity), purpose)
    }

    /// Like [`Self::stream`], for an entity that is identified by a number.
    #[must_use]
    pub fn stream_of(self, entity: u64, purpose: &str) -> SeededRng {
        let key = mix(self.0 ^ GOLDEN_GAMMA).wrapping_add(mix(entity.wrapping_add(GOLDEN_GAMMA)));
        SeededRng {
            state: mix(key) ^ hash_name(purpose),
        }
    }
}

impl SeededRng {
    /// The next 64 random bits.
    #[inline]
    pub fn bits(&mut self) -> u64 {
        self.state = self.state.wrapping_add(GOLDEN_GAMMA);
        mix(self.state)
    }

    /// Uniform in `[0, 1)`, 53 bits.
    #[inline]
    pub fn unit(&mut self) -> f64 {
        (self.bits() >> 11) as f64 * (1.0 / (1u64 << 53) as f64)
    }

    /// Returns true with probability `p`. Draws a number even if `p` is 0, so that streams stay aligned.
    #[inline]
    pub fn chance(&mut self, p: f64) -> bool {
        self.unit() < p
    }

    /// Uniform in `[0, n)`; 0 if `n` is 0.
    #[inline]
    pub fn below(&mut self, n: u64) -> u64 {
        below(self.bits(), n)
    }

    /// Uniform in `[low, high]`.
    #[inline]
    pub fn between(&mut self, low: Span, high: Span) -> Span {
        Span(low.0 + self.below(high.0.saturating_sub(low.0).saturating_add(1)))
    }

    /// Exponential with this mean.
    #[inline]
    pub fn exponential(&mut self, mean: Span) -> Span {
        Span((minus_log(self.bits()) * mean.0 as f64) as u64)
    }

    /// Standard normal, by the Box-Muller transform (its cosine term).
    pub fn normal(&mut self) -> f64 {
        self.normal_at_least(f64::NEG_INFINITY)
    }

    /// The larger of [`Self::normal`] and `floor`. With a high floor, most draws skip the logarithm and the cosine.
    pub fn normal_at_least(&mut self, floor: f64) -> f64 {
        let (uniform, angle) = (self.unit(), self.unit());
        // Under this condition the radius is below the floor, because -ln(1 - x) is at most x / sqrt(1 - x).
        let square = floor * floor;
        if floor > 1.0 && 4.0 * uniform * uniform < square * square * (1.0 - uniform) {
            return floor;
        }
        let radius = libm::sqrt(-2.0 * libm::log(1.0 - uniform));
        (radius * libm::cos(std::f64::consts::TAU * angle)).max(floor)
    }

    /// Lognormal with this median and shape `sigma` (of the natural logarithm).
    pub fn lognormal(&mut self, median: Span, sigma: f64) -> Span {
        Span((libm::exp(sigma * self.normal()) * median.0 as f64) as u64)
    }
}

/// Lets a stream be used with `rand`'s ranges, shuffles and choices.
impl TryRng for SeededRng {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok((self.bits() >> 32) as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(self.bits())
    }

    fn try_fill_bytes(&mut self, dst: &mut [u8]) -> Result<(), Infallible> {
        for chunk in dst.chunks_mut(8) {
            chunk.copy_from_slice(&self.bits().to_le_bytes()[..chunk.len()]);
        }
        Ok(())
    }
}

/// Puts `items` in a random order.
pub fn shuffle<T>(items: &mut [T], rng: &mut SeededRng) {
    use rand::seq::SliceRandom as _;
    items.shuffle(rng);
}

const _: fn() = || {
    fn is_rng<R: Rng>() {}
    is_rng::<SeededRng>();
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stream_depends_on_seed_entity_and_purpose() {
        let draw = |seed, entity: &str, purpose: &str| Seed(seed).stream(entity, purpose).bits();
        assert_eq!(draw(1, "node-1", "boot"), draw(1, "node-1", "boot"));
        let all = [
            draw(1, "node-1", "boot"),
            draw(2, "node-1", "boot"),
            draw(1, "node-2", "boot"),
            draw(1, "node-1", "loss"),
        ];
        for (i, a) in all.iter().enumerate() {
            assert!(all[i + 1..].iter().all(|b| a != b));
        }
    }

    #[test]
    fn draws_match_reference_values() {
        // Computed by an independent program from the definitions above.
        let mut stream = Seed(7).stream("golden", "check");
        assert_eq!(
            [stream.bits(), stream.bits()],
            [0x86df03cefcb5953f, 0x511eac30ecf54684]
        );
    }

    #[test]
    fn quick_logarithm_agrees_with_libm() {
        let mut stream = Seed(1).stream("log", "test");
        let drawn = (0..20_000).map(|n| (stream.bits() >> (n % 60)).max(1));
        for bits in drawn.chain([1, 1 << 63, u64::MAX]) {
            let exact = -libm::log(bits as f64 / 18_446_744_073_709_551_616.0);
            assert!((minus_log(bits) - exact).abs() < 3e-6, "{bits}");
        }
        assert!(minus_log(0) < 45.0);
    }

    #[test]
    fn distributions_match_their_mean_and_median() {
        let mut s = Seed(3).stream("moments", "test");
        let n = 200_000u64;
        let mean: u64 = (0..n)
            .map(|_| s.exponential(Span::from_ms(10)).0)
            .sum::<u64>()
            / n;
        assert!(
            (9_900_000..10_100_000).contains(&mean),
            "exponential mean {mean}"
        );
        let mut draws: Vec<u64> = (0..n)
            .map(|_| s.lognormal(Span::from_ms(10), 0.5).0)
            .collect();
        draws.sort_unstable();
        let median = draws[draws.len() / 2];
        assert!(
            (9_850_000..10_150_000).contains(&median),
            "lognormal median {median}"
        );
        let low = (0..n).filter(|_| s.below(10) == 0).count();
        assert!((19_000..21_000).contains(&low), "below {low}");
    }

    #[test]
    fn floor_changes_no_draw() {
        let [mut plain, mut floored] = [1, 1].map(|it| Seed(it).stream("pod", "start"));
        for floor in [-3.0, 0.0, 1.01, 2.0, 3.0].repeat(10_000) {
            assert_eq!(floored.normal_at_least(floor), plain.normal().max(floor));
        }
    }
}
