//! Sets and reads a load balancer's *share*: the part of its traffic that goes to the new cluster during a migration.
//!
//! Each call is one job, which does not wait for an installation that is running on the machine.

pub(crate) mod known_shares;

use crate::scripts::{HAPROXY_LIB, OLD_CLUSTER, SET_SHARE, TRAFFIC};
use crate::{JobRunner, LIMIT, MachineAdapter, MachineJob};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use quorate_model::traffic::{
    BalancerTraffic, ClusterSide, ListenerTraffic, SideTraffic, TrafficShare,
};
use std::net::Ipv4Addr;

const TRAFFIC_PARTS: [&str; 3] = [HAPROXY_LIB, OLD_CLUSTER, TRAFFIC];

impl<R: JobRunner> MachineAdapter<R> {
    /// Stores and activates a share, unless the machine has a newer one. Returns the share in effect.
    ///
    /// # Errors
    /// As [`Self::call`]. The class is `Invalid` if the machine has no listener with an old cluster.
    pub async fn set_share(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
        share: TrafficShare,
    ) -> Result<TrafficShare, ApiError> {
        let output = self.run(machine, addresses, share_job(share, "")).await?;
        Ok(parse_traffic(machine, &output.stdout)?.share)
    }

    /// Sets the share to 0. Epochs order the changes: if `epoch` is not later than the machine's, the next epoch is
    /// used, so that a wrong clock cannot prevent a rollback. Returns the share in effect.
    ///
    /// # Errors
    /// As [`Self::set_share`].
    pub async fn roll_back_share(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
        epoch: u64,
    ) -> Result<TrafficShare, ApiError> {
        let share = TrafficShare {
            epoch,
            ..TrafficShare::default()
        };
        let output = self
            .run(machine, addresses, share_job(share, "yes"))
            .await?;
        Ok(parse_traffic(machine, &output.stdout)?.share)
    }

    /// Reads the share, and the health and the connections of both clusters.
    ///
    /// # Errors
    /// As [`Self::set_share`].
    pub async fn traffic(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
    ) -> Result<BalancerTraffic, ApiError> {
        let job = MachineJob::reading("read the traffic status", &TRAFFIC_PARTS, LIMIT)
            .with("Q_END", String::new());
        parse_traffic(machine, &self.run(machine, addresses, job).await?.stdout)
    }

    /// Closes the connections to a cluster that gets no traffic, for each listener whose other cluster has a healthy
    /// backend. Returns the resulting status.
    ///
    /// # Errors
    /// As [`Self::set_share`].
    pub async fn close_connections(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
        side: ClusterSide,
    ) -> Result<BalancerTraffic, ApiError> {
        let job = MachineJob::changing("end connections", &TRAFFIC_PARTS, LIMIT)
            .with("Q_END", side.name().to_owned());
        parse_traffic(machine, &self.run(machine, addresses, job).await?.stdout)
    }
}

fn share_job(share: TrafficShare, override_flag: &str) -> MachineJob<'static> {
    let parts = [HAPROXY_LIB, OLD_CLUSTER, SET_SHARE];
    MachineJob::changing("set the traffic share", &parts, LIMIT)
        .with("Q_SHARE", share_argument(share))
        .with("Q_OVERRIDE", override_flag.to_owned())
}

fn share_argument(share: TrafficShare) -> String {
    format!("{} {} {}", share.epoch, share.step, share.percent)
}

/// Parses the share in a script's output, and the listener names that follow it on the line.
fn parse_share(output: &str) -> Option<(TrafficShare, Vec<String>)> {
    let line = output.lines().find_map(|it| it.strip_prefix("share "))?;
    let mut words = line.split(' ');
    let share = TrafficShare {
        epoch: words.next()?.parse().ok()?,
        step: words.next()?.parse().ok()?,
        percent: words.next()?.parse().ok()?,
    };
    (share.percent <= 100).then(|| (share, words.map(str::to_owned).collect()))
}

fn parse_listener(line: &str) -> Option<ListenerTraffic> {
    let mut words = line.split(' ');
    let listener = quorate_manifest::text::plain(words.next()?);
    let mut side = || -> Option<SideTraffic> {
        Some(SideTraffic {
            healthy: words.next()?.parse().ok()?,
            servers: words.next()?.parse().ok()?,
            connections: words.next()?.parse().ok()?,
        })
    };
    let (old, new) = (side()?, side()?);
    Some(ListenerTraffic { listener, old, new })
}

fn parse_traffic(machine: &ResourceId, output: &str) -> Result<BalancerTraffic, ApiError> {
    let lines = output.lines().filter_map(|it| it.strip_prefix("listener "));
    let listeners: Option<Vec<_>> = lines.map(parse_listener).collect();
    let (Some((share, _)), Some(listeners)) = (parse_share(output), listeners) else {
        let message = format!("{machine}: HAProxy returned an incomplete traffic status");
        return Err(ApiError::new(ErrorClass::Retryable, message));
    };
    Ok(BalancerTraffic { share, listeners })
}
