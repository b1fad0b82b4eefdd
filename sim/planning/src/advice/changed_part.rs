//! What changes of a manifest do, in words. Several changes of one part are told as one.

use quorate_manifest::manifest::Role;

/// A part of a design, and what happens to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ChangedPart {
    /// A setting: the last change of it counts.
    Setting {
        /// What is set; each setting has its own.
        of: String,
        /// The whole change: `www.example.com gets a TTL of 60s`.
        text: String,
    },
    /// More nodes of a role, or fewer.
    Nodes {
        /// Their role.
        role: Role,
        /// `at aws`, `in workers-aws`.
        place: String,
        /// How many more; negative: how many less.
        more: i32,
    },
    /// Control planes that move to another provider.
    Moved {
        /// Where they were.
        from: String,
        /// Where they will be.
        to: String,
        /// How many.
        count: i32,
    },
}

impl ChangedPart {
    pub(super) fn setting(of: impl Into<String>, text: impl Into<String>) -> Self {
        Self::Setting {
            of: of.into(),
            text: text.into(),
        }
    }

    pub(super) fn more_at(provider: &str, role: Role) -> Self {
        Self::Nodes {
            role,
            place: format!("at {provider}"),
            more: 1,
        }
    }

    pub(super) fn one_less_in(pool: &str, role: Role) -> Self {
        Self::Nodes {
            role,
            place: format!("in {pool}"),
            more: -1,
        }
    }

    /// Adds a later change of the same part; false if it is of another one.
    fn includes(&mut self, later: &Self) -> bool {
        match (self, later) {
            (
                Self::Setting { of, text },
                Self::Setting {
                    of: same,
                    text: new,
                },
            ) if *of == *same => {
                text.clone_from(new);
                true
            }
            (
                Self::Nodes { role, place, more },
                Self::Nodes {
                    role: same_role,
                    place: same_place,
                    more: again,
                },
            ) if *role == *same_role && *place == *same_place => {
                *more += again;
                true
            }
            (
                Self::Moved { from, to, count },
                Self::Moved {
                    from: same_from,
                    to: same_to,
                    count: again,
                },
            ) if *from == *same_from && *to == *same_to => {
                *count += again;
                true
            }
            _ => false,
        }
    }

    fn text(&self) -> String {
        match self {
            Self::Setting { text, .. } => text.clone(),
            Self::Nodes { role, place, more } => {
                let word = role_word(*role);
                match (more.unsigned_abs(), *more > 0) {
                    (1, true) => format!("one more {word} {place}"),
                    (1, false) => format!("one fewer {word} {place}"),
                    (count, true) => format!("{count} more {word}s {place}"),
                    (count, false) => format!("{count} fewer {word}s {place}"),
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

/// One text for each part, in the order in which they were changed first.
pub(super) fn change_texts<'a>(parts: impl IntoIterator<Item = &'a ChangedPart>) -> Vec<String> {
    let mut changed: Vec<ChangedPart> = Vec::new();
    for part in parts {
        if !changed.iter_mut().any(|known| known.includes(part)) {
            changed.push(part.clone());
        }
    }
    changed.iter().map(ChangedPart::text).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_part_is_told_once() {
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
        let less = || ChangedPart::one_less_in("w", Role::Worker);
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
