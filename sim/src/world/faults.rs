//! Faults of scenarios: the choice of their targets, their beginning and their end. Must not know
//! when a scenario injects them.

mod clients;
mod lasting;
mod machines;
mod name_servers;
mod network;
mod pods;
mod provider;
mod sides;
mod targets;

pub(super) use name_servers::{DnsOutage, StoppedNameServers};
pub(super) use sides::FaultSides;

use super::SimWorld;
use super::machine_faults::MachineFault;
use crate::cloud::CloudFaultId;
use crate::net::NetFaultId;
use crate::outcome::TimelineTrack;
use crate::scenario::{Fault, FaultCondition, FaultProcess, FaultVerb};
use quorate_engine::random::SeededRng;
use quorate_engine::resource::ResourceId;
use quorate_validate::domains::OutageArea;

/// An active fault, with what has to be undone at its end.
#[derive(Debug, Clone, Default)]
pub struct AppliedFault {
    cloud_faults: Vec<CloudFaultId>,
    net_faults: Vec<NetFaultId>,
    outage: Option<OutageArea>,
    down: Vec<ResourceId>,
    paused: Vec<ResourceId>,
    dns: Vec<DnsOutage>,
    frozen: Vec<(u16, FaultProcess)>,
    paused_name_servers: Vec<StoppedNameServers>,
    on_machines: Vec<(u16, MachineFault)>,
    /// Its targets and effect, for the timeline.
    pub label: String,
}

/// A fault could not begin, because nothing matches its target.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("nothing fits the target of {verb:?}")]
pub struct FaultError {
    /// The kind of fault.
    pub verb: FaultVerb,
}

impl SimWorld {
    /// Begins a fault.
    ///
    /// # Errors
    /// If nothing matches its target.
    pub fn begin_fault(
        &mut self,
        fault: &Fault,
        rng: &mut SeededRng,
    ) -> Result<AppliedFault, FaultError> {
        let applied = match fault.verb {
            FaultVerb::ProviderOutage => self.begin_provider_outage(fault),
            FaultVerb::ApiThrottle
            | FaultVerb::ApiError
            | FaultVerb::LostReply
            | FaultVerb::ApiSlow
            | FaultVerb::Quota
            | FaultVerb::StockOut => self.begin_api_fault(fault),
            FaultVerb::NodeKill
            | FaultVerb::NodeStop
            | FaultVerb::NodePause
            | FaultVerb::NodeReboot
            | FaultVerb::NodeDestroy => self.begin_machine_fault(fault, rng),
            FaultVerb::PodKill => self.kill_pods(fault, rng),
            FaultVerb::RebootRequired => self.require_reboots(fault, rng),
            FaultVerb::ProcessKill | FaultVerb::ProcessPause => {
                self.begin_process_fault(fault, rng)
            }
            FaultVerb::DiskSlow
            | FaultVerb::CpuSlow
            | FaultVerb::CertificateExpire
            | FaultVerb::PodsPartition => self.begin_lasting_fault(fault, rng),
            FaultVerb::Partition | FaultVerb::Delay | FaultVerb::Loss => {
                self.begin_network_fault(fault, rng)
            }
            FaultVerb::DnsOutage => self.begin_dns_outage(fault),
            FaultVerb::OrchestratorCrash => {
                self.crash_orchestrator();
                Some(AppliedFault {
                    label: "orchestrator dies".to_owned(),
                    ..AppliedFault::default()
                })
            }
        };
        let Some(applied) = applied else {
            return Err(FaultError { verb: fault.verb });
        };
        self.shared
            .note(TimelineTrack::Fault, applied.label.clone());
        if let Some(area) = &applied.outage {
            self.begin_outage(area.clone());
        }
        self.with_traffic(|traffic, env| traffic.mark(env));
        self.paths_changed();
        self.deliver_outbox();
        Ok(applied)
    }

    /// Ends a fault.
    pub fn end_fault(&mut self, applied: AppliedFault) {
        let lasting = !applied.cloud_faults.is_empty()
            || !applied.net_faults.is_empty()
            || !applied.down.is_empty()
            || !applied.paused.is_empty()
            || !applied.dns.is_empty()
            || !applied.frozen.is_empty()
            || !applied.paused_name_servers.is_empty()
            || !applied.on_machines.is_empty();
        if !lasting {
            return;
        }
        self.shared
            .note(TimelineTrack::Fault, format!("over: {}", applied.label));
        for id in applied.cloud_faults {
            self.with_cloud(|cloud, env| cloud.end_fault(env, id));
        }
        for id in applied.net_faults {
            let now = self.shared.now();
            self.shared.net_fault_sides.remove(&id);
            let usable = self.shared.net.end_fault(now, id);
            if usable > now {
                self.shared
                    .queue
                    .at(usable, super::WorldEvent::PathsChanged);
            }
        }
        if let Some(area) = &applied.outage {
            self.end_outage(area);
        }
        for machine in applied.down {
            self.with_cloud(|cloud, env| cloud.start(env, &machine));
        }
        for machine in applied.paused {
            self.with_cloud(|cloud, env| cloud.resume(env, &machine));
        }
        for (endpoint, process) in applied.frozen {
            self.thaw(endpoint, process);
        }
        for pause in applied.paused_name_servers {
            self.end_pause_of_name_servers(pause);
        }
        for (endpoint, fault) in applied.on_machines {
            self.clear_machine_fault(endpoint, fault);
        }
        for outage in applied.dns {
            self.end_outage_of_names(outage);
        }
        self.paths_changed();
        self.deliver_outbox();
    }

    /// Whether a condition holds now.
    #[must_use]
    pub fn condition_holds(&self, condition: FaultCondition) -> bool {
        let etcd = self.etcd.as_ref();
        match condition {
            FaultCondition::Converged => self.driver.converged_at.is_some(),
            FaultCondition::Changing => self.is_changing(),
            FaultCondition::Leaderless => self
                .monitor
                .leader()
                .last()
                .is_some_and(|(_, leader)| leader.is_none()),
            FaultCondition::LearnerInFlight => {
                etcd.is_some_and(|etcd| !etcd.config().learners.is_empty())
            }
        }
    }
}
