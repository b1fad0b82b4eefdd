//! A node as the scheduler sees it.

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
    /// Its labels, including those for its name, location and architecture.
    pub labels: Labels,
    /// Its taints.
    pub taints: Vec<Taint>,
    /// The total that its pods may request. Without [`ResourceList::PODS`], the node takes no pods.
    pub allocatable: ResourceList,
    /// Whether the node is cordoned.
    pub unschedulable: bool,
}
