//! `quorate providers test`: asks each provider of a manifest whether it would create what the manifest
//! wants there. Changes nothing, and one provider's problem hides no other's.

use crate::args::ClusterArgs;
use crate::exit::Exit;
use crate::live::runtime;
use crate::live::world::{self, Logins, OpenedProviders};
use crate::read_manifest::read_manifest_of;
use crate::terminal;
use quorate_adapter_contract::{PreflightProblem, ProviderAdapter};
use quorate_hosts::MachineAdapter;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::{count_text, plain};
use quorate_model::call::{AdapterId, Call, IdempotencyKey, Reply, Verb};
use quorate_model::mesh::PeerTable;
use quorate_model::observation::Observation;
use quorate_model::resource::{Kind, Resource, ResourceId};
use quorate_model::topology::{MeshFull, TopologyInputs, static_hosts};
use quorate_pages::PageTable;
use quorate_reconcile::engine::resolve_desired;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::task::JoinSet;

/// Problems by the name of the provider that has them.
type FoundProblems = BTreeMap<String, Vec<PreflightProblem>>;

/// Tests the providers, and prints the result.
pub(super) fn run(wanted: &ClusterArgs, as_json: bool) -> Exit {
    let manifest = match read_manifest_of(wanted) {
        Ok(manifest) => manifest,
        Err(exit) => return exit,
    };
    let opened = match open(&manifest, wanted) {
        Ok(opened) => opened,
        Err(exit) => return exit,
    };
    let (common, logins) = (opened.problems.clone(), Arc::clone(&opened.logins));
    let found = match runtime::until_stopped(test_all(&manifest, opened)) {
        Ok(found) => found,
        Err(exit) => return exit,
    };
    if as_json {
        terminal::print(&report(&manifest, &logins, &found, &common));
    } else {
        terminal::print(&summary(&manifest, &logins, &found));
        let each = found.values().flatten();
        let all: Vec<_> = common.iter().chain(each).cloned().collect();
        world::print_problems(&all);
    }
    match common.is_empty() && found.values().all(Vec::is_empty) {
        true => Exit::Fine,
        false => Exit::Failed,
    }
}

fn open(manifest: &Arc<Manifest>, wanted: &ClusterArgs) -> Result<OpenedProviders, Exit> {
    let state = wanted.live.state.as_deref();
    let dir = world::state_dir(state, &manifest.metadata.name);
    let store = world::journal_state(&dir).map_err(|error| {
        terminal::eprint(&format!("error: {}\n", plain(&error.to_string())));
        Exit::Failed
    })?;
    let agent = wanted.live.agent.as_deref();
    OpenedProviders::open(manifest, store.as_ref(), agent).map_err(|problems| {
        world::print_problems(&problems);
        Exit::Failed
    })
}

/// Tests all providers at the same time.
pub(super) async fn test_all(manifest: &Arc<Manifest>, opened: OpenedProviders) -> FoundProblems {
    let mut found = FoundProblems::new();
    let mut tests = JoinSet::new();
    for (name, adapter) in opened.adapters {
        match adapter {
            Err(problems) => drop(found.insert(name.to_string(), problems)),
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
            (provider, Vec::from_iter(problem))
        });
    }
    while let Some(tested) = tests.join_next().await {
        let (name, problems) = tested.expect("a test does not panic");
        found.entry(name).or_default().extend(problems);
    }
    found
}

/// Problems with everything that the manifest wants at one provider. What exists there already keeps its
/// numbers and addresses.
async fn test_provider(
    manifest: &Arc<Manifest>,
    name: &Arc<str>,
    adapter: &dyn ProviderAdapter,
) -> Vec<PreflightProblem> {
    let list = Call {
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
    let mut seen = Observation::default();
    let mut unlisted = None;
    match adapter.call(&list).await {
        Ok(Reply::List(listed)) => drop(seen.providers.insert(name.to_string(), Ok(listed))),
        Ok(other) => panic!("a list answers with a list, not with {other:?}"),
        Err(error) => unlisted = Some(error),
    }
    let here = match wanted_at(manifest, name, &seen) {
        Ok(here) => here,
        Err(full) => {
            return vec![PreflightProblem {
                what: full.to_string().replace(&format!(": {}", full.fix), ""),
                fix: full.fix,
            }];
        }
    };
    let mut problems = adapter.preflight(&here).await;
    if let Some(error) = unlisted.filter(|_| problems.is_empty()) {
        problems.push(PreflightProblem {
            what: format!("provider {name}: {error}"),
            fix: "make sure that it can be reached from here, and run the command again".to_owned(),
        });
    }
    problems
}

fn wanted_at(
    manifest: &Arc<Manifest>,
    provider: &str,
    seen: &Observation,
) -> Result<Vec<Arc<Resource>>, MeshFull> {
    let desired = resolve_desired(manifest, TopologyInputs::default(), seen)?;
    let here = desired
        .resources()
        .filter(|resource| resource.provider == provider && resource.spec.kind().at_provider());
    Ok(here.cloned().collect())
}

/// Logs in to a static host. `login` is the same by hand.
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

fn report(
    manifest: &Manifest,
    logins: &Logins,
    found: &FoundProblems,
    common: &[PreflightProblem],
) -> String {
    let shown = |problems: &[PreflightProblem]| -> Vec<Value> {
        let each = problems.iter();
        each.map(|problem| json!({ "what": problem.what, "fix": problem.fix }))
            .collect()
    };
    let providers = manifest.spec.providers.iter().map(|provider| {
        let problems = found.get(&provider.name).map_or(&[][..], Vec::as_slice);
        let account = logins.account(&provider.name);
        json!({ "name": provider.name, "type": provider.kind, "account": account, "problems": shown(problems) })
    });
    let report = json!({
        "cluster": manifest.metadata.name,
        "providers": providers.collect::<Vec<Value>>(),
        "problems": shown(common),
    });
    format!("{report:#}\n")
}

fn summary(manifest: &Manifest, logins: &Logins, found: &FoundProblems) -> String {
    let rows = manifest.spec.providers.iter().map(|provider| {
        let problems = found.get(&provider.name).map_or(0, Vec::len);
        let result = match problems {
            0 => "ready".to_owned(),
            count => count_text(count, "problem"),
        };
        [provider.name.clone(), provider.kind.to_string(), result]
    });
    let table = PageTable::of_words(["provider", "type", "result"], rows);
    quorate_pages::terminal::table(&table, terminal::width()) + &logins.text()
}
