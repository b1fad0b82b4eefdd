//! Adds the objects of the kinds that an input may omit. An error in such an object never makes the input invalid.

use super::Objects;
use crate::autoscaling;
use crate::cursor::text_at;
use crate::kind::Kind;
use crate::metadata::Name;
use crate::route::{Gateway, IngressClass, Route};
use crate::settings::ConfigMap;
use crate::stream::RawObject;
use crate::unknown::{Unknown, UnknownReason};
use serde::Deserialize;
use serde_json::Value;

#[derive(Deserialize, Default)]
#[serde(default)]
struct CsiNode {
    spec: CsiNodeSpec,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct CsiNodeSpec {
    drivers: Vec<CsiDriver>,
}

#[derive(Deserialize)]
struct CsiDriver {
    name: String,
    allocatable: Option<VolumeLimit>,
}

#[derive(Deserialize)]
struct VolumeLimit {
    count: Option<u64>,
}

fn name_of(json: &[u8], namespace: Option<&str>) -> Name {
    let text = |field| text_at(json, &["metadata", field]);
    Name {
        namespace: text("namespace").unwrap_or_else(|| namespace.unwrap_or("default").to_owned()),
        name: text("name").unwrap_or_default(),
    }
}

impl Objects {
    /// Keeps only the addresses in a ConfigMap. The ConfigMap itself is never saved.
    pub(super) fn add_config_map(&mut self, raw: &RawObject<'_>, namespace: Option<&str>) {
        self.node_groups.extend(autoscaling::node_groups(raw));
        self.kinds.insert(Kind::ConfigMap);
        let name = name_of(raw.json, namespace);
        let addresses = ConfigMap::read(&name.name, raw.json);
        if addresses.is_none() {
            // The verdict does not change, because the calls that are inferred from a ConfigMap only cause warnings.
            self.add_unknown(Unknown {
                changes_verdict: false,
                ..Unknown::new(UnknownReason::Malformed, raw.kind, &name.to_string())
            });
        }
        self.config_maps.insert(name, addresses.unwrap_or_default());
    }

    /// Adds the volume limits of a node.
    pub(super) fn add_csi_node(&mut self, raw: &RawObject<'_>) {
        let node = name_of(raw.json, None).name;
        let Ok(CsiNode { spec }) = serde_json::from_slice(raw.json) else {
            return self.add_unknown(Unknown {
                line: raw.line,
                ..Unknown::new(UnknownReason::Malformed, raw.kind, &node)
            });
        };
        let drivers = spec.drivers.into_iter();
        let limits = drivers.filter_map(|it| Some((it.name, it.allocatable?.count?)));
        self.volume_limits.insert(node, limits.collect());
    }

    /// Adds a route, an IngressClass or a Gateway.
    pub(super) fn insert_optional(&mut self, kind: Kind, raw: &RawObject<'_>) {
        let object: Value = serde_json::from_slice(raw.json).unwrap_or_default();
        let name = name_of(raw.json, None);
        match kind {
            Kind::Ingress => {
                let route = Route::of_ingress(&name, raw.line, &object);
                self.routes.insert((kind, name), route);
            }
            Kind::HTTPRoute => {
                let route = Route::of_http_route(&name, raw.line, &object);
                self.routes.insert((kind, name), route);
            }
            Kind::IngressClass => {
                self.ingress_classes
                    .insert(name.name, IngressClass::of(&object));
            }
            _ => {
                self.gateways.insert(name, Gateway::of(raw.line, &object));
            }
        }
    }
}
