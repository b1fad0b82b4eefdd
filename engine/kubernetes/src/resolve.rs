//! Resolves the parts of a pod's scheduling rules that depend on other objects: priority, namespaces and volumes.

use crate::kind::Kind;
use crate::metadata::Name;
use crate::objects::Objects;
use crate::pod_spec::PodSpec;
use crate::volume::PersistentVolume;
use quorate_placement::{LabelSelector, Labels, Namespaces};

/// The label that the API server gives every namespace.
const NAMESPACE_NAME: &str = "kubernetes.io/metadata.name";

impl Objects {
    /// Returns the spec with a complete template. Anything that the objects do not determine goes into `unknown_rules`.
    #[must_use]
    pub fn resolve(&self, spec: &PodSpec) -> PodSpec {
        let mut spec = spec.clone();
        self.resolve_priority(&mut spec);
        self.resolve_namespaces(&mut spec);
        self.resolve_volumes(&mut spec);
        self.admit(&mut spec);
        spec
    }

    /// The volume that a claim is bound to.
    #[must_use]
    pub fn volume_of(&self, claim: &Name) -> Option<&PersistentVolume> {
        self.volumes.get(self.claims.get(claim)?.volume.as_ref()?)
    }

    /// Whether a selector selects a namespace, or `None` if that depends on unknown labels.
    #[must_use]
    pub fn selects_namespace(&self, selector: &LabelSelector, namespace: &str) -> Option<bool> {
        let known = self.namespaces.get(namespace);
        let conditions = selector.match_expressions.iter().map(|it| &it.key);
        let mut keys = selector.match_labels.keys().chain(conditions);
        if known.is_none() && keys.any(|key| key != NAMESPACE_NAME) {
            return None;
        }
        let mut labels = known.cloned().unwrap_or_else(Labels::new);
        labels.insert(NAMESPACE_NAME.to_owned(), namespace.to_owned());
        Some(selector.matches(&labels))
    }

    fn resolve_priority(&self, spec: &mut PodSpec) {
        let Some(name) = spec.unresolved_priority.take() else {
            return;
        };
        let name = name.filter(|name| !name.is_empty());
        let class = match &name {
            Some(name) => self.priority_classes.get(name),
            None => self.priority_classes.values().find(|it| it.is_default),
        };
        spec.template.never_preempts |= class.is_some_and(|class| class.never_preempts);
        spec.template.priority = match (class, name.as_deref()) {
            (Some(class), _) => class.value,
            (None, None) => 0,
            (None, Some("system-cluster-critical")) => 2_000_000_000,
            (None, Some("system-node-critical")) => 2_000_001_000,
            (None, Some(name)) => {
                let rule = format!("its PriorityClass {name} is missing");
                spec.unknown_rules.push(rule);
                0
            }
        };
    }

    fn resolve_namespaces(&self, spec: &mut PodSpec) {
        let template = &mut spec.template;
        let both = [&mut template.pod_affinity, &mut template.pod_anti_affinity];
        let terms = both.into_iter().flat_map(|terms| {
            let preferred = terms.preferred.iter_mut().map(|it| &mut it.term);
            terms.required.iter_mut().chain(preferred)
        });
        let mut terms: Vec<_> = terms.collect();
        for (index, selector) in std::mem::take(&mut spec.namespace_selectors) {
            let namespaces = &mut terms[index].namespaces;
            if !self.kinds.contains(&Kind::Namespace) {
                // Assume that the selector matches all namespaces, which is the strictest case for anti-affinity.
                *namespaces = Namespaces::All;
                let rule = "its affinity selects namespaces, but the Namespace objects are missing";
                spec.unknown_rules.push(rule.to_owned());
            } else if let Namespaces::Named(names) = namespaces {
                let selects =
                    |name: &&String| self.selects_namespace(&selector, name) == Some(true);
                names.extend(self.namespaces.keys().filter(selects).cloned());
            }
        }
    }

    fn resolve_volumes(&self, spec: &mut PodSpec) {
        let mut new_volumes: Vec<_> = spec.ephemeral_classes.iter().map(Option::as_ref).collect();
        for name in &spec.claims {
            let claim = Name {
                namespace: spec.template.namespace.clone(),
                name: name.clone(),
            };
            let (volume, claim) = (self.volume_of(&claim), self.claims.get(&claim));
            let rules = [
                claim.map(|it| &it.unknown_rule),
                volume.map(|it| &it.unknown_rule),
            ];
            spec.unknown_rules
                .extend(rules.into_iter().flatten().flatten().cloned());
            match (volume, claim) {
                (Some(volume), _) => spec
                    .template
                    .volume_affinity
                    .extend(volume.affinity.clone()),
                (None, Some(claim)) if claim.volume.is_none() && claim.selector.is_none() => {
                    new_volumes.push(claim.class.as_ref())
                }
                (None, _) => {
                    let rule = format!(
                        "its PersistentVolumeClaim {name} or the bound PersistentVolume is missing"
                    );
                    spec.unknown_rules.push(rule);
                }
            }
        }
        for name in new_volumes {
            let class = match name {
                Some(name) => self.storage_classes.get(name),
                None => self.storage_classes.values().find(|it| it.is_default),
            };
            match class.filter(|class| class.follows_pod) {
                Some(class) => spec.template.volume_affinity.extend(class.topology.clone()),
                None => {
                    let rule = "it needs a new volume, whose location is unknown";
                    spec.unknown_rules.push(rule.to_owned());
                }
            }
        }
    }
}
