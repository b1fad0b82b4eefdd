//! Reports amounts of memory and disk that are so small that their unit must be missing: `memory: 64` is 64 bytes.
//!
//! An amount of 0 is checked by the rules for its own field.

use super::view::{ManifestView, error_or_warning, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::units::Bytes;

/// No machine has less memory or disk than this.
const BYTES_MIN: u64 = 1_000_000;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    for (path, pool) in view.pools() {
        if let Some(capacity) = pool.capacity {
            let path = path.field("capacity").field("memory");
            check_unit(&path, capacity.memory, true, found);
        }
        for (path, disk) in with_paths(path.field("disks"), &pool.disks) {
            check_unit(&path.field("size"), disk.size, true, found);
        }
    }
    for (path, workload) in view.workloads() {
        let memory = path.field("requests").field("memory");
        check_unit(&memory, workload.requests.memory, false, found);
        if let Some(data) = workload.data {
            check_unit(&path.field("data").field("size"), data.size, false, found);
        }
    }
}

/// `is_error` is set where such a small amount is impossible. Where it is only improbable, it gets a warning.
fn check_unit(path: &Path, amount: Bytes, is_error: bool, found: &mut Vec<Finding>) {
    if amount.0 == 0 || amount.0 >= BYTES_MIN {
        return;
    }
    let text = amount.to_string();
    let number = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let message = format!("`{text}` is only {} bytes", amount.0);
    found.push(
        error_or_warning(is_error, "unit-missing", path, message)
            .why("a number without a unit is a number of bytes")
            .fix(format!("add the unit: `{number}Gi` or `{number}Mi`")),
    );
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};

    pub(crate) fn cases() -> Vec<RuleCase> {
        let disk = "nodePools/4/disks/0/size";
        let request = "workloads/0/requests/memory";
        vec![
            case("unit-missing", disk, 200)
                .with("volume-exceeds-disks")
                .with_error(),
            case("unit-missing", disk, "200k")
                .with("volume-exceeds-disks")
                .with_error(),
            case("unit-missing", request, 512).with_warning(),
            case("unit-missing", "workloads/1/data/size", 100).with_warning(),
            RuleCase::clean(request, "1M"),
            RuleCase::clean(request, "0"),
        ]
    }

    #[test]
    fn amount_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn fix_has_the_number_with_a_unit() {
        let mut found = Vec::new();
        let path = quorate_manifest::diagnostic::Path::root().field("memory");
        super::check_unit(&path, quorate_manifest::units::Bytes(64), true, &mut found);
        assert_eq!(found[0].message, "`64` is only 64 bytes");
        assert_eq!(found[0].fix, "add the unit: `64Gi` or `64Mi`");
    }
}
