//! Runs the drills one after the other, each between checks of the cluster's health.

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
use crate::injector::{GuardedEnd, SharedUndoList, guarded};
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
use undo::{undo_former_drill, undo_list};

/// The results of all drills.
pub struct DrillResults {
    /// The outcome of each drill that has finished.
    pub runs: Vec<RunOutcome>,
    /// How the series has ended.
    pub end: SeriesEnd,
    /// The version of etcd.
    pub version: Option<String>,
    /// The round-trip times, for a prediction.
    pub paths: MeasuredRoundTrips,
}

/// How a series of drills ended.
#[derive(Debug, PartialEq, Eq)]
pub enum SeriesEnd<E = SeriesError> {
    /// All drills were run.
    Complete,
    /// The user stopped it.
    Stopped,
    /// A drill failed, or left something on machines.
    Failed(E),
}

/// Runs drills until one fails or returns nothing, because the user stopped it. Returns the results so far.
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
    ready: &PreparedDrill,
    mut signals: UnboundedReceiver<S>,
) -> Result<DrillResults, SeriesError> {
    ensure_permitted(ready, settings).await?;
    let undo_list = undo_list(&ready.dir)?;
    undo_former_drill(ready, &undo_list).await?;
    let dns = dns(settings.dns_pids)?;
    let kubeconfig = settings.kubeconfig.ok_or(SeriesError::NoKubeconfig)?;
    let admin = AdminCredentials::read(kubeconfig)?;
    let (populations, how) =
        entry_points::populations(scenario, &ready.manifest, &ready.targets).await?;
    let key = format!("{:x}", std::process::id());
    let api_addresses = entry_points::api(&ready.manifest, &ready.targets);
    let writes = clients::expected_writes(&populations, total_duration(settings, scenario));
    let api = ClusterApi::new(admin, api_addresses.clone(), key.clone(), writes);
    let api = Arc::new(api);
    let planes = ready.targets.with_role(Role::ControlPlane);
    let members: Vec<ResourceId> = planes.map(|member| member.id.clone()).collect();
    let hosts = Arc::clone(&ready.world.hosts);
    let observer = Arc::new(SshObserver::new(hosts, Arc::clone(&api), &members));
    // Machines may still have to recover from faults that were undone just now.
    wait_until_healthy(&observer, &members).await?;
    let version = match members.first() {
        Some(first) => Some(observer.version(first).await?),
        None => None,
    };
    prepare_namespace(&api).await?;
    let mut paths =
        round_trips::measure_round_trips(&ready.world.hosts, &ready.targets, &api_addresses).await;
    let populations = Arc::new(populations);
    let (runs, end) = repeat(settings.repeat, async |number| {
        tokio::select! {
            healthy = wait_until_healthy(&observer, &members) => healthy?,
            Some(_) = signals.recv() => return Ok(None),
        }
        let drill = DrillRun {
            scenario: scenario.clone(),
            targets: Arc::clone(&ready.targets),
            workloads: ready.manifest.spec.workloads.clone(),
            injector: Arc::clone(&ready.injector),
            observer: Arc::clone(&observer),
            sender: Arc::clone(&api),
            populations: Arc::clone(&populations),
            undo_list: Arc::clone(&undo_list),
            name_servers: dns.clone(),
            seed: settings.seed + number,
            key: format!("{key}_{number}"),
            warm_up: Span::from_secs(settings.settle),
            parameters: parameters(version.as_deref(), &how, &paths),
        };
        let done = run_drill(ready, &undo_list, drill, &api, &mut signals).await?;
        Ok(done.map(|(mut run, steady)| {
            let name = |span: Span| ("a request without faults".to_owned(), span.to_string());
            run.parameters.extend(steady.map(name));
            paths.request = steady.or(paths.request);
            run
        }))
    })
    .await;
    clean_up(ready, &api).await;
    Ok(DrillResults {
        runs,
        end: checked(end, ready).await,
        version,
        paths,
    })
}

/// The end of a series, unless a check of the machines finds that something is left on them.
async fn checked(end: SeriesEnd, ready: &PreparedDrill) -> SeriesEnd {
    match end {
        SeriesEnd::Failed(_) => end,
        SeriesEnd::Complete | SeriesEnd::Stopped => match check_machines(ready).await {
            Ok(()) => end,
            Err(error) => SeriesEnd::Failed(error),
        },
    }
}

/// How long clients send requests, in all drills together.
fn total_duration(settings: &SeriesSettings<'_>, scenario: &Scenario) -> Span {
    let phases = scenario.phases.iter();
    let phases: u64 = phases.map(|phase| phase.duration.0.0).sum();
    Span(settings.repeat * (Span::from_secs(settings.settle).0 + phases))
}

async fn clean_up(ready: &PreparedDrill, api: &ClusterApi) {
    if let Err(error) = api.clean().await {
        let text = plain(&error.to_string());
        (ready.log)(&format!(
            "warning: the namespace of the drill could not be deleted: {text}\n"
        ));
    }
}

fn parameters(
    version: Option<&str>,
    how: &[String],
    paths: &MeasuredRoundTrips,
) -> Vec<(String, String)> {
    let mut all = vec![("on".to_owned(), "real machines".to_owned())];
    all.extend(version.map(|version| ("etcd".to_owned(), version.to_owned())));
    all.extend(how.iter().map(|text| ("clients".to_owned(), text.clone())));
    all.extend(paths.between.iter().map(|path| {
        let [near, far] = &path.between;
        (format!("round trip {near} - {far}"), path.rtt.0.to_string())
    }));
    let here = paths.here.map(|here| here.to_string());
    all.extend(here.map(|here| ("round trip from here to entry points".to_owned(), here)));
    all.push((
        "orchestrator".to_owned(),
        "none was run by the drill".to_owned(),
    ));
    all
}

/// Runs one drill and undoes its faults. Returns its outcome and how long a request took before the
/// first fault, or None if the user stopped the drill.
async fn run_drill<S>(
    ready: &PreparedDrill,
    undo_list: &SharedUndoList,
    drill: DrillRun<MachineInjector, SshObserver, ClusterApi>,
    api: &Arc<ClusterApi>,
    signals: &mut UnboundedReceiver<S>,
) -> Result<Option<(RunOutcome, Option<Span>)>, SeriesError> {
    let api = Arc::clone(api);
    let work = async move {
        let outcome = drill.play(api.lost_writes()).await;
        (outcome.run, outcome.steady_latency)
    };
    let stop = async {
        signals.recv().await;
    };
    let (ended, left) = guarded(&ready.injector, undo_list, work, stop).await;
    if !left.is_empty() {
        return Err(SeriesError::NotUndone(left));
    }
    match ended {
        GuardedEnd::Done(done) => Ok(Some(done)),
        GuardedEnd::Stopped => Ok(None),
        GuardedEnd::Panicked(panic) => Err(SeriesError::Panicked(panic)),
    }
}

/// Creates the namespace. Tries again while Kubernetes still deletes that of an earlier drill.
async fn prepare_namespace(api: &ClusterApi) -> Result<(), ClusterApiError> {
    let begun = Instant::now();
    loop {
        match api.prepare().await {
            Err(_) if begun.elapsed() < Duration::from_secs(60) => {
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            ended => return ended,
        }
    }
}

fn dns(pids: &[u32]) -> Result<Vec<HostProcess>, SeriesError> {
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
