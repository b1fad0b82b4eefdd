//! A dump with only the fields that the reader has used, which therefore gets the same verdicts as the original.

use super::Objects;
use super::calls::ServiceResolver;
use crate::error::ReadError;
use crate::kind::Kind;
use crate::stream::RawObject;
use crate::unknown::Unknown;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The API version and the kind of the last item of a sanitized dump.
pub(super) const DUMP_INFO: (&str, &str) = ("dump.quorate.dev/v1", "DumpInfo");

/// Information about a dump that its objects do not show.
#[derive(Serialize, Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct DumpInfo {
    api_version: String,
    kind: String,
    /// The resources that were listed, even if they have no object.
    listed: Vec<String>,
    node_groups: BTreeMap<String, usize>,
    unknown: Vec<Unknown>,
    assumptions: BTreeSet<String>,
}

/// Returns the object with these environment variables in its first container.
fn with_variables(json: &str, variables: Vec<Value>) -> Option<String> {
    let mut object: Value = json.parse().ok()?;
    let pods = [
        "/spec",
        "/spec/template/spec",
        "/spec/jobTemplate/spec/template/spec",
    ];
    let paths = pods.map(|it| format!("{it}/containers/0"));
    let path = paths.iter().find(|it| object.pointer(it).is_some())?;
    let container = object.pointer_mut(path)?.as_object_mut()?;
    container.insert("env".to_owned(), variables.into());
    Some(object.to_string())
}

impl Objects {
    /// Returns an empty set that keeps all objects read from now on for [`Self::sanitized`].
    #[must_use]
    pub fn sanitizing() -> Self {
        Self::default().also_sanitizing()
    }

    /// Like [`Self::sanitizing`], for an existing set, such as one from [`Self::with_ties`].
    #[must_use]
    pub fn also_sanitizing(self) -> Self {
        Self {
            sanitized_items: Some(Vec::new()),
            ..self
        }
    }

    /// A JSON list of the objects that were read since [`Self::sanitizing`], one per line, with only their modeled
    /// fields. A pod's settings are replaced by the Services that it calls.
    #[must_use]
    pub fn sanitized(&self) -> String {
        let without_line = self.unknown.values().filter(|it| it.line == 0);
        let info = DumpInfo {
            api_version: DUMP_INFO.0.to_owned(),
            kind: DUMP_INFO.1.to_owned(),
            listed: self
                .kinds
                .iter()
                .map(|it| it.resource().to_owned())
                .collect(),
            node_groups: self.node_groups.clone(),
            unknown: without_line.cloned().collect(),
            assumptions: self.assumptions.clone(),
        };
        let info = serde_json::to_string(&info).expect("keys are text");
        let (resolver, mut items) = (ServiceResolver::new(self), String::new());
        for (json, spec) in self.sanitized_items.iter().flatten() {
            let variables = spec.as_ref().map(|it| resolver.equivalent_variables(it));
            let changed = variables
                .filter(|it| !it.is_empty())
                .and_then(|it| with_variables(json, it));
            items.extend([changed.as_ref().unwrap_or(json), ",\n"]);
        }
        format!("{{\"apiVersion\":\"v1\",\"kind\":\"List\",\"items\":[\n{items}{info}\n]}}\n")
    }

    /// Stores an object for the sanitized dump. `has_pods` means that the object is a pod or a controller, whose pod
    /// spec was just read into `last_spec`.
    pub(super) fn save_for_dump(&mut self, json: &[u8], has_pods: bool) {
        if let Some(items) = &mut self.sanitized_items {
            let spec = has_pods.then(|| Arc::clone(&self.last_spec));
            items.push((String::from_utf8_lossy(json).into_owned(), spec));
        }
    }

    pub(super) fn add_dump_info(&mut self, raw: &RawObject<'_>) -> Result<(), ReadError> {
        let info: DumpInfo = raw.parse()?;
        if let Some(collector) = &mut self.collector {
            collector.skip(
                "annotations, environment variables and other fields that `--save-dump` removes",
            );
        }
        let listed = info.listed.iter().filter_map(|it| Kind::of_resource(it));
        self.kinds.extend(listed);
        self.node_groups.extend(info.node_groups);
        self.assumptions.extend(info.assumptions);
        info.unknown.into_iter().for_each(|it| self.add_unknown(it));
        Ok(())
    }
}
