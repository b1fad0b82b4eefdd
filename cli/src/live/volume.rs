//! `quorate volume`: creates, lists and restores backups of local volumes.

use super::apply::ask;
use crate::args::{ClusterArgs, VolumeBackupsArgs, VolumeCommand, VolumeRestoreArgs};
use crate::exit::Exit;
use crate::live::{exit_of, fail, read_context, refuse};
use crate::terminal;
use quorate_manifest::text::plain;
use quorate_operations::volumes::{self, FILES_CHANGED_WARNING, VolumeRestoreOptions};

pub(super) fn run(command: &VolumeCommand) -> Exit {
    exit_of(match command {
        VolumeCommand::Backup(cluster) => back_up(cluster),
        VolumeCommand::Backups(args) => list(args),
        VolumeCommand::Restore(args) => restore(args),
    })
}

fn print_line(text: &str) {
    terminal::print(&format!("{}\n", plain(text.trim_end())));
}

fn back_up(args: &ClusterArgs) -> Result<(), Exit> {
    let results = volumes::back_up(&read_context(args)?).map_err(fail)?;
    let failed = results.iter().filter(|it| it.error.is_some()).count();
    print_line(&match (results.len(), failed) {
        (0, _) => "The cluster has no local volumes to back up.".to_owned(),
        (_, 0) => "All backups are complete.".to_owned(),
        (total, _) => format!("{failed} of {total} backups failed."),
    });
    for result in &results {
        let state = match &result.error {
            Some(why) => format!("failed: {why}"),
            None if result.changing => format!("complete, but {FILES_CHANGED_WARNING}"),
            None => "complete".to_owned(),
        };
        print_line(&format!("  {}: {state}", result.subject));
    }
    (failed == 0).then_some(()).ok_or(Exit::Failed)
}

fn list(args: &VolumeBackupsArgs) -> Result<(), Exit> {
    let (backups, uid) = volumes::list(&read_context(&args.wanted)?, &args.claim).map_err(fail)?;
    if backups.is_empty() {
        return Err(refuse(&format!(
            "the bucket has no backup of {}",
            args.claim
        )));
    }
    print_line(&format!("{:8}  {:20}  CLAIM UID  NOTES", "ID", "TIME"));
    for backup in &backups {
        let other_uid = backup.cluster_uid().filter(|it| *it != uid);
        let mut notes =
            Vec::from_iter(other_uid.map(|it| format!("made by the cluster {it:016x}")));
        notes.extend(
            backup
                .was_changing()
                .then(|| "files changed during the copy".to_owned()),
        );
        let (id, claim) = (backup.short_id(), backup.claim_uid().unwrap_or_default());
        print_line(&format!(
            "{id}  {:.0}  {claim:9.8}  {}",
            backup.time,
            notes.join("; ")
        ));
    }
    Ok(())
}

fn restore(args: &VolumeRestoreArgs) -> Result<(), Exit> {
    if args.claims.len() > 1 && (args.to.is_some() || args.backup.is_some()) {
        return Err(refuse(
            "`--name` and `--backup` apply to one claim: restore the claims separately",
        ));
    }
    let context = read_context(&args.wanted)?;
    let question =
        "Pods will no longer see anything that was written after the backup. Restore in place?";
    if args.in_place && !args.yes && !ask::confirm_irreversible(question) {
        terminal::eprint("Nothing was changed.\n");
        return Err(Exit::Stopped);
    }
    let options = VolumeRestoreOptions {
        claims: &args.claims,
        in_place: args.in_place,
        new_name: args.to.as_deref(),
        backup: args.backup.as_deref(),
        node: args.node.as_deref(),
    };
    volumes::restore(&context, &options).map_err(fail)
}
