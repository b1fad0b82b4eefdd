//! Reports kubelet and kube-proxy settings that keep the component from starting, or that have a surprising effect.
//!
//! Only commonly used fields are checked.

use super::view::ManifestView;
use quorate_manifest::diagnostic::{Finding, Path};
use serde_json::Value;
use std::collections::BTreeMap;

/// Integer fields, with their minimum and maximum.
const INTEGER_FIELDS: [(&str, i64, i64); 4] = [
    ("imageGCHighThresholdPercent", 0, 100),
    ("imageGCLowThresholdPercent", 0, 100),
    ("maxPods", 0, i32::MAX as i64),
    ("containerLogMaxFiles", 2, i32::MAX as i64),
];

/// Map fields whose values must be strings, even if they look like numbers.
const STRING_MAPS: [&str; 6] = [
    "evictionHard",
    "evictionSoft",
    "evictionSoftGracePeriod",
    "evictionMinimumReclaim",
    "kubeReserved",
    "systemReserved",
];

/// The modes of kube-proxy on Linux; the empty string selects the default.
const PROXY_MODES: [&str; 4] = ["", "iptables", "ipvs", "nftables"];

/// The settings of one component, and their path in the manifest.
struct Settings<'a> {
    fields: &'a BTreeMap<String, Value>,
    path: Path,
}

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let Some(kubernetes) = &view.spec.kubernetes else {
        return;
    };
    let settings_of = |name, fields| Settings {
        fields,
        path: view.spec_path("kubernetes").field(name),
    };
    let kubelet = settings_of("kubelet", &kubernetes.kubelet);
    let proxy = settings_of("kubeProxy", &kubernetes.kube_proxy);
    for settings in [&kubelet, &proxy] {
        check_flag_names(settings, found);
    }
    check_types(&kubelet, found);
    check_related_fields(&kubelet, found);
    check_evictions(&kubelet, found);
    let mode = proxy.fields.get("mode").and_then(Value::as_str);
    if let Some(mode) = mode.filter(|mode| !PROXY_MODES.contains(mode)) {
        let message = format!("kube-proxy has no mode `{mode}`");
        found.push(
            Finding::error("setting-refused", &proxy.path.field("mode"), message)
                .why("kube-proxy would not start, so no Service would be reachable")
                .fix("write `iptables`, `nftables` or `ipvs`"),
        );
    }
}

impl Settings<'_> {
    fn number(&self, field: &str) -> Option<i64> {
        self.fields.get(field)?.as_i64()
    }

    fn entries(&self, field: &str) -> impl Iterator<Item = (&String, &Value)> + use<'_> {
        let map = self.fields.get(field).and_then(Value::as_object);
        map.into_iter().flatten()
    }

    fn rejection(&self, field: &str, message: String, fix: impl Into<String>) -> Finding {
        Finding::error("setting-refused", &self.path.field(field), message)
            .why("the kubelet does not start with this setting")
            .fix(fix.into())
    }
}

/// Warns of keys that are written like flags. Flags have dashes in their names, and configuration fields never do.
fn check_flag_names(settings: &Settings<'_>, found: &mut Vec<Finding>) {
    for name in settings.fields.keys().filter(|name| name.contains('-')) {
        let message = format!(
            "`{name}` is written like a command-line flag, and is not a configuration field"
        );
        found.push(
            Finding::warning("setting-ignored", &settings.path.field(name), message)
                .why("it has no effect")
                .fix("write the name of the field, such as `maxPods` for `--max-pods`"),
        );
    }
}

fn check_types(kubelet: &Settings<'_>, found: &mut Vec<Finding>) {
    for (field, min, max) in INTEGER_FIELDS {
        let configured = kubelet.fields.get(field).filter(|value| !value.is_null());
        let is_in_range = |number: i64| (min..=max).contains(&number);
        if let Some(value) = configured.filter(|value| !value.as_i64().is_some_and(is_in_range)) {
            let message = format!("`{field}` cannot be {value}");
            let fix = format!("write a number from {min} to {max}, without quotes");
            found.push(kubelet.rejection(field, message, fix));
        }
    }
    for field in STRING_MAPS {
        for (key, value) in kubelet.entries(field).filter(|(_, it)| it.is_number()) {
            let message = format!("`{key}` of `{field}` is a number, but must be a string");
            found.push(kubelet.rejection(field, message, format!("write `\"{value}\"`")));
        }
    }
}

/// Checks fields that limit or require each other.
fn check_related_fields(kubelet: &Settings<'_>, found: &mut Vec<Finding>) {
    let [high, low] = ["imageGCHighThresholdPercent", "imageGCLowThresholdPercent"];
    let (start, stop) = (kubelet.number(high), kubelet.number(low));
    let field = if start.is_some() { high } else { low };
    let (start, stop) = (start.unwrap_or(85), stop.unwrap_or(80));
    if stop >= start {
        let message = format!(
            "image garbage collection would start at {start} % disk usage and stop at {stop} %"
        );
        let fix = format!("set `{low}` below `{high}`");
        found.push(kubelet.rejection(field, message, fix));
    }
    let [parallel, serial] = ["maxParallelImagePulls", "serializeImagePulls"];
    let is_serial = kubelet.fields.get(serial) == Some(&Value::Bool(true));
    if is_serial && kubelet.number(parallel).is_some_and(|pulls| pulls > 1) {
        let message = format!("`{parallel}` contradicts `{serial}`");
        found.push(kubelet.rejection(parallel, message, format!("remove `{serial}`")));
    }
    let enforced = "enforceNodeAllocatable";
    let parts = kubelet.fields.get(enforced).and_then(Value::as_array);
    for (part, cgroup) in [
        ("kube-reserved", "kubeReservedCgroup"),
        ("system-reserved", "systemReservedCgroup"),
    ] {
        let is_enforced = parts.is_some_and(|parts| parts.contains(&part.into()));
        if is_enforced && !kubelet.fields.contains_key(cgroup) {
            let message = format!("`{part}` is enforced, but has no cgroup");
            found.push(kubelet.rejection(enforced, message, format!("add `{cgroup}`")));
        }
    }
}

fn check_evictions(kubelet: &Settings<'_>, found: &mut Vec<Finding>) {
    let has_signal = |field, signal: &str| kubelet.entries(field).any(|(key, _)| key == signal);
    let grace_periods = "evictionSoftGracePeriod";
    for (signal, value) in kubelet.entries("evictionSoft") {
        // These two values turn a threshold off.
        if !has_signal(grace_periods, signal) && value != "0%" && value != "100%" {
            let message = format!("the soft threshold of `{signal}` has no grace period");
            let fix = format!("add `{grace_periods}: {{ {signal}: 90s }}`");
            found.push(kubelet.rejection("evictionSoft", message, fix));
        }
    }
    let (hard, merge) = ("evictionHard", "mergeDefaultEvictionSettings");
    let is_merged = kubelet.fields.get(merge) == Some(&Value::Bool(true));
    if kubelet.entries(hard).count() > 0 && !has_signal(hard, "nodefs.available") && !is_merged {
        let message = "this turns off the default eviction thresholds for disks";
        found.push(
            Finding::warning("eviction-defaults-lost", &kubelet.path.field(hard), message)
                .why("pods could fill the disk of their node")
                .fix(format!("add `{merge}: true`")),
        );
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    const AT: &str = "kubernetes/kubelet";

    pub(crate) fn cases() -> Vec<RuleCase> {
        let refused = |settings| case("setting-refused", AT, settings).with_error();
        let memory = json!({"memory.available": "5%"});
        let mode = json!({"mode": "userspace"});
        vec![
            refused(json!({"imageGCHighThresholdPercent": 80})),
            refused(json!({"imageGCLowThresholdPercent": 90})),
            refused(json!({"imageGCHighThresholdPercent": 101})),
            refused(json!({"maxPods": "30"})),
            refused(json!({"containerLogMaxFiles": 1})),
            refused(json!({"systemReserved": {"cpu": 1}})),
            refused(json!({"maxParallelImagePulls": 3, "serializeImagePulls": true})),
            refused(json!({"enforceNodeAllocatable": ["pods", "kube-reserved"]})),
            refused(json!({"evictionSoft": memory})),
            case("setting-refused", "kubernetes/kubeProxy", mode).with_error(),
            case("setting-ignored", AT, json!({"max-pods": 30})).with_warning(),
            case(
                "eviction-defaults-lost",
                AT,
                json!({"evictionHard": memory}),
            )
            .with_warning(),
        ]
    }

    #[test]
    fn kubelet_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn common_settings_have_no_finding() {
        let settings = json!({
            "imageGCHighThresholdPercent": 70,
            "imageGCLowThresholdPercent": 60,
            "maxParallelImagePulls": 3,
            "systemReserved": {"cpu": "100m"},
            "evictionHard": {"memory.available": "200Mi"},
            "mergeDefaultEvictionSettings": true,
            "evictionSoft": {"memory.available": "500Mi"},
            "evictionSoftGracePeriod": {"memory.available": "90s"},
        });
        assert_codes(vec![RuleCase::clean(AT, settings)]);
    }
}
