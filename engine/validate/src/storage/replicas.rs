//! Whether the data of workloads have a second copy: in the storage, or in a database's other pods.

use crate::view::{ManifestView, domain_name, error_or_warning, with_paths};
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{Domain, Spread, WhenUnsatisfiable, Workload};
use quorate_model::scheduling::spread_key;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let storage = view.spec.storage.as_ref();
    if storage.is_some_and(|storage| storage.replicas != 1) {
        return;
    }
    databases(view, found);
    let mut workloads = view.spec.workloads.iter();
    let Some(workload) = workloads.find(|it| it.is_stateful() && !it.is_database()) else {
        return;
    };
    let path = view.spec_path("storage");
    if storage.is_none() {
        let hard = view.must_survive(Domain::Node);
        let message = format!(
            "`{}` has data, and there is no replicated storage",
            workload.name
        );
        found.push(
            error_or_warning(hard, "data-without-storage", &path, message)
                .why("its data would be on one node only, and lost with that node")
                .fix(
                    "add `storage: { engine: longhorn, replicas: 3, spread: provider }`, or \
                     `data.replication` if it is a database that replicates its own data",
                ),
        );
    } else if let Some(rpo) = view.spec.resilience.rpo {
        let message = format!("a single replica of the data cannot meet an RPO of {rpo}");
        found.push(
            Finding::error("rpo-needs-copies", &path.field("replicas"), message)
                .why("only data that is written to several nodes at once survives the loss of one")
                .fix("set replicas to 3, or at least 2"),
        );
    }
}

/// With one copy of each volume, a database's data are only as far apart as its pods.
fn databases(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let domain = view.spec.resilience.survive.unwrap_or(Domain::Node);
    for (path, workload) in with_paths(view.spec_path("workloads"), &view.spec.workloads) {
        if !workload.is_database() || workload.replicas < 2 || is_kept_apart(view, workload, domain)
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

/// Whether a rule that the scheduler may not break puts a pod into a second place of a domain.
fn is_kept_apart(view: ManifestView<'_>, workload: &Workload, domain: Domain) -> bool {
    let separates = |spread: Spread| {
        // For a spread over the only place, `spreads` has a finding of its own.
        let has_places = spread.across == domain
            || view.place_count(view.pools_taking_pods(), spread.across) > 1;
        spread.when_unsatisfiable == WhenUnsatisfiable::DoNotSchedule
            && spread.across >= domain
            && spread.max_skew < workload.replicas
            && has_places
    };
    let spreads = [workload.spread, workload.one_elsewhere()];
    spreads.into_iter().flatten().any(separates)
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    const SURVIVE: &str = "/spec/resilience/survive";
    const SPREAD: &str = "/spec/workloads/1/spread";

    /// `orders` as a database on local disks, without a preferred provider.
    fn local(one: RuleCase) -> RuleCase {
        let replication = json!({"lag": "0s", "failover": "30s"});
        one.and_set("/spec/storage", Value::Null)
            .and_set("/spec/workloads/1/data/size", json!("10Gi"))
            .and_set("/spec/workloads/1/data/replication", replication)
            .and_set("/spec/workloads/1/prefer", Value::Null)
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        let soft = json!({"across": "provider", "whenUnsatisfiable": "ScheduleAnyway"});
        let code = "database-not-spread";
        vec![
            case("data-without-storage", "/spec/storage", Value::Null).with_error(),
            case("data-without-storage", "/spec/storage", Value::Null)
                .and_set(SURVIVE, Value::Null)
                .with_warning(),
            case("rpo-needs-copies", "/spec/storage/replicas", json!(1)),
            local(case(code, SURVIVE, json!("provider"))).with_warning(),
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
    fn copy_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn replicated_database_needs_no_replicated_storage() {
        let spread = |across| local(RuleCase::clean(SPREAD, json!({"across": across})));
        let one_copy = json!({"engine": "longhorn", "replicas": 1});
        assert_codes(vec![
            spread("provider"),
            spread("provider").and_set("/spec/storage", one_copy),
            spread("node").and_set(SURVIVE, Value::Null),
            local(RuleCase::clean(SURVIVE, json!("provider")))
                .and_set("/spec/workloads/1/prefer", json!({"provider": "htz"})),
        ]);
    }
}
