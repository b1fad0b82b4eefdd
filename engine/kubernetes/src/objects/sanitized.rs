//! A dump with only what the reader has used, which therefore gets the same verdicts.

use super::Objects;
use crate::error::ReadError;
use crate::kind::Kind;
use crate::stream::RawObject;
use crate::unknown::Unknown;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The API version and the kind of the last item of a sanitized dump.
pub(super) const DUMP_INFO: (&str, &str) = ("dump.quorate.dev/v1", "DumpInfo");

/// What the objects of a dump do not show.
#[derive(Serialize, Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct DumpInfo {
    api_version: String,
    kind: String,
    /// The resources that were listed, even if they have no object.
    listed: Vec<String>,
    node_groups: BTreeMap<String, usize>,
    unknown: Vec<Unknown>,
}

impl Objects {
    /// No objects yet. Those that are read from now on are kept for [`Self::sanitized`].
    #[must_use]
    pub fn sanitizing() -> Self {
        Self::default().also_sanitizing()
    }

    /// Like [`Self::sanitizing`], for a reader that also collects something else.
    #[must_use]
    pub fn also_sanitizing(self) -> Self {
        Self {
            kept: Some(String::new()),
            ..self
        }
    }

    /// A JSON list of the objects that were read since [`Self::sanitizing`], one on each line, with
    /// only their modeled fields.
    #[must_use]
    pub fn sanitized(&self) -> String {
        let outside_objects = self.unknown.values().filter(|it| it.line == 0);
        let info = DumpInfo {
            api_version: DUMP_INFO.0.to_owned(),
            kind: DUMP_INFO.1.to_owned(),
            listed: self
                .kinds
                .iter()
                .map(|it| it.resource().to_owned())
                .collect(),
            node_groups: self.node_groups.clone(),
            unknown: outside_objects.cloned().collect(),
        };
        let info = serde_json::to_string(&info).expect("keys are text");
        let items = self.kept.as_deref().unwrap_or_default();
        format!("{{\"apiVersion\":\"v1\",\"kind\":\"List\",\"items\":[\n{items}{info}\n]}}\n")
    }

    pub(super) fn keep(&mut self, json: &[u8]) {
        if let Some(kept) = &mut self.kept {
            kept.push_str(&String::from_utf8_lossy(json));
            kept.push_str(",\n");
        }
    }

    pub(super) fn add_dump_info(&mut self, raw: &RawObject<'_>) -> Result<(), ReadError> {
        let info: DumpInfo = raw.parse()?;
        if let Some(collector) = &mut self.collector {
            collector.skip(
                "annotations, environment variables and other fields that `--save-dump` removes",
            );
        }
        let listed = info.listed.iter().filter_map(|it| Kind::named(it));
        self.kinds.extend(listed);
        self.node_groups.extend(info.node_groups);
        info.unknown.into_iter().for_each(|it| self.note(it));
        Ok(())
    }
}
