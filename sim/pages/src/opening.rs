//! The part of an HTML page before its sections: a summary, and a picture of the cluster during its failures.
//!
//! Other output formats have no opening. This module does not depend on how the opening is rendered.

use crate::page::{ChainLink, TableCell, Tone};
use std::ops::Range;

/// The summary and picture at the top of a page.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct PageOpening {
    /// The headline figures.
    pub answers: Vec<PageAnswer>,
    /// Objectives, each with the tone (good, warning or bad) of its result.
    pub objectives: Vec<TableCell>,
    /// The worst outages, each as a sentence and the dependency chain that causes it.
    pub chains: Vec<(String, Vec<ChainLink>)>,
    /// The limitations of the headline figures.
    pub cautions: Vec<String>,
    /// Recommended actions, most important first.
    pub steps: Vec<FirstStep>,
    /// A sentence that is shown below the steps, or instead of them.
    pub about_steps: String,
    /// The runs that the picture can show. It initially shows the first one. If there are none, there is no picture.
    pub runs: Vec<PictureRun>,
    /// A sentence that says where the runs come from.
    pub about_runs: String,
    /// Whether the runs are calculated, not simulated. Their timelines then show availability, not requests.
    pub is_calculated: bool,
}

/// A headline figure, as a question with its answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PageAnswer {
    /// The question, in two or three words.
    pub question: String,
    /// The answer, shown in large type.
    pub figure: String,
    /// How good the answer is.
    pub tone: Tone,
    /// Sentences that explain the answer.
    pub details: Vec<String>,
}

/// A recommended action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FirstStep {
    /// The action, in the imperative.
    pub what: String,
    /// The reason for the action.
    pub why: String,
    /// The position in the user's file; may be empty.
    pub position: String,
    /// Commands that make the change; may be empty.
    pub commands: Vec<String>,
}

/// A run, second by second.
#[derive(Debug, Clone, PartialEq)]
pub struct PictureRun {
    /// The name of the failure.
    pub title: String,
    /// The result in a few words. Runs with the same verdict should be adjacent.
    pub verdict: TableCell,
    /// How long users wait for service to return, as text.
    pub wait: String,
    /// The result and its cause, in sentences.
    pub story: String,
    /// The command that reproduces the run.
    pub command: String,
    /// The last second of the run.
    pub length: u32,
    /// The second that is shown first.
    pub first_shown: u32,
    /// Labelled seconds on the time axis.
    pub marks: Vec<(u32, String)>,
    /// For each group of users, the percentage of successful requests in each second. `None` means unknown.
    pub success: Vec<(String, Vec<Option<u8>>)>,
    /// The items of the picture, each with the seconds in which it is visible.
    pub items: Vec<(PictureItem, Range<u32>)>,
    /// The events in order, each with its second and a description.
    pub events: Vec<(u32, String)>,
}

/// An item in the picture.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PictureItem {
    /// The part of the picture that contains the item.
    pub slot: PictureSlot,
    /// The kind of item.
    pub shape: ItemShape,
    /// The item's name.
    pub label: String,
    /// The item's health.
    pub look: ItemLook,
    /// The health in words; may be empty if the item works.
    pub state: String,
}

/// A part of the picture.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum PictureSlot {
    /// A DNS name.
    Name {
        /// The name.
        name: String,
        /// The DNS provider that serves the name.
        provider: String,
    },
    /// A machine.
    Node {
        /// The machine's provider.
        provider: String,
        /// The machine's zone.
        zone: String,
        /// The machine's name.
        name: String,
    },
    /// Pods without a node.
    Unplaced,
    /// The list of workloads.
    Workloads,
    /// The list of current problems.
    Trouble,
}

/// The kind of an item. Kinds are drawn in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ItemShape {
    /// The state of the slot's DNS name or machine, or a line of a list.
    State,
    /// A load balancer's listener, or a load balancer's address.
    Entry,
    /// An etcd member.
    Member,
    /// Pods.
    Pod,
    /// Replicas of data.
    Replica,
}

/// The health of an item, ordered from worst to best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ItemLook {
    /// The item is lost or down.
    Lost,
    /// The item is waiting or degraded.
    Waits,
    /// The item's health is unknown or was not evaluated.
    Unknown,
    /// The item works, and has moved to this slot.
    Moved,
    /// The item works.
    Works,
}
