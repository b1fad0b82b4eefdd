//! Finds controllers that look like members of one application: they run the same programs, each in one pod or one
//! zone, and an owner, a Service or a budget links them.

use super::data::may_have_data;
use crate::model::Model;
use quorate_kubernetes::{Name, OwnerKind, software};
use quorate_placement::{LabelSelector, PodTemplate};
use std::collections::{BTreeMap, BTreeSet};

pub(super) enum Peers<'a> {
    /// The workloads are stateless, each has its own zone, and this Service sends each request to any of them.
    Replicas(&'a Name),
    /// These other workloads may be replicas of this one, or may hold other shards.
    Possible(Vec<usize>),
}

/// What the members of an application have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct MemberProfile<'m> {
    namespace: &'m str,
    programs: Vec<&'m str>,
    has_data: bool,
}

/// Workloads that one object links.
struct Link<'a> {
    /// The object, if it is a Service with a cluster IP.
    service: Option<&'a Name>,
    workloads: BTreeSet<usize>,
}

/// Returns the peers of each workload that has any.
pub(super) fn find<'a>(model: &Model<'a>) -> BTreeMap<usize, Peers<'a>> {
    let all = (0..model.workloads.len()).filter_map(|id| Some((id, profile(model, id)?)));
    let mut candidates: BTreeMap<usize, MemberProfile<'_>> = all.collect();
    let mut links = links(model, &candidates);
    // Clients that have the address of a single workload depend on that workload.
    for link in links.iter().filter(|it| it.workloads.len() == 1) {
        for id in &link.workloads {
            if link.service.is_some() || candidates.get(id).is_some_and(|it| !it.has_data) {
                candidates.remove(id);
            }
        }
    }
    links.sort_by_key(|it| it.service.is_none());
    let mut peers = BTreeMap::new();
    for link in links {
        let mut alike = BTreeMap::<&MemberProfile<'_>, Vec<usize>>::new();
        for id in link.workloads.iter().filter(|it| !peers.contains_key(*it)) {
            if let Some(profile) = candidates.get(id) {
                alike.entry(profile).or_default().push(*id);
            }
        }
        for (profile, ids) in alike.into_iter().filter(|it| it.1.len() > 1) {
            if profile.has_data {
                let others = |own: &usize| ids.iter().copied().filter(|it| it != own).collect();
                peers.extend(ids.iter().map(|id| (*id, Peers::Possible(others(id)))));
            } else if let Some(service) = link.service
                && ids.len() == link.workloads.len()
                && have_own_zones(model, &ids)
            {
                peers.extend(ids.iter().map(|id| (*id, Peers::Replicas(service))));
            }
        }
    }
    peers
}

/// Returns `None` if the workload does not look like one member of an application.
fn profile<'m>(model: &'m Model<'_>, id: usize) -> Option<MemberProfile<'m>> {
    let workload = &model.workloads[id];
    let first = *workload.pods.first()?;
    let (spec, has_data) = (model.spec(first), may_have_data(model, first));
    let is_long_running = matches!(
        workload.kind,
        Some(OwnerKind::Deployment | OwnerKind::StatefulSet)
    );
    let is_member = selects_zone(&spec.template) || has_data && workload.pods.len() == 1;
    (is_long_running && is_member).then(|| MemberProfile {
        namespace: &workload.name.namespace,
        programs: software::image_names(spec).collect(),
        has_data,
    })
}

fn selects_zone(pod: &PodTemplate) -> bool {
    let terms = pod
        .node_affinity
        .iter()
        .flat_map(|it| &it.node_selector_terms);
    let keys = terms.flat_map(|it| &it.match_expressions).map(|it| &it.key);
    keys.chain(pod.node_selector.keys())
        .any(|it| it.ends_with("/zone"))
}

/// Whether no zone has pods of two of these workloads. Workloads that share a zone have different purposes.
fn have_own_zones(model: &Model<'_>, workloads: &[usize]) -> bool {
    let mut owners = BTreeMap::new();
    let pods = workloads.iter().flat_map(|it| &model.workloads[*it].pods);
    pods.map(|it| &model.pods[*it]).all(|pod| {
        let zone = model.nodes[pod.node].zone();
        *owners.entry(zone).or_insert(pod.workload) == pod.workload
    })
}

fn links<'a>(model: &Model<'a>, candidates: &BTreeMap<usize, MemberProfile<'_>>) -> Vec<Link<'a>> {
    let (mut seen, mut namespaces) = (BTreeSet::new(), BTreeSet::new());
    let mut owned = BTreeMap::<_, BTreeSet<usize>>::new();
    for (id, profile) in candidates {
        if !seen.insert(profile) {
            namespaces.insert(profile.namespace);
        }
        if let Some(owner) = model.workloads[*id].object.and_then(|it| it.owner.as_ref()) {
            let key = (profile.namespace, owner);
            owned.entry(key).or_default().insert(*id);
        }
    }
    let selected = |name: &Name, selector: Option<&LabelSelector>| {
        let selector = selector.filter(|_| namespaces.contains(name.namespace.as_str()))?;
        let pods = model.select(&name.namespace, selector).into_iter();
        Some(BTreeSet::from_iter(pods.map(|it| model.pods[it].workload)))
    };
    let services = model.objects.services.iter().filter_map(|(name, it)| {
        Some(Link {
            service: (!it.is_headless).then_some(name),
            workloads: selected(name, it.selector.as_ref())?,
        })
    });
    let budgets = model.objects.budgets.iter();
    let others = budgets
        .filter_map(|(name, it)| selected(name, it.selector.as_ref()))
        .chain(owned.into_values())
        .filter(|it| it.len() > 1)
        .map(|workloads| Link {
            service: None,
            workloads,
        });
    services.chain(others).collect()
}
