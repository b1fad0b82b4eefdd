//! Validation rules for faults: their required fields and their targets.

use super::ScenarioValidator;
use quorate_manifest::diagnostic::Path;
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::Span;
use quorate_world::fault::{Fault, FaultProcess, FaultTarget, FaultVerb};
use quorate_world::net::{FULL_PACKET, SMALL_PACKET};

/// The smallest and the largest slowdown factor of a machine. A synced write normally takes a few milliseconds, so the
/// largest factor amounts to a stalled disk.
const FACTOR_RANGE: (u32, u32) = (2, 10_000);

impl ScenarioValidator<'_> {
    pub(super) fn fault(&mut self, fault: &Fault, phase_length: Span, path: &Path) {
        if fault.at.0 >= phase_length {
            let message = "the fault begins after the end of its phase";
            self.error(
                "fault-too-late",
                &path.field("at"),
                message,
                "start the fault earlier",
            );
        }
        if fault.every.is_some_and(|every| every.0.0 == 0) {
            self.error(
                "bad-every",
                &path.field("every"),
                "the fault repeats without an interval",
                "set an interval greater than zero",
            );
        }
        if fault.verb.is_operator_action() && self.scenario.orchestrator.safeguards.is_none() {
            let message = "this fault needs an orchestrator with safeguards";
            let fix = "add `orchestrator: { safeguards: {} }` to the scenario";
            self.error("fault-incomplete", path, message, fix);
        }
        self.check_required_fields(fault, path);
        self.check_factor(fault, path);
        self.check_packet_size(fault, path);
        let sides = fault.between.iter().enumerate();
        for (index, target) in sides {
            self.check_target(target, &path.field("between").index(index));
            self.check_target_workload(fault, target, &path.field("between").index(index));
        }
        if let Some(target) = &fault.target {
            self.check_target(target, &path.field("where"));
            self.check_target_workload(fault, target, &path.field("where"));
        }
        self.check_has_target(fault, path);
    }

    /// Requires `lastsUntil` to name a later phase, at whose start the fault ends.
    pub(super) fn check_lasts_until(&mut self, fault: &Fault, phase: usize, path: &Path) {
        let Some(until) = &fault.lasts_until else {
            return;
        };
        let mut later = self.scenario.phases.iter().skip(phase + 1);
        if !later.any(|phase| phase.name == *until) {
            let message = format!("there is no later phase `{until}`");
            let fix = "name a later phase, or remove the field";
            self.error("unknown-name", &path.field("lastsUntil"), message, fix);
        }
    }

    fn check_required_fields(&mut self, fault: &Fault, path: &Path) {
        use FaultVerb::{CertificateExpire, ProcessKill, ProcessPause};
        if matches!(fault.verb, ProcessKill | ProcessPause | CertificateExpire) {
            return self.check_process(fault, path);
        }
        let (ok, message) = required_fields(fault);
        if !ok {
            self.error("fault-incomplete", path, message, "add the missing fields");
        }
    }

    fn check_factor(&mut self, fault: &Fault, path: &Path) {
        let (min, max) = FACTOR_RANGE;
        let Some(factor) = fault.factor.filter(|it| !(min..=max).contains(it)) else {
            return;
        };
        let message = format!("a factor of {factor} is not between {min} and {max}");
        let fix = "set the slowdown as a factor, such as `20`";
        self.error("bad-factor", &path.field("factor"), message, fix);
    }

    fn check_packet_size(&mut self, fault: &Fault, path: &Path) {
        let Some(bytes) = fault.larger_than else {
            return;
        };
        let (path, max) = (path.field("largerThan"), FULL_PACKET - 1);
        if fault.verb != FaultVerb::Loss {
            let message = "only `net.loss` can be limited to large packets";
            self.error(
                "bad-packet-size",
                &path,
                message,
                "remove the field, or use `do: net.loss`",
            );
        } else if !(SMALL_PACKET..=max).contains(&bytes) {
            let message = format!("{bytes} bytes is not between {SMALL_PACKET} and {max}");
            let fix = "set the size of the largest packet that passes, such as `1300`";
            self.error("bad-packet-size", &path, message, fix);
        }
    }

    /// A process fault needs a process name and a target. A fault that kills a process must have no duration.
    fn check_process(&mut self, fault: &Fault, path: &Path) {
        let Some(process) = fault.process else {
            let message = "this fault needs a `process`";
            let fix = match fault.verb {
                FaultVerb::CertificateExpire => "name one: etcd, kube-apiserver or kubelet",
                _ => "name one: etcd, kube-apiserver, kubelet, haproxy or name-server",
            };
            return self.error("fault-incomplete", path, message, fix);
        };
        if fault.verb == FaultVerb::CertificateExpire && !process.has_certificate() {
            let message = format!("{} has no certificate of its own", process.name());
            let fix = "name etcd, kube-apiserver or kubelet";
            return self.error("no-such-process", &path.field("process"), message, fix);
        }
        let target = fault.target.clone().unwrap_or_default();
        if fault.target.is_none() {
            let message = "this fault needs a target in `where`";
            self.error("fault-incomplete", path, message, "add the missing fields");
        }
        if fault.verb == FaultVerb::ProcessKill && fault.duration.is_some() {
            let message =
                "a killed process is restarted by its supervisor, so the fault has no duration";
            let fix = "remove `for`, or pause the process: `do: process.pause`";
            self.error("fault-without-end", &path.field("for"), message, fix);
        }
        let at = path.field("where");
        if process == FaultProcess::NameServer {
            let spec = &self.manifest.spec;
            let given = target.provider.as_deref();
            let found = spec
                .providers
                .iter()
                .find(|p| Some(p.name.as_str()) == given);
            if found.is_none_or(|provider| provider.kind != ProviderKind::Builtin) {
                let message =
                    "only name servers of a provider of type `builtin` can be killed or paused";
                let fix = "name such a provider in `where`";
                self.error("no-such-process", &at, message, fix);
            }
        } else if let Some(role) = target.role
            && !process.runs_on(role)
        {
            let role = serde_json::to_string(&role).expect("a role is plain data");
            let (name, role) = (process.name(), role.trim_matches('"'));
            let message = format!("no {name} runs on machines of role {role}");
            let fix = "choose another role, or remove the role to match all machines that run the \
                 process";
            self.error("no-such-process", &at.field("role"), message, fix);
        }
    }

    fn check_target(&mut self, target: &FaultTarget, path: &Path) {
        let manifest = self.manifest;
        if let Some(provider) = &target.provider {
            let names: Vec<&str> = manifest
                .spec
                .providers
                .iter()
                .map(|p| p.name.as_str())
                .collect();
            self.require_known_name(&path.field("provider"), "provider", provider, &names);
        }
        if let Some(pool) = &target.pool {
            let names: Vec<&str> = manifest
                .spec
                .node_pools
                .iter()
                .map(|p| p.name.as_str())
                .collect();
            self.require_known_name(&path.field("pool"), "pool", pool, &names);
        }
    }
}

/// Whether a fault has its required fields, and the error message if not. Process faults have their own rule.
fn required_fields(fault: &Fault) -> (bool, &'static str) {
    let has_provider = fault.target.iter().any(|it| it.provider.is_some());
    match fault.verb {
        FaultVerb::ProviderOutage
        | FaultVerb::StockOut
        | FaultVerb::DnsOutage
        | FaultVerb::ApiLoginRefused
        | FaultVerb::WrongAccount => (
            has_provider,
            "this fault needs a provider: `where: { provider: NAME }`",
        ),
        FaultVerb::ApiThrottle => (
            has_provider && fault.rate.is_some(),
            "this fault needs a provider in `where`, and a `rate`",
        ),
        FaultVerb::ApiError | FaultVerb::LostReply => (
            has_provider && fault.share.is_some(),
            "this fault needs a provider in `where`, and a `share`",
        ),
        FaultVerb::ApiSlow => (
            has_provider && fault.add.is_some(),
            "this fault needs a provider in `where`, and `add`",
        ),
        FaultVerb::Quota => (
            has_provider && fault.limit.is_some(),
            "this fault needs a provider in `where`, and a `limit`",
        ),
        FaultVerb::DiskSlow | FaultVerb::CpuSlow => (
            fault.target.is_some() && fault.factor.is_some(),
            "this fault needs a target in `where`, and a `factor`",
        ),
        FaultVerb::NodeKill
        | FaultVerb::NodeStop
        | FaultVerb::NodePause
        | FaultVerb::NodeReboot
        | FaultVerb::RebootRequired
        | FaultVerb::NodeDestroy
        | FaultVerb::LoginRefused
        | FaultVerb::SshDown
        | FaultVerb::NoForwarding
        | FaultVerb::PodsPartition => (
            fault.target.is_some(),
            "this fault needs a target in `where`",
        ),
        FaultVerb::Partition => (
            has_two_sides(fault),
            "this fault needs two targets in `between`, or `where`",
        ),
        FaultVerb::Delay => (
            has_two_sides(fault) && fault.add.is_some(),
            "this fault needs two targets, and `add`",
        ),
        FaultVerb::Loss => (
            has_two_sides(fault) && fault.share.is_some(),
            "this fault needs two targets, and a `share`",
        ),
        FaultVerb::PodKill => (
            fault.target.iter().any(|target| target.workload.is_some()),
            "this fault needs a workload: `where: { workload: NAME }`",
        ),
        FaultVerb::DropPool => (
            fault.target.iter().any(|target| target.pool.is_some()),
            "this fault needs a pool: `where: { pool: NAME }`",
        ),
        _ => (true, ""),
    }
}

fn has_two_sides(fault: &Fault) -> bool {
    fault.between.len() == 2 || (fault.between.is_empty() && fault.target.is_some())
}

#[cfg(test)]
mod tests {
    use crate::run::validate;
    use crate::scenario::Scenario;
    use quorate_manifest::{document, manifest};

    const CLUSTER: &str = include_str!("../../../../../scenarios/manifests/three-clouds.yaml");

    #[test]
    fn fault_outlasts_its_phase_only_until_a_later_one() {
        let found = |until: &str| {
            let text = format!(
                "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m,
                  phases: [{{name: a, for: 9s}}, {{name: b, for: 9s, faults: [
                    {{do: node.kill, where: {{pool: lb-gcp}}, lastsUntil: {until}}}]}}, {{name: c, for: 9s}}],
                  expect: [{{measure: elections, atMost: 9}}]}}"
            );
            let read = document::read::<Scenario>(text.as_bytes(), &[]);
            let scenario = read.unwrap_or_else(|found| panic!("{found:#?}")).value;
            let cluster = manifest::load(CLUSTER.as_bytes(), None).manifest;
            let found = validate(&scenario, &cluster.expect("it is valid"));
            let places = found.into_iter().map(|finding| finding.path.to_string());
            places.collect::<Vec<_>>()
        };
        assert!(found("c").is_empty());
        for earlier in ["a", "b", "d"] {
            assert_eq!(found(earlier), ["phases[1].faults[0].lastsUntil"]);
        }
    }
}
