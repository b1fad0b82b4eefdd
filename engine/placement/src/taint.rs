//! Taints of nodes, and the tolerations of pods.

use serde::{Deserialize, Serialize};
use std::fmt;

/// What a taint does to pods that do not tolerate it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum TaintEffect {
    /// No new pod is scheduled on the node.
    NoSchedule,
    /// Other nodes are preferred.
    PreferNoSchedule,
    /// No new pod is scheduled on the node, and running pods are evicted.
    NoExecute,
}

/// A taint.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Taint {
    /// Its key.
    pub key: String,
    /// Its value, which may be empty.
    #[serde(default)]
    pub value: String,
    /// Its effect.
    pub effect: TaintEffect,
}

impl Taint {
    /// A taint without a value.
    #[must_use]
    pub fn new(key: &str, effect: TaintEffect) -> Self {
        Self {
            key: key.to_owned(),
            value: String::new(),
            effect,
        }
    }

    /// Whether one of these tolerations matches the taint.
    #[must_use]
    pub fn is_tolerated(&self, tolerations: &[Toleration]) -> bool {
        tolerations.iter().any(|it| it.tolerates(self))
    }
}

impl fmt::Display for Taint {
    /// As kubectl writes it: `dedicated=batch:NoExecute`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let equals = if self.value.is_empty() { "" } else { "=" };
        write!(f, "{}{equals}{}:{:?}", self.key, self.value, self.effect)
    }
}

/// A toleration. The default value tolerates every taint.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Toleration {
    /// The taint's key, or `None` for any key.
    pub key: Option<String>,
    /// The taint's value for the operator `Equal`, or `None` for any value, as with `Exists`.
    pub value: Option<String>,
    /// The taint's effect, or `None` for any effect.
    pub effect: Option<TaintEffect>,
    /// How long a running pod stays on a node with a matching NoExecute taint. `None` means forever.
    pub seconds: Option<u64>,
}

impl Toleration {
    /// Tolerates taints with this key and effect, whatever their value.
    #[must_use]
    pub fn exists(key: &str, effect: TaintEffect) -> Self {
        Self {
            key: Some(key.to_owned()),
            effect: Some(effect),
            ..Self::default()
        }
    }

    /// Whether it matches a taint.
    #[must_use]
    pub fn tolerates(&self, taint: &Taint) -> bool {
        self.effect.is_none_or(|effect| effect == taint.effect)
            && self.key.as_ref().is_none_or(|key| *key == taint.key)
            && self.value.as_ref().is_none_or(|it| *it == taint.value)
    }
}
