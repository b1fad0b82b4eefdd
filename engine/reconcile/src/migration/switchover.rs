//! The state machine that makes the other side (the old or the new cluster) of a data set writable.
//!
//! ```text
//! checks ─▶ Stopping ─▶ Comparing ─▶ Promoting ─▶ Following ─▶ Done
//!               └───────────┴─▶ Reopening ─▶ Abandoned
//! ```

use super::data_set::DataSetCommands;
use super::record::SwitchoverPhase::{
    self, Abandoned, Comparing, Done, Following, Promoting, Reopening, Stopping,
};
use super::record::{SwitchoverEntry, unfinished};
use super::world::MigrationError::Failed;
use super::world::{DataCommand, MigrationResult, MigrationWorld, catch_failure};
use quorate_manifest::manifest::Migration;
use quorate_manifest::time::Time;
use quorate_model::traffic::ClusterSide;

const WRITES_PAUSED_NOTE: &str = "writes may be paused: fix the cause, and run this command again";

/// Finishes the switchovers that earlier processes have left. A switchover that leads away from `desired` is abandoned
/// if that is still safe, and completed otherwise.
pub(super) fn resume(
    world: &mut dyn MigrationWorld,
    settings: &Migration,
    desired: ClusterSide,
    accept_changes: bool,
) -> MigrationResult<()> {
    for entry in unfinished(world.journal()) {
        let set = settings
            .data_sets
            .iter()
            .find(|it| it.name == entry.data_set);
        if !accept_changes && set.is_none_or(|it| it.commands != entry.commands) {
            return Err(Failed(format!(
                "a switchover is unfinished ({}), and its data set was changed or removed; writes may \
                 be paused: restore the manifest, or use `--accept-changed-commands`",
                entry.text()
            )));
        }
        let Some(set) = set else {
            let at_ms = world.now().since(Time::ZERO).as_ms();
            let entry = SwitchoverEntry {
                at_ms,
                phase: Abandoned,
                unsettled: true,
                ..entry
            };
            world.announce(&entry.text());
            world.append(entry)?;
            continue;
        };
        let mut data = DataSetCommands::new(world, settings, set);
        data.unsettled = true;
        data.is_resumed = true;
        let phase = match entry.phase {
            Stopping | Comparing if entry.to != desired => Reopening,
            Promoting | Following => {
                recheck(&mut data, &entry).map_err(|it| it.with_note(WRITES_PAUSED_NOTE))?
            }
            phase => phase,
        };
        run_from(&mut data, entry.to, phase)?;
    }
    Ok(())
}

/// Switches over each data set that is not yet writable on this side. `may_start` is called before writes stop.
pub(super) fn switch_all(
    world: &mut dyn MigrationWorld,
    settings: &Migration,
    to: ClusterSide,
    may_start: &dyn Fn(&mut dyn MigrationWorld) -> MigrationResult<()>,
) -> MigrationResult<()> {
    for set in &settings.data_sets {
        let mut data = DataSetCommands::new(world, settings, set);
        let advice = "its switchover was not started: check the databases and their replication";
        if prepare(&mut data, to).map_err(|it| it.with_note(advice))? {
            may_start(&mut *data.world)?;
            data.world.check_stop()?;
            run_from(&mut data, to, Stopping)?;
        }
    }
    Ok(())
}

/// Runs all checks that are possible while writes continue. Returns false if the target is already the writer.
fn prepare(data: &mut DataSetCommands<'_>, to: ClusterSide) -> MigrationResult<bool> {
    if writer(data, to)? == to {
        return Ok(false);
    }
    let last = data
        .world
        .journal()
        .iter()
        .rfind(|it| it.data_set == data.set.name);
    if last.is_some_and(|it| it.unsettled) {
        data.settle(|_| Ok(()))?;
        if writer(data, to)? == to {
            return Ok(false);
        }
    }
    data.require_replication(to)?;
    Ok(true)
}

/// Returns the side that accepts writes. Fails unless exactly one side does.
fn writer(data: &mut DataSetCommands<'_>, to: ClusterSide) -> MigrationResult<ClusterSide> {
    match (data.is_writable(to.other())?, data.is_writable(to)?) {
        (true, false) => Ok(to.other()),
        (false, true) => Ok(to),
        (true, true) => data.fail("both clusters are writable"),
        (false, false) => data.fail("neither cluster is writable"),
    }
}

/// Returns the phase in which to resume after the decision to promote. Somebody may have reopened the source in the
/// meantime, and then both `promote` and `follow` would lose its writes.
fn recheck(
    data: &mut DataSetCommands<'_>,
    entry: &SwitchoverEntry,
) -> MigrationResult<SwitchoverPhase> {
    let to = entry.to;
    let source = catch_failure(data.is_writable(to.other()))?;
    if source == Ok(true) {
        data.require_writable(to, false)
            .map_err(|it| it.with_note("the other cluster is writable, and only one may be"))?;
        return Ok(Abandoned);
    }
    if entry.phase == Following {
        data.require_writable(to, true)?;
    } else if catch_failure(data.is_writable(to))? != Ok(true) {
        source.map_err(Failed)?;
        // The positions were equal earlier, and a partly promoted target may not report its position.
        if let (Ok(target), Ok(source)) = (
            catch_failure(data.position(to))?,
            catch_failure(data.position(to.other()))?,
        ) && target < source
        {
            data.require_equal(to)?;
        }
    }
    Ok(entry.phase)
}

/// Records each phase and then executes it, until the switchover finishes.
fn run_from(
    data: &mut DataSetCommands<'_>,
    to: ClusterSide,
    mut phase: SwitchoverPhase,
) -> MigrationResult<()> {
    let mut failure = None;
    loop {
        let entry = SwitchoverEntry {
            at_ms: data.world.now().since(Time::ZERO).as_ms(),
            data_set: data.set.name.clone(),
            to,
            phase,
            commands: data.set.commands.clone(),
            unsettled: data.unsettled,
        };
        let text = entry.text();
        data.world.append(entry)?;
        data.world.announce(&text);
        phase = match (catch_failure(execute(data, to, phase))?, phase) {
            (Ok(Some(next)), _) => next,
            (Ok(None), _) => return failure.map_or(Ok(()), Err),
            (Err(why), Stopping | Comparing) => {
                failure = Some(Failed(why).with_note(
                    "the switchover was abandoned: fix the cause, and run this command again",
                ));
                Reopening
            }
            (Err(why), Following) => {
                return Err(Failed(why).with_note(
                    "writes have moved, but there is no way back yet: fix the cause, and run this \
                     command again",
                ));
            }
            (Err(why), _) => return Err(Failed(why).with_note(WRITES_PAUSED_NOTE)),
        };
    }
}

/// Does the work of a phase, and returns the next phase. It can be repeated after a crash.
fn execute(
    data: &mut DataSetCommands<'_>,
    to: ClusterSide,
    phase: SwitchoverPhase,
) -> MigrationResult<Option<SwitchoverPhase>> {
    let from = to.other();
    Ok(Some(match phase {
        Stopping => {
            data.run(DataCommand::StopWrites, from)?;
            Comparing
        }
        Comparing => {
            // A `stopWrites` that has returned too early can still take effect.
            let stopped = data.require_writable(from, false);
            data.unsettled |= stopped.is_err();
            stopped?;
            data.require_equal(to)?;
            Promoting
        }
        Promoting => {
            data.promote(to)?;
            if data.set.commands.follow.is_some() {
                Following
            } else {
                Done
            }
        }
        Following => {
            data.run(DataCommand::Follow, from)?;
            data.require_writable(from, false)?;
            Done
        }
        Reopening => {
            reopen(data, from)?;
            if data.unsettled {
                data.settle(|it| match catch_failure(it.is_writable(from))? {
                    Ok(true) => Ok(()),
                    Ok(false) | Err(_) => reopen(it, from),
                })?;
            }
            Abandoned
        }
        Done | Abandoned => return Ok(None),
    }))
}

/// Makes the source writable again, unless somebody else has promoted the target. An unreachable target prevents this
/// only in a resumed switchover, because a user may have promoted the target in the meantime to resume writes.
fn reopen(data: &mut DataSetCommands<'_>, from: ClusterSide) -> MigrationResult<()> {
    let to_writable = catch_failure(data.is_writable(from.other()))?;
    if to_writable == Ok(true) {
        data.world.announce(
            "writes are not resumed there, because the other cluster has become writable",
        );
        return data.require_writable(from, false);
    }
    if let Err(why) = to_writable
        && data.is_resumed
        && catch_failure(data.is_writable(from))? != Ok(true)
    {
        return Err(Failed(why).with_note(&format!(
            "if you are sure that it is read-only, run `promote` for the {} cluster yourself",
            from.name()
        )));
    }
    data.promote(from)
}
