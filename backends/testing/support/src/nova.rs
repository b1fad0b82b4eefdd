//! Reads the API samples of Nova's own tests, which are in the directory `$QUORATE_SPECS/openstack`.

use serde_json::Value;
use std::fs;
use std::path::Path;

/// Reads a sample, and fills in a value for each of its variables.
pub fn sample(dir: &Path, name: &str) -> Value {
    let path = dir
        .join("nova-samples-servers")
        .join(format!("{name}.json.tpl"));
    let text = fs::read_to_string(&path);
    let text = text.unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let mut parts = text.split("%(");
    let mut filled = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (variable, rest) = part.split_once(")s").unwrap();
        filled.push_str(if variable == "ip" { "192.0.2.7" } else { "1" });
        filled.push_str(rest);
    }
    serde_json::from_str(&filled).unwrap()
}
