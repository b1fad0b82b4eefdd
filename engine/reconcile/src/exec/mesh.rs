//! Maintains the mesh while a plan runs: when a peer joins or leaves, the links (tunnels) of all others are updated.
//!
//! A machine gets its links to the known peers as soon as it has its own key, and again whenever more peers are known.
//! So no machine waits for one that is slow or lost. `quorate_model::mesh` decides which tunnels the peers need.

use super::stage::{StepRequest, StepStage};
use super::{EventContext, Executor};
use crate::journal::JournalEntry;
use crate::plan::WaitCondition;
use quorate_manifest::time::Span;
use quorate_model::call::{Reply, Verb};
use quorate_model::mesh::MeshPeer;
use quorate_model::resource::{Kind, ResourceId};

/// How long changes are batched before links are updated. Machines that are created together join the mesh at about the
/// same time.
const BATCH_DELAY: Span = Span::from_secs(1);

impl Executor {
    /// Records the key of a peer that was created or updated, and updates all links if the peer has changed.
    pub(super) fn peer_updated(
        &mut self,
        step: u32,
        reply: &Reply,
        context: &mut EventContext<'_>,
    ) {
        let planned = self.planned(step);
        if planned.kind != Kind::Peer || !matches!(planned.verb, Verb::Create | Verb::Update) {
            return;
        }
        let Reply::Machine(report) = reply else {
            panic!("{} is answered by a report of the machine", planned.title());
        };
        let key = report
            .mesh_key
            .unwrap_or_else(|| panic!("{} is answered with a key", planned.title()));
        let spec = planned.desired.as_ref().map(|desired| &desired.spec);
        let spec = spec.expect("a peer that is created has a spec");
        let machine = planned.resource.machine();
        let addresses = self.addresses.get(&machine);
        let peer = MeshPeer::new(&machine, spec, key, addresses).expect("the spec is a peer's");
        if context.journal.peers.get(&machine) != Some(&peer) {
            context.record(JournalEntry::PeerUpdated { peer });
            self.refresh_links(context);
        }
    }

    /// Removes the peer of a deleted machine from the mesh.
    pub(super) fn peer_removed(&mut self, machine: &ResourceId, context: &mut EventContext<'_>) {
        if context.journal.peers.contains_key(machine) {
            context.record(JournalEntry::PeerRemoved {
                machine: machine.clone(),
            });
            self.drop_links_of(machine, context);
            self.refresh_links(context);
        }
    }

    /// Finishes the steps that are still waiting to configure links on a removed machine.
    fn drop_links_of(&mut self, machine: &ResourceId, context: &mut EventContext<'_>) {
        let links = machine.child("links");
        for step in self.link_steps.clone() {
            let waits = matches!(
                self.stage(step),
                StepStage::Waiting(StepRequest::Act) | StepStage::Queued(StepRequest::Act)
            );
            if waits && self.planned(step).resource == links {
                self.mark_done(step, context);
            }
        }
    }

    /// Whether a step configures links on a machine that is no longer in the mesh.
    pub(super) fn links_a_removed_machine(&self, step: u32, context: &EventContext<'_>) -> bool {
        let planned = self.planned(step);
        let peers = &context.journal.peers;
        planned.kind == Kind::Links
            && planned.verb != Verb::Delete
            && !peers.contains_key(&planned.resource.machine())
    }

    /// Whether a step has nothing to do unless the mesh changes while the plan runs.
    pub(super) fn waits_for_mesh_change(&self, step: u32) -> bool {
        self.plan.steps[step as usize].until == Some(WaitCondition::MeshChanged)
    }

    /// Records a finished step if it configures links, so that the next change of the mesh can repeat it.
    pub(super) fn record_link_step(&mut self, step: u32) {
        if self.link_steps.binary_search(&step).is_ok() {
            self.done_link_steps.insert(step);
        }
    }

    /// Repeats all steps that configured links from an older state of the mesh.
    fn refresh_links(&mut self, context: &mut EventContext<'_>) {
        for step in std::mem::take(&mut self.done_link_steps) {
            // The step stays in the set unless it is repeated.
            self.done_link_steps.insert(step);
            self.refresh_step(step, context);
        }
    }

    /// Repeats a step if it configured links from an older state of the mesh.
    pub(super) fn refresh_step(&mut self, step: u32, context: &mut EventContext<'_>) {
        if self.has_configured_links(step, context) {
            let mesh = context.journal.peers.fingerprint();
            self.repeat_outdated(step, mesh, context);
        }
    }

    fn has_configured_links(&self, step: u32, context: &EventContext<'_>) -> bool {
        let planned = &self.plan.steps[step as usize];
        self.steps[step as usize].stage() == StepStage::Done
            && planned.kind == Kind::Links
            && planned.verb.mutates()
            && planned.verb != Verb::Delete
            && !self.cancelled
            && !self.links_a_removed_machine(step, context)
    }

    fn repeat_outdated(&mut self, step: u32, mesh: u64, context: &mut EventContext<'_>) {
        let state = &mut self.steps[step as usize];
        if state.sent_mesh == Some(mesh) {
            return;
        }
        self.done_link_steps.remove(&step);
        state.started_at = None;
        state.failures = 0;
        state.last_error = None;
        self.unfinished += 1;
        self.summary.done -= 1;
        self.wait(step, StepRequest::Act, BATCH_DELAY, context);
    }
}
