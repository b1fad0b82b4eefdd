//! Extracts the server addresses from a pod's variables and arguments, and from ConfigMaps.

mod addresses;

use crate::cursor::{items, value_at};
use addresses::Address;
use serde_json::Value;
use std::collections::BTreeMap;

/// The placeholder for the pod's own namespace in a host name. No namespace can have this name.
pub(crate) const OWN_NAMESPACE: &str = "-";

/// Limits variable expansion, because references between variables could make a value grow exponentially.
const MAX_VALUE_LEN: usize = 1 << 16;

/// The servers that a pod calls, according to its configuration.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Settings {
    pub(crate) addresses: Vec<ConfiguredAddress>,
    /// The ConfigMaps that the pod uses, each with the key if it uses only one.
    pub(crate) config_maps: Vec<(String, Option<String>)>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ConfiguredAddress {
    /// The setting that contains the address, as reports show it: `variable DATABASE_URL`.
    pub(crate) evidence: String,
    pub(crate) address: Address,
}

/// The addresses in a ConfigMap, by key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ConfigMap(BTreeMap<String, Vec<ConfiguredAddress>>);

fn addresses_in(name: &str, value: &str, evidence: impl Fn() -> String) -> Vec<ConfiguredAddress> {
    let found = addresses::find(name, value).into_iter();
    let found = found.map(|address| ConfiguredAddress {
        evidence: evidence(),
        address,
    });
    found.collect()
}

impl Settings {
    /// Parses `Filtered::settings`: JSON objects that each have one field of a container or a volume, and that are each
    /// followed by a comma.
    pub(crate) fn read(fields: &[u8]) -> Self {
        let (mut settings, mut variables) = (Self::default(), BTreeMap::new());
        // Unlike the generic `from_slice`, `str::parse` is also optimized in the Cargo profiles `dev` and `quick`.
        let fields: Value = format!("[{}{{}}]", String::from_utf8_lossy(fields))
            .parse()
            .unwrap_or_default();
        for variable in items(&fields).flat_map(|it| items(&it["env"])) {
            settings.add_variable(variable, &mut variables);
        }
        for field in items(&fields) {
            settings.add_arguments(&field["command"], &variables);
            settings.add_arguments(&field["args"], &variables);
            let env_from = items(&field["envFrom"]).map(|it| &it["configMapRef"]);
            let projected = items(&field["projected"]["sources"]).map(|it| &it["configMap"]);
            for reference in env_from.chain(projected).chain([&field["configMap"]]) {
                settings.add_config_map(reference);
            }
        }
        settings
    }

    fn add_variable(&mut self, variable: &Value, variables: &mut BTreeMap<String, String>) {
        let (name, source) = (
            variable["name"].as_str().unwrap_or_default(),
            &variable["valueFrom"],
        );
        self.add_config_map(&source["configMapKeyRef"]);
        if source["fieldRef"]["fieldPath"] == "metadata.namespace" {
            variables.insert(name.to_owned(), OWN_NAMESPACE.to_owned());
        } else if let Some(value) = variable["value"].as_str() {
            let value = expand(value, variables);
            // A dump that Quorate saved stores each address as a variable whose name is the `evidence` text. Only such
            // names contain a space.
            let evidence = || {
                if name.contains(' ') {
                    name.to_owned()
                } else {
                    format!("variable {name}")
                }
            };
            self.addresses.extend(addresses_in(name, &value, evidence));
            variables.insert(name.to_owned(), value);
        }
    }

    /// Adds the addresses in a command line. Only long flags are named in `evidence`, because a short flag can have its
    /// value, which may be a credential, attached without a separator.
    fn add_arguments(&mut self, arguments: &Value, variables: &BTreeMap<String, String>) {
        let is_flag = |text: &str| {
            let name = text.strip_prefix("--").unwrap_or_default();
            !name.is_empty()
                && name
                    .chars()
                    .all(|it| it.is_ascii_alphanumeric() || "-_.".contains(it))
        };
        let mut previous = "";
        for argument in items(arguments).filter_map(Value::as_str) {
            let inline = argument.split_once('=').filter(|it| is_flag(it.0));
            let (flag, value) = inline.unwrap_or((previous, argument));
            previous = if is_flag(argument) { argument } else { "" };
            if previous.is_empty() {
                let evidence = || match flag {
                    "" => "command line".to_owned(),
                    flag => format!("argument {flag}"),
                };
                self.addresses
                    .extend(addresses_in(flag, &expand(value, variables), evidence));
            }
        }
    }

    fn add_config_map(&mut self, reference: &Value) {
        if let Some(name) = reference["name"].as_str() {
            let key = reference["key"].as_str().map(str::to_owned);
            self.config_maps.push((name.to_owned(), key));
        }
    }
}

/// Replaces each `$(NAME)` by the value of that variable, as the kubelet does.
fn expand(text: &str, variables: &BTreeMap<String, String>) -> String {
    let mut parts = text.split("$(");
    let mut expanded = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let reference = part
            .split_once(')')
            .filter(|_| expanded.len() < MAX_VALUE_LEN);
        match reference.and_then(|(name, rest)| Some((variables.get(name)?, rest))) {
            Some((value, rest)) => expanded.extend([value, rest]),
            None => expanded.extend(["$(", part]),
        }
    }
    expanded
}

impl ConfigMap {
    /// Returns `None` if its `data` is not a mapping of keys to single values.
    pub(crate) fn read(name: &str, json: &[u8]) -> Option<Self> {
        let Some(data) = value_at(json, &["data"]).filter(|it| *it != b"null") else {
            return Some(Self::default());
        };
        let data: Value = str::from_utf8(data).ok()?.parse().ok()?;
        let data = data.as_object()?;
        if data.values().any(|it| it.is_array() || it.is_object()) {
            return None;
        }
        let keys = data.iter().filter_map(|(key, value)| {
            let found = addresses_in(key, value.as_str()?, || {
                format!("key {key} of ConfigMap {name}")
            });
            (!found.is_empty()).then(|| (key.clone(), found))
        });
        Some(Self(keys.collect()))
    }

    /// The addresses under one key, or under all keys for `None`.
    pub(crate) fn addresses(&self, key: Option<&str>) -> impl Iterator<Item = &ConfiguredAddress> {
        let keys = self
            .0
            .iter()
            .filter(move |it| key.is_none_or(|key| it.0 == key));
        keys.flat_map(|it| it.1)
    }
}
