//! Clients follow when the manifest gives a load balancer another name, or its name to another
//! provider. A name at several providers is answered by each of them.

use super::SimWorld;
use quorate_engine::graph::record_ids;
use std::collections::{BTreeMap, BTreeSet};

impl SimWorld {
    /// Record sets of the manifest take the place of those that it no longer has.
    pub(super) fn replace_old_names(&mut self) {
        let wanted: BTreeSet<_> = record_ids(&self.manifest).collect();
        let records = self.records.iter();
        let records = records.map(|(id, record)| (wanted.contains(id), *record));
        let (new, old): (Vec<_>, Vec<_>) = records.partition(|(wanted, _)| *wanted);
        let mut by_name: BTreeMap<&str, Vec<u16>> = BTreeMap::new();
        for id in &wanted {
            let name = id.as_str().rsplit('/').next().unwrap_or_default();
            let records = by_name.entry(name).or_default();
            records.extend(self.records.get(id));
        }
        self.traffic.share_names(by_name.into_values().collect());
        self.with_traffic(|traffic, env| {
            for (_, old) in old {
                for (_, new) in &new {
                    traffic.replace_record(env, old, *new);
                }
            }
        });
    }
}
