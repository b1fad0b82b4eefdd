//! Decides which data is restored onto which machine, and describes the data loss.
//!
//! This module is pure. Without the user's confirmation, it refuses to replace a working quorum, or to continue while
//! unreachable machines may come back.

mod refusal;
#[cfg(test)]
mod tests;

pub(super) use refusal::RestoreRefusal;

use quorate_cluster::{StoredSnapshot, SurveyedMachine, SurvivingMember};
use quorate_model::resource::ResourceId;
use quorate_node::EtcdRestoreSource;

/// The remaining copies of the etcd data.
pub(super) struct RestoreSources<'a> {
    pub(super) machines: &'a [SurveyedMachine],
    /// The newest intact snapshot.
    pub(super) snapshot: Option<&'a StoredSnapshot>,
}

/// The user's options that affect the choice. `RestoreOptions` describes them.
#[derive(Default)]
pub(super) struct RestoreRequest<'a> {
    /// Whether the user has named a snapshot file.
    pub(super) has_snapshot: bool,
    pub(super) survivor: Option<&'a str>,
    pub(super) onto: Option<&'a str>,
    pub(super) lost_nodes: &'a [String],
    pub(super) despite_quorum: bool,
}

/// The data to restore, and the target machine.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct RestoreChoice {
    pub(super) source: EtcdRestoreSource,
    pub(super) revision: Option<u64>,
    pub(super) onto: ResourceId,
    pub(super) lost_nodes: Vec<ResourceId>,
    /// A description of the data loss, for the user.
    pub(super) loss: String,
}

/// Chooses the data to restore and the target machine.
///
/// # Errors
/// Returns the reason for a refusal, with a remedy.
pub(super) fn choose(
    sources: &RestoreSources<'_>,
    request: &RestoreRequest<'_>,
) -> Result<RestoreChoice, RestoreRefusal> {
    require_no_quorum(sources, request)?;
    let lost_nodes = unreachable_machines(sources, request)?;
    let mut reachable = Vec::new();
    for surveyed in sources.machines {
        if let Ok(member) = surveyed.member {
            reachable.push((&surveyed.machine, member));
        }
    }
    if reachable.is_empty() {
        return Err(RestoreRefusal::NoneReachable);
    }
    let newest_disk = most_recent_member(&reachable);
    let is_newest = |snapshot: &StoredSnapshot| {
        newest_disk.is_none_or(|(_, revision)| snapshot.revision >= revision)
    };
    let chosen_snapshot = match (request.survivor, sources.snapshot) {
        (Some(_), _) | (None, None) => None,
        (None, Some(snapshot)) => {
            let is_requested = request.has_snapshot || request.onto.is_some();
            (is_requested || is_newest(snapshot)).then_some(snapshot)
        }
    };
    match chosen_snapshot {
        Some(snapshot) => {
            let onto = match request.onto {
                Some(name) => find_reachable(&reachable, name)?.0,
                None => first_with_etcd(&reachable),
            };
            Ok(RestoreChoice {
                source: EtcdRestoreSource::Snapshot(snapshot.path.clone()),
                revision: Some(snapshot.revision),
                onto: onto.clone(),
                lost_nodes,
                loss: loss_of_snapshot(snapshot, newest_disk),
            })
        }
        None => from_disk(&reachable, request, newest_disk, lost_nodes),
    }
}

/// Returns the first machine that has etcd. A machine that was recreated after the loss has no control plane pods, so
/// nothing would start there.
fn first_with_etcd<'a>(reachable: &[(&'a ResourceId, SurvivingMember)]) -> &'a ResourceId {
    let has_etcd =
        |(_, member): &&(_, SurvivingMember)| member.running || member.revision.is_some();
    reachable.iter().find(has_etcd).unwrap_or(&reachable[0]).0
}

fn most_recent_member<'a>(
    reachable: &[(&'a ResourceId, SurvivingMember)],
) -> Option<(&'a ResourceId, u64)> {
    let revisions = reachable.iter();
    let revisions = revisions.filter_map(|(machine, member)| Some((*machine, member.revision?)));
    // Among members with the same revision, the first wins.
    revisions.rev().max_by_key(|(_, revision)| *revision)
}

fn from_disk(
    reachable: &[(&ResourceId, SurvivingMember)],
    request: &RestoreRequest<'_>,
    newest_disk: Option<(&ResourceId, u64)>,
    lost_nodes: Vec<ResourceId>,
) -> Result<RestoreChoice, RestoreRefusal> {
    if let Some(name) = request.onto {
        return Err(RestoreRefusal::NoSnapshot(name.to_owned()));
    }
    let (onto, revision) = match (request.survivor, newest_disk) {
        (Some(name), _) => {
            let (machine, member) = find_reachable(reachable, name)?;
            if member.revision.is_none() && !member.running {
                return Err(RestoreRefusal::EmptySurvivor(machine.clone()));
            }
            (machine, member.revision)
        }
        (None, Some((machine, revision))) => (machine, Some(revision)),
        (None, None) => return Err(RestoreRefusal::NoData),
    };
    let loss = match (revision, newest_disk) {
        (Some(restored), Some((other, newest))) if newest > restored => format!(
            "Lost: {} revisions that are on the disk of {other}, but not on that of {onto}.",
            newest - restored
        ),
        (Some(restored), _) => format!(
            "Kept: everything up to revision {restored}, the newest on any remaining disk. Lost: \
             writes that only the lost etcd members had."
        ),
        (None, _) => format!("Kept: the data on the disk of {onto}. Its revision is unknown."),
    };
    Ok(RestoreChoice {
        source: EtcdRestoreSource::Disk,
        revision,
        onto: onto.clone(),
        lost_nodes,
        loss,
    })
}

fn loss_of_snapshot(snapshot: &StoredSnapshot, newest_disk: Option<(&ResourceId, u64)>) -> String {
    let restored = snapshot.revision;
    match newest_disk {
        Some((machine, newest)) if newest > restored => format!(
            "Lost: everything after revision {restored} of {:.0}. The disk of {machine} is {} \
             revisions ahead: to keep them, use `--survivor {machine}` in place of --snapshot \
             and --first-node.",
            snapshot.taken,
            newest - restored
        ),
        Some(_) => format!(
            "Lost: nothing that is still on a disk; the snapshot of {:.0} has at least revision \
             {restored}.",
            snapshot.taken
        ),
        None => format!(
            "Lost: everything written after {:.0} (revision {restored}). The amount is unknown, \
             because no disk has a readable revision.",
            snapshot.taken
        ),
    }
}

fn require_no_quorum(
    sources: &RestoreSources<'_>,
    request: &RestoreRequest<'_>,
) -> Result<(), RestoreRefusal> {
    let has_leader =
        |surveyed: &&SurveyedMachine| surveyed.member.as_ref().is_ok_and(|member| member.leader);
    match sources.machines.iter().find(has_leader) {
        Some(surveyed) if !request.despite_quorum => {
            Err(RestoreRefusal::HasQuorum(surveyed.machine.clone()))
        }
        Some(_) | None => Ok(()),
    }
}

/// Returns the unreachable control plane nodes. The user must confirm each with `--lost-node`.
fn unreachable_machines(
    sources: &RestoreSources<'_>,
    request: &RestoreRequest<'_>,
) -> Result<Vec<ResourceId>, RestoreRefusal> {
    let (mut lost_nodes, mut unconfirmed) = (Vec::new(), Vec::new());
    for surveyed in sources
        .machines
        .iter()
        .filter(|surveyed| surveyed.member.is_err())
    {
        if request
            .lost_nodes
            .iter()
            .any(|name| name == surveyed.machine.as_str())
        {
            lost_nodes.push(surveyed.machine.clone());
        } else {
            unconfirmed.push(surveyed.machine.clone());
        }
    }
    for name in request.lost_nodes {
        let surveyed = sources
            .machines
            .iter()
            .find(|surveyed| surveyed.machine.as_str() == name);
        match surveyed {
            None => return Err(RestoreRefusal::LostNodeUnknown(name.clone())),
            Some(surveyed) if surveyed.member.is_ok() => {
                return Err(RestoreRefusal::LostNodeReachable(name.clone()));
            }
            Some(_) => {}
        }
    }
    if unconfirmed.is_empty() {
        return Ok(lost_nodes);
    }
    Err(RestoreRefusal::MayComeBack(unconfirmed))
}

fn find_reachable<'a>(
    reachable: &[(&'a ResourceId, SurvivingMember)],
    name: &str,
) -> Result<(&'a ResourceId, SurvivingMember), RestoreRefusal> {
    let found = reachable
        .iter()
        .find(|(machine, _)| machine.as_str() == name);
    found.copied().ok_or_else(|| RestoreRefusal::NotReachable {
        name: name.to_owned(),
        reachable: reachable.iter().map(|it| it.0.clone()).collect(),
    })
}
