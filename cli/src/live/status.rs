//! `quorate status`: compares the manifest with the actual state of the cluster.

mod backups;
mod certificates;
mod cluster_dns;
pub(crate) mod data;
mod databases;
mod fast_failover;
mod incidents;
pub(crate) mod mesh;
mod nodes;
mod notes;
mod policies;
mod resource_state;
mod resources;
mod scaling;
mod serving;
mod software;
mod storage;
mod text;

use crate::args::{ClusterArgs, LiveArgs, StatusArgs as Args};
use crate::exit::Exit;
use crate::live::unfinished::UnfinishedReport;
use crate::live::{context_of, fail, until_stopped};
use crate::plan::disks;
use crate::read_manifest::read_manifest_and_warnings;
use crate::{calendar, terminal};
use quorate_manifest::manifest::Manifest;
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_operations::health::{self, ClusterHealth, Incident};
use quorate_operations::mesh_health::MeshStatus;
use quorate_operations::unfinished::UnfinishedOperation;
use quorate_operations::{observe, state};
use quorate_reconcile::engine::{Mode, ScalingStatus};
use quorate_reconcile::plan::Plan;
use quorate_run::waiting_note;
use quorate_state::unix_ms;
use resources::StatusRow;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

/// Observes the world, and prints how it differs from the manifest.
pub(crate) fn run(args: &Args) -> Exit {
    let cluster_args = &args.wanted;
    let (cluster, data) = (
        cluster_args.cluster.as_deref(),
        cluster_args.live.data.as_deref(),
    );
    // Warnings are printed when they are dropped: after the status, or after the error.
    let (manifest, _warnings) = match read_manifest_and_warnings(&cluster_args.file, cluster, data)
    {
        Ok(read) => read,
        Err(exit) => return exit,
    };
    let Some(seconds) = args.watch else {
        return print_once(&manifest, args);
    };
    loop {
        if !args.json {
            terminal::print(&format!("--- {}\n", calendar::format_minute(unix_ms())));
        }
        // An error may be part of the outage, so it does not end the watch.
        if print_once(&manifest, args) == Exit::Stopped {
            return Exit::Stopped;
        }
        let pause = async { tokio::time::sleep(Duration::from_secs(seconds.into())).await };
        if let Err(exit) = until_stopped(pause) {
            return exit;
        }
    }
}

fn print_once(manifest: &Arc<Manifest>, args: &Args) -> Exit {
    let cluster_args = &args.wanted;
    let status = match Status::observe(manifest, cluster_args, !args.no_mesh, !args.json) {
        Ok(status) => status,
        Err(exit) => return exit,
    };
    if args.json && args.watch.is_some() {
        terminal::print(&format!("{}\n", status.json()));
    } else if args.json {
        terminal::print(&format!("{:#}\n", status.json()));
    } else {
        let view = text::View {
            show_nodes: args.nodes || args.full,
            show_resources: args.resources || args.full,
            width: terminal::list_width(),
            plan: args.wanted.command("plan"),
            apply: args.wanted.command("apply"),
        };
        let standbys = standbys_text(manifest, &cluster_args.live);
        terminal::print(&text::text(&status, standbys.trim_end(), &view));
    }
    let plan = &status.plan;
    if status.unfinished.is_empty()
        && plan.is_empty()
        && plan.blocked.is_empty()
        && mesh::is_fully_connected(&status.mesh)
        && !status.health.incidents.iter().any(Incident::is_active)
    {
        Exit::Fine
    } else {
        Exit::Changes
    }
}

/// Returns a note if standbys are waiting. Reads the state again only if the manifest has standbys.
fn standbys_text(manifest: &Manifest, args: &LiveArgs) -> String {
    if manifest.spec.standbys.is_none() {
        return String::new();
    }
    let location = state::state_dir(args.state.as_deref(), &manifest.metadata.name);
    let store = state::read_state(&location).ok().flatten();
    store.as_ref().map(waiting_note).unwrap_or_default()
}

/// One observation of the cluster, compared with the manifest.
pub(super) struct Status {
    desired: Desired,
    observed: Observation,
    rows: Vec<StatusRow>,
    /// Empty if the mesh was not tested.
    mesh: Vec<MeshStatus>,
    plan: Plan,
    scaling: ScalingStatus,
    health: ClusterHealth,
    /// The time of the observation, in milliseconds since the Unix epoch.
    observed_ms: u64,
    unfinished: Vec<UnfinishedOperation>,
}

impl Status {
    /// Observes the world, or prints why that failed. Prints unfinished operations as soon as they are known.
    pub(super) fn observe(
        manifest: &Arc<Manifest>,
        args: &ClusterArgs,
        tests_mesh: bool,
        uses_stdout: bool,
    ) -> Result<Self, Exit> {
        let report = UnfinishedReport {
            args,
            manifest,
            uses_stdout,
        };
        let mut unfinished = report.recorded()?;
        let (context, observed_ms) = (context_of(manifest, &args.live), unix_ms());
        let (engine, _, health) = observe::observe_with(&context, async |world| {
            health::survey(world, tests_mesh).await
        })
        .map_err(fail)?;
        let preview = engine.preview(Mode::Apply).map_err(|error| {
            terminal::error(&error.to_string());
            Exit::Failed
        })?;
        let observed = engine.observation().expect("the world was observed");
        unfinished.extend(report.observed(observed));
        let desired = preview.desired.expect("a manifest describes resources");
        Ok(Self {
            mesh: mesh::results(&health.network, observed),
            rows: resources::rows(&desired, observed),
            desired,
            observed: observed.clone(),
            plan: preview.plan,
            scaling: preview.scaling,
            health,
            observed_ms,
            unfinished,
        })
    }

    /// Returns the output of `--json`.
    pub(super) fn json(&self) -> Value {
        let mut status = json!({
            "cluster": self.desired.topology.name(), "resources": self.rows,
            "steps": self.plan.steps.len(), "held": self.plan.blocked, "mesh": self.mesh,
            "data": self.plan.data_tolerance, "autoscaler": self.scaling,
            "certificates": certificates::statuses(&self.observed), "observation": self.observed,
            "unfinished": self.unfinished,
            "incidents": incidents::json(self), "listeners": self.health.listeners,
            "workloads": self.health.workloads.as_ref().and_then(|it| it.as_ref().ok()),
            "lost_redundancy": self.observed.cluster().map(|it| &it.pod_risks.lost_redundancy),
            "disk_warnings": disks::warnings(&self.desired.topology.manifest, &self.observed),
        });
        if !self.health.account_warnings.is_empty() {
            status["account_warnings"] = json!(self.health.account_warnings);
        }
        status
    }
}
