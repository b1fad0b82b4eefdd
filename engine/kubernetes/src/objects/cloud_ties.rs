//! Searches objects, while they are read, for *ties*: dependencies on their cloud vendor.

use super::Objects;
use crate::ties::{Collector, Ties, unknown_vendor};
use crate::unknown::UnknownReason;
use quorate_manifest::text::plain;
use std::collections::BTreeSet;

impl Objects {
    /// Returns an empty set that searches all objects read from now on for [`Self::ties`].
    #[must_use]
    pub fn with_ties() -> Self {
        Self {
            collector: Some(Box::default()),
            ..Self::default()
        }
    }

    /// The collector of ties, if this set comes from [`Self::with_ties`].
    pub fn tie_collector(&mut self) -> Option<&mut Collector> {
        self.collector.as_deref_mut()
    }

    /// The ties of the objects that were read since [`Self::with_ties`].
    #[must_use]
    pub fn ties(&self) -> Ties {
        let Some(collector) = &self.collector else {
            return Ties {
                not_checked: vec!["all objects".to_owned()],
                ..Ties::default()
            };
        };
        let mut ties = collector.ties(&self.kinds);
        let ids = self
            .nodes
            .values()
            .filter_map(|it| it.provider_id.as_deref());
        let vendors: BTreeSet<&str> = ids.filter_map(unknown_vendor).collect();
        for vendor in vendors.into_iter().rev() {
            let what = format!(
                "the registries, services and annotations of {} (Quorate does not know this vendor's names)",
                plain(vendor)
            );
            ties.not_checked.insert(0, what);
        }
        for unknown in self.unknown.values() {
            let cause = match unknown.reason {
                UnknownReason::DeniedList => "not listed",
                UnknownReason::EmptyFile => "empty",
                UnknownReason::UnreadableFile => "not read",
                _ => continue,
            };
            ties.not_checked
                .push(format!("{} ({cause})", plain(&unknown.subject)));
        }
        ties
    }
}
