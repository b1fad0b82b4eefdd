//! The file in which users declare what their workloads need.

use super::{Declared, Pattern};
use crate::error::ReadError;
use crate::metadata::Name;
use quorate_manifest::yaml::{self, YamlNode, YamlValue};

/// Requirements by pattern. For each key, the last matching entry that sets it wins.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Requirements(Vec<(Pattern, Declared)>);

impl Requirements {
    /// Reads YAML or JSON.
    ///
    /// # Errors
    /// The first error, with its line.
    pub fn read(text: &str) -> Result<Self, ReadError> {
        let parsed = yaml::parse(text.as_bytes());
        if let Some(diagnostic) = parsed.diagnostics.first() {
            let mut what = diagnostic.finding.message.clone();
            let line = text.lines().nth(diagnostic.span.line.saturating_sub(1));
            if line.is_some_and(|it| it.contains(": *")) {
                what.push_str("; put a pattern that begins with `*` in quotes");
            }
            return Err(ReadError::syntax(diagnostic.span.line, what));
        }
        let shape_error =
            |line| ReadError::syntax(line, "expected one field, `workloads`, with a list");

        let mut entries = Vec::new();
        for document in &parsed.documents {
            match (
                &document.value,
                document.get("workloads").map(|it| &it.value),
            ) {
                (YamlValue::Mapping(fields), Some(YamlValue::Sequence(list)))
                    if fields.len() == 1 =>
                {
                    entries.extend(list);
                }
                _ => return Err(shape_error(document.span.line)),
            }
        }
        entries
            .into_iter()
            .map(parse_entry)
            .collect::<Result<_, _>>()
            .map(Self)
    }

    /// The requirements that the file declares for a workload.
    #[must_use]
    pub fn of(&self, kind: &str, name: &Name) -> Declared {
        let matching = self
            .0
            .iter()
            .filter(|(pattern, _)| pattern.matches(kind, name));
        matching.fold(Declared::default(), |earlier, (_, later)| {
            later.or(&earlier)
        })
    }

    /// The pattern of each entry.
    pub fn patterns(&self) -> impl Iterator<Item = &Pattern> {
        self.0.iter().map(|(pattern, _)| pattern)
    }
}

fn parse_entry(node: &YamlNode) -> Result<(Pattern, Declared), ReadError> {
    let pattern = node.get("match").and_then(YamlNode::text);
    let (YamlValue::Mapping(fields), Some(pattern)) = (&node.value, pattern) else {
        let what = "each entry needs `match` with one pattern, such as `match: shop/web`";
        return Err(ReadError::syntax(node.span.line, what));
    };
    let mut declared = Declared::default();
    for field in fields.iter().filter(|it| it.key != "match") {
        let values = match &field.value.value {
            YamlValue::Sequence(items) => items.iter().map(YamlNode::text).collect(),
            _ => field.value.text().map(|it| vec![it]),
        };
        let values: Result<Vec<&str>, _> = values.ok_or("must be a single value".to_owned());
        let result = values.and_then(|it| declared.set(&field.key, &it.join(", ")));
        result.map_err(|why| {
            ReadError::syntax(field.key_span.line, format!("`{}` {why}", field.key))
        })?;
    }
    Ok((Pattern::new(pattern), declared))
}
