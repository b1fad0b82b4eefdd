//! Checks that the data of workloads has a second replica, either in the storage or in a database's other pods.

use crate::replication::CLOUDNATIVE_PG;
use crate::view::{ManifestView, domain_name, error_or_warning};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Domain, Spread, Storage, WhenUnsatisfiable, Workload};
use quorate_model::scheduling::spread_key;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    check_databases(view, found);
    let non_databases = || {
        view.workloads()
            .filter(|(_, it)| it.is_stateful() && !it.is_database())
    };
    if let Some((path, workload)) = non_databases().find(|it| view.spec.has_local_volumes(it.1)) {
        found.push(unreplicated_data(view, &path, workload));
    }
    let has_one_replica = |it: &Storage| it.replicas == 1;
    if let Some(rpo) = view.spec.resilience.rpo
        && non_databases().any(|it| view.spec.storage_of(it.1).is_some_and(has_one_replica))
    {
        let path = view.spec_path("storage").field("replicas");
        let message = format!("a single replica of the data cannot meet an RPO of {rpo}");
        found.push(
            Finding::error("rpo-needs-copies", &path, message)
                .why("only data that is written to several nodes at once survives the loss of one")
                .fix("set replicas to 3, or at least 2"),
        );
    }
}

/// The finding for a workload, at `path`, whose data is on local volumes without any replica.
fn unreplicated_data(view: ManifestView<'_>, path: &Path, workload: &Workload) -> Finding {
    let name = &workload.name;
    let (path, message) = if view.spec.storage.is_some() {
        let message = format!("`{name}` has local volumes, and does not replicate its data");
        (path.field("data").field("local"), message)
    } else {
        let message = format!("`{name}` has data, and there is no replicated storage");
        (view.spec_path("storage"), message)
    };
    let storage_fix = match (&view.spec.storage, &workload.object) {
        (None, _) => "add `storage: { engine: longhorn, replicas: 3, spread: provider }`",
        (Some(_), None) => "remove `data.local`",
        (Some(_), Some(_)) => "give its claims the default StorageClass",
    };
    let database_fix = if workload.is_object(CLOUDNATIVE_PG) {
        "set `instances` to 2 or more in its object"
    } else if workload.replicas == 1 {
        "give it more replicas and `data.replication` if it is a database that replicates its own data"
    } else {
        "add `data.replication` if it is a database that replicates its own data"
    };
    let is_error = view.must_survive(Domain::Node);
    error_or_warning(is_error, "data-without-storage", &path, message)
        .why("its data would be on one node only, and lost with that node")
        .fix(format!("{storage_fix}, or {database_fix}"))
}

/// Warns of databases whose pods may all be in one failure domain. If each volume has only one replica, a database's
/// data is spread only as widely as its pods.
fn check_databases(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let domain = view.spec.resilience.survive.unwrap_or(Domain::Node);
    for (path, workload) in view.workloads() {
        let storage = view.spec.storage_of(workload);
        if storage.is_some_and(|it| it.replicas != 1)
            || !workload.is_database()
            || workload.replicas < 2
            || is_kept_apart(view, workload, domain)
        {
            continue;
        }
        let (name, what) = (&workload.name, domain_name(domain));
        let message =
            format!("all pods of `{name}` may be in one {what}, with all replicas of its data");
        let fix = match workload.object {
            None => format!("give it `spread: {{ across: {what} }}`"),
            Some(_) => format!(
                "give its object a topology spread constraint with `topologyKey: {}`, `maxSkew: 1` \
                 and `whenUnsatisfiable: DoNotSchedule`",
                spread_key(view.manifest, domain)
            ),
        };
        found.push(
            Finding::warning("database-not-spread", &path, message)
                .why("each pod's volume exists only where the pod first ran")
                .fix(fix),
        );
    }
}

/// Whether a hard scheduling constraint forces the pods into at least two failure domains of this kind.
fn is_kept_apart(view: ManifestView<'_>, workload: &Workload, domain: Domain) -> bool {
    let separates = |spread: Spread| {
        // A spread with only one domain counts here, because the module `spreads` already reports it.
        let has_domains = spread.across == domain
            || view.domain_count(view.pools_taking_pods(), spread.across) > 1;
        spread.when_unsatisfiable == WhenUnsatisfiable::DoNotSchedule
            && spread.across >= domain
            && spread.max_skew < workload.replicas
            && has_domains
    };
    let spreads = [workload.spread, workload.preference_spread()];
    spreads.into_iter().flatten().any(separates)
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case, shipped_manifest};
    use serde_json::{Value, json};

    const SURVIVE: &str = "resilience/survive";
    const SPREAD: &str = "workloads/1/spread";

    /// `orders` as a database on local disks, without a preferred provider.
    fn local(one: RuleCase) -> RuleCase {
        let replication = json!({"lag": "0s", "failover": "30s"});
        one.and_set("storage", Value::Null)
            .and_set("workloads/1/data/size", "10Gi")
            .and_set("workloads/1/data/replication", replication)
            .and_set("workloads/1/prefer", Value::Null)
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        let soft = json!({"across": "provider", "whenUnsatisfiable": "ScheduleAnyway"});
        let code = "database-not-spread";
        vec![
            case("data-without-storage", "storage", Value::Null).with_error(),
            case("data-without-storage", "storage", Value::Null)
                .and_set(SURVIVE, Value::Null)
                .with_warning(),
            case("rpo-needs-copies", "storage/replicas", 1),
            local(case(code, SURVIVE, "provider")).with_warning(),
            local(case(code, SPREAD, soft)),
            local(case(code, SPREAD, json!({"across": "node"}))),
            local(case(
                code,
                SPREAD,
                json!({"across": "provider", "maxSkew": 2}),
            )),
        ]
    }

    #[test]
    fn replica_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn local_volumes_get_no_replicas_from_the_storage() {
        let data = |code, more: Value| {
            let data = json!({"size": "10Gi", "local": true, "replication": more});
            case(code, "workloads/1/data", data).and_set("workloads/1/prefer", Value::Null)
        };
        let replication = json!({"lag": "0s", "failover": "30s"});
        assert_codes(vec![
            data("data-without-storage", Value::Null).with_error(),
            data("database-not-spread", replication),
        ]);
    }

    #[test]
    fn single_instance_of_cloudnative_pg_is_advised_to_get_a_standby() {
        let mut manifest = shipped_manifest("three-clouds.yaml");
        manifest.spec.storage = None;
        let db = &mut manifest.spec.workloads[1];
        db.replicas = 1;
        db.object = serde_json::from_value(json!({"kind": super::CLOUDNATIVE_PG})).unwrap();
        let found = crate::validate(&manifest);
        let own = found.iter().find(|it| it.code == "data-without-storage");
        let fix = &own.unwrap().fix;
        assert!(fix.contains("`instances`") && !fix.contains("data.replication"));
    }

    #[test]
    fn replicated_database_needs_no_replicated_storage() {
        let spread = |across| local(RuleCase::clean(SPREAD, json!({"across": across})));
        let one_replica = json!({"engine": "longhorn", "replicas": 1});
        assert_codes(vec![
            spread("provider"),
            spread("provider").and_set("storage", one_replica),
            spread("node").and_set(SURVIVE, Value::Null),
            local(RuleCase::clean(SURVIVE, "provider"))
                .and_set("workloads/1/prefer", json!({"provider": "htz"})),
        ]);
    }
}
