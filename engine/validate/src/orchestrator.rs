//! Validates where `quorate run` and its standbys run, and the providers of the buckets for state and backups.

use super::view::{ManifestView, suggest_name, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Domain, Role};

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    check_standbys(view, found);
    for (path, name) in named_providers(view) {
        if view.provider(name).is_none() {
            let known = view.spec.providers.iter().map(|it| it.name.as_str());
            let message = format!("there is no provider `{name}`");
            let fix = suggest_name(name, known, "add it to spec.providers");
            found.push(Finding::error("unknown-provider", &path, message).fix(fix));
        }
    }
    if view.spec.orchestrator.iter().any(|it| it.at.is_empty()) {
        let path = view.spec_path("orchestrator").field("at");
        let finding = Finding::error(
            "orchestrator-nowhere",
            &path,
            "no location is given for `quorate run`",
        );
        found.push(finding.fix("add a location: `at: [{ provider: NAME }]`"));
    }
    let mut control_planes = view.pools_with_role(Role::ControlPlane).peekable();
    if let Some(provider) = view.spec.backup_provider()
        && control_planes.peek().is_some()
        && control_planes.all(|pool| pool.provider == provider)
    {
        let message = format!("`{provider}` hosts all etcd members and also their backups");
        found.push(
            Finding::warning("backup-shares-fate", &backup_path(view), message)
                .why("if that provider fails, the backups are unreachable too")
                .fix("use a bucket at another provider"),
        );
    }
}

fn check_standbys(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let Some(pool_names) = view.spec.standbys.as_ref().map(|it| &it.pools) else {
        return;
    };
    let list_path = view.spec_path("standbys").field("pools");
    for (at, name) in pool_names.iter().enumerate() {
        let problem = match view.pool(name) {
            _ if pool_names[..at].contains(name) => "is listed twice",
            Some(pool) if pool.node_range().0 == 0 => "can be empty",
            Some(pool) if pool.roles.contains(&Role::Worker) => {
                found.push(standby_on_worker(&list_path.index(at), name));
                continue;
            }
            _ => continue,
        };
        let finding = Finding::error(
            "standby-pool-unfit",
            &list_path.index(at),
            format!("`{name}` {problem}"),
        );
        found.push(finding.fix("name another pool, such as a control plane pool"));
    }
    let pools: Option<Vec<_>> = pool_names.iter().map(|name| view.pool(name)).collect();
    if pools.is_some_and(|it| view.domain_count(it.into_iter(), Domain::Provider) < 2) {
        let message = "no standby is left after the loss of one provider";
        let finding = Finding::warning("standbys-in-one-place", &list_path, message);
        found.push(finding.fix("name pools at several providers"));
    }
}

fn standby_on_worker(path: &Path, pool: &str) -> Finding {
    let message = format!("the standby in `{pool}` runs on a worker node");
    Finding::warning("standby-on-worker", path, message)
        .why(
            "a pod that is privileged or mounts a hostPath volume there can read the credentials \
             of all providers, the access key of the state bucket, and the SSH key of all \
             machines",
        )
        .fix("name a pool without the role worker, such as a control plane pool")
}

fn backup_path(view: ManifestView<'_>) -> Path {
    let etcd = view.spec_path("kubernetes").field("etcd");
    etcd.field("backup").field("provider")
}

/// The providers of the orchestrator and of buckets, each with the path of the field that names it.
pub(super) fn named_providers(view: ManifestView<'_>) -> Vec<(Path, &str)> {
    let backup = view.spec.backup_provider();
    let mut references = Vec::from_iter(backup.map(|name| (backup_path(view), name)));
    if let Some(backups) = &view.spec.volume_backups {
        let path = view.spec_path("volumeBackups").field("provider");
        references.extend(backups.provider.as_deref().map(|name| (path, name)));
    }
    if let Some(orchestrator) = &view.spec.orchestrator {
        let path = view.spec_path("orchestrator");
        let locations = with_paths(path.field("at"), &orchestrator.at);
        references.extend(
            locations.map(|(at, location)| (at.field("provider"), location.provider.as_str())),
        );
        let bucket = orchestrator.bucket.as_deref();
        references.extend(bucket.map(|name| (path.field("bucket"), name)));
    }
    references
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    const ORCHESTRATOR: &str = "orchestrator";
    const BACKUP: &str = "kubernetes/etcd/backup";

    fn backup_at(provider: &str) -> Value {
        let key = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";
        json!({"to": "s3://backups/shop", "recipients": [key], "provider": provider})
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        let at_htz = json!([{"provider": "htz"}]);
        let standbys = |code, pools: &[&str]| {
            case(code, "standbys", json!({"pools": pools, "home": "standby"}))
        };
        vec![
            standbys("standbys-in-one-place", &["control-htz"]),
            standbys("standby-pool-unfit", &["control-htz"; 2]).with("standbys-in-one-place"),
            standbys("standby-on-worker", &["control-aws", "workers-htz"]).with_warning(),
            standbys("unknown-pool", &["control-htz", "none"]),
            case("orchestrator-nowhere", ORCHESTRATOR, json!({"at": []})),
            case(
                "unknown-provider",
                ORCHESTRATOR,
                json!({"at": [{"provider": "hzt"}]}),
            ),
            case(
                "unknown-provider",
                ORCHESTRATOR,
                json!({"at": at_htz, "bucket": "s3"}),
            ),
            case("unknown-provider", BACKUP, backup_at("s3")),
            case("backup-shares-fate", BACKUP, backup_at("htz"))
                .and_set("nodePools/0/count", 3)
                .and_set("nodePools/1", Value::Null)
                .and_set("nodePools/1", Value::Null)
                .with("majority-in-one-location"),
        ]
    }

    #[test]
    fn orchestrator_rules_report_their_codes() {
        assert_codes(cases());
        assert_codes(vec![RuleCase::clean(BACKUP, backup_at("htz"))]);
    }
}
