//! Changes the new cluster's traffic share in steps, watches its health, and drains the side that has no share. Each
//! shift or rollback has an epoch, normally its start time in milliseconds. The share with the highest epoch wins.

use super::switchover::switch_all;
use super::world::MigrationError::{Failed, Interrupted};
use super::world::{
    BalancerCall, BalancerResponses, MigrationResult, MigrationWorld, catch_failure,
};
use quorate_manifest::manifest::Migration;
use quorate_manifest::time::{Span, Time};
use quorate_model::traffic::ClusterSide::{self, New, Old};
use quorate_model::traffic::{BalancerTraffic, TrafficShare};

/// The time between two reads of the load balancers.
const POLL_INTERVAL: Span = Span::from_secs(1);

/// Shifts to a share above 0. A rollback that happens after `started` supersedes this shift.
pub(super) fn shift(
    world: &mut dyn MigrationWorld,
    settings: &Migration,
    percent: u8,
    started: Time,
) -> MigrationResult<()> {
    let unchanged = "the share was not changed: see `quorate traffic status`";
    let responses = call(world, BalancerCall::Read)?;
    require_all_responses(&responses).map_err(|it| it.with_note(unchanged))?;
    let current = responding(&responses)
        .map(|it| it.share)
        .max()
        .unwrap_or_default();
    let last_epoch = current.max(world.recorded_share()).epoch;
    let (started, now) = (
        started.since(Time::ZERO).as_ms(),
        world.now().since(Time::ZERO).as_ms(),
    );
    let is_superseded = last_epoch > started && last_epoch <= now;
    let epoch = if is_superseded {
        started
    } else {
        started.max(last_epoch + 1)
    };
    let mut share = current.continued(epoch, current.percent);
    let lowers = percent < current.percent;
    if lowers || current.percent == 0 {
        require_healthy(&responses, if lowers { Old } else { New })
            .map_err(|it| it.with_note(unchanged))?;
    }
    // Send the epoch to the load balancers first, so that a rollback uses a higher one whatever its clock says.
    set_share(world, share).map_err(|it| it.with_note(unchanged))?;
    if let Err(why) = catch_failure(require_healthy(&responses, New))? {
        return abort_shift(world, settings, why);
    }
    if !lowers {
        switch_all(world, settings, New, &|world| require_current(world, share))?;
    }
    for percent in settings.shares(current.percent, percent) {
        share = TrafficShare {
            epoch,
            step: share.step + 1,
            percent,
        };
        if let Err(why) = catch_failure(run_step(world, settings, share))? {
            return abort_shift(world, settings, why);
        }
    }
    if percent < 100 {
        return Ok(());
    }
    match catch_failure(drain(world, settings, Old, &|responses| {
        require_share_and_health(responses, share)
    }))? {
        Ok(responses) => require_drained(&responses, Old),
        Err(why) => abort_shift(world, settings, why),
    }
}

/// Sends all new connections to the old cluster, without reading anything first. The new cluster stays in service
/// until the old one has proved healthy, so this causes no outage if the old cluster is gone.
pub(super) fn roll_back(
    world: &mut dyn MigrationWorld,
    settings: &Migration,
) -> MigrationResult<()> {
    let now = world.now().since(Time::ZERO).as_ms();
    let recorded = world.recorded_share();
    let epoch = now.max(recorded.epoch + 1);
    world.record_share(recorded.continued(epoch, 0))?;
    world.announce("sending all new connections to the old cluster");
    let acks = call(world, BalancerCall::TakeBack(epoch))?;
    let remedy = if responding(&acks).any(|it| it.share.step > 0) {
        "the new cluster gets its connections until it recovers: repair it, and shift to 0 again"
    } else {
        "its share is 100%: repair it, or shift to the new cluster"
    };
    let responses = drain(world, settings, New, &|responses| {
        require_healthy(responses, Old).map_err(|it| it.with_note(remedy))
    })?;
    let advice = "it may keep its former share: shift to 0 again when it is reachable";
    if let Some(epoch) = responding(&acks).map(|it| it.share.epoch + 1).max()
        && responding(&responses).next().is_some()
    {
        let out_of_service = TrafficShare {
            epoch,
            step: 0,
            percent: 0,
        };
        world.record_share(out_of_service)?;
        require_all_responses(&call(world, BalancerCall::Set(out_of_service))?)
            .map_err(|it| it.with_note(advice))?;
    }
    require_all_responses(&acks).map_err(|it| it.with_note(advice))?;
    require_all_responses(&responses)
        .map_err(|it| it.with_note("the share is 0%, but its connections are unknown"))?;
    require_drained(&responses, New)
}

/// Rolls the share back after a failure, unless the old cluster cannot serve it.
fn abort_shift(
    world: &mut dyn MigrationWorld,
    settings: &Migration,
    why: String,
) -> MigrationResult<()> {
    let responses = world.call(BalancerCall::Read)?;
    let outcome = match require_healthy(&responses, Old) {
        Err(old) => format!("the share was not taken back, because {old}"),
        Ok(()) if responding(&responses).next().is_none() => {
            "the share was not taken back, because no load balancer responds".to_owned()
        }
        Ok(()) => match catch_failure(roll_back(world, settings))? {
            Ok(()) => {
                "all traffic is back at the old cluster, and no data was switched back".to_owned()
            }
            Err(error) => format!("the share was taken back, but {error}"),
        },
    };
    Err(Failed(why).with_note(&outcome))
}

fn run_step(
    world: &mut dyn MigrationWorld,
    settings: &Migration,
    share: TrafficShare,
) -> MigrationResult<()> {
    world.check_stop()?;
    set_share(world, share)?;
    world.announce(&format!(
        "sending {}% of new connections to the new cluster",
        share.percent
    ));
    let deadline = world.now() + settings.interval.0;
    loop {
        world.sleep(POLL_INTERVAL);
        let responses = call(world, BalancerCall::Read)?;
        require_share_and_health(&responses, share)?;
        world.check_stop()?;
        if world.now() >= deadline {
            let (old, new) = (connections(&responses, Old), connections(&responses, New));
            world.announce(&format!(
                "open connections: {old} to the old cluster, {new} to the new cluster"
            ));
            return Ok(());
        }
    }
}

fn set_share(world: &mut dyn MigrationWorld, share: TrafficShare) -> MigrationResult<()> {
    world.record_share(share)?;
    require_newest(share, world.recorded_share())?;
    require_share(&call(world, BalancerCall::Set(share))?, share)
}

/// Waits for a side's connections to end, and closes those that remain after the drain timeout.
fn drain(
    world: &mut dyn MigrationWorld,
    settings: &Migration,
    side: ClusterSide,
    check: &dyn Fn(&BalancerResponses) -> MigrationResult<()>,
) -> MigrationResult<BalancerResponses> {
    let (name, limit) = (side.name(), settings.drain_timeout.0);
    let deadline = world.now() + limit;
    let (mut is_first, mut close_calls) = (true, 0);
    loop {
        let responses = call(world, BalancerCall::Read)?;
        check(&responses)?;
        let left = connections(&responses, side);
        if left == 0 || close_calls == 3 {
            return Ok(responses);
        }
        world.check_stop()?;
        if world.now() >= deadline {
            world.announce(&format!(
                "closing the connections to the {name} cluster ({left} left)"
            ));
            world.call(BalancerCall::Close(side))?;
            close_calls += 1;
            continue;
        }
        if std::mem::take(&mut is_first) {
            world.announce(&format!(
                "waiting up to {limit} for connections to the {name} cluster to end ({left} left)"
            ));
        }
        world.sleep(POLL_INTERVAL);
    }
}

/// Makes a call, and repeats it once if a load balancer does not respond.
fn call(
    world: &mut dyn MigrationWorld,
    request: BalancerCall,
) -> MigrationResult<BalancerResponses> {
    let responses = world.call(request)?;
    if require_all_responses(&responses).is_ok() {
        Ok(responses)
    } else {
        world.call(request)
    }
}

fn responding(responses: &BalancerResponses) -> impl Iterator<Item = &BalancerTraffic> {
    responses.iter().filter_map(|it| it.1.as_ref().ok())
}

fn connections(responses: &BalancerResponses, side: ClusterSide) -> u32 {
    let listeners = responding(responses).flat_map(|it| &it.listeners);
    listeners.map(|it| it.side(side).connections).sum()
}

fn require_share_and_health(
    responses: &BalancerResponses,
    share: TrafficShare,
) -> MigrationResult<()> {
    require_share(responses, share)?;
    require_healthy(responses, New)
}

/// Fails if another command, on this or another computer, has set a share in the meantime.
fn require_current(world: &mut dyn MigrationWorld, share: TrafficShare) -> MigrationResult<()> {
    let responses = world.call(BalancerCall::Read)?;
    responding(&responses).try_for_each(|it| require_newest(share, it.share))?;
    require_newest(share, world.recorded_share())
}

fn require_newest(share: TrafficShare, other: TrafficShare) -> MigrationResult<()> {
    if other.epoch > share.epoch {
        let percent = other.percent;
        return Err(Interrupted(format!(
            "another command has set the share to {percent}%, so this shift has stopped"
        )));
    }
    Ok(())
}

fn require_share(responses: &BalancerResponses, share: TrafficShare) -> MigrationResult<()> {
    responding(responses).try_for_each(|it| require_newest(share, it.share))?;
    require_all_responses(responses)?;
    match responding(responses).find(|it| it.share.percent != share.percent) {
        Some(other) => Err(Failed(format!(
            "a load balancer has a share of {}% instead of {}%",
            other.share.percent, share.percent
        ))),
        None => Ok(()),
    }
}

fn require_all_responses(responses: &BalancerResponses) -> MigrationResult<()> {
    responses
        .iter()
        .try_for_each(|(name, response)| match response {
            Ok(_) => Ok(()),
            Err(why) => Err(Failed(format!("the load balancer {name} failed: {why}"))),
        })
}

fn require_healthy(responses: &BalancerResponses, side: ClusterSide) -> MigrationResult<()> {
    for (name, response) in responses {
        let mut listeners = response.iter().flat_map(|it| &it.listeners);
        if let Some(failing) = listeners.find(|it| it.side(side).healthy == 0) {
            let (side, listener) = (side.name(), &failing.listener);
            return Err(Failed(format!(
                "the {side} cluster fails the health checks of {listener} on {name}"
            )));
        }
    }
    Ok(())
}

fn require_drained(responses: &BalancerResponses, side: ClusterSide) -> MigrationResult<()> {
    match connections(responses, side) {
        0 => Ok(()),
        left => Err(Failed(format!(
            "the share was set, but connections to the {} cluster could not be closed ({left} left): \
             watch them with `quorate traffic status`",
            side.name()
        ))),
    }
}
