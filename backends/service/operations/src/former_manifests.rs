//! Reads the manifests of earlier runs from the state.

use quorate_adapter_contract::PreflightProblem;
use quorate_manifest::manifest::{Dns, Manifest, ProviderKind};
use quorate_model::call::Verb;
use quorate_model::graph::record_id;
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_state::{RunRecord, StateStore, StoreError};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The number of distinct recent manifests that are searched for a machine's old values. After more unfinished changes
/// than this, a plan can no longer show those values.
const MAX_RECENT: usize = 5;

/// Why the manifest of a state's last run cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum LastManifestError {
    /// The state cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Another release has stored the manifest in a different format.
    #[error(
        "this version cannot read the manifest of run {run} ({source}): give it as a file, or \
         apply it again"
    )]
    Unreadable {
        /// The number of the run.
        run: u64,
        /// The error of the parser.
        source: serde_json::Error,
    },
}

/// The manifest of the last run in a state. Never falls back to an older manifest, which may be missing machines that
/// were created later.
pub fn last_manifest(store: &StateStore) -> Result<Option<Manifest>, LastManifestError> {
    let runs = store.runs()?;
    let last = runs.last().map(|run| {
        manifest_of(run).map_err(|source| LastManifestError::Unreadable {
            run: run.id,
            source,
        })
    });
    last.transpose()
}

/// The manifests of all runs in a state, newest first. They describe how to reach hosts that the current manifest no
/// longer has. Manifests that only an earlier version can read are omitted; their hosts are reached like machines that
/// a provider has created.
pub(crate) fn former_manifests(store: &StateStore) -> Result<Vec<Manifest>, StoreError> {
    let runs = store.runs()?;
    let readable = runs.iter().rev().filter_map(|run| manifest_of(run).ok());
    Ok(readable.collect())
}

/// The most recent distinct manifests, newest first.
pub(crate) fn recent_manifests(store: &StateStore) -> Result<Vec<Arc<Manifest>>, StoreError> {
    let mut manifests = former_manifests(store)?;
    manifests.dedup();
    Ok(manifests
        .into_iter()
        .take(MAX_RECENT)
        .map(Arc::new)
        .collect())
}

/// The DNS entries of earlier manifests whose records still exist. A provider must know their zones to find and delete
/// these records.
pub(crate) fn former_records(former: &[Manifest], journal: &JournalState) -> Vec<Dns> {
    let exists = |cluster: &str, dns: &Dns| {
        let mut ids = dns
            .full_names()
            .map(|name| record_id(cluster, &dns.provider, &name));
        ids.any(|id| journal.created.contains(&id))
    };
    let mut records = Vec::new();
    for manifest in former {
        let entries = manifest.spec.dns.iter();
        let existing = entries.filter(|dns| exists(&manifest.metadata.name, dns));
        records.extend(existing.cloned());
    }
    records
}

/// Reports providers that host DNS records of the last manifest but are missing from the new one, so that nothing could
/// delete those records. Older manifests are ignored, so that a provider that is permanently gone can be dropped in two
/// steps.
pub(crate) fn abandoned_records(
    manifest: &Manifest,
    former: &[Manifest],
    journal: &JournalState,
) -> Vec<PreflightProblem> {
    let records = former_records(former.get(..1).unwrap_or_default(), journal);
    let mut providers: BTreeSet<_> = records.iter().map(|dns| &dns.provider).collect();
    // A static provider has no API, and so cannot delete records.
    let api_providers = || {
        manifest
            .spec
            .providers
            .iter()
            .filter(|it| it.kind != ProviderKind::Static)
    };
    providers.retain(|name| api_providers().all(|it| it.name != **name));
    let problem = |name| PreflightProblem {
        what: format!(
            "provider {name} still has DNS records of this cluster, but the manifest does not \
             list it as a DNS provider"
        ),
        fix: format!(
            "if it was renamed, give it `previousName: {name}`; otherwise apply once with \
             `{name}` under `providers` and without its entries in `dns`"
        ),
    };
    providers.into_iter().map(problem).collect()
}

/// The manifest with which `kubeadm init` ran. `None` if there is no cluster, if the cluster was adopted, or if only an
/// earlier version can read the manifest.
pub(crate) fn initial_manifest(
    store: &StateStore,
    journal: &[JournalEntry],
) -> Result<Option<Manifest>, StoreError> {
    let runs = store.runs()?;
    Ok(initial_run(&runs, journal).and_then(|run| manifest_of(run).ok()))
}

/// The run that started `kubeadm init` for the current cluster.
fn initial_run<'a>(runs: &'a [RunRecord], journal: &[JournalEntry]) -> Option<&'a RunRecord> {
    if !JournalState::replay(journal).initialised {
        return None;
    }
    let is_init = |entry: &JournalEntry| {
        matches!(
            entry,
            JournalEntry::Started {
                verb: Verb::Init,
                ..
            }
        )
    };
    let init_index = journal.iter().rposition(is_init)? as u64;
    runs.iter().rev().find(|run| run.journal <= init_index)
}

fn manifest_of(run: &RunRecord) -> serde_json::Result<Manifest> {
    let mut task: serde_json::Value = serde_json::from_str(&run.task)?;
    serde_json::from_value(task["manifest"].take())
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::resource::ResourceId;
    use serde_json::json;

    #[test]
    fn a_provider_with_dns_records_cannot_become_static() {
        let text = include_str!("../../../../scenarios/manifests/three-clouds.yaml");
        let old = quorate_manifest::manifest::load(text.as_bytes(), None)
            .manifest
            .unwrap();
        let journal = JournalState {
            created: quorate_model::graph::record_ids(&old).collect(),
            ..JournalState::default()
        };
        let (mut new, former) = (old.clone(), [old]);
        let name = new.spec.dns.remove(0).provider;
        assert!(abandoned_records(&new, &former, &journal).is_empty());
        let provider = new.spec.providers.iter_mut().find(|it| it.name == name);
        provider.unwrap().kind = ProviderKind::Static;
        assert_eq!(abandoned_records(&new, &former, &journal).len(), 1);
    }

    #[test]
    fn previous_name_keeps_the_records_of_a_renamed_provider() {
        let text = include_str!("../../../../scenarios/manifests/three-clouds.yaml");
        let load = |text: &str| quorate_manifest::manifest::load(text.as_bytes(), None).manifest;
        let former = [load(text).unwrap()];
        let journal = JournalState {
            created: quorate_model::graph::record_ids(&former[0]).collect(),
            ..JournalState::default()
        };
        let problems = |name: &str| {
            let text = text.replace("provider: cf", "provider: ns");
            let renamed = load(&text.replace("name: cf", name)).unwrap();
            abandoned_records(&renamed, &former, &journal)
        };
        assert!(problems("name: ns")[0].fix.contains("`previousName: cf`"));
        assert!(problems("name: ns\n      previousName: cf").is_empty());
    }

    #[test]
    fn former_records_are_those_that_still_exist() {
        let manifest = |zone: &str| -> Manifest {
            let dns = json!({"provider": "ns", "zone": zone, "hostname": "www",
                             "loadBalancer": "web"});
            let manifest = json!({
                "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
                "spec": {"providers": [], "nodePools": [], "dns": [dns]}
            });
            serde_json::from_value(manifest).unwrap()
        };
        let former = ["new.example", "old.example", "gone.example"].map(manifest);
        let mut journal = JournalState::default();
        for name in ["www.new.example", "www.old.example"] {
            journal.created.insert(record_id("shop", "ns", name));
        }
        let names = former_records(&former, &journal);
        let zones: Vec<_> = names.iter().map(|dns| dns.zone.as_str()).collect();
        assert_eq!(zones, ["new.example", "old.example"]);

        // None of these manifests has the provider.
        let refused = abandoned_records(&former[2], &former, &journal);
        assert_eq!(refused.len(), 1);
        assert!(
            refused[0]
                .what
                .starts_with("provider ns still has DNS records")
        );
        // Follow the advice: one run with the provider, but without its entries.
        let mut kept = former[0].clone();
        kept.spec.dns.clear();
        let provider = json!({"name": "ns", "type": "cloudflare"});
        kept.spec.providers = vec![serde_json::from_value(provider).unwrap()];
        assert!(abandoned_records(&kept, &former, &journal).is_empty());
        assert!(abandoned_records(&former[2], &[kept, former[0].clone()], &journal).is_empty());
        let earlier = [former[2].clone(), former[0].clone()];
        assert!(abandoned_records(&former[2], &earlier, &journal).is_empty());
    }

    /// A run that changes one resource.
    fn entries(run: u32, verb: Verb, before: &[JournalEntry]) -> Vec<JournalEntry> {
        let resource = ResourceId::new("shop/cp/1/etcd");
        let key = JournalState::replay(before).key(&resource, verb);
        let (step, plan) = (0, 1);
        vec![
            JournalEntry::RunStarted {
                run,
                plan,
                steps: 1,
            },
            JournalEntry::Started {
                run,
                step,
                resource: resource.clone(),
                verb,
                key,
                attempt: 1,
            },
            JournalEntry::Finished {
                run,
                step,
                resource,
                verb,
                outcome: Ok(()),
            },
            JournalEntry::RunEnded {
                run,
                done: 1,
                failed: 0,
                skipped: 0,
            },
        ]
    }

    fn record(id: u64, journal: &[JournalEntry]) -> RunRecord {
        RunRecord {
            id,
            command: "quorate apply".to_owned(),
            program: "0.1.0".to_owned(),
            pid: 1,
            began_ms: 0,
            ended_ms: None,
            ending: None,
            journal: journal.len() as u64,
            task: String::new(),
        }
    }

    #[test]
    fn initial_run_is_the_one_of_the_current_cluster() {
        let mut journal = vec![JournalEntry::Initialised { uid: 7 }];
        let mut runs = Vec::new();
        for (run, verb) in [(1, Verb::Update), (2, Verb::Init), (3, Verb::Update)] {
            runs.push(record(u64::from(run), &journal));
            let more = entries(run, verb, &journal);
            journal.extend(more);
        }
        assert_eq!(initial_run(&runs, &journal).map(|run| run.id), Some(2));
        journal.push(JournalEntry::Destroyed);
        assert_eq!(initial_run(&runs, &journal), None);
    }
}
