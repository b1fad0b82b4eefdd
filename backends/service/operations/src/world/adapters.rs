//! Opens the adapters of a manifest: one for each provider, one for machines, one for the cluster.

use super::ProviderAdapters;
use super::credentials::{self, login_keys};
use super::machine_sites::MachineSites;
use quorate_adapter_contract::{Owner, PreflightProblem, ProviderAdapter, ProviderInstance};
use quorate_cluster::ClusterAdapter;
use quorate_dns::builtin::{Builtin, checks_at, health_checks};
use quorate_dns::hosted::{self, ClusterZones};
use quorate_dns::rfc2136::Rfc2136;
use quorate_driver::{Adapter, Adapters};
use quorate_hosts::{MachineAdapter, SshRunner};
use quorate_manifest::manifest::{Credentials, Dns, Manifest, Provider, ProviderKind};
use quorate_reconcile::journal::JournalState;
use quorate_state::Inventory;
use quorate_vendor_http::UserEnvironment;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(super) fn driver_adapters(
    adapters: &ProviderAdapters,
    hosts: &Arc<MachineAdapter>,
    cluster: Option<&Arc<ClusterAdapter>>,
    sites: &Arc<MachineSites>,
) -> Adapters {
    let wrap = |adapter: &Arc<dyn ProviderAdapter>| -> Adapter {
        let (adapter, sites) = (Arc::clone(adapter), Arc::clone(sites));
        Arc::new(move |call| {
            let (adapter, sites) = (Arc::clone(&adapter), Arc::clone(&sites));
            Box::pin(async move {
                let result = adapter.call(&call).await;
                sites.record_response(&call, &result);
                result
            })
        })
    };
    let (hosts, worker_cluster_adapter, sites) =
        (Arc::clone(hosts), cluster.cloned(), Arc::clone(sites));
    Adapters {
        providers: adapters
            .iter()
            .map(|(name, adapter)| (Arc::clone(name), wrap(adapter)))
            .collect(),
        machines: Arc::new(move |call| {
            let (hosts, worker_cluster_adapter, sites) = (
                Arc::clone(&hosts),
                worker_cluster_adapter.clone(),
                Arc::clone(&sites),
            );
            Box::pin(async move {
                let result = match worker_cluster_adapter {
                    Some(cluster) if ClusterAdapter::<SshRunner>::handles_worker(&call) => {
                        cluster.call(&call).await
                    }
                    Some(_) | None => hosts.call(&call).await,
                };
                sites.record_response(&call, &result);
                result
            })
        }),
        cluster: cluster.cloned().map(|cluster| -> Adapter {
            Arc::new(move |call| {
                let cluster = Arc::clone(&cluster);
                Box::pin(async move { cluster.call(&call).await })
            })
        }),
    }
}

/// The adapter of each provider, by its name, or the reasons why it cannot be opened.
pub(crate) type OpenedAdapters =
    BTreeMap<Arc<str>, Result<Arc<dyn ProviderAdapter>, Vec<PreflightProblem>>>;

/// Opens the adapter of each provider. `former` are earlier manifests, and `former_records` their DNS records that
/// still exist. Problems that are not specific to one provider are added to `problems`.
pub(super) fn open_adapters(
    manifest: &Manifest,
    former: &[Manifest],
    former_records: &[Dns],
    uid: u64,
    problems: &mut Vec<PreflightProblem>,
) -> OpenedAdapters {
    let providers = manifest.spec.providers.iter();
    let non_static: Vec<_> = providers
        .filter(|provider| provider.kind != ProviderKind::Static)
        .collect();
    // Only machines that Quorate creates get login keys: static hosts already have theirs.
    let ssh_keys = if non_static.is_empty() {
        Vec::new()
    } else {
        login_keys(&manifest.spec.ssh, problems)
    };
    let user_env = UserEnvironment::of_process();
    let open = |provider: &Provider| {
        let mut own_problems = Vec::new();
        let instance = ProviderInstance {
            owner: Owner {
                cluster: manifest.metadata.name.clone(),
                uid,
                provider: provider.name.clone(),
            },
            provider: provider.clone(),
            regions: regions_at(&provider.name, former.iter().chain([manifest])),
            secret: credentials::token(provider, &user_env, &mut own_problems),
            ssh_user: manifest.spec.ssh.user.clone(),
            ssh_keys: ssh_keys.clone(),
            cluster_ranges: ProviderInstance::ranges_of(manifest),
        };
        if !own_problems.is_empty() && matches!(provider.credentials, Some(Credentials::Secret(_)))
        {
            // Do not open the adapter: its error would suggest environment variables, which cannot replace a Secret.
            return Err(own_problems);
        }
        let opened = open_adapter(manifest, former_records, instance, &user_env);
        match opened {
            Ok(adapter) if own_problems.is_empty() => Ok(adapter),
            Ok(_) => Err(own_problems),
            Err(problem) => {
                own_problems.push(problem);
                Err(own_problems)
            }
        }
    };
    let non_static = non_static.into_iter();
    non_static
        .map(|provider| (provider.name.as_str().into(), open(provider)))
        .collect()
}

/// Returns the regions of a provider in which these manifests have machines.
fn regions_at<'a>(
    provider: &str,
    manifests: impl Iterator<Item = &'a Manifest>,
) -> BTreeSet<String> {
    let pools = manifests.flat_map(|manifest| &manifest.spec.node_pools);
    let pools = pools.filter(|pool| pool.provider == provider);
    pools.filter_map(|pool| pool.region.clone()).collect()
}

/// Opens the adapter of a provider. DNS adapters also need their zones and records from the manifest.
fn open_adapter(
    manifest: &Manifest,
    former_records: &[Dns],
    instance: ProviderInstance,
    user_env: &UserEnvironment,
) -> Result<Arc<dyn ProviderAdapter>, PreflightProblem> {
    let zones = |records: &[Dns]| -> Vec<String> {
        let own_records = records
            .iter()
            .filter(|dns| dns.provider == instance.owner.provider);
        let zones: BTreeSet<String> = own_records.map(|dns| dns.zone.clone()).collect();
        zones.into_iter().collect()
    };
    let (zones, former_zones) = (zones(&manifest.spec.dns), zones(former_records));
    match instance.provider.kind {
        ProviderKind::Rfc2136 => Ok(Arc::new(
            Rfc2136::new(instance, &zones)?.with_former_zones(&former_zones),
        )),
        ProviderKind::Builtin => Ok(Arc::new(Builtin::new(instance, health_checks(manifest))?)),
        ProviderKind::Hetzner
        | ProviderKind::Aws
        | ProviderKind::Gcp
        | ProviderKind::Azure
        | ProviderKind::Digitalocean
        | ProviderKind::Openstack
        | ProviderKind::Libvirt
        | ProviderKind::Static
        | ProviderKind::Oci
        | ProviderKind::Exoscale
        | ProviderKind::Ovh
        | ProviderKind::Cloudrift
        | ProviderKind::Verda
        | ProviderKind::Cloudflare => {
            let checks = checks_at(manifest, &instance.owner.provider);
            let records = manifest.spec.dns.iter();
            let new_zones =
                records.filter(|dns| dns.provider == instance.owner.provider && dns.create_zone);
            let new_zones: Vec<_> = new_zones.map(|dns| dns.zone.clone()).collect();
            let provider_checked = manifest.spec.dns.iter().filter(|dns| {
                let is_requested = dns.health_check.is_some_and(|check| check.by_provider);
                is_requested && dns.provider == instance.owner.provider
            });
            let zones = ClusterZones::new(&zones, &former_zones)?
                .with_checks(checks)
                .with_provider_checks(provider_checked.flat_map(|dns| dns.full_names()))
                .with_to_create(&new_zones)
                .with_resolver(hosted::system_resolver());
            hosted::open(instance, user_env, zones, |instance| {
                let endpoint = quorate_providers::endpoint(instance.provider.kind, user_env);
                quorate_providers::open(instance, endpoint)
            })
        }
    }
}

/// Reports providers that were removed from the manifest but still have machines of the cluster.
pub(super) fn abandoned_providers(
    manifest: &Manifest,
    inventory: &Inventory,
    journal: &JournalState,
) -> Vec<PreflightProblem> {
    let mut machine_counts: BTreeMap<&str, usize> = BTreeMap::new();
    for (id, machine) in inventory {
        // A provider may have listed a machine once more after its deletion.
        if !journal.created.contains(id) && !journal.in_flight.contains_key(id) {
            continue;
        }
        let is_declared = |name: &str| manifest.spec.providers.iter().any(|p| p.name == name);
        if let Some(provider) = machine
            .provider
            .as_deref()
            .filter(|name| !is_declared(name))
        {
            *machine_counts.entry(provider).or_default() += 1;
        }
    }
    let problem = |(name, count): (&str, usize)| PreflightProblem {
        what: format!(
            "provider {name} still has machines of this cluster ({count}), but the manifest does \
             not name it"
        ),
        fix: format!(
            "if it was renamed, give it `previousName: {name}`; otherwise keep `{name}` under \
             `providers`, without pools, until its machines are deleted"
        ),
    };
    machine_counts.into_iter().map(problem).collect()
}
