//! A database with asynchronous replication between two clusters, and a client that writes wherever it can.
//!
//! The database obeys every command, even a harmful one, and then reports the broken guarantee.

use quorate_manifest::time::{Span, Time};
use quorate_model::traffic::ClusterSide;
use quorate_reconcile::migration::DataCommand;

#[derive(Default)]
struct Instance {
    /// The number of acknowledged writes that the instance has applied.
    applied: usize,
    writable: bool,
    is_replica: bool,
}

#[derive(Default)]
pub(super) struct Database {
    /// The old and the new side.
    sides: [Instance; 2],
    /// When each write was acknowledged.
    pub(super) writes: Vec<Time>,
    /// A command that is still in flight, and the latest time at which it takes effect.
    pub(super) late_command: Option<(DataCommand, ClusterSide, Time)>,
    /// How long neither side has been writable.
    current_pause: Span,
    pub(super) longest_pause: Span,
}

fn index(side: ClusterSide) -> usize {
    usize::from(side == ClusterSide::New)
}

impl Database {
    /// The old side is the writer, and the new side is its replica.
    pub(super) fn replicating() -> Self {
        let mut database = Self::default();
        database.execute(DataCommand::Promote, ClusterSide::Old);
        database.repair();
        database
    }

    pub(super) fn is_writable(&self, side: ClusterSide) -> bool {
        self.sides[index(side)].writable
    }

    /// Makes each side that is read-only a replica.
    pub(super) fn repair(&mut self) {
        for side in &mut self.sides {
            side.is_replica = !side.writable;
        }
    }

    /// Executes a command, and returns its output.
    pub(super) fn execute(&mut self, command: DataCommand, side: ClusterSide) -> String {
        let instance = &mut self.sides[index(side)];
        match command {
            DataCommand::Writable => return instance.writable.to_string(),
            DataCommand::Position => return instance.applied.to_string(),
            DataCommand::StopWrites => instance.writable = false,
            DataCommand::Promote => (instance.writable, instance.is_replica) = (true, false),
            DataCommand::Follow => (instance.writable, instance.is_replica) = (false, true),
        }
        String::new()
    }

    /// Simulates the `span` that ends at `now`, and returns any broken guarantee. `lag` is the replication lag, or
    /// `None` if replication is broken.
    pub(super) fn advance(
        &mut self,
        now: Time,
        span: Span,
        lag: Option<Span>,
    ) -> Option<&'static str> {
        // A late promotion arrives at the worst moment: as soon as the other side is writable.
        if let Some((command, side, at)) = self.late_command
            && (at <= now || (command == DataCommand::Promote && self.is_writable(side.other())))
        {
            self.late_command = None;
            self.execute(command, side);
        }
        if self.sides.iter().all(|it| it.writable) {
            return Some("both clusters were writable");
        }
        if let Some(writer) = self.sides.iter_mut().find(|it| it.writable) {
            if writer.applied < self.writes.len() {
                return Some("an acknowledged write was lost");
            }
            writer.applied += 1;
            self.writes.push(now);
            self.current_pause = Span::ZERO;
        } else {
            self.current_pause += span;
            self.longest_pause = self.longest_pause.max(self.current_pause);
        }
        let replicated_writes =
            lag.map_or(0, |lag| self.writes.partition_point(|at| *at + lag <= now));
        for replica in self.sides.iter_mut().filter(|it| it.is_replica) {
            replica.applied = replica.applied.max(replicated_writes);
        }
        None
    }
}
