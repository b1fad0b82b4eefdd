//! Chooses the objects to patch for a [`Hit`] (the outage of one subject), and the advice to give if no patch helps.

use super::patch::{Patch, PatchTarget};
use super::workload::{Candidate, PatchableWorkload};
use crate::domain::LossKind;
use crate::evaluator::CauseKind;
use crate::model::owners;
use crate::options::LossOptions;
use crate::overlay::ControllerKey;
use crate::result::{Assessment, Hit};
use quorate_kubernetes::{Name, Objects, OwnerKind, Pod, PodSpec, Webhook, software};
use quorate_placement::{Operator, Requirement, label};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct CandidateFinder<'a> {
    objects: &'a Objects,
    assessment: &'a Assessment,
    /// The workloads by their titles, each with one of its pods.
    workloads: BTreeMap<String, (ControllerKey, &'a PodSpec)>,
    /// The topology key to spread pods over.
    topology_key: &'static str,
}

impl<'a> CandidateFinder<'a> {
    pub(super) fn new(
        objects: &'a Objects,
        options: &LossOptions,
        assessment: &'a Assessment,
    ) -> Self {
        let pods = objects.pods.iter().filter(|it| !it.1.is_finished);
        let keys: BTreeMap<_, _> = pods
            .map(|(name, pod)| (owners(objects, name, pod).1, &*pod.spec))
            .collect();
        let workloads = keys.into_iter().filter_map(|((kind, name), spec)| {
            Some((format!("{} {name}", kind.as_ref()?), ((kind?, name), spec)))
        });
        let zones: BTreeSet<_> = objects
            .nodes
            .values()
            .filter_map(|it| it.placement.labels.get(label::ZONE))
            .collect();
        let by_zone = zones.len() > 1 && options.survive != [LossKind::Node];
        Self {
            objects,
            assessment,
            workloads: workloads.collect(),
            topology_key: if by_zone {
                label::ZONE
            } else {
                label::HOSTNAME
            },
        }
    }

    /// Returns the candidates for a hit, root causes first: its dependencies, webhooks and operator.
    pub(super) fn candidates(&self, hit: &Hit) -> Vec<Candidate> {
        match hit.cause_kind {
            CauseKind::ControlPlane | CauseKind::OverlappingDrains => return Vec::new(),
            CauseKind::DrainBlocked if !self.selects_one_pod(hit) => {
                return Vec::from_iter(self.looser_budget(hit));
            }
            _ => {}
        }
        let own_workload = self.workload(&hit.subject);
        let webhooks = self.lost_webhooks(hit);
        let backends = webhooks
            .iter()
            .filter_map(|it| self.workload(&format!("Service {}", it.service.as_ref()?)));
        let operator = own_workload.and_then(|(key, spec)| self.operator(&key.0, spec));
        let mut seen = BTreeSet::new();
        let origin = hit.origin.as_ref().and_then(|it| self.workload(it));
        let keys = origin
            .into_iter()
            .chain(backends)
            .chain(operator)
            .chain(own_workload)
            .map(|it| &it.0)
            .filter(|it| seen.insert(*it));
        let patchable = keys.filter_map(|key| PatchableWorkload::new(self.objects, key).ok());
        let mut candidates: Vec<Candidate> = patchable
            .flat_map(|it| it.candidates(self.topology_key))
            .collect();
        candidates.extend(self.exemption(&webhooks));
        candidates.extend(self.looser_budget(hit));
        candidates
    }

    /// Returns the advice to give if no candidate passes.
    pub(super) fn advice(&self, hit: &Hit, has_candidates: bool) -> String {
        let refusal = self
            .workload(&hit.subject)
            .and_then(|it| PatchableWorkload::new(self.objects, &it.0).err());
        let why = match refusal {
            _ if hit.cause_kind == CauseKind::VolumeLost => {
                "No patch can move a volume.".to_owned()
            }
            Some(why) => format!("No patch is offered, because {why}."),
            None if has_candidates => {
                "No patch that was tried fixes it without harming another workload.".to_owned()
            }
            None => "No safe patch is known.".to_owned(),
        };
        let remedy = match hit.cause_kind {
            CauseKind::ControlPlane => {
                "Add control plane nodes, or spread the control plane across more failure domains."
            }
            CauseKind::VolumeLost if hit.pods_left > 0 => {
                "Move a member, with a new volume, to a failure domain that has fewer members."
            }
            CauseKind::VolumeLost => "Replicate its data to another failure domain.",
            CauseKind::NodeNotDeleted => "Replicate it, or have lost Nodes deleted automatically.",
            CauseKind::Unschedulable => {
                "Add capacity in other failure domains, or relax its scheduling rules."
            }
            CauseKind::DataLost => {
                "Give it a persistent volume, or set the annotation `quorate.dev/data` to `disposable`."
            }
            CauseKind::Registry => {
                "Run the registry in several failure domains, or pull the image from outside the cluster."
            }
            CauseKind::Deadlock => {
                "Keep one of the workloads that wait for each other running in every failure."
            }
            CauseKind::OverlappingDrains => {
                "Give it a PodDisruptionBudget with `maxUnavailable: 1`."
            }
            CauseKind::Webhook => "Run the webhook in several failure domains.",
            CauseKind::DrainBlocked => "Add a replica, or let the budget allow one eviction.",
            _ => "Add replicas or spread them, in the way that the application supports.",
        };
        format!("{why} {remedy}")
    }

    /// Finds the workload of a subject such as `Service shop/web`. For a Service or budget, this is the workload of the
    /// first pod that it selects.
    fn workload(&self, subject: &str) -> Option<&(ControllerKey, &'a PodSpec)> {
        self.workloads.get(subject).or_else(|| {
            let (name, pod) = self.selected_pods(subject)?.next()?;
            let (kind, name) = owners(self.objects, name, pod).1;
            self.workloads.get(&format!("{} {name}", kind?))
        })
    }

    fn selected_pods(
        &self,
        subject: &str,
    ) -> Option<impl Iterator<Item = (&'a Name, &'a Pod)> + use<'a>> {
        let (kind, name) = parse_subject(subject)?;
        let selector = match kind {
            "Service" => self.objects.services.get(&name)?.selector.as_ref()?,
            "PodDisruptionBudget" => self.objects.budgets.get(&name)?.selector.as_ref()?,
            _ => return None,
        };
        let pods = self
            .objects
            .pods
            .range(name.sibling("")..)
            .take_while(move |it| it.0.namespace == name.namespace);
        Some(
            pods.filter(move |it| {
                !it.1.is_finished && selector.matches(&it.1.spec.template.labels)
            }),
        )
    }

    fn selects_one_pod(&self, hit: &Hit) -> bool {
        self.selected_pods(&hit.subject)
            .is_some_and(|it| it.count() == 1)
    }

    fn operator(&self, kind: &OwnerKind, spec: &PodSpec) -> Option<&(ControllerKey, &'a PodSpec)> {
        let program = software::recognize(Some(kind), spec).find(|it| !it.operator.is_empty())?;
        self.workloads
            .values()
            .find(|(key, pod)| program.is_operator(&key.1.name, pod))
    }

    /// Returns the webhooks that fail closed and are down during the loss of this hit.
    fn lost_webhooks(&self, hit: &Hit) -> Vec<&'a Webhook> {
        let may_wait = matches!(hit.cause_kind, CauseKind::Webhook | CauseKind::RecoveryTime);
        let mut losses = self
            .assessment
            .losses
            .iter()
            .filter(|it| may_wait && !it.lost_webhooks.is_empty());
        let lost = losses
            .find(|it| it.hits.contains(hit))
            .map_or(&[][..], |it| &it.lost_webhooks);
        let all = self
            .objects
            .webhooks
            .values()
            .flatten()
            .filter(|it| it.scope.fails_closed && it.scope.admits_pods);
        all.filter(|it| lost.contains(&format!("webhook {}", it.name)))
            .collect()
    }

    /// Exempts the namespace of each webhook's own pods, so that they can start while the webhook is down.
    fn exemption(&self, lost: &[&Webhook]) -> Option<Candidate> {
        let patches = self.objects.webhooks.iter().filter_map(|((kind, name), webhooks)| {
            let entries = webhooks.iter().filter(|it| lost.contains(it)).filter_map(|webhook| {
                let own = Requirement::equals("kubernetes.io/metadata.name", &webhook.service.as_ref()?.namespace);
                // The list is replaced as a whole, so it has to repeat the other conditions.
                let mut selector = webhook.scope.namespace_selector.clone();
                selector.match_expressions.push(Requirement { operator: Operator::NotIn, ..own });
                Some(json!({"name": webhook.name, "namespaceSelector": {"matchExpressions": selector.match_expressions}}))
            });
            let entries = Some(Vec::from_iter(entries)).filter(|it| !it.is_empty())?;
            Some(Patch::new(PatchTarget::Webhooks(*kind, name.clone()), &json!({"webhooks": entries})))
        });
        let summary =
            "Exempt the webhook's own namespace from the webhook, which then checks nothing there."
                .to_owned();
        (!lost.is_empty()).then(|| Candidate {
            summary,
            patches: patches.collect(),
        })
    }

    /// Loosens a budget that blocks drains, but only for stateless pods: otherwise it may be there to protect data.
    fn looser_budget(&self, hit: &Hit) -> Option<Candidate> {
        let (_, name) =
            parse_subject(&hit.subject).filter(|_| hit.cause_kind == CauseKind::DrainBlocked)?;
        let is_stateless = self.selected_pods(&hit.subject)?.all(|(_, pod)| {
            pod.owner
                .as_ref()
                .is_some_and(|it| it.kind == OwnerKind::ReplicaSet)
                && pod.spec.claims.is_empty()
                && pod.spec.host_paths.is_empty()
                && !software::is_data_store(&pod.spec)
        });
        // A budget also says how many pods must stay ready. If a loss violates that, a looser budget would only hide
        // the outage.
        let mut hits = self
            .assessment
            .losses
            .iter()
            .filter(|it| it.required)
            .flat_map(|it| &it.hits);
        let is_unmet = hits.any(|it| {
            it.subject == hit.subject
                && it.verdict == hit.verdict
                && it.cause_kind != hit.cause_kind
        });
        (is_stateless && !is_unmet && self.objects.budgets.get(&name)?.owner.is_none()).then(|| {
            Candidate {
                summary: format!("Let the budget {name} allow one eviction at a time."),
                patches: vec![Patch::new(
                    PatchTarget::Budget(name),
                    &json!({"spec": {"minAvailable": null, "maxUnavailable": 1}}),
                )],
            }
        })
    }
}

/// Splits a subject such as `Service shop/web` into its kind and name.
fn parse_subject(subject: &str) -> Option<(&str, Name)> {
    let (kind, path) = subject.split_once(' ')?;
    let (namespace, name) = path.split_once('/')?;
    Some((
        kind,
        Name {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        },
    ))
}
