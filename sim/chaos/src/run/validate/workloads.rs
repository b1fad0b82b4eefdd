//! Validates clients and faults that target a workload.

use super::ScenarioValidator;
use crate::scenario::Clients;
use quorate_manifest::diagnostic::Path;
use quorate_manifest::manifest::Workload;
use quorate_world::fault::{Fault, FaultProcess, FaultTarget, FaultVerb, TargetPick};

impl<'a> ScenarioValidator<'a> {
    fn require_workload(&mut self, name: &str, path: &Path) -> Option<&'a Workload> {
        let workloads = &self.manifest.spec.workloads;
        let names: Vec<&str> = workloads.iter().map(|it| it.name.as_str()).collect();
        self.require_known_name(&path.field("workload"), "workload", name, &names);
        workloads.iter().find(|it| it.name == name)
    }

    pub(super) fn check_client_workload(&mut self, clients: &Clients, path: &Path) {
        let named = clients.workload.as_ref();
        let Some(workload) = named.and_then(|name| self.require_workload(name, path)) else {
            return;
        };
        if !workload
            .traffic
            .iter()
            .any(|it| it.through == clients.through)
        {
            let message = format!("`{}` is not behind `{}`", workload.name, clients.through);
            let fix = "name the listener in the workload's `traffic.through`";
            self.error("unknown-name", &path.field("workload"), message, fix);
        }
    }

    pub(super) fn check_target_workload(
        &mut self,
        fault: &Fault,
        target: &FaultTarget,
        path: &Path,
    ) {
        let Some(name) = &target.workload else {
            if target.pick == TargetPick::Primary {
                let fix = "name the database in `workload`; for etcd, use `pick: leader`";
                self.error(
                    "no-target",
                    &path.field("pick"),
                    "`pick: primary` needs a workload",
                    fix,
                );
            }
            return;
        };
        let Some(workload) = self.require_workload(name, path) else {
            return;
        };
        let hits_provider = matches!(
            fault.verb,
            FaultVerb::ProviderOutage
                | FaultVerb::ApiThrottle
                | FaultVerb::ApiError
                | FaultVerb::LostReply
                | FaultVerb::ApiSlow
                | FaultVerb::Quota
                | FaultVerb::StockOut
                | FaultVerb::ApiLoginRefused
                | FaultVerb::WrongAccount
                | FaultVerb::DnsOutage
        );
        let picks_primary = matches!(target.pick, TargetPick::Leader | TargetPick::Primary);
        if hits_provider || fault.process == Some(FaultProcess::NameServer) {
            let message = "this fault targets a provider, regardless of where pods run";
            self.error(
                "no-target",
                &path.field("workload"),
                message,
                "remove the field",
            );
        } else if picks_primary && !workload.is_database() {
            let message = format!("`{name}` has no primary");
            let fix = "give the workload `data.replication`, or use `pick: one`";
            self.error("no-target", &path.field("pick"), message, fix);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::run::validate;
    use quorate_manifest::manifest::load;
    use serde_json::{Value, json};

    const CLUSTER: &str = include_str!("../../../../../scenarios/manifests/two-coasts.yaml");

    fn finding_paths(clients: Value, faults: Value) -> Vec<String> {
        let scenario = serde_json::from_value(json!({
            "apiVersion": "quorate.dev/v1", "kind": "Scenario", "name": "s", "manifest": "m",
            "clients": clients, "phases": [{"name": "p", "for": "1m", "faults": faults}],
            "expect": [{"measure": "workload-down", "atMost": "1m"}],
        }));
        let manifest = load(CLUSTER.as_bytes(), None).manifest;
        let found = validate(
            &scenario.expect("a scenario"),
            &manifest.expect("a manifest"),
        );
        found.iter().map(|it| it.path.to_string()).collect()
    }

    #[test]
    fn fault_target_must_fit_its_workload() {
        for (verb, target, field) in [
            (
                "pod.kill",
                json!({"workload": "mysql", "pick": "primary"}),
                None,
            ),
            ("node.kill", json!({"workload": "web", "pick": "one"}), None),
            ("pod.kill", json!({"role": "worker"}), Some("")),
            (
                "pod.kill",
                json!({"workload": "mysq"}),
                Some(".where.workload"),
            ),
            (
                "pod.kill",
                json!({"workload": "web", "pick": "primary"}),
                Some(".where.pick"),
            ),
            ("node.kill", json!({"pick": "primary"}), Some(".where.pick")),
            (
                "provider.outage",
                json!({"provider": "east", "workload": "web"}),
                Some(".where.workload"),
            ),
        ] {
            let found = finding_paths(json!([]), json!([{"do": verb, "where": target}]));
            let expected = field.map(|field| format!("phases[0].faults[0]{field}"));
            assert_eq!(found, Vec::from_iter(expected), "{verb} {target}");
        }
    }

    #[test]
    fn clients_must_call_a_workload_behind_their_listener() {
        let asking = |workload: &str| {
            let users =
                json!({"name": "a", "through": "web/https", "rate": "1/s", "workload": workload});
            finding_paths(json!([users]), json!([]))
        };
        assert!(asking("web").is_empty());
        assert_eq!(asking("mysql"), ["clients[0].workload"]);
    }
}
