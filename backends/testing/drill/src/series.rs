//! Runs drills one after another, and checks the cluster's health before and after each.

mod entry_points;
mod error;
mod health;
mod permission;
mod prepare;
mod round_trips;
mod settings;
mod undo;

pub use entry_points::scenario_for_simulator;
pub use error::SeriesError;
pub use prepare::{PreparedDrill, check_scenario};
pub use round_trips::MeasuredRoundTrips;
pub use settings::{AllowedMachines, SeriesSettings};
pub use undo::undo_leftovers;

use crate::action::HostProcess;
use crate::clients;
use crate::cluster_api::{ClusterApi, ClusterApiError};
use crate::cluster_observer::SshObserver;
use crate::http::AdminCredentials;
use crate::injector::{GuardedOutcome, SharedUndoList, guarded};
use crate::machines::{MachineInjector, process_of};
use crate::run::DrillRun;
use health::{check_machines, wait_until_healthy};
use permission::ensure_permitted;
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::scenario::Scenario;
use quorate_manifest::manifest::Role;
use quorate_manifest::text::plain;
use quorate_manifest::time::Span;
use quorate_model::resource::ResourceId;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::mpsc::UnboundedReceiver;
use undo::{undo_earlier_drill, undo_list};

/// The results of all drills.
pub struct DrillResults {
    /// The outcome of each drill that has finished.
    pub runs: Vec<RunOutcome>,
    /// How the series finished.
    pub end: SeriesEnd,
    /// The cluster's etcd version.
    pub etcd_version: Option<String>,
    /// The round-trip times, for the simulated runs that predict the drill's results.
    pub round_trips: MeasuredRoundTrips,
}

/// How a series of drills finished.
#[derive(Debug, PartialEq, Eq)]
pub enum SeriesEnd<E = SeriesError> {
    /// All drills were run.
    Complete,
    /// The user stopped the series.
    Stopped,
    /// A drill failed, or left faults on machines.
    Failed(E),
}

/// Runs `count` drills, and stops early if one fails or returns `None` (the user stopped it). Returns their results.
async fn repeat<T, E>(
    count: u64,
    mut drill: impl AsyncFnMut(u64) -> Result<Option<T>, E>,
) -> (Vec<T>, SeriesEnd<E>) {
    let mut results = Vec::new();
    for number in 0..count {
        match drill(number).await {
            Ok(Some(result)) => results.push(result),
            Ok(None) => return (results, SeriesEnd::Stopped),
            Err(error) => return (results, SeriesEnd::Failed(error)),
        }
    }
    (results, SeriesEnd::Complete)
}

/// Runs all drills, one after the other. Any value from `signals` stops them.
pub async fn run_all<S>(
    settings: &SeriesSettings<'_>,
    scenario: &Scenario,
    prepared: &PreparedDrill,
    mut signals: UnboundedReceiver<S>,
) -> Result<DrillResults, SeriesError> {
    ensure_permitted(prepared, settings).await?;
    let undo_list = undo_list(&prepared.dir)?;
    undo_earlier_drill(prepared, &undo_list).await?;
    let name_servers = name_server_processes(settings.dns_pids)?;
    let kubeconfig = settings.kubeconfig.ok_or(SeriesError::NoKubeconfig)?;
    let admin = AdminCredentials::read(kubeconfig)?;
    let (populations, client_notes) =
        entry_points::populations(scenario, &prepared.manifest, &prepared.targets).await?;
    let key = format!("{:x}", std::process::id());
    let api_addresses = entry_points::api_addresses(&prepared.manifest, &prepared.targets);
    let writes = clients::expected_writes(&populations, total_duration(settings, scenario));
    let api = ClusterApi::new(admin, api_addresses.clone(), key.clone(), writes);
    let api = Arc::new(api);
    let control_planes = prepared.targets.with_role(Role::ControlPlane);
    let members: Vec<ResourceId> = control_planes.map(|member| member.id.clone()).collect();
    let hosts = Arc::clone(&prepared.world.hosts);
    let observer = Arc::new(SshObserver::new(hosts, Arc::clone(&api), &members));
    // Machines may still be recovering from faults that were just undone.
    wait_until_healthy(&observer, &members).await?;
    let etcd_version = match members.first() {
        Some(first) => Some(observer.version(first).await?),
        None => None,
    };
    prepare_namespace(&api).await?;
    let mut round_trips =
        round_trips::measure_round_trips(&prepared.world.hosts, &prepared.targets, &api_addresses)
            .await;
    let populations = Arc::new(populations);
    let (runs, end) = repeat(settings.repeat, async |number| {
        tokio::select! {
            healthy = wait_until_healthy(&observer, &members) => healthy?,
            Some(_) = signals.recv() => return Ok(None),
        }
        let drill = DrillRun {
            scenario: scenario.clone(),
            targets: Arc::clone(&prepared.targets),
            workloads: prepared.manifest.spec.workloads.clone(),
            injector: Arc::clone(&prepared.injector),
            observer: Arc::clone(&observer),
            sender: Arc::clone(&api),
            populations: Arc::clone(&populations),
            undo_list: Arc::clone(&undo_list),
            name_servers: name_servers.clone(),
            seed: settings.seed + number,
            key: format!("{key}_{number}"),
            warm_up: Span::from_secs(settings.warm_up_s),
            parameters: parameters(etcd_version.as_deref(), &client_notes, &round_trips),
        };
        let finished = run_drill(prepared, &undo_list, drill, &api, &mut signals).await?;
        Ok(finished.map(|(mut run, latency)| {
            let to_parameter =
                |span: Span| ("a request without faults".to_owned(), span.to_string());
            run.parameters.extend(latency.map(to_parameter));
            round_trips.request_latency = latency.or(round_trips.request_latency);
            run
        }))
    })
    .await;
    clean_up(prepared, &api).await;
    Ok(DrillResults {
        runs,
        end: check_after_series(end, prepared).await,
        etcd_version,
        round_trips,
    })
}

/// Returns `end`, or a failure if a check of the machines finds leftover faults.
async fn check_after_series(end: SeriesEnd, prepared: &PreparedDrill) -> SeriesEnd {
    match end {
        SeriesEnd::Failed(_) => end,
        SeriesEnd::Complete | SeriesEnd::Stopped => match check_machines(prepared).await {
            Ok(()) => end,
            Err(error) => SeriesEnd::Failed(error),
        },
    }
}

/// Returns how long clients send requests, summed over all drills.
fn total_duration(settings: &SeriesSettings<'_>, scenario: &Scenario) -> Span {
    let phases = scenario.phases.iter();
    let phases: u64 = phases.map(|phase| phase.duration.0.0).sum();
    Span(settings.repeat * (Span::from_secs(settings.warm_up_s).0 + phases))
}

async fn clean_up(prepared: &PreparedDrill, api: &ClusterApi) {
    if let Err(error) = api.clean().await {
        let text = plain(&error.to_string());
        (prepared.log)(&format!(
            "warning: the namespace of the drill could not be deleted: {text}\n"
        ));
    }
}

fn parameters(
    version: Option<&str>,
    client_notes: &[String],
    round_trips: &MeasuredRoundTrips,
) -> Vec<(String, String)> {
    let mut parameters = vec![("on".to_owned(), "real machines".to_owned())];
    parameters.extend(version.map(|version| ("etcd".to_owned(), version.to_owned())));
    parameters.extend(
        client_notes
            .iter()
            .map(|text| ("clients".to_owned(), text.clone())),
    );
    parameters.extend(round_trips.between_providers.iter().map(|path| {
        let [a, b] = &path.between;
        (format!("round trip {a} - {b}"), path.rtt.0.to_string())
    }));
    let local = round_trips.to_entry_points.map(|local| local.to_string());
    parameters
        .extend(local.map(|local| ("round trip from here to entry points".to_owned(), local)));
    parameters.push((
        "orchestrator".to_owned(),
        "none was run by the drill".to_owned(),
    ));
    parameters
}

/// Runs one drill and undoes its faults. Returns its outcome and the request latency before the first fault, or `None`
/// if the user stopped the drill.
async fn run_drill<S>(
    prepared: &PreparedDrill,
    undo_list: &SharedUndoList,
    drill: DrillRun<MachineInjector, SshObserver, ClusterApi>,
    api: &Arc<ClusterApi>,
    signals: &mut UnboundedReceiver<S>,
) -> Result<Option<(RunOutcome, Option<Span>)>, SeriesError> {
    let api = Arc::clone(api);
    let work = async move {
        let outcome = drill.run(api.lost_writes()).await;
        (outcome.run, outcome.steady_latency)
    };
    let stop = async {
        signals.recv().await;
    };
    let (result, undo_errors) = guarded(&prepared.injector, undo_list, work, stop).await;
    if !undo_errors.is_empty() {
        return Err(SeriesError::NotUndone(undo_errors));
    }
    match result {
        GuardedOutcome::Done(done) => Ok(Some(done)),
        GuardedOutcome::Stopped => Ok(None),
        GuardedOutcome::Panicked(panic) => Err(SeriesError::Panicked(panic)),
    }
}

/// Creates the namespace. Retries while Kubernetes is still deleting the namespace of an earlier drill.
async fn prepare_namespace(api: &ClusterApi) -> Result<(), ClusterApiError> {
    let started = Instant::now();
    loop {
        match api.prepare().await {
            Err(_) if started.elapsed() < Duration::from_secs(60) => {
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            result => return result,
        }
    }
}

fn name_server_processes(pids: &[u32]) -> Result<Vec<HostProcess>, SeriesError> {
    if cfg!(not(target_os = "linux")) && !pids.is_empty() {
        return Err(SeriesError::NeedsLinux("`--dns-pid`"));
    }
    let process = |pid: &u32| process_of(*pid).ok_or(SeriesError::NoProcess(*pid));
    pids.iter().map(process).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn failed_drill_keeps_the_results_of_earlier_ones() {
        let failed = || SeriesEnd::Failed("the cluster is not healthy".to_owned());
        for (third, runs, expected) in [
            (Ok(Some(2)), 4, SeriesEnd::Complete),
            (Ok(None), 2, SeriesEnd::Stopped),
            (Err("the cluster is not healthy".to_owned()), 2, failed()),
        ] {
            let drill = async |number: u64| match number {
                2 => third.clone(),
                _ => Ok(Some(number)),
            };
            let (results, end) = repeat(4, drill).await;
            assert_eq!((results.len(), end), (runs, expected));
        }
    }
}
