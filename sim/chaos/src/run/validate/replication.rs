//! Validates expectations about databases: the workload must replicate its data, and `lost-writes` needs a write rate.

use super::ScenarioValidator;
use crate::scenario::{Expectation, ScenarioMeasure};
use quorate_manifest::diagnostic::Path;
use quorate_manifest::manifest::DataSet;

impl ScenarioValidator<'_> {
    pub(super) fn check_database(&mut self, expected: &Expectation, path: &Path) {
        let path = path.field("of");
        let manifest = self.manifest;
        let workloads = &manifest.spec.workloads;
        let Some(of) = &expected.of else {
            let message = "this measure needs the name of a workload";
            return self.error("no-subject", &path, message, "set `of` to the name");
        };
        let Some(workload) = workloads.iter().find(|workload| workload.name == *of) else {
            let names: Vec<&str> = workloads.iter().map(|w| w.name.as_str()).collect();
            return self.require_known_name(&path, "workload", of, &names);
        };
        let is_measurable = |data: &DataSet| {
            data.replication.is_some()
                && (data.writes.is_some() || expected.measure == ScenarioMeasure::Repair)
        };
        if !workload.data.as_ref().is_some_and(is_measurable) {
            let message = format!("the manifest does not say how `{of}` replicates its writes");
            let fix = "give the workload `data.replication` and `data.writes`";
            self.error("no-subject", &path, message, fix);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::run::validate;
    use crate::scenario::Scenario;
    use quorate_manifest::{document, manifest};

    const CLUSTER: &str = include_str!("../../../../../scenarios/manifests/three-clouds.yaml");

    fn codes(data: &str, expected: &str) -> Vec<&'static str> {
        let text = format!(
            "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m,
              phases: [{{name: lost, for: 10s, faults: [{{do: node.kill, where: {{pool: lb-gcp}}}}]}}],
              expect: [{{{expected}}}]}}"
        );
        let read = document::read::<Scenario>(text.as_bytes(), &[]);
        let scenario = read.unwrap_or_else(|found| panic!("{found:#?}")).value;
        let cluster = CLUSTER.replace("size: 100Gi", &format!("size: 100Gi, {data}"));
        let cluster = manifest::load(cluster.as_bytes(), None).manifest;
        let found = validate(&scenario, &cluster.expect("it is valid"));
        found.iter().map(|finding| finding.code).collect()
    }

    #[test]
    fn database_measures_require_a_database() {
        let replicates = "replication: { lag: 0s, failover: 30s }";
        let counted = format!("{replicates}, writes: 9/s");
        let lost = "measure: lost-writes, atMost: 0";
        let repair = "measure: repair, atMost: 9h";
        let rows: [(&str, String, &[&str]); 8] = [
            ("writes: 9/s", lost.to_owned(), &[]),
            (counted.as_str(), format!("{lost}, of: orders"), &[]),
            (replicates, format!("{lost}, of: orders"), &["no-subject"]),
            (
                counted.as_str(),
                format!("{lost}, of: web"),
                &["no-subject"],
            ),
            (
                counted.as_str(),
                format!("{lost}, of: order"),
                &["unknown-name"],
            ),
            (replicates, format!("{repair}, of: orders"), &[]),
            (
                "writes: 9/s",
                format!("{repair}, of: orders"),
                &["no-subject"],
            ),
            (replicates, repair.to_owned(), &["no-subject"]),
        ];
        for (data, expected, found) in rows {
            assert_eq!(codes(data, &expected), found, "{data} {expected}");
        }
    }
}
