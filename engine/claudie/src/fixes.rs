//! Adapts the advice in findings (their `fix`), which may name fields that Claudie's format does not have.

use crate::Claudie;
use crate::input::InputManifest;
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{ForeignFormat as _, Loaded};

/// Adapts findings so that the author of an `InputManifest` can follow their fixes. If a fix sets a field that
/// Claudie's format lacks, it is prefixed with the advice to convert the file first.
#[must_use]
pub fn with_possible_fixes(loaded: &Loaded, mut findings: Vec<Finding>) -> Vec<Finding> {
    if loaded.format != Some(Claudie.api_version()) {
        return findings;
    }
    // The translation has already reported unused providers.
    findings.retain(|it| it.code != "unused-provider");
    let schema = schemars::schema_for!(InputManifest).as_value().to_string();
    for finding in &mut findings {
        let quoted = finding.fix.split('`').skip(1).step_by(2);
        let mut fields = quoted.filter_map(|text| Some(text.split_once(": ")?.0));
        if let Some(field) = fields.find(|field| !schema.contains(&format!("\"{field}\":"))) {
            finding.fix = format!(
                "Claudie's format has no `{field}`; convert the file with `quorate render`, then {}",
                finding.fix
            );
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::diagnostic::Path;

    fn fix_in(manifest: &str, fix: &str) -> String {
        let loaded = crate::load(manifest.as_bytes(), None);
        let finding = Finding::warning("some-rule", &Path::root(), "it is so").fix(fix);
        with_possible_fixes(&loaded, vec![finding]).remove(0).fix
    }

    #[test]
    fn fix_says_that_the_format_lacks_its_field() {
        let claudie = include_str!("../../../scenarios/manifests/claudie-shop.yaml");
        let own = include_str!("../../../scenarios/manifests/three-clouds.yaml");
        let (mtu, count) = ("write `mtu: auto`", "add a pool with `count: 1`");
        assert_eq!(
            fix_in(claudie, mtu),
            "Claudie's format has no `mtu`; convert the file with `quorate render`, then write `mtu: auto`"
        );
        assert_eq!(fix_in(claudie, count), count);
        assert_eq!(fix_in(own, mtu), mtu);
    }
}
