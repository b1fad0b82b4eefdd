//! The few command-line flags that change how Kubernetes reacts to a failure.

use quorate_rules::Timers;

/// The modeled flags other than the timers. The last two belong to the Cluster Autoscaler.
const OTHER_FLAGS: [&str; 5] = [
    "disable-force-detach-on-timeout",
    "kube-api-burst",
    "kube-api-qps",
    "max-nodes-total",
    "nodes",
];

/// The modeled flags in the JSON of `command` or `args`, each as `--name=value`. A value may also be
/// the next argument, and the flags may be part of a shell script.
pub(super) fn modeled(json: &[u8]) -> Vec<String> {
    let text = String::from_utf8_lossy(json);
    let is_separator = |c| matches!(c, '"' | '\'' | ',' | '=' | ' ' | '\\' | '[' | ']');
    let mut words = text
        .split(is_separator)
        .filter(|it| !it.is_empty())
        .peekable();
    let mut flags = Vec::new();
    while let Some(word) = words.next() {
        let name = word.strip_prefix("--");
        let Some(name) = name.filter(|it| Timers::FLAGS.contains(it) || OTHER_FLAGS.contains(it))
        else {
            continue;
        };
        let is_value = |it: &&str| !it.starts_with('-') || it.parse::<f64>().is_ok();
        let value = words.next_if(is_value).unwrap_or("true");
        if name != "nodes" || is_node_group(value) {
            flags.push(format!("--{name}={value}"));
        }
    }
    flags
}

/// Whether a value is `MIN:MAX:NAME`. Other programs use `--nodes` for addresses, which can contain passwords.
fn is_node_group(value: &str) -> bool {
    let sizes = value.split(':').take(2);
    sizes.filter(|it| it.parse::<u32>().is_ok()).count() == 2
}
