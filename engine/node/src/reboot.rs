//! Security updates and reboots. The caller must have drained the machine: this module does not check that a reboot is
//! safe.
//!
//! The machine records the boot in which maintenance started, so that repeated calls reboot it only once.

use crate::files::FileChange;
use crate::node::{Finished, NodeResult, NodeSession};
use crate::paths::{self, REBOOTING};
use crate::step::{NodeStep, SystemStep};
use quorate_model::call::ErrorClass;

/// The values of `PROGRESS` in the `REBOOTING` file, whose content is `BOOT PROGRESS PACKAGES`. `PACKAGES` is a digest
/// of the packages before the updates.
const INSTALLS: &str = "installs";
const REBOOTS: &str = "reboots";

/// The progress of a machine's maintenance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MaintenanceStage {
    /// No maintenance is needed.
    Idle,
    /// The machine is missing updates, or requires a reboot.
    Due,
    /// The machine is installing updates, or is about to reboot.
    Started,
    /// The machine has rebooted, and has this kernel boot ID.
    Rebooted(String),
}

/// The output of [`SystemStep::ReadFacts`].
struct SystemFacts {
    /// The kernel's boot ID, followed by a slash and a value that differs between two boots of a container.
    boot: String,
    /// A digest of the installed packages.
    packages: String,
    requires_reboot: bool,
    has_pending_updates: bool,
}

async fn read_facts(node: &mut NodeSession<'_>) -> NodeResult<SystemFacts> {
    let step = NodeStep::System(SystemStep::ReadFacts);
    let line = node.require(step, "read the state of the system").await?;
    let [boot, packages, reboot, updates] = line.split_whitespace().collect::<Vec<_>>()[..] else {
        let why = "the machine did not report the state of its operating system";
        return node.fail(ErrorClass::Retryable, why);
    };
    Ok(SystemFacts {
        boot: boot.to_owned(),
        packages: packages.to_owned(),
        requires_reboot: reboot == "yes",
        has_pending_updates: updates != "0",
    })
}

fn stage(node: &NodeSession<'_>, facts: &SystemFacts) -> MaintenanceStage {
    match node.files().trimmed_text(REBOOTING).split(' ').next() {
        Some(boot) if boot == facts.boot => MaintenanceStage::Started,
        _ if node.files().exists(REBOOTING) => {
            let boot_id = facts.boot.split('/').next().unwrap_or_default();
            MaintenanceStage::Rebooted(boot_id.to_owned())
        }
        _ if facts.requires_reboot || facts.has_pending_updates => MaintenanceStage::Due,
        _ => MaintenanceStage::Idle,
    }
}

async fn read_marker(node: &mut NodeSession<'_>, lock: Option<&str>) -> NodeResult {
    let lock = lock.map(str::to_owned);
    node.read(lock, vec![REBOOTING.to_owned()], Vec::new())
        .await
}

/// Reads the progress of the machine's maintenance.
///
/// # Errors
/// Returns the driver's errors.
pub async fn maintenance_stage(
    mut node: NodeSession<'_>,
) -> NodeResult<Finished<MaintenanceStage>> {
    node.start_without_facts("read the state of its maintenance");
    read_marker(&mut node, None).await?;
    let facts = read_facts(&mut node).await?;
    let stage = stage(&node, &facts);
    node.finish(stage).await
}

/// Installs security updates if `with_updates` is true, and reboots the machine if necessary.
///
/// # Errors
/// `Busy` if another program holds the package lock. Other errors come from the driver.
pub async fn start_maintenance(
    mut node: NodeSession<'_>,
    with_updates: bool,
) -> NodeResult<Finished<MaintenanceStage>> {
    node.start_without_facts("update and reboot the machine");
    read_marker(&mut node, Some(paths::RUN)).await?;
    let mut facts = read_facts(&mut node).await?;
    let boot = facts.boot.clone();
    if !node.files().exists(REBOOTING) {
        node.write(REBOOTING, format!("{boot} {INSTALLS} {}\n", facts.packages));
    }
    let marker = node.files().trimmed_text(REBOOTING).to_owned();
    if let Some(old_packages) = marker.strip_prefix(&format!("{boot} {INSTALLS} ")) {
        if with_updates {
            let install = node.step(NodeStep::System(SystemStep::InstallUpdates));
            if install.await?.has_failed {
                let note =
                    "security updates are not installed; the machine tries again in a few hours";
                node.note(note);
            }
            facts = read_facts(&mut node).await?;
        }
        if old_packages == facts.packages && !facts.requires_reboot {
            node.remove(REBOOTING);
        } else {
            node.write(REBOOTING, format!("{boot} {REBOOTS} {old_packages}\n"));
        }
    }
    let stage = stage(&node, &facts);
    if stage == MaintenanceStage::Started {
        node.require(NodeStep::System(SystemStep::Reboot), "reboot")
            .await?;
    }
    node.finish(stage).await
}

/// Records that the machine is back in service.
///
/// # Errors
/// Returns the driver's errors.
pub async fn finish_maintenance(mut node: NodeSession<'_>) -> NodeResult<Finished> {
    node.start_without_facts("end the maintenance");
    node.change(FileChange::Remove(REBOOTING.to_owned()));
    node.finish(()).await
}
