//! The API server's built-in admission for a new pod: LimitRanges, quotas and pod security.

use crate::metadata::Name;
use crate::objects::Objects;
use crate::pod_spec::PodSpec;
use quorate_manifest::manifest::PodSecurityLevel;
use std::collections::BTreeMap;

const ENFORCED_LEVEL: &str = "pod-security.kubernetes.io/enforce";

impl Objects {
    /// If the enforced Pod Security Standard rejects a pod, returns that level and the offending field. The label of
    /// the pod's namespace takes precedence over the level `default`.
    #[must_use]
    pub fn pod_security_violation(
        &self,
        spec: &PodSpec,
        default: PodSecurityLevel,
    ) -> Option<(PodSecurityLevel, &'static str)> {
        let labels = self.namespaces.get(&spec.template.namespace);
        let label = labels.and_then(|it| it.get(ENFORCED_LEVEL));
        let level = match label.map(String::as_str) {
            None => default,
            Some("privileged") => PodSecurityLevel::Privileged,
            Some("baseline") => PodSecurityLevel::Baseline,
            Some(_) => PodSecurityLevel::Restricted,
        };
        let field = match level {
            PodSecurityLevel::Privileged => None,
            PodSecurityLevel::Baseline => spec.violations.baseline,
            PodSecurityLevel::Restricted => spec.violations.restricted,
        };
        Some((level, field?))
    }

    /// Sets the default requests of LimitRanges, and records in `unknown_rules` each check that would reject the pod.
    /// That makes the verdict unknown instead of negative, because the objects show neither the API server's exemptions
    /// nor when a quota stops counting a lost pod.
    pub(crate) fn admit(&self, spec: &mut PodSpec) {
        let namespace = spec.template.namespace.clone();
        for (_, range) in in_namespace(&self.limit_ranges, &namespace) {
            range.set_defaults(&mut spec.resources);
            spec.template.requests = spec.resources.requests();
        }
        let ranges = in_namespace(&self.limit_ranges, &namespace);
        for (name, _) in ranges.filter(|(_, it)| !it.admits(&spec.resources)) {
            let rule = format!("its resources are outside the LimitRange {name}");
            spec.unknown_rules.push(rule);
        }
        let quotas = in_namespace(&self.quotas, &namespace);
        for (name, _) in quotas.filter(|(_, it)| !it.admits(&spec.resources)) {
            let rule = format!("the ResourceQuota {name} does not admit another such pod");
            spec.unknown_rules.push(rule);
        }
        if let Some((_, field)) = self.pod_security_violation(spec, PodSecurityLevel::Privileged) {
            let rule = format!("its `{field}` violates the Pod Security Standard of its namespace");
            spec.unknown_rules.push(rule);
        }
    }
}

fn in_namespace<'a, T>(
    objects: &'a BTreeMap<Name, T>,
    namespace: &'a str,
) -> impl Iterator<Item = (&'a Name, &'a T)> {
    let from_first = objects.range(Name::first_in(namespace)..);
    from_first.take_while(move |(name, _)| name.namespace == namespace)
}
