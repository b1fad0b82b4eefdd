//! Turns CloudNativePG Clusters from custom resources into controllers. Dumps do not need this, because they contain
//! the pods.

use super::PostgresClusters;
use super::spec::ClusterSpec;
use crate::classification::filter;
use crate::cloudnative_pg::SUSPENSIONS;
use crate::controller::Controller;
use crate::cursor::text_at;
use crate::error::ReadError;
use crate::import::source::postgres_kind;
use crate::kind::Kind;
use crate::metadata::{Name, Object, OwnerKind};
use crate::objects::Objects;
use crate::stream::{RawObject, each_object};
use crate::unknown::{Unknown, UnknownReason};
use serde_json::{Value, json};
use std::sync::Arc;

impl PostgresClusters {
    /// Converts the Clusters of the file that `objects` read last. `namespace` is the default for objects without one.
    pub(in crate::import) fn take_from(
        &mut self,
        objects: &mut Objects,
        mut bytes: &[u8],
        namespace: Option<&str>,
    ) -> Result<(), ReadError> {
        let kind = postgres_kind();
        if objects.custom.keys().all(|it| it.0 != kind) {
            return Ok(());
        }
        let guess = |json: &[u8]| Kind::guess(json, None);
        each_object(&mut bytes, &guess, &mut |raw| {
            if OwnerKind::of(raw.api_version, raw.kind) != kind {
                return Ok(());
            }
            let (name, mut controller, spec) = read(raw, namespace)?;
            let key = (kind.clone(), name.clone());
            controller.line = objects.custom.get(&key).map_or(0, |it| it.line);
            if self.0.get(&name).is_some_and(|earlier| *earlier != spec) {
                objects.add_unknown(Unknown {
                    line: controller.line,
                    ..Unknown::new(UnknownReason::Duplicate, &format!("{kind} {name}"), "")
                });
            }
            self.0.insert(name, spec);
            objects.controllers.insert(key, controller);
            Ok(())
        })?;
        objects.custom.retain(|key, _| key.0 != kind);
        Ok(())
    }
}

fn read(
    raw: &RawObject<'_>,
    namespace: Option<&str>,
) -> Result<(Name, Controller, ClusterSpec), ReadError> {
    let filtered = filter(raw, "PostgresCluster")?;
    let Object { metadata, spec, .. }: Object<ClusterSpec> =
        raw.with_json(&filtered.json).parse()?;
    let name = metadata.name().name;
    let own_namespace = text_at(raw.json, &["metadata", "namespace"]);
    let metadata = json!({
        "name": name,
        "namespace": own_namespace.as_deref().or(namespace),
        "labels": metadata.labels,
        "annotations": metadata.annotations,
    });
    let object: Value = json!({"metadata": metadata, "spec": spec.as_stateful_set(&name)});
    let text = object.to_string();
    let (name, mut controller) =
        Controller::read(&raw.with_json(text.as_bytes()), &filtered.unknown)?;
    for (key, normal_value) in SUSPENSIONS {
        if text_at(raw.json, &["metadata", "annotations", key]).is_some_and(|it| it != normal_value)
        {
            let rules = &mut Arc::make_mut(&mut controller.pod).unknown_rules;
            rules.push(format!("it has the annotation `{key}`"));
        }
    }
    Ok((name, controller, spec))
}
