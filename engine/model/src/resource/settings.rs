//! The manifest's settings of Kubernetes on one node, as a flat list that can be compared.
//!
//! Does not know what a setting means.

use crate::kubelet::kubelet_settings;
use crate::random::hash_name;
use quorate_manifest::manifest::{ExtraArgs, Kubernetes};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// Longer values are replaced by their hash, because machines report their settings in every probe.
const LONGEST_VALUE: usize = 80;

/// So many changes are described, and the others counted.
const DESCRIBED: usize = 3;

/// Settings by their place below `spec.kubernetes`, such as `kubelet.podPidsLimit`. As text: a line
/// for each, with a space between place and value.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeSettings(BTreeMap<String, String>);

impl NodeSettings {
    /// Those of a worker: the settings of its kubelet.
    #[must_use]
    pub fn of_worker(kubernetes: &Kubernetes) -> Self {
        let mut settings = Self::default();
        settings.add_fields("kubelet", &kubelet_settings(kubernetes));
        settings
    }

    /// Those of a control plane: of its components, of its kubelet, and of kube-proxy, which gets them
    /// through a control plane.
    #[must_use]
    pub fn of_control_plane(kubernetes: &Kubernetes) -> Self {
        let mut settings = Self::of_worker(kubernetes);
        settings.add_fields("kubeProxy", &kubernetes.kube_proxy);
        let server = &kubernetes.api_server;
        settings.add_component("apiServer", server, &server.extra_args);
        for (name, component) in [
            ("controllerManager", &kubernetes.controller_manager),
            ("scheduler", &kubernetes.scheduler),
        ] {
            settings.add_component(name, component, &component.extra_args);
        }
        settings
    }

    /// Whether the manifest has none, and leaves everything to the defaults.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The value at a place.
    #[must_use]
    pub fn get(&self, place: &str) -> Option<&str> {
        self.0.get(place).map(String::as_str)
    }

    /// Reads lines as [`fmt::Display`] writes them.
    #[must_use]
    pub fn parse<'a>(lines: impl IntoIterator<Item = &'a str>) -> Self {
        let lines = lines.into_iter().filter_map(|line| line.split_once(' '));
        Self(
            lines
                .map(|(place, value)| (place.to_owned(), value.to_owned()))
                .collect(),
        )
    }

    /// What differs from the settings before: `kubelet.podPidsLimit 2048 -> 4096`. None if nothing
    /// does.
    #[must_use]
    pub fn changes_since(&self, before: &Self) -> Option<String> {
        let places: BTreeSet<&String> = self.0.keys().chain(before.0.keys()).collect();
        let changed = places.into_iter().filter_map(|place| {
            let (old, new) = (before.0.get(place), self.0.get(place));
            let text = |value: Option<&String>| value.map_or("unset", String::as_str).to_owned();
            (old != new).then(|| format!("{place} {} -> {}", text(old), text(new)))
        });
        let mut changed: Vec<_> = changed.collect();
        let more = changed.len().saturating_sub(DESCRIBED);
        changed.truncate(DESCRIBED);
        let mut text = changed.join(", ");
        if more > 0 {
            text.push_str(&format!(" and {more} more"));
        }
        (!text.is_empty()).then_some(text)
    }

    /// The arguments of a component are equal in both forms that kubeadm takes.
    fn add_component(&mut self, name: &str, component: &impl Serialize, arguments: &ExtraArgs) {
        let value = serde_json::to_value(component).expect("a manifest is plain data");
        let fields = value.as_object().into_iter().flatten();
        for (field, value) in fields.filter(|(field, _)| *field != "extraArgs") {
            self.add(&format!("{name}.{field}"), value);
        }
        for (argument, value) in arguments.pairs() {
            let place = place(&format!("{name}.extraArgs.{argument}"));
            let all = match self.0.get(&place) {
                Some(before) => format!("{before} {}", shortened(value)),
                None => shortened(value),
            };
            self.0.insert(place, all);
        }
    }

    fn add_fields(&mut self, name: &str, fields: &BTreeMap<String, Value>) {
        for (field, value) in fields {
            self.add(&format!("{name}.{field}"), value);
        }
    }

    fn add(&mut self, at: &str, value: &Value) {
        match value {
            Value::Object(fields) if !fields.is_empty() => {
                for (field, value) in fields {
                    self.add(&format!("{at}.{field}"), value);
                }
            }
            Value::String(text) => {
                self.0.insert(place(at), shortened(text));
            }
            Value::Null
            | Value::Bool(_)
            | Value::Number(_)
            | Value::Array(_)
            | Value::Object(_) => {
                self.0.insert(place(at), shortened(&value.to_string()));
            }
        }
    }
}

impl fmt::Display for NodeSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut all = self.0.iter();
        all.try_for_each(|(place, value)| writeln!(f, "{place} {value}"))
    }
}

/// A place without spaces, which end it in a line.
fn place(path: &str) -> String {
    path.replace(char::is_whitespace, "_")
}

/// A value on one line.
fn shortened(value: &str) -> String {
    if value.chars().count() <= LONGEST_VALUE && !value.contains(char::is_control) {
        return value.to_owned();
    }
    format!("(text {:016x})", hash_name(value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn kubernetes(fields: Value) -> Kubernetes {
        let mut value = json!({"version": "1.35.2"});
        let all = value.as_object_mut().unwrap();
        all.extend(fields.as_object().unwrap().clone());
        serde_json::from_value(value).unwrap()
    }

    #[test]
    fn settings_are_listed_by_their_place() {
        let settings = kubernetes(json!({
            "kubelet": {"podPidsLimit": 4096, "evictionHard": {"memory.available": "5%"}},
            "kubeProxy": {"nodePortAddresses": ["10.88.0.0/16"]},
            "apiServer": {
                "encryption": {},
                "extraArgs": {"profiling": "false", "a": "x\ny"},
                "oidc": {"issuerUrl": "https://login.example.com", "clientId": "shop"},
            },
        }));
        let all = NodeSettings::of_control_plane(&settings);
        let text = all.to_string();
        let lines: Vec<_> = text.lines().collect();
        let long = format!("apiServer.extraArgs.a (text {:016x})", hash_name("x\ny"));
        assert_eq!(
            lines,
            [
                "apiServer.encryption.provider secretbox",
                long.as_str(),
                "apiServer.extraArgs.profiling false",
                "apiServer.oidc.clientId shop",
                "apiServer.oidc.issuerUrl https://login.example.com",
                "kubeProxy.nodePortAddresses [\"10.88.0.0/16\"]",
                "kubelet.evictionHard.memory.available 5%",
                "kubelet.podPidsLimit 4096",
            ]
        );
        assert_eq!(NodeSettings::parse(text.lines()), all);
        let worker = NodeSettings::of_worker(&settings).to_string();
        assert_eq!(worker.lines().collect::<Vec<_>>(), lines[6..]);
        let defaults = kubernetes(json!({"apiServer": {}, "scheduler": {}}));
        assert!(NodeSettings::of_control_plane(&defaults).is_empty());
    }

    #[test]
    fn metrics_server_implies_serving_certificates() {
        let settings = NodeSettings::of_worker(&kubernetes(json!({"metricsServer": {}})));
        assert_eq!(settings.to_string(), "kubelet.serverTLSBootstrap true\n");
    }

    #[test]
    fn both_forms_of_arguments_are_equal() {
        let of = |arguments: Value| {
            let scheduler = json!({"scheduler": {"extraArgs": arguments}});
            NodeSettings::of_control_plane(&kubernetes(scheduler))
        };
        let list = json!([{"name": "v", "value": "2"}, {"name": "profiling", "value": "false"}]);
        assert_eq!(of(json!({"v": "2", "profiling": "false"})), of(list));
        let twice = of(json!([{"name": "v", "value": "2"}, {"name": "v", "value": "3"}]));
        assert_eq!(twice.to_string(), "scheduler.extraArgs.v 2 3\n");
    }

    #[test]
    fn changes_name_old_and_new_values() {
        let settings = |lines: &[&'static str]| NodeSettings::parse(lines.iter().copied());
        let (old, new) = (settings(&["a 1", "b 2"]), settings(&["b 3", "c 4"]));
        let changes = new.changes_since(&old);
        assert_eq!(
            changes.as_deref(),
            Some("a 1 -> unset, b 2 -> 3, c unset -> 4")
        );
        assert_eq!(old.changes_since(&old), None);
        let many = settings(&["a 1", "b 1", "c 1", "d 1", "e 1"]);
        let changes = many.changes_since(&NodeSettings::default()).unwrap();
        assert!(changes.ends_with("c unset -> 1 and 2 more"), "{changes}");
    }
}
