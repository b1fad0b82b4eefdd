//! The limits on the total size of an input's nodes.

use crate::diagnostic::{Diagnostic, TextSpan};
use crate::yaml::{MAX_BYTES, MAX_DEPTH, MAX_NODES, yaml_error};

/// The maximum total length of all scalars. An alias counts with its expansion at each use.
const MAX_TEXT: usize = 2 * MAX_BYTES;

/// An error that ends the parsing.
pub(super) type FatalError = Box<Diagnostic>;

/// The size of a node with its children: the number of nodes, the bytes of text, and the nesting depth.
#[derive(Clone, Copy, Default)]
pub(super) struct NodeCost {
    pub(super) nodes: usize,
    pub(super) text: usize,
    pub(super) depth: usize,
}

/// Fails if a node of this `cost`, nested at `depth`, exceeds a limit together with what is already `spent`.
pub(super) fn check_limits(
    spent: NodeCost,
    cost: NodeCost,
    depth: usize,
    span: TextSpan,
) -> Result<(), FatalError> {
    let (code, message, fix) = if depth + cost.depth > MAX_DEPTH {
        let message = format!("the nesting is deeper than {MAX_DEPTH} levels");
        (
            "yaml-too-deep",
            message,
            "remove levels; manifests and scenarios need only a few",
        )
    } else if spent.nodes + cost.nodes > MAX_NODES {
        let message = format!("the text has more than {MAX_NODES} keys and values");
        (
            "yaml-too-many-nodes",
            message,
            "write fewer; aliases count each time they are used",
        )
    } else if spent.text + cost.text > MAX_TEXT {
        let message = format!("the values are longer than {} MiB together", MAX_TEXT >> 20);
        (
            "yaml-too-large",
            message,
            "write less; aliases count each time they are used",
        )
    } else {
        return Ok(());
    };
    Err(Box::new(yaml_error(code, span, message, fix)))
}
