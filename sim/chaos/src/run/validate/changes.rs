//! Validation rules for deliberate changes.

use super::ScenarioValidator;
use crate::scenario::ScenarioChange;
use quorate_manifest::diagnostic::Path;
use quorate_manifest::manifest::major_minor;

impl ScenarioValidator<'_> {
    pub(super) fn check_change(&mut self, change: &ScenarioChange, path: &Path) {
        if change.specified_fields().count() != 1 {
            let message = "a change does one thing: it applies a manifest, scales a workload, upgrades \
                           Kubernetes, resizes or replaces pools, leaves a provider, or restores etcd or volumes";
            let fix = "set exactly one of `apply`, `scale`, `upgrade`, `resize`, `replace`, `leave`, \
                 `restore` and `restoreVolumes`";
            self.error("bad-change", path, message, fix);
        }
        if let Some(scale) = &change.scale {
            let workloads = &self.manifest.spec.workloads;
            let names: Vec<&str> = workloads.iter().map(|one| one.name.as_str()).collect();
            let path = path.field("scale").field("workload");
            self.require_known_name(&path, "workload", &scale.workload, &names);
        }
        if let Some(version) = &change.upgrade {
            self.check_upgrade(version, &path.field("upgrade"));
        }
        if let Some(size) = &change.resize {
            let path = path.field("resize").field("pool");
            self.require_managed_pool(&size.pool, &path, "its size cannot change");
        }
        for (at, pool) in change.replace.iter().enumerate() {
            let path = path.field("replace").index(at);
            self.require_managed_pool(pool, &path, "they cannot be replaced");
        }
        if let Some(provider) = &change.leave {
            let pools = self
                .manifest
                .spec
                .node_pools
                .iter()
                .filter(|it| it.hosts.is_empty());
            let mut names: Vec<&str> = pools.map(|pool| pool.provider.as_str()).collect();
            names.sort_unstable();
            names.dedup();
            self.require_known_name(
                &path.field("leave"),
                "provider that creates machines",
                provider,
                &names,
            );
        }
        if change.restore.is_some() && self.manifest.spec.kubernetes.is_none() {
            let message = "the manifest has no Kubernetes, so there is no etcd to restore";
            let fix = "remove the change, or use another manifest";
            self.error("no-etcd", &path.field("restore"), message, fix);
        }
    }

    fn check_upgrade(&mut self, version: &str, path: &Path) {
        if self.manifest.spec.kubernetes.is_none() {
            let message = "the manifest has no Kubernetes that could be upgraded";
            let fix = "remove the change, or use another manifest";
            self.error("bad-change", path, message, fix);
        } else if major_minor(version).is_none() {
            let message = "this is not a Kubernetes version";
            self.error("bad-change", path, message, "write it like `1.35.3`");
        }
    }

    /// Requires a pool whose machines the orchestrator creates.
    fn require_managed_pool(&mut self, name: &str, path: &Path, consequence: &str) {
        let pools = &self.manifest.spec.node_pools;
        let names: Vec<&str> = pools.iter().map(|pool| pool.name.as_str()).collect();
        self.require_known_name(path, "pool", name, &names);
        let mut pools = pools.iter().filter(|pool| pool.name == name);
        if pools.any(|pool| !pool.hosts.is_empty()) {
            let message = format!("this node pool consists of existing hosts, so {consequence}");
            let fix = "name a pool with `count` or `autoscale`";
            self.error("bad-change", path, message, fix);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::run::validate;
    use crate::scenario::Scenario;
    use quorate_manifest::{document, manifest};

    const CLUSTER: &str = include_str!("../../../../../scenarios/manifests/three-clouds.yaml");

    fn codes(change: &str, kubernetes: bool) -> Vec<&'static str> {
        let text = format!(
            "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m,
              phases: [{{name: p, for: 10s, changes: [{{{change}}}]}}],
              expect: [{{measure: elections, atMost: 9}}]}}"
        );
        let read = document::read::<Scenario>(text.as_bytes(), &[]);
        let scenario = read.unwrap_or_else(|found| panic!("{found:#?}")).value;
        let cluster = manifest::load(CLUSTER.as_bytes(), None).manifest;
        let mut cluster = cluster.expect("it is valid");
        if !kubernetes {
            cluster.spec.kubernetes = None;
        }
        let found = validate(&scenario, &cluster);
        found.iter().map(|finding| finding.code).collect()
    }

    #[test]
    fn change_does_one_thing_that_is_possible() {
        let scale = "scale: {workload: web, replicas: 3}";
        for valid in [
            "apply: other.yaml",
            scale,
            "restore: snapshot",
            "restore: disk",
            "upgrade: 1.35.3",
            "replace: [workers-htz, workers-aws]",
            "leave: htz",
            "restoreVolumes: true",
            "resize: {pool: workers-htz, nodes: 3}",
        ] {
            assert!(codes(valid, true).is_empty(), "{valid}");
        }
        assert_eq!(codes("at: 5s", true), ["bad-change"]);
        assert_eq!(
            codes(&format!("{scale}, restore: disk"), true),
            ["bad-change"]
        );
        assert_eq!(
            codes("scale: {workload: wbe, replicas: 3}", true),
            ["unknown-name"]
        );
        assert_eq!(codes("restore: disk", false), ["no-etcd"]);
        for (wrong, code) in [
            ("upgrade: 1.35.3, apply: n", "bad-change"),
            ("upgrade: soon", "bad-change"),
            ("replace: [rack]", "bad-change"),
            ("leave: rack", "unknown-name"),
            ("replace: [workers]", "unknown-name"),
            ("resize: {pool: rack, nodes: 3}", "bad-change"),
            ("resize: {pool: workers, nodes: 3}", "unknown-name"),
        ] {
            assert_eq!(codes(wrong, true), [code], "{wrong}");
        }
    }
}
