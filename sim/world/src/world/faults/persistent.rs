//! Faults of machines that keep running: they are slow, their certificates expire, their pods
//! are cut off, or their sshd is broken.

use super::{FaultPlan, FaultStep};
use crate::fault::{Fault, FaultProcess, FaultVerb};
use crate::world::shared::machine_faults::MachineFault;
use crate::world::view::WorldView;
use quorate_model::random::SeededRng;
use quorate_model::resource::ResourceId;

impl WorldView<'_> {
    pub(super) fn plan_persistent_fault(
        &self,
        fault: &Fault,
        rng: &mut SeededRng,
    ) -> Option<FaultPlan> {
        let factor = fault.factor.unwrap_or(1).max(1);
        let (effect, process, what) = match fault.verb {
            FaultVerb::DiskSlow => (
                MachineFault::SlowDisk(factor),
                Some(FaultProcess::Etcd),
                format!("synced writes take {factor} times as long"),
            ),
            FaultVerb::CpuSlow => (
                MachineFault::SlowProcessor(factor),
                None,
                format!("the CPU is {factor} times slower"),
            ),
            FaultVerb::CertificateExpire => {
                let process = fault.process?;
                (
                    MachineFault::ExpiredCertificate(process),
                    Some(process),
                    format!("the certificate of {} expires", process.name()),
                )
            }
            FaultVerb::PodsPartition => (
                MachineFault::PodsCutOff,
                Some(FaultProcess::Kubelet),
                "the pod network is partitioned".to_owned(),
            ),
            FaultVerb::NoForwarding => (
                MachineFault::NoForwarding,
                Some(FaultProcess::Kubelet),
                "stops forwarding packets".to_owned(),
            ),
            FaultVerb::LoginRefused => (
                MachineFault::LoginRefused,
                None,
                "sshd refuses the key".to_owned(),
            ),
            FaultVerb::SshDown => (MachineFault::SshDown, None, "sshd is down".to_owned()),
            _ => panic!("{:?} does not last on a running machine", fault.verb),
        };
        let target = fault.target.as_ref()?;
        let machines = self.pick_machines(target, process, rng);
        let step = |machine: &ResourceId| FaultStep::Persistent(self.endpoint_of(machine), effect);
        Some(FaultPlan::on_each(&machines, step, what))
    }
}
