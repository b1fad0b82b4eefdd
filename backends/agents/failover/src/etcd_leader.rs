//! Moves the etcd leader off an avoided (degraded) machine. Runs in the `identity` helper, which can read etcd's keys.
//!
//! No request crosses a bad link: the leader's helper talks to its own member, and the other helpers to healthy ones.

mod member;

use crate::system::{ErrorLog, StoredConfig};
use member::{Member, Voter};
use quorate_failover::{
    AgentStatus, EtcdVoter, PeerHealth, STATUS_FILE, TRANSFER_WAIT_MS, etcd_pause_seconds,
    etcd_successors,
};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

const STATUS_POLL: Duration = Duration::from_millis(200);
/// An older status file is ignored, because the agent that writes it must be hanging.
const STATUS_AGE_MAX: Duration = Duration::from_secs(5);
const LEADER_POLL: Duration = Duration::from_secs(1);
/// The helpers on healthy machines act one after another, this far apart, so that their elections do not compete.
const SLOT_DURATION: Duration = Duration::from_millis(1_500);
/// How long a candidate has to win. It loses if another member has a longer log.
const ELECTION_WAIT: Duration = Duration::from_millis(400);

pub(crate) async fn run_loop() -> Infallible {
    let (mut errors, mut attempts) = (ErrorLog::default(), 0);
    loop {
        let Some(status) = read_status().filter(|it| !it.avoidance.machines.is_empty()) else {
            attempts = 0;
            sleep(STATUS_POLL).await;
            continue;
        };
        let previous_attempts = attempts;
        errors.check("move the etcd leader", round(&status, &mut attempts).await);
        let pause = Duration::from_secs(etcd_pause_seconds(attempts));
        sleep(if attempts > previous_attempts {
            pause
        } else {
            LEADER_POLL
        })
        .await;
    }
}

fn read_status() -> Option<AgentStatus> {
    let written = std::fs::metadata(STATUS_FILE).ok()?.modified().ok()?;
    let status = serde_json::from_slice(&std::fs::read(STATUS_FILE).ok()?).ok()?;
    (written.elapsed().unwrap_or_default() < STATUS_AGE_MAX).then_some(status)
}

/// Moves the leader if it is on an avoided machine. Increments `attempts` before it requests a change from etcd, so
/// that a pause follows even if the request fails.
async fn round(status: &AgentStatus, attempts: &mut u32) -> io::Result<()> {
    let own_ip = StoredConfig::read()?.settings.address;
    let local = Member::connect(own_ip)?;
    let (leader, members) = (local.status().await?.leader, local.voters().await?);
    let voters: Vec<_> = members
        .iter()
        .map(|it| voter_with_state(*it, status))
        .collect();
    let Some(leader) = members.into_iter().find(|it| it.id == leader) else {
        return Ok(());
    };
    let successors = etcd_successors(leader, &voters);
    if leader.address == own_ip && !successors.is_empty() {
        // etcd brings the successor up to date before it hands over.
        let successor = successors[*attempts as usize % successors.len()];
        *attempts += 1;
        eprintln!("transferring the etcd leadership to {}", successor.address);
        local.transfer_to(successor).await?;
    } else if let Some(slot) = successors.iter().position(|it| it.address == own_ip) {
        sleep(Duration::from_millis(TRANSFER_WAIT_MS) + SLOT_DURATION * slot as u32).await;
        if local.status().await?.has_no_leader_except(leader) {
            let candidates = candidates(leader, voters).await?;
            *attempts += 1;
            elect(leader, &candidates).await?;
        }
    }
    Ok(())
}

fn voter_with_state(member: Voter, status: &AgentStatus) -> EtcdVoter<Voter> {
    let state = match &member.address {
        it if status.avoidance.machines.contains_key(it) => PeerHealth::Avoided,
        it if status.lost.contains_key(it) => PeerHealth::Lost,
        _ => PeerHealth::Responds,
    };
    EtcdVoter {
        member,
        state,
        index: 0,
    }
}

/// Queries the healthy members, and returns those that respond and can succeed the leader.
async fn candidates(leader: Voter, mut voters: Vec<EtcdVoter<Voter>>) -> io::Result<Vec<Member>> {
    let (mut requests, mut members) = (JoinSet::new(), BTreeMap::new());
    for (index, voter) in voters.iter().enumerate() {
        if voter.state == PeerHealth::Responds {
            let member = Member::connect(voter.member.address)?;
            requests.spawn(async move { (index, member.status().await, member) });
        }
    }
    for (index, status, member) in requests.join_all().await {
        match status {
            Ok(status) => voters[index].index = status.raft_index,
            Err(_) => voters[index].state = PeerHealth::Unknown,
        }
        members.insert(voters[index].member, member);
    }
    let successors = etcd_successors(leader, &voters);
    if successors.is_empty() {
        return Err(io::Error::other("the healthy members have no quorum"));
    }
    Ok(successors
        .iter()
        .filter_map(|it| members.remove(it))
        .collect())
}

async fn elect(leader: Voter, candidates: &[Member]) -> io::Result<()> {
    let mut term = 0;
    for candidate in candidates {
        let status = candidate.status().await?;
        if !status.has_no_leader_except(leader) {
            break;
        }
        eprintln!(
            "asking {} to succeed the avoided etcd leader",
            candidate.address
        );
        term = status.term_after(term);
        candidate.campaign(&status, leader, term).await?;
        sleep(ELECTION_WAIT).await;
    }
    Ok(())
}
