//! `quorate providers test`: checks whether each provider of a manifest would create the resources that the manifest
//! declares there. Changes nothing, and a problem at one provider does not hide those of the others.

use crate::context::ClusterContext;
use crate::error::OperationError;
use crate::world::{Logins, OpenedProviders};
use crate::{preflight, runtime, state};
use quorate_adapter_contract::{PreflightProblem, PreflightReport, ProviderAdapter};
use quorate_hosts::MachineAdapter;
use quorate_manifest::manifest::Manifest;
use quorate_model::call::{AdapterId, Call, ErrorClass, IdempotencyKey, Reply, Verb};
use quorate_model::mesh::PeerTable;
use quorate_model::observation::Observation;
use quorate_model::resource::{Kind, Resource, ResourceId};
use quorate_model::topology::{MeshFull, TopologyInputs, static_hosts};
use quorate_reconcile::engine::resolve_desired;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::task::JoinSet;

/// Problems and notes by the name of their provider.
pub type FoundProblems = BTreeMap<String, PreflightReport>;

/// The result of testing the providers of a manifest.
pub struct ProviderCheck {
    /// The problems and notes of each provider.
    pub found: FoundProblems,
    /// Problems that belong to no single provider.
    pub common: PreflightReport,
    /// The account that each provider uses.
    pub logins: Arc<Logins>,
}

/// Opens and tests the providers.
pub fn check(context: &ClusterContext) -> Result<ProviderCheck, OperationError> {
    let store = state::read_state(&context.state_location)?;
    let opened = OpenedProviders::open(&context.manifest, store.as_ref(), context.agent.as_deref());
    let opened = opened.map_err(OperationError::Problems)?;
    drop(store);
    let mut common = PreflightReport::from(opened.problems.clone());
    let (hosts, logins) = (Arc::clone(&opened.hosts), Arc::clone(&opened.logins));
    let (manifest, messages) = (&context.manifest, context.messages);
    let found = runtime::until_stopped(messages, async {
        let found = test_all(manifest, opened).await;
        common.merge(preflight::check_manifest(manifest, &hosts, messages).await);
        found
    })?;
    Ok(ProviderCheck {
        found,
        common,
        logins,
    })
}

/// Tests all providers at the same time.
pub(crate) async fn test_all(manifest: &Arc<Manifest>, opened: OpenedProviders) -> FoundProblems {
    let mut reports = FoundProblems::new();
    let mut tests = JoinSet::new();
    for (name, adapter) in opened.adapters {
        match adapter {
            Err(problems) => drop(reports.insert(name.to_string(), problems.into())),
            Ok(adapter) => {
                let manifest = Arc::clone(manifest);
                tests.spawn(async move {
                    let problems = test_provider(&manifest, &name, &*adapter).await;
                    (name.to_string(), problems)
                });
            }
        }
    }
    for (machine, pool, host) in static_hosts(manifest) {
        let hosts = Arc::clone(&opened.hosts);
        let provider = pool.provider.clone();
        let login = format!(
            "ssh -p {} {}@{}",
            host.ssh_port, host.ssh_user, host.address
        );
        tests.spawn(async move {
            let problem = test_host(&hosts, &machine, &login).await;
            (provider, Vec::from_iter(problem).into())
        });
    }
    while let Some(tested) = tests.join_next().await {
        let (name, problems) = tested.expect("a test does not panic");
        reports.entry(name).or_default().merge(problems);
    }
    reports
}

/// Finds problems with all desired resources at one provider. The provider's resources are listed first, so that
/// existing machines keep their index and their address in the desired state.
async fn test_provider(
    manifest: &Arc<Manifest>,
    name: &Arc<str>,
    adapter: &dyn ProviderAdapter,
) -> PreflightReport {
    let list_call = Call {
        adapter: AdapterId::Provider(Arc::clone(name)),
        verb: Verb::List,
        target: ResourceId::new(manifest.metadata.name.as_str()),
        kind: Kind::Machine,
        resource: None,
        key: IdempotencyKey(0),
        addresses: Vec::new(),
        peers: PeerTable::default(),
        serial: None,
    };
    let mut observed = Observation::default();
    let mut list_error = None;
    match adapter.call(&list_call).await {
        Ok(Reply::List(listed)) => drop(observed.providers.insert(name.to_string(), Ok(listed))),
        Ok(other) => panic!("a list answers with a list, not with {other:?}"),
        Err(error) => list_error = Some(error),
    }
    let resources = match desired_at(manifest, name, &observed) {
        Ok(resources) => resources,
        Err(full) => {
            return vec![PreflightProblem {
                what: full.cause(),
                fix: full.fix,
            }]
            .into();
        }
    };
    let mut report = adapter.preflight(&resources).await;
    if let Some(error) = list_error.filter(|_| report.problems.is_empty()) {
        let fix = if error.class == ErrorClass::Policy {
            PreflightProblem::POLICY_FIX
        } else {
            "make sure that it can be reached from here, and run the command again"
        };
        report.problems.push(PreflightProblem {
            what: format!("provider {name}: {error}"),
            fix: fix.to_owned(),
        });
    }
    report
}

fn desired_at(
    manifest: &Arc<Manifest>,
    provider: &str,
    observed: &Observation,
) -> Result<Vec<Arc<Resource>>, MeshFull> {
    let desired = resolve_desired(manifest, TopologyInputs::default(), observed)?;
    let resources = desired
        .resources()
        .filter(|resource| resource.provider == provider && resource.spec.kind().at_provider());
    Ok(resources.cloned().collect())
}

/// Logs in to a static host. `login` is the equivalent SSH command, for the message.
async fn test_host(
    hosts: &MachineAdapter,
    machine: &ResourceId,
    login: &str,
) -> Option<PreflightProblem> {
    let error = hosts.cluster_identity(machine).await.err()?;
    Some(PreflightProblem {
        what: format!("{machine}: {error}"),
        fix: format!("make `{login}` work from here without a password"),
    })
}
