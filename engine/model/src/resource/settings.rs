//! The manifest's Kubernetes settings for one node, as a flat list that can be compared.
//!
//! This module does not know what a setting means.

use crate::kubelet::kubelet_settings;
use crate::random::hash_name;
use quorate_manifest::manifest::{ExtraArgs, Kubernetes};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// Longer values are replaced by their hash, because machines report their settings in every probe.
const MAX_VALUE_LENGTH: usize = 80;

/// The maximum number of changes that are described; the rest are only counted.
const MAX_DESCRIBED: usize = 3;

/// Settings keyed by their path below `spec.kubernetes`, such as `kubelet.podPidsLimit`. The text form has one line for
/// each setting, with a space between key and value.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeSettings(BTreeMap<String, String>);

impl NodeSettings {
    /// Returns the settings of a worker, which are those of its kubelet.
    #[must_use]
    pub fn of_worker(kubernetes: &Kubernetes) -> Self {
        let mut settings = Self::default();
        settings.add_fields("kubelet", &kubelet_settings(kubernetes));
        settings
    }

    /// Returns the settings of a control plane node: those of its components, of its kubelet, and of kube-proxy, which
    /// is configured through a control plane node.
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

    /// Whether there are no settings, so that the defaults apply.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the value of a setting.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(String::as_str)
    }

    /// Reads lines as [`fmt::Display`] writes them.
    #[must_use]
    pub fn parse<'a>(lines: impl IntoIterator<Item = &'a str>) -> Self {
        let lines = lines.into_iter().filter_map(|line| line.split_once(' '));
        Self(
            lines
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .collect(),
        )
    }

    /// Describes the changes since `previous`, such as `kubelet.podPidsLimit 2048 -> 4096`. Returns `None` if there are
    /// none.
    #[must_use]
    pub fn changes_since(&self, previous: &Self) -> Option<String> {
        let keys: BTreeSet<&String> = self.0.keys().chain(previous.0.keys()).collect();
        let changed = keys.into_iter().filter_map(|key| {
            let (old, new) = (previous.0.get(key), self.0.get(key));
            let text = |value: Option<&String>| value.map_or("unset", String::as_str).to_owned();
            (old != new).then(|| format!("{key} {} -> {}", text(old), text(new)))
        });
        let mut changed: Vec<_> = changed.collect();
        let omitted = changed.len().saturating_sub(MAX_DESCRIBED);
        changed.truncate(MAX_DESCRIBED);
        let mut text = changed.join(", ");
        if omitted > 0 {
            text.push_str(&format!(" and {omitted} more"));
        }
        (!text.is_empty()).then_some(text)
    }

    /// Adds a component's settings. Both forms of `extraArgs` that kubeadm accepts give the same result.
    fn add_component(&mut self, name: &str, component: &impl Serialize, arguments: &ExtraArgs) {
        let value = serde_json::to_value(component).expect("a manifest is plain data");
        let fields = value.as_object().into_iter().flatten();
        for (field, value) in fields.filter(|(field, _)| *field != "extraArgs") {
            self.add(&format!("{name}.{field}"), value);
        }
        for (argument, value) in arguments.pairs() {
            let setting_key = to_key(&format!("{name}.extraArgs.{argument}"));
            let combined = match self.0.get(&setting_key) {
                Some(earlier) => format!("{earlier} {}", shortened(value)),
                None => shortened(value),
            };
            self.0.insert(setting_key, combined);
        }
    }

    fn add_fields(&mut self, name: &str, fields: &BTreeMap<String, Value>) {
        for (field, value) in fields {
            self.add(&format!("{name}.{field}"), value);
        }
    }

    fn add(&mut self, path: &str, value: &Value) {
        match value {
            Value::Object(fields) if !fields.is_empty() => {
                for (field, value) in fields {
                    self.add(&format!("{path}.{field}"), value);
                }
            }
            Value::String(text) => {
                self.0.insert(to_key(path), shortened(text));
            }
            Value::Null
            | Value::Bool(_)
            | Value::Number(_)
            | Value::Array(_)
            | Value::Object(_) => {
                self.0.insert(to_key(path), shortened(&value.to_string()));
            }
        }
    }
}

impl fmt::Display for NodeSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut entries = self.0.iter();
        entries.try_for_each(|(key, value)| writeln!(f, "{key} {value}"))
    }
}

/// Converts a path to a key without whitespace, because a space ends the key in the text form.
fn to_key(path: &str) -> String {
    path.replace(char::is_whitespace, "_")
}

/// Returns the value, or its hash if it is too long or does not fit on one line.
fn shortened(value: &str) -> String {
    if value.chars().count() <= MAX_VALUE_LENGTH && !value.contains(char::is_control) {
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
    fn settings_are_listed_by_their_path() {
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
