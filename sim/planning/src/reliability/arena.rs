//! Storage for decision diagrams: each node exists once and is found by its content.
//!
//! The nodes and the operation cache are hash tables with open addressing, hashed by the engine's own [`mix`]. No
//! result depends on their slot order. This module does not know what a diagram means.

use quorate_model::random::mix;

/// The index of a node. The first two nodes are the terminals of every diagram.
pub(super) type DiagramRef = u32;

/// The terminal for false. As a family of sets, it is the empty family.
pub(super) const ZERO: DiagramRef = 0;
/// The terminal for true. As a family of sets, it contains only the empty set.
pub(super) const ONE: DiagramRef = 1;
/// The level of both terminals, below all other levels.
pub(super) const BOTTOM: u32 = u32::MAX;

/// Marks an empty slot of a hash table.
const FREE: DiagramRef = DiagramRef::MAX;

/// A decision node. Its children have deeper levels and smaller indices.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct DiagramNode {
    /// The position of the node's event in the order of events.
    pub(super) level: u32,
    /// The child for when the event has not failed.
    pub(super) low: DiagramRef,
    /// The child for when the event has failed.
    pub(super) high: DiagramRef,
}

impl DiagramNode {
    fn hash(self) -> u64 {
        hash(self.level, self.low, self.high)
    }
}

fn hash(a: u32, b: u32, c: u32) -> u64 {
    mix((u64::from(a) << 32 | u64::from(b)) ^ mix(u64::from(c)))
}

/// A deduplicated store of all nodes.
#[derive(Debug, Clone)]
pub(super) struct DiagramArena {
    nodes: Vec<DiagramNode>,
    table: Vec<DiagramRef>,
}

impl DiagramArena {
    pub(super) fn new() -> Self {
        let terminal = |r| DiagramNode {
            level: BOTTOM,
            low: r,
            high: r,
        };
        Self {
            nodes: vec![terminal(ZERO), terminal(ONE)],
            table: vec![FREE; 1 << 10],
        }
    }

    pub(super) fn len(&self) -> usize {
        self.nodes.len()
    }

    pub(super) fn node(&self, at: DiagramRef) -> DiagramNode {
        self.nodes[at as usize]
    }

    /// Returns the node with this content, and adds it if it does not exist.
    pub(super) fn intern(&mut self, level: u32, low: DiagramRef, high: DiagramRef) -> DiagramRef {
        let node = DiagramNode { level, low, high };
        let mask = self.table.len() - 1;
        let mut slot = node.hash() as usize & mask;
        while self.table[slot] != FREE {
            if self.nodes[self.table[slot] as usize] == node {
                return self.table[slot];
            }
            slot = (slot + 1) & mask;
        }
        let at = self.nodes.len() as DiagramRef;
        assert!(low < at && high < at, "children are made before parents");
        assert!(
            level < self.node(low).level && level < self.node(high).level,
            "levels grow downwards"
        );
        self.nodes.push(node);
        self.table[slot] = at;
        if self.nodes.len() * 2 > self.table.len() {
            self.rehash(self.table.len() * 2);
        }
        at
    }

    /// Removes all nodes but the first `len`.
    pub(super) fn truncate(&mut self, len: usize) {
        assert!(len >= 2, "the ends stay");
        self.nodes.truncate(len);
        self.rehash(self.table.len());
    }

    fn rehash(&mut self, size: usize) {
        self.table = vec![FREE; size];
        for (at, node) in self.nodes.iter().enumerate().skip(2) {
            let mut slot = node.hash() as usize & (size - 1);
            while self.table[slot] != FREE {
                slot = (slot + 1) & (size - 1);
            }
            self.table[slot] = at as DiagramRef;
        }
    }
}

/// A cache for an operation on up to three nodes. A new result may replace an old one.
#[derive(Debug, Clone)]
pub(super) struct OperationCache {
    entries: Vec<([DiagramRef; 3], DiagramRef)>,
    insertions: usize,
}

impl OperationCache {
    pub(super) fn new() -> Self {
        Self {
            entries: vec![([FREE; 3], FREE); 1 << 10],
            insertions: 0,
        }
    }

    fn slot(&self, key: [DiagramRef; 3]) -> usize {
        hash(key[0], key[1], key[2]) as usize & (self.entries.len() - 1)
    }

    pub(super) fn get(&self, key: [DiagramRef; 3]) -> Option<DiagramRef> {
        let (found, value) = self.entries[self.slot(key)];
        (found == key).then_some(value)
    }

    pub(super) fn put(&mut self, key: [DiagramRef; 3], value: DiagramRef) {
        if self.insertions > self.entries.len() && self.entries.len() < 1 << 22 {
            let size = self.entries.len() * 4;
            let old = std::mem::replace(&mut self.entries, vec![([FREE; 3], FREE); size]);
            for (key, value) in old.into_iter().filter(|entry| entry.0 != [FREE; 3]) {
                let slot = self.slot(key);
                self.entries[slot] = (key, value);
            }
            self.insertions = 0;
        }
        self.insertions += 1;
        let slot = self.slot(key);
        self.entries[slot] = (key, value);
    }

    pub(super) fn clear(&mut self) {
        *self = Self::new();
    }
}
