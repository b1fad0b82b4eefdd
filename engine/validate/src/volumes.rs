//! Validates `spec.volumes`, the exceptions to the data guard: reports entries that match nothing, or too much.
//!
//! Does not know which claims exist. A pool that is missing from the manifest may still have machines.

use super::view::{ManifestView, with_paths};
use quorate_manifest::diagnostic::{Finding, Path, nearest};

const FORMS: &str = "write a machine like `workers/2`, a PersistentVolumeClaim like `shop/data-db-0`, a prefix \
     like `shop/cache-*`, or the name of a PersistentVolume or a Ceph pool";

/// The kind of thing that an entry refers to.
enum Entry<'a> {
    /// A machine, given by its pool and number.
    Machine(&'a str, &'a str),
    /// One or more claims.
    Claims,
    /// A PersistentVolume or a Ceph pool.
    Volume,
}

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let permissions = &view.spec.volumes;
    let lists = [
        ("mayLose", &permissions.may_lose, true),
        ("mayInterrupt", &permissions.may_interrupt, false),
    ];
    for (field, names, allows_loss) in lists {
        for (path, name) in with_paths(view.spec_path("volumes").field(field), names) {
            found.extend(match parse(name, &view.manifest.metadata.name) {
                Err(why) => {
                    let message = format!(
                        "`{name}` is not a valid name of a machine, PersistentVolumeClaim or \
                         volume"
                    );
                    let finding = Finding::error("volume-name-malformed", &path, message);
                    Some(finding.why(why).fix(FORMS))
                }
                Ok(Entry::Machine(pool, number)) => misspelt_pool(view, &path, pool, number)
                    .or_else(|| allows_loss.then(|| unprotected_machine(&path, name))),
                Ok(Entry::Claims | Entry::Volume) => whole_pool(view, &path, name),
            });
        }
    }
}

/// Parses an entry, or returns why it cannot match anything.
fn parse<'a>(name: &'a str, cluster: &str) -> Result<Entry<'a>, String> {
    let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    let parts: Vec<&str> = name.split('/').collect();
    let why = match parts[..] {
        _ if name.is_empty() => "it is empty",
        _ if parts.contains(&"") => "a name before or after `/` is missing",
        _ if name.contains(char::is_whitespace) => "each entry is one name, without spaces",
        [_] if name.contains('*') => {
            "a `*` matches PersistentVolumeClaims in one namespace, never all data"
        }
        _ if name.strip_suffix('*').unwrap_or(name).contains('*') => {
            "a `*` is only allowed at the end of a PersistentVolumeClaim name"
        }
        [_] => return Ok(Entry::Volume),
        _ if name.contains(char::is_uppercase) => {
            "the names of machines and PersistentVolumeClaims are in lower case"
        }
        [pool, number] if is_number(number) => return Ok(Entry::Machine(pool, number)),
        [_, _] => return Ok(Entry::Claims),
        [prefix, pool, number] if is_number(number) && prefix == cluster => {
            return Ok(Entry::Machine(pool, number));
        }
        [_, _, number] if is_number(number) => {
            return Err(format!("this cluster is called `{cluster}`"));
        }
        _ => "only a machine's name has three parts: cluster, pool and number",
    };
    Err(why.to_owned())
}

fn misspelt_pool(view: ManifestView<'_>, path: &Path, pool: &str, number: &str) -> Option<Finding> {
    let pools = view.spec.node_pools.iter().map(|pool| pool.name.as_str());
    let closest = nearest(pool, pools).filter(|closest| *closest != pool)?;
    let message = format!("the manifest has no pool `{pool}`");
    let finding = Finding::warning("volume-of-unknown-pool", path, message)
        .why("the entry only applies to a machine that remains from a removed pool")
        .fix(format!(
            "write `{closest}/{number}` if you mean that one; otherwise remove the entry when the \
             machine is gone"
        ));
    Some(finding)
}

fn unprotected_machine(path: &Path, name: &str) -> Finding {
    let message = format!("Quorate may destroy all data on any machine called `{name}`");
    Finding::warning("volumes-of-machine-given-up", path, message)
        .why("a future machine may get the same name, and its data would not be protected either")
        .fix(
            "remove the entry as soon as the machine is gone, or list its PersistentVolumeClaims \
             instead",
        )
}

/// Reports an entry such as `workers` or `workers/*`, which looks as if it meant all machines of a pool. This is only a
/// note, because a volume or a namespace may have the same name as the pool.
fn whole_pool(view: ManifestView<'_>, path: &Path, name: &str) -> Option<Finding> {
    let pool = &view.pool(name.strip_suffix("/*").unwrap_or(name))?.name;
    let message = format!("`{name}` does not name the machines of the pool `{pool}`");
    let finding = Finding::note("volume-name-is-a-pool", path, message)
        .why(
            "machines must be listed individually; this entry is read as the name of a volume or \
             of PersistentVolumeClaims",
        )
        .fix(format!("if you mean machines, write each like `{pool}/1`"));
    Some(finding)
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case, shipped_manifest};
    use serde_json::json;

    const VOLUMES: &str = "volumes";

    pub(crate) fn cases() -> Vec<RuleCase> {
        let lose = |code, name: &str| case(code, VOLUMES, json!({"mayLose": [name]}));
        let malformed = [
            "",
            "*",
            "pvc-*",
            "*/data",
            "shop/*-0",
            "shop/**",
            "shop/",
            "/data",
            "rack/1, rack/2",
            "Rack/1",
            "other/rack/1",
            "shop/rack/*",
            "a/b/c/d",
        ];
        let malformed = malformed.map(|name| lose("volume-name-malformed", name).with_error());
        let others = [
            case(
                "volume-name-malformed",
                VOLUMES,
                json!({"mayInterrupt": ["*"]}),
            ),
            lose("volumes-of-machine-given-up", "rack/2").with_warning(),
            lose("volumes-of-machine-given-up", "shop/rack/2"),
            lose("volumes-of-machine-given-up", "removed-long-ago/2"),
            lose("volume-of-unknown-pool", "worker-htz/2").with_warning(),
            lose("volume-name-is-a-pool", "rack"),
            lose("volume-name-is-a-pool", "rack/*"),
        ];
        malformed.into_iter().chain(others).collect()
    }

    #[test]
    fn volume_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn claims_and_volumes_are_accepted() {
        let names = json!({
            "mayLose": ["shop/data-db-0", "shop/cache-*", "test/*", "pvc-0a1b", ".mgr"],
            "mayInterrupt": ["rack/1", "shop/rack/2"],
        });
        assert_codes(vec![RuleCase::clean(VOLUMES, names)]);
    }

    #[test]
    fn fix_of_a_misspelt_pool_has_the_nearest() {
        let mut manifest = shipped_manifest("three-clouds.yaml");
        manifest.spec.volumes.may_interrupt = vec!["wokers-aws/3".to_owned()];
        let found = crate::validate(&manifest);
        assert_eq!(found[0].path.as_str(), "spec.volumes.mayInterrupt[0]");
        assert!(found[0].fix.starts_with("write `workers-aws/3` if"));
    }
}
