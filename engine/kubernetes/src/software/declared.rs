//! The requirements that users declare for a workload, in annotations or in a file.

use quorate_manifest::diagnostic::nearest;
use quorate_manifest::quorum::quorum;
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_placement::Labels;

const PREFIX: &str = "quorate.dev/";
const KEYS: [&str; 9] = [
    "needs",
    "failover",
    "rto",
    "ephemeral",
    "budget",
    "group",
    "data",
    "depends-on",
    "independent-of",
];

/// Longer durations are typos, and their sums could overflow.
const MAX_DURATION: Span = Span::from_secs(365 * 86_400);

/// How many pods have to be ready.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Needed {
    /// This number.
    Pods(u32),
    /// This share, rounded up.
    Percent(u32),
    /// More than half.
    Majority,
}

impl Needed {
    /// The number of needed pods for a workload with `members` pods.
    #[must_use]
    pub fn of(self, members: usize) -> usize {
        match self {
            Self::Pods(pods) => pods as usize,
            Self::Percent(percent) => (members * percent as usize).div_ceil(100),
            Self::Majority => quorum(members),
        }
    }

    fn parse(text: &str) -> Option<Self> {
        let number = |text: &str| text.trim().parse().ok().filter(|it: &u32| *it > 0);
        match (text, text.strip_suffix('%')) {
            ("majority", _) => Some(Self::Majority),
            (_, Some(share)) => number(share).filter(|it| *it <= 100).map(Self::Percent),
            (_, None) => number(text).map(Self::Pods),
        }
    }
}

/// The requirements of a workload. `None` defers to a source of lower precedence.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Declared {
    /// How many of its pods have to be ready.
    pub needs: Option<Needed>,
    /// If the workload has a leader: the time within which another pod takes over after the leader is lost.
    pub failover: Option<Span>,
    /// Its own recovery time objective.
    pub rto: Option<Span>,
    /// Whether the loss of its pods does not count as an outage.
    pub ephemeral: Option<bool>,
    /// Whether its PodDisruptionBudgets also state what it needs during a failure.
    pub budget_required: Option<bool>,
    /// The name of a group of workloads in one namespace that together provide one service.
    pub group: Option<String>,
    /// Whether its pods have data that must not be lost.
    pub data_required: Option<bool>,
    /// The Services without which it cannot serve, each as `NAME` or `NAMESPACE/NAME`.
    pub depends_on: Vec<String>,
    /// The Services that it does not need, whatever its configuration says. `*` matches any text.
    pub independent_of: Vec<String>,
    /// An error message for each invalid annotation.
    pub errors: Vec<String>,
}

impl Declared {
    /// Reads the annotations of an object.
    #[must_use]
    pub fn of(annotations: &Labels) -> Self {
        let mut declared = Self::default();
        for (name, value) in annotations {
            // Other `quorate.dev/` annotations exist, so an unknown key is an error only if it resembles one of `KEYS`.
            let is_near_key = |key: &&str| KEYS.contains(key) || nearest(key, KEYS).is_some();
            if let Some(key) = name.strip_prefix(PREFIX).filter(is_near_key)
                && let Err(why) = declared.set(key, value)
            {
                declared
                    .errors
                    .push(format!("the annotation `{name}` {why}"));
            }
        }
        declared
    }

    /// Returns these values, with those of `fallback` where they are missing. Lists are concatenated.
    #[must_use]
    pub fn or(&self, fallback: &Self) -> Self {
        Self {
            needs: self.needs.or(fallback.needs),
            failover: self.failover.or(fallback.failover),
            rto: self.rto.or(fallback.rto),
            ephemeral: self.ephemeral.or(fallback.ephemeral),
            budget_required: self.budget_required.or(fallback.budget_required),
            group: self.group.as_ref().or(fallback.group.as_ref()).cloned(),
            data_required: self.data_required.or(fallback.data_required),
            depends_on: [&self.depends_on[..], &fallback.depends_on[..]].concat(),
            independent_of: [&self.independent_of[..], &fallback.independent_of[..]].concat(),
            errors: [&self.errors[..], &fallback.errors[..]].concat(),
        }
    }

    /// Sets one key. The error continues a sentence that starts with the key.
    pub(super) fn set(&mut self, key: &str, value: &str) -> Result<(), String> {
        let normalized = value.trim().to_ascii_lowercase();
        let expected = |what: &str| format!("must be {what}, but it is `{value}`");
        let duration = || {
            let span = normalized.parse::<Duration>().ok().map(|it| it.0);
            span.filter(|it| *it <= MAX_DURATION)
                .ok_or_else(|| expected("a duration such as `90s` or `5m`"))
        };
        let choice = |yes: &str, no: &str| {
            let chosen = (normalized == yes || normalized == no).then(|| normalized == yes);
            chosen.ok_or_else(|| expected(&format!("`{yes}` or `{no}`")))
        };
        let services = || {
            let names = normalized.split(|it: char| it == ',' || it.is_whitespace());
            let names = Vec::from_iter(names.filter(|it| !it.is_empty()).map(str::to_owned));
            let is_valid = |it: &String| it.split('/').count() <= 2 && !it.contains(['.', ':']);
            let is_valid = !names.is_empty() && names.iter().all(is_valid);
            is_valid
                .then_some(names)
                .ok_or_else(|| expected("Services such as `redis, db/postgres`"))
        };
        match key {
            "depends-on" => self.depends_on = services()?,
            "independent-of" => self.independent_of = services()?,
            "needs" => {
                let what = "a positive number, a percentage or `majority`";
                self.needs = Some(Needed::parse(&normalized).ok_or_else(|| expected(what))?);
            }
            "failover" => self.failover = Some(duration()?),
            "rto" => self.rto = Some(duration()?),
            "ephemeral" => self.ephemeral = Some(choice("true", "false")?),
            "budget" => self.budget_required = Some(choice("required", "drains")?),
            "group" if is_name(&normalized) => self.group = Some(normalized),
            "group" => return Err(expected("a name such as `ingesters`")),
            "data" => self.data_required = Some(choice("required", "disposable")?),
            _ => return Err(format!("is not one of `{}`", KEYS.join("`, `"))),
        }
        Ok(())
    }
}

fn is_name(text: &str) -> bool {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || matches!(it, '-' | '.' | '_');
    !text.is_empty() && text.chars().all(is_allowed)
}
