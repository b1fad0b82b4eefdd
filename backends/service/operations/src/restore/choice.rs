//! Decides which data are restored onto which machine, and says what that loses.
//!
//! Pure. Without the user's confirmation it refuses to replace a living quorum, or to continue
//! while unreachable machines may come back.

mod refusal;
#[cfg(test)]
mod tests;

pub(super) use refusal::RestoreRefusal;

use quorate_cluster::{StoredSnapshot, SurveyedMachine, SurvivingMember};
use quorate_model::resource::ResourceId;
use quorate_node::EtcdRestoreSource;

/// The data that are left.
pub(super) struct RestoreSources<'a> {
    pub(super) found: &'a [SurveyedMachine],
    /// The newest intact snapshot.
    pub(super) snapshot: Option<&'a StoredSnapshot>,
}

/// What the user asks for.
#[derive(Default)]
pub(super) struct RestoreRequest<'a> {
    pub(super) snapshot: bool,
    pub(super) survivor: Option<&'a str>,
    pub(super) onto: Option<&'a str>,
    pub(super) gone: &'a [String],
    pub(super) despite_quorum: bool,
}

/// What is restored, and where.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct RestoreChoice {
    pub(super) source: EtcdRestoreSource,
    pub(super) revision: Option<u64>,
    pub(super) onto: ResourceId,
    pub(super) gone: Vec<ResourceId>,
    /// What is lost, as a text for the user.
    pub(super) loss: String,
}

/// Decides what is restored.
///
/// # Errors
/// The reason for a refusal, with what to do.
pub(super) fn choose(
    given: &RestoreSources<'_>,
    wish: &RestoreRequest<'_>,
) -> Result<RestoreChoice, RestoreRefusal> {
    quorum(given, wish)?;
    let gone = unreachable_machines(given, wish)?;
    let mut reached = Vec::new();
    for one in given.found {
        if let Ok(member) = one.member {
            reached.push((&one.machine, member));
        }
    }
    if reached.is_empty() {
        return Err(RestoreRefusal::NoneReachable);
    }
    let best = most_recent_member(&reached);
    let ahead =
        |snapshot: &StoredSnapshot| best.is_none_or(|(_, revision)| snapshot.revision >= revision);
    let by_snapshot = match (wish.survivor, given.snapshot) {
        (Some(_), _) | (None, None) => None,
        (None, Some(snapshot)) => {
            let asked = wish.snapshot || wish.onto.is_some();
            (asked || ahead(snapshot)).then_some(snapshot)
        }
    };
    match by_snapshot {
        Some(snapshot) => {
            let onto = match wish.onto {
                Some(name) => named(&reached, name)?.0,
                None => first_with_etcd(&reached),
            };
            Ok(RestoreChoice {
                source: EtcdRestoreSource::Snapshot(snapshot.path.clone()),
                revision: Some(snapshot.revision),
                onto: onto.clone(),
                gone,
                loss: loss_of_snapshot(snapshot, best),
            })
        }
        None => from_disk(&reached, wish, best, gone),
    }
}

/// The first machine that has etcd. One that was made again after the loss has no pods of a control
/// plane, so nothing would start there.
fn first_with_etcd<'a>(reached: &[(&'a ResourceId, SurvivingMember)]) -> &'a ResourceId {
    let has_etcd =
        |(_, member): &&(_, SurvivingMember)| member.running || member.revision.is_some();
    reached.iter().find(has_etcd).unwrap_or(&reached[0]).0
}

/// The member with the newest data.
fn most_recent_member<'a>(
    reached: &[(&'a ResourceId, SurvivingMember)],
) -> Option<(&'a ResourceId, u64)> {
    let known = reached.iter();
    let known = known.filter_map(|(machine, member)| Some((*machine, member.revision?)));
    // The first of those with the same revision.
    known.rev().max_by_key(|(_, revision)| *revision)
}

fn from_disk(
    reached: &[(&ResourceId, SurvivingMember)],
    wish: &RestoreRequest<'_>,
    best: Option<(&ResourceId, u64)>,
    gone: Vec<ResourceId>,
) -> Result<RestoreChoice, RestoreRefusal> {
    if let Some(name) = wish.onto {
        return Err(RestoreRefusal::NoSnapshot(name.to_owned()));
    }
    let (onto, revision) = match (wish.survivor, best) {
        (Some(name), _) => {
            let (machine, member) = named(reached, name)?;
            if member.revision.is_none() && !member.running {
                return Err(RestoreRefusal::EmptySurvivor(machine.clone()));
            }
            (machine, member.revision)
        }
        (None, Some((machine, revision))) => (machine, Some(revision)),
        (None, None) => return Err(RestoreRefusal::NoData),
    };
    let loss = match (revision, best) {
        (Some(own), Some((other, most))) if most > own => format!(
            "Lost: {} revisions that are on the disk of {other}, but not on that of {onto}.",
            most - own
        ),
        (Some(own), _) => format!(
            "Kept: everything up to revision {own}, the newest on any remaining disk. Lost: \
             writes that only the lost etcd members had."
        ),
        (None, _) => format!("Kept: the data on the disk of {onto}. Its revision is unknown."),
    };
    Ok(RestoreChoice {
        source: EtcdRestoreSource::Disk,
        revision,
        onto: onto.clone(),
        gone,
        loss,
    })
}

fn loss_of_snapshot(snapshot: &StoredSnapshot, best: Option<(&ResourceId, u64)>) -> String {
    let own = snapshot.revision;
    match best {
        Some((machine, most)) if most > own => format!(
            "Lost: everything after revision {own} of {:.0}. The disk of {machine} is {} \
             revisions ahead: to keep them, use `--survivor {machine}` in place of --snapshot \
             and --first-node.",
            snapshot.taken,
            most - own
        ),
        Some(_) => format!(
            "Lost: nothing that is still on a disk; the snapshot of {:.0} has at least revision \
             {own}.",
            snapshot.taken
        ),
        None => format!(
            "Lost: everything written after {:.0} (revision {own}). The amount is unknown, \
             because no disk has a readable revision.",
            snapshot.taken
        ),
    }
}

fn quorum(given: &RestoreSources<'_>, wish: &RestoreRequest<'_>) -> Result<(), RestoreRefusal> {
    let leads = |one: &&SurveyedMachine| one.member.as_ref().is_ok_and(|member| member.leader);
    match given.found.iter().find(leads) {
        Some(one) if !wish.despite_quorum => Err(RestoreRefusal::HasQuorum(one.machine.clone())),
        Some(_) | None => Ok(()),
    }
}

/// Control planes that cannot be reached. The user has to name each of them by `--lost-node`.
fn unreachable_machines(
    given: &RestoreSources<'_>,
    wish: &RestoreRequest<'_>,
) -> Result<Vec<ResourceId>, RestoreRefusal> {
    let (mut gone, mut open) = (Vec::new(), Vec::new());
    for one in given.found.iter().filter(|one| one.member.is_err()) {
        if wish.gone.iter().any(|name| name == one.machine.as_str()) {
            gone.push(one.machine.clone());
        } else {
            open.push(one.machine.clone());
        }
    }
    for name in wish.gone {
        let one = given.found.iter().find(|one| one.machine.as_str() == name);
        match one {
            None => return Err(RestoreRefusal::GoneUnknown(name.clone())),
            Some(one) if one.member.is_ok() => {
                return Err(RestoreRefusal::GoneReachable(name.clone()));
            }
            Some(_) => {}
        }
    }
    if open.is_empty() {
        return Ok(gone);
    }
    Err(RestoreRefusal::MayComeBack(open))
}

fn named<'a>(
    reached: &[(&'a ResourceId, SurvivingMember)],
    name: &str,
) -> Result<(&'a ResourceId, SurvivingMember), RestoreRefusal> {
    let found = reached.iter().find(|(machine, _)| machine.as_str() == name);
    found.copied().ok_or_else(|| RestoreRefusal::NotReachable {
        name: name.to_owned(),
        reached: reached.iter().map(|it| it.0.clone()).collect(),
    })
}
