//! Builds trees of nodes from the parser's events, one event at a time.

use super::budget::{FatalError, NodeCost, check_limits};
use super::keys::{PendingKey, begin_entry, report};
use super::merge_key;
use crate::diagnostic::{Diagnostic, TextSpan};
use crate::yaml::plain::clean_plain;
use crate::yaml::{
    ParsedYaml, YamlEntry, YamlNode, YamlScalar, YamlStyle, YamlValue, quote, yaml_error,
};
use saphyr_parser::{Event, ScalarStyle, Tag};
use std::collections::BTreeMap;

/// A collection whose end event has not arrived yet.
pub(super) struct OpenCollection {
    pub(super) span: TextSpan,
    /// The parser's ID of the collection's anchor, or 0 if it has none.
    anchor: usize,
    cost: NodeCost,
    items: CollectionItems,
}

enum CollectionItems {
    Sequence(Vec<YamlNode>),
    Mapping {
        entries: Vec<YamlEntry>,
        /// The fields from the mapping's merge key.
        merged: Vec<YamlEntry>,
        /// The position of each key so far, to report duplicates.
        seen: BTreeMap<String, TextSpan>,
        /// The key whose value comes next, or `None` if a key comes next.
        key: Option<PendingKey>,
    },
}

#[derive(Default)]
pub(super) struct TreeBuilder {
    pub(super) documents: Vec<YamlNode>,
    pub(super) diagnostics: Vec<Diagnostic>,
    pub(super) stack: Vec<OpenCollection>,
    anchors: BTreeMap<usize, (YamlNode, NodeCost)>,
    /// The total size of all nodes so far, which counts toward the limits.
    spent: NodeCost,
}

impl TreeBuilder {
    pub(super) fn finish(self) -> ParsedYaml {
        ParsedYaml {
            documents: self.documents,
            diagnostics: self.diagnostics,
        }
    }

    pub(super) fn handle_event(
        &mut self,
        event: Event<'_>,
        span: TextSpan,
    ) -> Result<(), FatalError> {
        match event {
            Event::Nothing | Event::StreamStart | Event::StreamEnd => Ok(()),
            Event::DocumentStart(_) | Event::DocumentEnd => {
                self.anchors.clear();
                Ok(())
            }
            Event::Alias(anchor) => self.alias(anchor, span),
            Event::Scalar(text, style, anchor, tag) => {
                let style = self.style(style, tag.as_deref(), span);
                let (text, error) = match style {
                    YamlStyle::Plain => clean_plain(&text, span),
                    YamlStyle::Quoted => (&*text, None),
                };
                if let Some(error) = error {
                    report(&mut self.diagnostics, error);
                }
                self.scalar(text, style, anchor, span)
            }
            Event::SequenceStart(anchor, tag) => {
                self.check_tag(tag.as_deref(), "seq", span);
                self.open(CollectionItems::Sequence(Vec::new()), anchor, span)
            }
            Event::MappingStart(anchor, tag) => {
                self.check_tag(tag.as_deref(), "map", span);
                let items = CollectionItems::Mapping {
                    entries: Vec::new(),
                    merged: Vec::new(),
                    seen: BTreeMap::new(),
                    key: None,
                };
                self.open(items, anchor, span)
            }
            Event::SequenceEnd | Event::MappingEnd => self.close(span),
        }
    }

    fn scalar(
        &mut self,
        text: &str,
        style: YamlStyle,
        anchor: usize,
        span: TextSpan,
    ) -> Result<(), FatalError> {
        let cost = NodeCost {
            nodes: 1,
            text: text.len(),
            depth: 1,
        };
        self.spend(cost, span)?;
        let text = text.to_owned();
        let value = YamlValue::Scalar { text, style };
        self.attach(YamlNode { span, value }, cost, anchor)
    }

    fn open(
        &mut self,
        items: CollectionItems,
        anchor: usize,
        span: TextSpan,
    ) -> Result<(), FatalError> {
        let cost = NodeCost {
            nodes: 1,
            text: 0,
            depth: 1,
        };
        self.spend(cost, span)?;
        self.stack.push(OpenCollection {
            span,
            anchor,
            cost,
            items,
        });
        Ok(())
    }

    fn close(&mut self, end: TextSpan) -> Result<(), FatalError> {
        let frame = self
            .stack
            .pop()
            .expect("a collection ends only after it began");
        let (value, last) = match frame.items {
            CollectionItems::Sequence(items) => {
                let last = items.last().map(|item| item.span.end);
                (YamlValue::Sequence(items), last)
            }
            CollectionItems::Mapping {
                entries, merged, ..
            } => {
                let last = entries.last().map(|e| e.value.span.end.max(e.key_span.end));
                (YamlValue::Mapping(merge_key::join(entries, merged)), last)
            }
        };
        // In flow style, the collection ends at its closing bracket. In block style, it ends where its last element
        // ends. An alias has the span of its anchor, which may be anywhere earlier in the text.
        let last = if end.end > end.start {
            Some(end.end)
        } else {
            last
        };
        let span = TextSpan {
            end: last.unwrap_or(frame.span.end).max(frame.span.end),
            ..frame.span
        };
        self.attach(YamlNode { span, value }, frame.cost, frame.anchor)
    }

    fn alias(&mut self, anchor: usize, span: TextSpan) -> Result<(), FatalError> {
        let Some((node, cost)) = self.anchors.get(&anchor) else {
            let fix = "write the value out";
            let message = "an alias refers to a value that contains it";
            return Err(Box::new(yaml_error("yaml-alias", span, message, fix)));
        };
        let cost = *cost;
        check_limits(self.spent, cost, self.stack.len(), span)?;
        let node = node.clone();
        self.spend(cost, span)?;
        self.attach(node, cost, 0)
    }

    /// Adds a complete node to its parent collection, or to the documents.
    fn attach(&mut self, node: YamlNode, cost: NodeCost, anchor: usize) -> Result<(), FatalError> {
        if anchor > 0 {
            // An anchored node is stored as a copy, so it is charged to the budget again.
            self.spend(cost, node.span)?;
            self.anchors.insert(anchor, (node.clone(), cost));
        }
        let Some(frame) = self.stack.last_mut() else {
            if node.scalar() != Some(YamlScalar::Null) {
                self.documents.push(node);
            }
            return Ok(());
        };
        frame.cost.nodes += cost.nodes;
        frame.cost.text += cost.text;
        frame.cost.depth = frame.cost.depth.max(cost.depth + 1);
        match &mut frame.items {
            CollectionItems::Sequence(items) => items.push(node),
            CollectionItems::Mapping {
                entries,
                merged,
                seen,
                key,
            } => match key.take() {
                None => *key = Some(begin_entry(&node, seen, &mut self.diagnostics)),
                Some(PendingKey { name: None, .. }) => {}
                Some(PendingKey {
                    is_merge_key: true,
                    span,
                    ..
                }) => {
                    *merged = merge_key::fields(node, span, &mut self.diagnostics);
                }
                Some(PendingKey {
                    name: Some(name),
                    span,
                    ..
                }) => entries.push(YamlEntry {
                    key: name,
                    key_span: span,
                    value: node,
                }),
            },
        }
        Ok(())
    }

    fn spend(&mut self, cost: NodeCost, span: TextSpan) -> Result<(), FatalError> {
        check_limits(self.spent, cost, self.stack.len(), span)?;
        self.spent.nodes += cost.nodes;
        self.spent.text += cost.text;
        Ok(())
    }

    fn style(&mut self, style: ScalarStyle, tag: Option<&Tag>, span: TextSpan) -> YamlStyle {
        let is_str = tag.is_some_and(|tag| tag.is_yaml_core_schema() && tag.suffix == "str");
        if !is_str {
            self.check_tag(tag, "str", span);
        }
        match style {
            ScalarStyle::Plain if !is_str => YamlStyle::Plain,
            ScalarStyle::Plain
            | ScalarStyle::SingleQuoted
            | ScalarStyle::DoubleQuoted
            | ScalarStyle::Literal
            | ScalarStyle::Folded => YamlStyle::Quoted,
        }
    }

    /// Reports every tag, except one that repeats the type that the node has anyway.
    fn check_tag(&mut self, tag: Option<&Tag>, node_type: &str, span: TextSpan) {
        let Some(tag) = tag else { return };
        if !(tag.is_yaml_core_schema() && tag.suffix == node_type) {
            let name = quote(&tag.suffix);
            let message = format!("the tag {name} is not supported");
            let fix = "remove the tag; put text in quotes, and write numbers without";
            report(
                &mut self.diagnostics,
                yaml_error("yaml-tag", span, message, fix),
            );
        }
    }
}
