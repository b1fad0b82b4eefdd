//! Validates volume backups: nodes must be able to use the destination, and the schedule must keep a backup.

use super::egress::is_made_of;
use super::view::{ManifestView, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Credentials, VolumeBackups};
use quorate_manifest::time::Span;

const INVALID: &str = "volume-backups-invalid";
const PLAIN_HTTP: &str = "volume-backups-plain-http";

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let Some(backups) = &view.spec.volume_backups else {
        return;
    };
    let path = view.spec_path("volumeBackups");
    let location = backups.location(&view.manifest.metadata.name);
    if location
        .iter()
        .any(|it| it.repositories.starts_with("s3:http:"))
    {
        found.push(
            Finding::warning(PLAIN_HTTP, &path.field("to"), "nodes reach the bucket without TLS")
                .why("the data is encrypted, but others on the network can read the names of claims and disrupt backups")
                .fix("use an endpoint with `https://`"),
        );
    }
    let mut report = |path: &Path, message: &str, why: &str, fix: &str| {
        found.push(Finding::error(INVALID, path, message).why(why).fix(fix));
    };
    if view.spec.kubernetes.is_none() {
        let why = "without `spec.kubernetes`, there are no volumes";
        report(
            &path,
            "volume backups need Kubernetes",
            why,
            "remove `volumeBackups`",
        );
    }
    if location.is_none() {
        let why = "nodes accept only the parameters `endpoint` and `region`";
        let fix =
            "write `s3://BUCKET/PREFIX`, optionally with `?endpoint=https://HOST&region=NAME`";
        report(
            &path.field("to"),
            "this is not a valid bucket URL",
            why,
            fix,
        );
    }
    for (field, source) in [
        ("credentials", &backups.credentials),
        ("password", &backups.password),
    ] {
        if matches!(source, Credentials::Secret(_)) {
            let why = "a recovery needs it when no cluster exists";
            report(
                &path.field(field),
                "this cannot come from a Secret",
                why,
                "use `env` or `file`",
            );
        }
    }
    validate_schedule(backups, &path, report);
}

fn validate_schedule(
    backups: &VolumeBackups,
    path: &Path,
    mut report: impl FnMut(&Path, &str, &str, &str),
) {
    if backups.every.0 < Span::from_secs(60) {
        let why = "nodes check once a minute whether a backup is due";
        report(
            &path.field("every"),
            "the interval is too short",
            why,
            "write `1m` or more",
        );
    }
    if backups.keep == 0 {
        let why = "a restore needs at least the most recent backup";
        report(
            &path.field("keep"),
            "no recent backup is kept",
            why,
            "write how many to keep, like `24`",
        );
    }
    for (path, entry) in with_paths(path.field("exclude"), &backups.exclude) {
        if !is_claim_pattern(entry) {
            let why = "an entry has a namespace and a name, which can end with `*`";
            report(
                &path,
                "this matches no PersistentVolumeClaim",
                why,
                "write it like `shop/cache-*`",
            );
        }
    }
}

fn is_claim_pattern(entry: &str) -> bool {
    entry.split_once('/').is_some_and(|(namespace, name)| {
        let prefix = name.strip_suffix('*').unwrap_or(name);
        is_made_of(namespace, "-") && (name == "*" || is_made_of(prefix, "-."))
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use super::{INVALID, PLAIN_HTTP};
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    const AT: &str = "volumeBackups";

    fn with(field: &str, value: Value) -> Value {
        let mut backups =
            json!({"to": "s3://b", "credentials": {"env": "A"}, "password": {"env": "B"}});
        backups[field] = value;
        backups
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        let invalid = |field, value| case(INVALID, AT, with(field, value)).with_error();
        vec![
            invalid("to", json!("s3://")),
            invalid("to", json!("s3://b/../c")),
            invalid("to", json!("s3://b?profile=mine")),
            invalid("to", json!("s3://b?endpoint=https://ana:secret@store.test")),
            invalid("password", json!({"secret": "shop/password"})),
            invalid("every", json!("59s")),
            invalid("keep", json!(0)),
            invalid("exclude", json!(["*"])),
            invalid("exclude", json!(["shop/[a-z]*"])),
            case(
                PLAIN_HTTP,
                AT,
                with("to", json!("s3://b?endpoint=http://store.test")),
            )
            .with_warning(),
        ]
    }

    #[test]
    fn volume_backup_rules_report_their_codes() {
        assert_codes(cases());
        assert_codes(vec![
            case("unknown-provider", AT, with("provider", json!("s3"))),
            RuleCase::clean(
                AT,
                with(
                    "to",
                    json!("s3://b/c/?endpoint=https://store.test:9000&region=nbg1"),
                ),
            ),
            RuleCase::clean(
                AT,
                with("exclude", json!(["shop/*", "shop/cache-*", "a/b"])),
            ),
        ]);
    }
}
