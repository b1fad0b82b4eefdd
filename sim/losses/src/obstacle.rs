//! What keeps a lost pod from coming back, besides the scheduler's rules.

use crate::model::Model;
use quorate_kubernetes::{JobRetry, OwnerKind};
use quorate_manifest::time::Span;
use std::collections::BTreeMap;

/// The best first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fate {
    /// A replacement is ready after this time.
    Back(Span),
    Unknown(String),
    Never(String),
}

/// When each lost pod is evicted, or why it is not.
pub(crate) type Evictions = BTreeMap<usize, Result<Span, String>>;

/// A rule of a pod that the scheduler does not know. Gates stand only in its controller's template.
pub(crate) fn doubt<'m>(model: &'m Model<'_>, pod: usize) -> Option<&'m str> {
    let template = model.pods[pod]
        .controller
        .iter()
        .flat_map(|it| &it.pod.unknown_rules);
    let gates = template.filter(|rule| rule.contains("gates"));
    model
        .spec(pod)
        .unknown_rules
        .iter()
        .chain(gates)
        .next()
        .map(String::as_str)
}

/// What keeps an evicted pod from running elsewhere, before the scheduler is asked.
pub(crate) fn obstacle(model: &Model<'_>, id: usize, lost: &Evictions) -> Option<Fate> {
    let pod = &model.pods[id];
    let never = |why: &str| Some(Fate::Never(why.to_owned()));
    match pod.object.owner.as_ref().map(|owner| &owner.kind) {
        None => return never("no controller creates it again"),
        Some(OwnerKind::ReplicaSet) => {}
        Some(OwnerKind::DaemonSet | OwnerKind::Node) => {
            return never("such a pod can run only on its own node");
        }
        Some(OwnerKind::StatefulSet) => {
            return never("a StatefulSet replaces no pod until the lost Node is deleted");
        }
        Some(OwnerKind::Job) => {
            let pods = model.workloads[pod.workload].pods.iter();
            match pod.controller.map(|job| job.retry) {
                Some(JobRetry::Within(n))
                    if pods.filter(|it| lost.contains_key(it)).count() <= n as usize => {}
                Some(JobRetry::Within(_)) => {
                    return never("the Job fails because it reaches its `backoffLimit`");
                }
                Some(JobRetry::AfterEnd) => {
                    return never("the Job waits until the lost pod has ended");
                }
                None => return Some(Fate::Unknown("the dump lacks its Job".to_owned())),
            }
        }
        Some(kind) => {
            return Some(Fate::Unknown(format!(
                "only the controller of {kind} determines whether the pod is replaced"
            )));
        }
    }
    if pod
        .controller
        .is_some_and(|it| it.pod.pinned_node.is_some())
    {
        return never("its template names the node");
    }
    None
}

/// A volume of a pod that only one node can attach.
pub(crate) fn attached_disk<'m>(model: &'m Model<'_>, pod: usize) -> Option<&'m String> {
    let is_attached = |claim: &&String| {
        let volume = model
            .objects
            .volume_of(&model.pods[pod].name.sibling(claim));
        volume.is_some_and(|it| !it.is_shared)
    };
    let spec = model.spec(pod);
    spec.claims
        .iter()
        .find(is_attached)
        .or(spec.inline_disk.as_ref())
}
