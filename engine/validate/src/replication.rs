//! Validates replicated databases: they need a replica that can take over, and their lag and failover time must meet
//! the RPO and the RTO.

use super::view::ManifestView;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::Workload;

/// The only kind of object from which Quorate can read a database's replication settings.
pub const CLOUDNATIVE_PG: &str = "Cluster.postgresql.cnpg.io";

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let resilience = &view.spec.resilience;
    for (path, workload) in view.workloads() {
        found.extend(unknown_operator(workload, &view.spec.workloads, &path));
        let Some(replication) = workload.data.and_then(|data| data.replication) else {
            continue;
        };
        let name = &workload.name;
        if workload.replicas == 1 {
            let message = format!("`{name}` has no replica: its only pod is the primary");
            let path = path.field("replicas");
            found.push(
                Finding::error("replication-without-replica", &path, message)
                    .why("nothing can take over when the primary is lost")
                    .fix("set replicas to 2 or more, or remove `data.replication`"),
            );
        }
        if workload.operator.is_none()
            && (replication.fast_failover || replication.operator_lease.is_some())
        {
            let message = format!(
                "`{name}` has no `operator`, so `fastFailover` and `operatorLease` have no effect"
            );
            found.push(
                Finding::warning("operator-missing", &path, message)
                    .fix("name the operator's workload in `operator`, or remove these fields"),
            );
        }
        let path = path.field("data").field("replication");
        if let Some(rpo) = resilience.rpo
            && replication.lag > rpo
        {
            let lag = replication.lag;
            let message = format!("replicas of `{name}` are {lag} behind, and the RPO is {rpo}");
            let lag_fix = if workload.is_object(CLOUDNATIVE_PG) {
                "set `postgresql.synchronous` in its object"
            } else {
                "lower lag"
            };
            found.push(
                Finding::error("replication-exceeds-rpo", &path.field("lag"), message)
                    .why("acknowledged writes from this period are lost if the primary fails")
                    .fix(format!("set resilience.rpo to `{lag}`, or {lag_fix}")),
            );
        }
        if let Some(rto) = resilience.rto
            && replication.failover > rto
        {
            let failover = replication.failover;
            let message = format!(
                "`{name}` has no primary for {failover} during a failover, but the RTO is {rto}"
            );
            let path = path.field("failover");
            found.push(
                Finding::warning("replication-slower-than-rto", &path, message)
                    .why("the database accepts no writes until a replica takes over")
                    .fix(format!(
                        "set resilience.rto to `{failover}`, or lower failover"
                    )),
            );
        }
    }
}

fn unknown_operator(workload: &Workload, workloads: &[Workload], path: &Path) -> Option<Finding> {
    let (name, operator) = (&workload.name, workload.operator.as_ref()?);
    let (message, fix) = if !workload.is_database() {
        let message = format!("`{name}` has an operator, but it is not a database");
        (message, "add `data.replication`, or remove `operator`")
    } else if operator == name || workloads.iter().all(|it| it.name != *operator) {
        let message = format!("the operator `{operator}` of `{name}` is not another workload");
        (
            message,
            "add the operator to `workloads`, or correct its name",
        )
    } else {
        return None;
    };
    Some(Finding::error("operator-unknown", &path.field("operator"), message).fix(fix))
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    const REPLICATION: &str = "workloads/1/data/replication";

    fn replication(lag: &str, failover: &str) -> Value {
        json!({"lag": lag, "failover": failover})
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        let rpo = "resilience/rpo";
        vec![
            case(
                "replication-exceeds-rpo",
                REPLICATION,
                replication("200ms", "30s"),
            ),
            case(
                "replication-slower-than-rto",
                REPLICATION,
                replication("0s", "16m"),
            ),
            case(
                "replication-without-replica",
                REPLICATION,
                replication("0s", "30s"),
            )
            .and_set("workloads/1/replicas", 1)
            .with("workload-single-pod"),
            case("operator-unknown", "workloads/1/operator", "none"),
            case("operator-unknown", REPLICATION, replication("0s", "30s"))
                .and_set("workloads/1/operator", "none"),
            case(
                "operator-missing",
                REPLICATION,
                json!({"lag": "0s", "failover": "30s", "fastFailover": true}),
            ),
            RuleCase::clean(REPLICATION, replication("200ms", "15m")).and_set(rpo, "200ms"),
        ]
    }

    #[test]
    fn replication_rules_report_their_codes() {
        assert_codes(cases());
    }
}
