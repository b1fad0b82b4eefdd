//! Counts the resources that a run created, changed and deleted, and collects notes about machines for its summary.

use quorate_driver::RunEvent;
use quorate_manifest::text::plain;
use quorate_model::call::Verb;
use quorate_model::resource::{Kind, ResourceId};
use quorate_reconcile::journal::JournalEntry;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ChangeKind {
    Created,
    Changed,
    Deleted,
}

impl ChangeKind {
    /// Each kind with its label in text output and its field name in JSON.
    const ALL: [(Self, &str, &str); 3] = [
        (Self::Created, "created", "made"),
        (Self::Changed, "changed", "changed"),
        (Self::Deleted, "deleted", "removed"),
    ];

    /// Returns `None` for calls that only read, or that prepare another change.
    fn of_call(verb: Verb) -> Option<Self> {
        match verb {
            Verb::Create | Verb::Init | Verb::AddLearner => Some(Self::Created),
            Verb::Update | Verb::Start | Verb::Restart => Some(Self::Changed),
            Verb::Delete | Verb::RemoveMember => Some(Self::Deleted),
            Verb::List
            | Verb::Await
            | Verb::Probe
            | Verb::Read
            | Verb::Promote
            | Verb::MoveLeader
            | Verb::Drain
            | Verb::Evacuate
            | Verb::Evict
            | Verb::Detach
            | Verb::SwitchOver
            | Verb::Retire => None,
        }
    }
}

/// The changes counted from a run's events.
#[derive(Debug, Default)]
pub(super) struct ChangeCounts {
    /// The kind of each resource that this run sent a mutating call for. Journal entries for others are not counted.
    kinds: BTreeMap<ResourceId, Kind>,
    changes: BTreeMap<(ChangeKind, Kind), BTreeSet<ResourceId>>,
    /// The machines to which each note applies.
    notes: BTreeMap<String, BTreeSet<ResourceId>>,
}

impl ChangeCounts {
    pub(super) fn count_event(&mut self, event: RunEvent<'_>) {
        match event {
            RunEvent::Called(flight) if flight.call.verb.mutates() => {
                let call = &flight.call;
                let is_mesh_agent = call.target.is_agents() && call.resource.is_none();
                let kind = if is_mesh_agent { Kind::Peer } else { call.kind };
                self.kinds.insert(call.target.clone(), kind);
            }
            RunEvent::Responded(flight, Ok(reply)) => {
                for note in reply.notes() {
                    let machines = self.notes.entry(note.clone()).or_default();
                    machines.insert(flight.call.target.machine());
                }
            }
            RunEvent::Recorded(
                JournalEntry::Finished {
                    resource,
                    verb,
                    outcome: Ok(()),
                    ..
                }
                | JournalEntry::Confirmed { resource, verb },
            ) => self.count_change(resource, *verb),
            _ => {}
        }
    }

    fn count_change(&mut self, resource: &ResourceId, verb: Verb) {
        let (Some(change), Some(kind)) = (ChangeKind::of_call(verb), self.kinds.get(resource))
        else {
            return;
        };
        let created = self.changes.get(&(ChangeKind::Created, *kind));
        // A resource that this run created and then updated counts only as created.
        if change == ChangeKind::Changed
            && created.is_some_and(|created| created.contains(resource))
        {
            return;
        }
        let resources = self.changes.entry((change, *kind)).or_default();
        resources.insert(resource.clone());
    }

    pub(super) fn text(&self) -> String {
        let mut text = String::new();
        for (change, word, _) in ChangeKind::ALL {
            let entries = self.changes.iter().filter(|((key, _), _)| *key == change);
            let counts: Vec<_> = entries
                .map(|((_, kind), ids)| format_count(*kind, ids.len()))
                .collect();
            if !counts.is_empty() {
                let _ = writeln!(text, "  {word}: {}", counts.join(", "));
            }
        }
        for (note, machines) in &self.notes {
            let first = machines.first().map_or("", ResourceId::as_str);
            let more = match machines.len() {
                0 | 1 => String::new(),
                all => format!(" and {} more", all - 1),
            };
            let _ = writeln!(text, "  note: {} ({}{more})", plain(note), plain(first));
        }
        text
    }

    pub(super) fn json(&self) -> Value {
        let mut object = json!({});
        for (change, _, field) in ChangeKind::ALL {
            let entries = self.changes.iter().filter(|((key, _), _)| *key == change);
            let counts = entries.map(|((_, kind), ids)| (kind.to_string(), ids.len().into()));
            object[field] = Value::Object(counts.collect());
        }
        let notes = self.notes.iter();
        let notes = notes.map(|(note, machines)| json!({"text": note, "machines": machines}));
        object["notes"] = notes.collect();
        object
    }
}

fn format_count(kind: Kind, count: usize) -> String {
    match (kind, count) {
        (Kind::Links, _) => format!("{kind} of {}", format_count(Kind::Machine, count)),
        (_, 1) => format!("1 {kind}"),
        (Kind::ApiProxy, _) => format!("{count} API proxies"),
        _ => format!("{count} {kind}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_driver::RunningCall;
    use quorate_manifest::time::{Span, Time};
    use quorate_model::call::{AdapterId, Call, CallId, CallResult, IdempotencyKey, Reply};
    use quorate_model::mesh::PeerTable;
    use std::sync::Arc;

    fn count_call(
        counts: &mut ChangeCounts,
        verb: Verb,
        target: &str,
        kind: Kind,
        outcome: &CallResult,
    ) {
        let call = Call {
            adapter: AdapterId::Machines,
            verb,
            target: ResourceId::new(target),
            kind,
            resource: None,
            key: IdempotencyKey(1),
            addresses: Vec::new(),
            peers: PeerTable::default(),
            serial: None,
        };
        let running_call = RunningCall {
            id: CallId(1),
            call: Arc::new(call),
            since: Time(0),
            deadline: Time(0),
            expected: Span::ZERO,
        };
        counts.count_event(RunEvent::Called(&running_call));
        counts.count_event(RunEvent::Responded(&running_call, outcome));
        counts.count_event(RunEvent::Recorded(&JournalEntry::Finished {
            run: 1,
            step: 0,
            resource: ResourceId::new(target),
            verb,
            outcome: outcome.clone().map(drop),
        }));
    }

    #[test]
    fn summary_counts_by_kind_and_lists_each_note_once() {
        let mut counts = ChangeCounts::default();
        let swap = Ok(Reply::Done.with_notes(vec!["swap stays on".to_owned()]));
        let fault = quorate_model::call::ErrorClass::Quota;
        let fault = Err(quorate_model::call::ApiError::new(fault, "full"));
        for (verb, target, kind, outcome) in [
            (Verb::Create, "shop/w/1", Kind::Machine, &Ok(Reply::Done)),
            (Verb::Create, "shop/w/2", Kind::Machine, &fault),
            (Verb::Create, "shop/w/1/host", Kind::Host, &swap),
            (Verb::Update, "shop/w/1/host", Kind::Host, &swap),
            (Verb::Update, "shop/w/3/host", Kind::Host, &swap),
            (
                Verb::Update,
                "shop/w/3/links",
                Kind::Links,
                &Ok(Reply::Done),
            ),
            (Verb::Delete, "shop/w/4", Kind::Machine, &Ok(Reply::Done)),
            (Verb::Delete, "shop/w/5", Kind::Machine, &Ok(Reply::Done)),
        ] {
            count_call(&mut counts, verb, target, kind, outcome);
        }
        counts.count_event(RunEvent::Recorded(&JournalEntry::Confirmed {
            resource: ResourceId::new("shop/w/9"),
            verb: Verb::Create,
        }));
        assert_eq!(
            counts.text(),
            "  created: 1 machine, 1 host\n  changed: 1 host, mesh links of 1 machine\n  \
             deleted: 2 machines\n  note: swap stays on (shop/w/1 and 1 more)\n"
        );
        let json = counts.json();
        assert_eq!(json["removed"], json!({"machine": 2}));
        assert_eq!(
            json["notes"][0]["machines"],
            json!(["shop/w/1", "shop/w/3"])
        );
    }
}
