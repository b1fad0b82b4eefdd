//! Describes changes to a manifest in words. Several changes to the same part are merged into one description.

use quorate_manifest::manifest::Role;

/// A part of a manifest, and the change to that part.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ChangedPart {
    /// A changed setting. A later change to the same setting replaces an earlier one.
    Setting {
        /// Identifies the setting.
        key: String,
        /// The description, such as `www.example.com gets a TTL of 60s`.
        text: String,
    },
    /// A change in the number of nodes with a role.
    Nodes {
        role: Role,
        /// The provider or pool, such as `at aws` or `in workers-aws`.
        location: String,
        /// The number of added nodes; negative if nodes are removed.
        delta: i32,
    },
    /// Control plane nodes that move to another provider.
    Moved {
        from: String,
        to: String,
        count: i32,
    },
}

impl ChangedPart {
    pub(super) fn setting(key: impl Into<String>, text: impl Into<String>) -> Self {
        Self::Setting {
            key: key.into(),
            text: text.into(),
        }
    }

    /// One more node with this role at a provider.
    pub(super) fn more_at(provider: &str, role: Role) -> Self {
        Self::Nodes {
            role,
            location: format!("at {provider}"),
            delta: 1,
        }
    }

    /// One node fewer in a pool.
    pub(super) fn one_fewer_in(pool: &str, role: Role) -> Self {
        Self::Nodes {
            role,
            location: format!("in {pool}"),
            delta: -1,
        }
    }

    /// Merges a later change to the same part into `self`. Returns false if `later` changes another part.
    fn try_merge(&mut self, later: &Self) -> bool {
        match (self, later) {
            (
                Self::Setting { key, text },
                Self::Setting {
                    key: later_key,
                    text: later_text,
                },
            ) if *key == *later_key => {
                text.clone_from(later_text);
                true
            }
            (
                Self::Nodes {
                    role,
                    location,
                    delta,
                },
                Self::Nodes {
                    role: later_role,
                    location: later_location,
                    delta: amount,
                },
            ) if *role == *later_role && *location == *later_location => {
                *delta += amount;
                true
            }
            (
                Self::Moved { from, to, count },
                Self::Moved {
                    from: later_from,
                    to: later_to,
                    count: amount,
                },
            ) if *from == *later_from && *to == *later_to => {
                *count += amount;
                true
            }
            _ => false,
        }
    }

    fn text(&self) -> String {
        match self {
            Self::Setting { text, .. } => text.clone(),
            Self::Nodes {
                role,
                location,
                delta,
            } => {
                let word = role_word(*role);
                match (delta.unsigned_abs(), *delta > 0) {
                    (1, true) => format!("one more {word} {location}"),
                    (1, false) => format!("one fewer {word} {location}"),
                    (count, true) => format!("{count} more {word}s {location}"),
                    (count, false) => format!("{count} fewer {word}s {location}"),
                }
            }
            Self::Moved { from, to, count: 1 } => {
                format!("a control plane node moves from {from} to {to}")
            }
            Self::Moved { from, to, count } => {
                format!("{count} control plane nodes move from {from} to {to}")
            }
        }
    }
}

fn role_word(role: Role) -> &'static str {
    match role {
        Role::ControlPlane => "control plane node",
        Role::Worker => "worker",
        Role::LoadBalancer => "load balancer",
    }
}

/// Returns one description per part, in the order in which the parts were first changed.
pub(super) fn change_texts<'a>(parts: impl IntoIterator<Item = &'a ChangedPart>) -> Vec<String> {
    let mut changed: Vec<ChangedPart> = Vec::new();
    for part in parts {
        if !changed.iter_mut().any(|known| known.try_merge(part)) {
            changed.push(part.clone());
        }
    }
    changed.iter().map(ChangedPart::text).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_part_is_described_once() {
        let ttl = |seconds: u32| {
            ChangedPart::setting("TTL of www", format!("www gets a TTL of {seconds}s"))
        };
        let balancer = || ChangedPart::more_at("aws", Role::LoadBalancer);
        let worker = || ChangedPart::more_at("aws", Role::Worker);
        let moved = |count| ChangedPart::Moved {
            from: "htz".to_owned(),
            to: "aws".to_owned(),
            count,
        };
        let less = || ChangedPart::one_fewer_in("w", Role::Worker);
        let parts = [
            ttl(150),
            balancer(),
            worker(),
            balancer(),
            ttl(75),
            moved(1),
            less(),
            balancer(),
            less(),
        ];
        let expected = [
            "www gets a TTL of 75s",
            "3 more load balancers at aws",
            "one more worker at aws",
            "a control plane node moves from htz to aws",
            "2 fewer workers in w",
        ];
        assert_eq!(change_texts(&parts), expected);
        let twice = change_texts(&[moved(1), moved(1)]);
        assert_eq!(twice, ["2 control plane nodes move from htz to aws"]);
    }
}
