//! `quorate status`: compares the manifest with what exists.

mod certificates;
mod cluster_dns;
pub(crate) mod data;
pub(crate) mod mesh;
mod nodes;
mod resources;
mod scaling;
pub(crate) mod storage;

use crate::args::{LiveArgs, StatusArgs as Args};
use crate::exit::Exit;
use crate::live::observe;
use crate::live::run::installed::waiting_note;
use crate::live::runtime;
use crate::live::unready_nodes;
use crate::live::world;
use crate::read_manifest::read_manifest_of;
use crate::terminal;
use mesh::MeshStatus;
use quorate_engine::engine::{Mode, ScalingStatus};
use quorate_engine::graph::Desired;
use quorate_engine::manifest::Manifest;
use quorate_engine::observation::Observation;
use quorate_engine::plan::Plan;
use quorate_report::plain;
use resources::StatusRow;
use serde_json::{Value, json};
use std::fmt::Write as _;
use std::sync::Arc;

/// Observes the world, and prints how it differs from the manifest.
pub(crate) fn run(args: &Args) -> Exit {
    let observed = read_manifest_of(&args.wanted)
        .and_then(|manifest| Status::observe(&manifest, &args.wanted.live, !args.no_mesh));
    let status = match observed {
        Ok(status) => status,
        Err(exit) => return exit,
    };
    if args.json {
        terminal::print(&format!("{:#}\n", status.json()));
    } else {
        let by_node = args.nodes || (!args.resources && terminal::is_read_by_person());
        terminal::print(&status.text(by_node, &args.wanted.command("plan")));
        terminal::print(&standbys_text(
            &status.desired.topology.manifest,
            &args.wanted.live,
        ));
    }
    let plan = &status.plan;
    match plan.is_empty() && plan.held.is_empty() && mesh::is_fully_connected(&status.mesh) {
        true => Exit::Fine,
        false => Exit::Changes,
    }
}

/// Says so if standbys wait. The state is read again only for a manifest that has standbys.
fn standbys_text(manifest: &Manifest, args: &LiveArgs) -> String {
    if manifest.spec.standbys.is_none() {
        return String::new();
    }
    let place = world::state_dir(args.state.as_deref(), &manifest.metadata.name);
    let store = world::journal_state(&place).ok().flatten();
    store.as_ref().map(waiting_note).unwrap_or_default()
}

/// One observation, beside the manifest.
pub(super) struct Status {
    desired: Desired,
    seen: Observation,
    rows: Vec<StatusRow>,
    /// Empty if the mesh was not tested.
    mesh: Vec<MeshStatus>,
    plan: Plan,
    scaling: ScalingStatus,
}

impl Status {
    /// Observes the world, or prints why it cannot.
    pub(super) fn observe(
        manifest: &Arc<Manifest>,
        args: &LiveArgs,
        tests_mesh: bool,
    ) -> Result<Self, Exit> {
        let (engine, world) = observe::observe_or_complain(manifest, args)?;
        let preview = engine.preview(Mode::Apply).map_err(|full| {
            terminal::error(&full.to_string());
            Exit::Failed
        })?;
        let seen = engine.observation().expect("the world was observed");
        let desired = preview.desired.expect("a manifest describes resources");
        let test_mesh = || runtime::until_stopped(mesh::views(&world, world.peers(), seen));
        Ok(Self {
            mesh: tests_mesh.then(test_mesh).transpose()?.unwrap_or_default(),
            rows: resources::rows(&desired, seen),
            desired,
            seen: seen.clone(),
            plan: preview.plan,
            scaling: preview.scaling,
        })
    }

    /// What `--json` prints.
    pub(super) fn json(&self) -> Value {
        json!({
            "cluster": self.desired.topology.name(), "resources": self.rows,
            "steps": self.plan.steps.len(), "held": self.plan.held, "mesh": self.mesh,
            "data": self.plan.data_tolerance, "autoscaler": self.scaling,
            "certificates": certificates::views(&self.seen), "observation": self.seen,
        })
    }

    /// `plan` is the command that shows the steps.
    fn text(&self, by_node: bool, plan: &str) -> String {
        let seen = &self.seen;
        let mut out = format!("cluster {}", plain(self.desired.topology.name()));
        let _ = match by_node {
            true => write!(out, ": {}", nodes::text(self)),
            false => write!(out, "\n\n{}", resources::text(&self.rows)),
        };
        out.push_str(&certificates::text(&certificates::views(seen)));
        out.push_str(&certificates::authorities(seen));
        if !by_node && !self.mesh.is_empty() {
            out.push_str(&mesh::text(&self.mesh));
        }
        out.push_str(&unready_nodes::text(seen));
        out.push_str(&cluster_dns::text(seen));
        out.push_str(&data::text(seen));
        out.push_str(&storage::text(&self.desired.topology, seen));
        out.push_str(&scaling::text(&self.scaling));
        for held in &self.plan.held {
            let reason = plain(&held.reason);
            let _ = writeln!(out, "Left alone: {}: {reason}", held.resource);
        }
        let _ = match self.plan.steps.len() {
            0 if self.plan.held.is_empty() => writeln!(out, "Nothing to do."),
            0 => writeln!(out, "Nothing can be done now."),
            1 => writeln!(out, "1 step to do: `{plan}` shows it."),
            many => writeln!(out, "{many} steps to do: `{plan}` shows them."),
        };
        out
    }
}
