//! Builds trees from parser events, within the size limits.

mod budget;
mod keys;
mod merge_key;
mod tree;

use super::plain::unicode_space_error;
use super::syntax::explain;
use super::text::InputText;
use super::{MAX_BYTES, ParsedYaml, yaml_error};
use crate::diagnostic::TextSpan;
use crate::text::to_utf8;
use saphyr_parser::Parser;
use std::borrow::Cow;
use tree::TreeBuilder;

/// Parses all documents of an input. Never panics on any input.
///
/// For UTF-16 input, positions refer to the text after [`to_utf8`].
#[must_use]
pub fn parse(bytes: &[u8]) -> ParsedYaml {
    let bytes = if bytes.len() > MAX_BYTES {
        Cow::Borrowed(bytes)
    } else {
        to_utf8(bytes)
    };
    let text = match InputText::new(&bytes) {
        Ok(text) => text,
        Err(diagnostics) => {
            return ParsedYaml {
                documents: Vec::new(),
                diagnostics,
            };
        }
    };
    let failure = match build(&text, text.text) {
        Ok(parsed) => return parsed,
        Err(failed) => failed,
    };
    let Some(with_ascii_spaces) = text.with_ascii_spaces() else {
        return failure;
    };
    match build(&text, &with_ascii_spaces) {
        Ok(parsed) => parsed,
        // Both attempts failed. If the second got at least as far, report its error, which Unicode spaces cannot have
        // caused.
        Err(second) if last_error_offset(&second) >= last_error_offset(&failure) => second,
        Err(_) => failure,
    }
}

fn last_error_offset(failed: &ParsedYaml) -> Option<usize> {
    failed.diagnostics.last().map(|last| last.span.start)
}

/// Builds trees from `characters`, which is `text` or a copy with its spaces replaced one for one. In an `Err`, the
/// last diagnostic is the fatal one.
fn build(text: &InputText<'_>, characters: &str) -> Result<ParsedYaml, ParsedYaml> {
    let mut builder = TreeBuilder::default();
    for event in Parser::new_from_str(characters) {
        let result = match event {
            Ok((event, marks)) => {
                let span = text.span(&marks.start, &marks.end);
                match unicode_space_error(text, &event, span) {
                    Some(found) => Err(Box::new(found)),
                    None => builder.handle_event(event, span),
                }
            }
            Err(error) => {
                // The span of a flow collection is its opening bracket. The span of a block collection is empty.
                let open = builder.stack.last().map(|open| open.span);
                let bracket = open.filter(|span| span.end > span.start);
                Err(Box::new(explain(text, &error, bracket)))
            }
        };
        if let Err(fatal) = result {
            builder.diagnostics.push(*fatal);
            builder.documents.clear();
            return Err(builder.finish());
        }
    }
    if builder.documents.is_empty() && builder.diagnostics.is_empty() {
        let span = TextSpan {
            line: 1,
            column: 1,
            start: 0,
            end: 0,
        };
        let fix = "give a manifest or a scenario";
        let empty = yaml_error("yaml-empty", span, "the input has no document", fix);
        builder.diagnostics.push(empty);
    }
    Ok(builder.finish())
}
