//! `quorate adopt`: rebuilds a lost state from the resources that are marked as the cluster's. Also detects a lost
//! state for the commands that must not start without it.

use crate::context::ClusterContext;
use crate::error::OperationError;
use crate::messages::joined;
use crate::world::RealWorld;
use crate::{retry, runtime, state};
use quorate_adapter_contract::PreflightProblem;
use quorate_model::observation::Observation;
use quorate_model::topology::static_hosts;
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_state::{StateStore, random_u64};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::task::JoinSet;

/// The UIDs of clusters, each with a provider or static host at which it was found.
type FoundClusters = BTreeMap<u64, String>;

/// Whether a cluster with this name exists that the state does not track.
pub fn has_untracked_cluster(context: &ClusterContext) -> Result<bool, OperationError> {
    let store = state::read_state(&context.state_location)?;
    let world = context.open_world(store.as_ref())?;
    let problems = runtime::until_stopped(context.messages, unknown_clusters(&world, None))?;
    Ok(!problems.is_empty())
}

/// Finds the cluster, rebuilds its state, and returns its UID. `uid` selects one of several clusters. With `force`,
/// unreachable providers and machines are skipped.
pub fn adopt_cluster(
    context: &ClusterContext,
    store: &mut StateStore,
    uid: Option<&str>,
    force: bool,
) -> Result<u64, OperationError> {
    let world = context.open_world(Some(store))?;
    let journal = JournalState::replay(&world.journal);
    if !journal.created_nothing() {
        let text = format!(
            "the state in {} already tracks the cluster, so there is nothing to adopt",
            context.state_location.display()
        );
        return Err(OperationError::Failed(text.into()));
    }
    let found = runtime::until_stopped(context.messages, find_clusters(&world, None, force))?;
    let found = found.map_err(|problem| OperationError::Problems(vec![problem]))?;
    let uid = choose_cluster(&found, uid)?;
    if journal.uid != Some(uid) {
        store.append(&[JournalEntry::Initialised { uid }])?;
    }
    // Machines respond only to the right cluster UID, so the world is reopened with it.
    let world = context.open_world(Some(store))?;
    let engine = runtime::until_stopped(context.messages, world.observe())??;
    let problems = unreachable_problems(engine.observation().expect("the engine has observed"));
    if !problems.is_empty() && !force {
        return Err(OperationError::Problems(problems));
    }
    store.append(&engine.adopted_entries(Some(random_u64())))?;
    Ok(uid)
}

/// Reports clusters with this name that exist although the state has created nothing. Either the state is lost, or
/// another cluster has the same name; a run would neither use nor delete that cluster's resources. With `observed`,
/// only the providers and hosts that responded to that observation are queried, because the plan blocks the others.
pub async fn unknown_clusters(
    world: &RealWorld,
    observed: Option<&Observation>,
) -> Vec<PreflightProblem> {
    let journal = JournalState::replay(&world.journal);
    if !journal.created_nothing() {
        return Vec::new();
    }
    // An interrupted run may have marked hosts with this state's UID before it created anything, so that UID is not
    // reported. An interrupted adoption has stored a UID but no run: it is reported, so that the user repeats it.
    let own_uid = journal.uid.filter(|_| journal.runs > 0);
    let name = &world.manifest.metadata.name;
    let problem = |(uid, location): (u64, String)| PreflightProblem {
        what: format!(
            "{location} already has a cluster named {name} (UID {uid:016x}), but this state does \
             not track it"
        ),
        fix: "if that cluster is yours, give its state with `--state DIR`, or rebuild a lost \
             state with `quorate adopt MANIFEST`; if it is not, give your cluster another name"
            .to_owned(),
    };
    match find_clusters(world, observed, false).await {
        Ok(found) => {
            let others = found.into_iter().filter(|(uid, _)| Some(*uid) != own_uid);
            others.map(problem).collect()
        }
        Err(problem) => vec![problem],
    }
}

/// Finds the UID of every cluster that has resources under this cluster's name. Skips unreachable hosts, and with
/// `force` also unreachable providers.
async fn find_clusters(
    world: &RealWorld,
    observed: Option<&Observation>,
    force: bool,
) -> Result<FoundClusters, PreflightProblem> {
    let mut found = FoundClusters::new();
    let cluster = &world.manifest.metadata.name;
    let mut queries = JoinSet::new();
    for (name, adapter) in &world.adapters {
        if observed.is_none_or(|observed| matches!(observed.providers.get(&**name), Some(Ok(_)))) {
            let (name, adapter) = (name.clone(), Arc::clone(adapter));
            queries.spawn(async move { (retry::owners(&*adapter).await, name) });
        }
    }
    while let Some(response) = queries.join_next().await {
        let (owners, name) = response.expect("asking does not panic");
        let owners = match owners {
            Ok(owners) => owners,
            Err(_) if force => continue,
            Err(fault) => {
                return Err(PreflightProblem {
                    what: format!("provider {name}: {fault}"),
                    fix: "make sure that it can be reached from here, and run the command again"
                        .to_owned(),
                });
            }
        };
        let same_name = owners
            .into_iter()
            .filter(|owner| owner.cluster == *cluster && owner.provider == *name);
        found.extend(same_name.map(|owner| (owner.uid, format!("provider {name}"))));
    }
    let mut queries = JoinSet::new();
    for (machine, _, host) in static_hosts(&world.manifest) {
        if observed.is_none_or(|observed| observed.responds(&machine)) {
            let (hosts, address) = (Arc::clone(&world.hosts), host.address.clone());
            queries.spawn(async move { (hosts.cluster_identity(&machine).await, address) });
        }
    }
    while let Some(response) = queries.join_next().await {
        if let (Ok(Some(uid)), address) = response.expect("asking does not panic") {
            found.insert(uid, format!("host {address}"));
        }
    }
    Ok(found)
}

/// Why no single cluster can be chosen for adoption.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum ClusterChoiceError {
    #[error("no provider and no host has resources of a cluster with this name")]
    NotFound,
    #[error("no cluster has the UID {requested}; found: {}", format_clusters(.found))]
    Unknown {
        requested: String,
        found: FoundClusters,
    },
    #[error("several clusters have this name: choose one with `--uid`: {}", format_clusters(.0))]
    Several(FoundClusters),
}

fn format_clusters(found: &FoundClusters) -> String {
    let cluster = |(uid, location)| format!("{uid:016x} ({location})");
    joined(found.iter().map(cluster), ", ")
}

fn choose_cluster(
    found: &FoundClusters,
    requested: Option<&str>,
) -> Result<u64, ClusterChoiceError> {
    if let Some(requested) = requested {
        let uid = u64::from_str_radix(requested, 16).ok();
        return uid.filter(|uid| found.contains_key(uid)).ok_or_else(|| {
            ClusterChoiceError::Unknown {
                requested: requested.to_owned(),
                found: found.clone(),
            }
        });
    }
    match found.keys().copied().collect::<Vec<_>>()[..] {
        [] => Err(ClusterChoiceError::NotFound),
        [uid] => Ok(uid),
        _ => Err(ClusterChoiceError::Several(found.clone())),
    }
}

/// Reports the providers and machines that are unreachable, although the new state needs their data.
fn unreachable_problems(observed: &Observation) -> Vec<PreflightProblem> {
    let problem = |what: String| PreflightProblem {
        what,
        fix: "make sure that it is reachable, or delete it, and run the command again; `--force` \
             continues without it, which is enough for `quorate destroy`, but `quorate apply` \
             would disconnect it from the mesh"
            .to_owned(),
    };
    let providers = observed.providers.iter().filter_map(|(name, list)| {
        let fault = list.as_ref().err()?;
        Some(format!("provider {name}: {fault}"))
    });
    let hosts = observed.machines.iter().filter_map(|(machine, view)| {
        let fault = view.as_ref().err()?;
        Some(format!(
            "the mesh address of {machine} cannot be read from the machine: {fault}"
        ))
    });
    providers.chain(hosts).map(problem).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::call::{ApiError, ErrorClass, MachineReport};
    use quorate_model::resource::ResourceId;

    #[test]
    fn choose_cluster_takes_one_and_asks_about_several() {
        let of = |uids: &[u64]| -> FoundClusters {
            let place = |uid: &u64| (*uid, "provider htz".to_owned());
            uids.iter().map(place).collect()
        };
        let two = of(&[7, 8]);
        assert!(choose_cluster(&of(&[]), None).is_err());
        assert_eq!(choose_cluster(&of(&[7]), None), Ok(7));
        let error = choose_cluster(&two, None).unwrap_err().to_string();
        assert!(error.contains("0000000000000008 (provider htz)"), "{error}");
        assert_eq!(choose_cluster(&two, Some("8")), Ok(8));
        assert!(choose_cluster(&two, Some("9")).is_err());
    }

    #[test]
    fn unreachable_names_each_machine_without_a_response() {
        let fault = ApiError::new(ErrorClass::Retryable, "no route to host");
        let mut observed = Observation::default();
        observed.providers.insert("htz".to_owned(), Ok(Vec::new()));
        let machine = |path| ResourceId::new(path);
        observed
            .machines
            .insert(machine("shop/w/1"), Ok(MachineReport::default()));
        assert_eq!(unreachable_problems(&observed), []);
        observed
            .providers
            .insert("aws".to_owned(), Err(fault.clone()));
        observed.machines.insert(machine("shop/w/2"), Err(fault));
        let named: Vec<_> = unreachable_problems(&observed)
            .into_iter()
            .map(|one| one.what)
            .collect();
        assert!(named[0].starts_with("provider aws: "), "{named:?}");
        assert!(named[1].contains("address of shop/w/2"), "{named:?}");
        assert_eq!(named.len(), 2);
    }
}
