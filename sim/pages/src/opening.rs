//! What a web page shows before its sections: the answer, and a picture of the cluster in its failures.
//!
//! Other forms do not have it. Knows no form.

use crate::page::{ChainLink, TableCell, Tone};
use std::ops::Range;

/// The beginning of a page.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct PageOpening {
    /// The few figures that everybody asks for.
    pub answers: Vec<PageAnswer>,
    /// Objectives, each with the tone of its result.
    pub objectives: Vec<TableCell>,
    /// The worst outages, each as a sentence and the chain that causes it.
    pub chains: Vec<(String, Vec<ChainLink>)>,
    /// What the answers leave out.
    pub cautions: Vec<String>,
    /// What to do first, the most important first.
    pub steps: Vec<FirstStep>,
    /// A sentence below the steps, or in their place.
    pub about_steps: String,
    /// Runs that the picture can show. It begins with the first; without any there is no picture.
    pub runs: Vec<PictureRun>,
    /// Where the runs come from.
    pub about_runs: String,
    /// The runs are calculated and have no requests. Their strips show when a workload is available.
    pub is_calculated: bool,
}

/// A question with its answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PageAnswer {
    /// The question, in two or three words.
    pub question: String,
    /// The answer, in large letters.
    pub figure: String,
    /// How good it is.
    pub tone: Tone,
    /// Sentences that belong to it.
    pub details: Vec<String>,
}

/// Something to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FirstStep {
    /// What, in the imperative.
    pub what: String,
    /// Why.
    pub why: String,
    /// Where in the user's file; may be empty.
    pub place: String,
    /// Commands that make the change; may be empty.
    pub commands: Vec<String>,
}

/// A run, second by second.
#[derive(Debug, Clone, PartialEq)]
pub struct PictureRun {
    /// What fails.
    pub title: String,
    /// Its result in a few words. Runs with the same one should follow each other.
    pub verdict: TableCell,
    /// How long users wait.
    pub wait: String,
    /// The result and its cause, in sentences.
    pub story: String,
    /// The command that shows the run again.
    pub command: String,
    /// Its last second.
    pub length: u32,
    /// The second that is shown first.
    pub first_shown: u32,
    /// Seconds that the time axis names.
    pub marks: Vec<(u32, String)>,
    /// Groups of users, with the percentage of successes in each second. None: not known.
    pub success: Vec<(String, Vec<Option<u8>>)>,
    /// What the picture shows, and in which seconds.
    pub items: Vec<(PictureItem, Range<u32>)>,
    /// What happened in words, in order.
    pub events: Vec<(u32, String)>,
}

/// Something in the picture.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PictureItem {
    /// Where it is.
    pub slot: PictureSlot,
    /// What it is.
    pub shape: ItemShape,
    /// Its name.
    pub label: String,
    /// How it is.
    pub look: ItemLook,
    /// The same in words; may be empty if it works.
    pub state: String,
}

/// A part of the picture.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum PictureSlot {
    /// A DNS name.
    Name {
        /// The name.
        name: String,
        /// Who answers for it.
        provider: String,
    },
    /// A machine.
    Node {
        /// Its provider.
        provider: String,
        /// Its zone.
        zone: String,
        /// Its name.
        name: String,
    },
    /// Pods without a node.
    Unplaced,
    /// The list of workloads.
    Workloads,
    /// The list of what is wrong.
    Trouble,
}

/// The kind of an item, in the order in which they are drawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ItemShape {
    /// The state of its name or machine, or a line of a list.
    State,
    /// A role of a load balancer, or the address of one.
    Entry,
    /// A member of etcd.
    Member,
    /// Pods.
    Pod,
    /// Copies of data.
    Copy,
}

/// How an item is, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ItemLook {
    /// It is lost or down.
    Lost,
    /// It waits, or works with less than it should have.
    Waits,
    /// Nobody knows, or it is not judged.
    Unknown,
    /// It works, and is new in this place.
    Moved,
    /// It works.
    Works,
}
