//! What the scheduler knows of a node.

use crate::resources::ResourceList;
use crate::selector::Labels;
use crate::taint::Taint;
use serde::{Deserialize, Serialize};

/// A node.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Node {
    /// Its name.
    pub name: String,
    /// Its labels, also those for its name, its place and its architecture.
    pub labels: Labels,
    /// Its taints.
    pub taints: Vec<Taint>,
    /// What its pods may request in all. Without [`ResourceList::PODS`] it takes no pod.
    pub allocatable: ResourceList,
    /// It is cordoned.
    pub unschedulable: bool,
}
