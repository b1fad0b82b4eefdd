//! Security updates and the reboot of a machine. Does not know whether it may reboot now: the caller has drained it.
//!
//! The machine notes in which boot it has begun, so that it reboots once, however often this is repeated.

use crate::files::FileChange;
use crate::node::{Finished, NodeResult, NodeSession};
use crate::paths::{self, REBOOTING};
use crate::step::{NodeStep, SystemStep};
use quorate_model::call::ErrorClass;

/// The second word of the mark, between the boot and a digest of the packages before the updates.
const INSTALLS: &str = "installs";
const REBOOTS: &str = "reboots";

/// How far the maintenance of a machine is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MaintenanceStage {
    /// It needs none.
    Idle,
    /// It lacks updates, or asks for a reboot.
    Due,
    /// It installs updates, or is about to reboot.
    Begun,
    /// It has rebooted since, and its kernel has this id for the boot.
    Rebooted(String),
}

/// What [`SystemStep::Look`] prints.
struct SystemFacts {
    /// The kernel's id of the boot. After a slash follows what differs between two boots of a container.
    boot: String,
    packages: String,
    asks_for_reboot: bool,
    lacks_updates: bool,
}

async fn look(node: &mut NodeSession<'_>) -> NodeResult<SystemFacts> {
    let look = NodeStep::System(SystemStep::Look);
    let line = node.require(look, "read the state of the system").await?;
    let [boot, packages, asks, updates] = line.split_whitespace().collect::<Vec<_>>()[..] else {
        let why = "the machine did not report the state of its operating system";
        return node.fail(ErrorClass::Retryable, why);
    };
    Ok(SystemFacts {
        boot: boot.to_owned(),
        packages: packages.to_owned(),
        asks_for_reboot: asks == "yes",
        lacks_updates: updates != "0",
    })
}

fn stage(node: &NodeSession<'_>, facts: &SystemFacts) -> MaintenanceStage {
    match node.files().mark(REBOOTING).split(' ').next() {
        Some(boot) if boot == facts.boot => MaintenanceStage::Begun,
        _ if node.files().exists(REBOOTING) => {
            let boot_id = facts.boot.split('/').next().unwrap_or_default();
            MaintenanceStage::Rebooted(boot_id.to_owned())
        }
        _ if facts.asks_for_reboot || facts.lacks_updates => MaintenanceStage::Due,
        _ => MaintenanceStage::Idle,
    }
}

async fn read_mark(node: &mut NodeSession<'_>, lock: Option<&str>) -> NodeResult {
    let lock = lock.map(str::to_owned);
    node.read(lock, vec![REBOOTING.to_owned()], Vec::new())
        .await
}

/// Finds out how far it is.
///
/// # Errors
/// Those of the driver.
pub async fn maintenance_stage(
    mut node: NodeSession<'_>,
) -> NodeResult<Finished<MaintenanceStage>> {
    node.begin_without_facts("read the state of its maintenance");
    read_mark(&mut node, None).await?;
    let facts = look(&mut node).await?;
    let stage = stage(&node, &facts);
    node.finish(stage).await
}

/// Installs security updates if `installs` says so, and reboots the machine if it needs that.
///
/// # Errors
/// `Busy`: another program has the packages. Others are those of the driver.
pub async fn begin_maintenance(
    mut node: NodeSession<'_>,
    installs: bool,
) -> NodeResult<Finished<MaintenanceStage>> {
    node.begin_without_facts("update and reboot the machine");
    read_mark(&mut node, Some(paths::RUN)).await?;
    let mut facts = look(&mut node).await?;
    let boot = facts.boot.clone();
    if !node.files().exists(REBOOTING) {
        node.write(REBOOTING, format!("{boot} {INSTALLS} {}\n", facts.packages));
    }
    let mark = node.files().mark(REBOOTING).to_owned();
    if let Some(before) = mark.strip_prefix(&format!("{boot} {INSTALLS} ")) {
        if installs {
            let install = node.step(NodeStep::System(SystemStep::InstallUpdates));
            if install.await?.has_failed {
                let note =
                    "security updates are not installed; the machine tries again in a few hours";
                node.note(note);
            }
            facts = look(&mut node).await?;
        }
        if before == facts.packages && !facts.asks_for_reboot {
            node.remove(REBOOTING);
        } else {
            node.write(REBOOTING, format!("{boot} {REBOOTS} {before}\n"));
        }
    }
    let stage = stage(&node, &facts);
    if stage == MaintenanceStage::Begun {
        node.require(NodeStep::System(SystemStep::Reboot), "reboot")
            .await?;
    }
    node.finish(stage).await
}

/// Notes that the machine works again.
///
/// # Errors
/// Those of the driver.
pub async fn end_maintenance(mut node: NodeSession<'_>) -> NodeResult<Finished> {
    node.begin_without_facts("end the maintenance");
    node.change(FileChange::Remove(REBOOTING.to_owned()));
    node.finish(()).await
}
