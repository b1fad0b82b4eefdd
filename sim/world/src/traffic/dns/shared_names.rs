//! Host names that several providers serve. The zone is assumed to be delegated to all of them, so a resolver that gets
//! no response from one provider queries the next.

use super::SimDns;
use crate::ids::RecordId;

impl SimDns {
    /// Sets the shared host names. Each group has the record sets of one host name.
    pub(crate) fn share_names(&mut self, mut groups: Vec<Vec<RecordId>>) {
        groups.retain(|group| group.len() > 1);
        self.shared_names = groups;
    }

    fn group_of(&self, record: RecordId) -> Option<&Vec<RecordId>> {
        let mut groups = self.shared_names.iter();
        groups.find(|group| group.contains(&record))
    }

    /// Whether another provider serves the same host name.
    pub(crate) fn is_shared(&self, record: RecordId) -> bool {
        self.group_of(record).is_some()
    }

    /// The record set that gets a resolver's query number `query`, and the query's number among the name servers of
    /// that provider.
    pub(crate) fn route_query(&self, record: RecordId, query: u16) -> (RecordId, u16) {
        self.group_of(record).map_or((record, query), |group| {
            let providers = group.len() as u16;
            (group[usize::from(query % providers)], query / providers)
        })
    }
}
