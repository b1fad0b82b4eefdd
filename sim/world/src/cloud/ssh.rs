//! Calls to machines over ssh: log in, read or change the machine, and return the response.
//!
//! Work continues if the connection breaks, and stops if the machine goes down. This module does not depend on what the
//! installed components do; the cluster's adapter installs the components that kubeadm sets up.

use super::profile::LognormalTime;
use super::resources::{InstalledResource, MachinePower, MachineRuntime};
use super::{CONNECT_TIMEOUT, CloudEffect, CloudEnv, CloudEvent, SimCloud, SshFault};
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, MachineReport, Reply, Verb};
use quorate_model::resource::{Kind, ResourceId, ResourceSpec};
use std::sync::Arc;

/// The number of one-way trips before a command runs: the TCP handshake, key exchange, authentication and opening a
/// channel take five round trips (RFC 4252 to 4254).
const LOGIN_TRIPS: u64 = 10;

/// Time to read the state of a machine, or to find that nothing has to be done.
const PROBE_TIME: LognormalTime = lognormal(400, 0.3);

const fn lognormal(median_ms: u64, sigma: f64) -> LognormalTime {
    LognormalTime { median_ms, sigma }
}

/// How long the installation of a component takes; `None` if ssh does not install it. The ranges
/// are those of kubeadm installations on cloud machines.
const fn install_time(kind: Kind) -> Option<LognormalTime> {
    match kind {
        // 30 to 120 s: packages, container runtime, images.
        Kind::Host => Some(lognormal(55_000, 0.3)),
        // Five peers with their links were configured in 1.9 to 2.3 s on a local network.
        Kind::Peer | Kind::FailoverAgent => Some(lognormal(2_000, 0.2)),
        // The installation writes one file and runs one command.
        Kind::Links | Kind::ApiProxy => Some(lognormal(600, 0.2)),
        // The installation takes 5 to 10 s.
        Kind::LoadBalancer | Kind::Standby => Some(lognormal(7_000, 0.15)),
        Kind::Worker
        | Kind::EtcdMember
        | Kind::ControlPlane
        | Kind::Network
        | Kind::Firewall
        | Kind::Machine
        | Kind::RecordSet
        | Kind::Addon
        | Kind::StoragePool
        | Kind::ClusterDns
        | Kind::StorageNode => None,
    }
}

const fn removal_time(kind: Kind) -> LognormalTime {
    match kind {
        // kubeadm reset.
        Kind::Worker | Kind::EtcdMember | Kind::ControlPlane => lognormal(8_000, 0.2),
        Kind::Host => lognormal(5_000, 0.2),
        Kind::Peer
        | Kind::Links
        | Kind::LoadBalancer
        | Kind::ApiProxy
        | Kind::FailoverAgent
        | Kind::Standby
        | Kind::Network
        | Kind::Firewall
        | Kind::Machine
        | Kind::RecordSet
        | Kind::Addon
        | Kind::StoragePool
        | Kind::ClusterDns
        | Kind::StorageNode => lognormal(1_500, 0.2),
    }
}

/// The components that must be installed before this one.
const fn prerequisites(kind: Kind) -> &'static [Kind] {
    match kind {
        Kind::Peer | Kind::LoadBalancer => &[Kind::Host],
        Kind::Links => &[Kind::Peer],
        Kind::FailoverAgent | Kind::Standby => &[Kind::Links],
        Kind::ApiProxy => &[Kind::Host],
        Kind::Host
        | Kind::Worker
        | Kind::EtcdMember
        | Kind::ControlPlane
        | Kind::Network
        | Kind::Firewall
        | Kind::Machine
        | Kind::RecordSet
        | Kind::Addon
        | Kind::StoragePool
        | Kind::ClusterDns
        | Kind::StorageNode => &[],
    }
}

impl SimCloud {
    /// Opens an ssh connection for a call.
    pub(super) fn connect(&mut self, env: &mut dyn CloudEnv, req_id: u64) {
        let call = Arc::clone(&self.requests[&req_id].call);
        let machine = self.machine_with_ssh(&call);
        let path = env.delay_to(&call.target.machine());
        let (Some((serial, boot)), Some(delay)) = (machine, path) else {
            let detail = match env.jump_node_problem(&call.target.machine()) {
                Some(problem) => format!("no SSH connection, because {problem}"),
                None => "no SSH connection".to_owned(),
            };
            return self.fail(env, req_id, CONNECT_TIMEOUT, &detail);
        };
        match env.ssh_fault(&call.target.machine()) {
            Some(SshFault::Down) => {
                return self.fail(env, req_id, CONNECT_TIMEOUT, "no SSH connection");
            }
            Some(SshFault::RefusesKey) => {
                let error = ApiError::new(ErrorClass::Auth, "the login is refused");
                return self.reply(env, req_id, delay.times(LOGIN_TRIPS), Err(error));
            }
            None => {}
        }
        let request = self.requests.get_mut(&req_id).expect("it was just made");
        request.machine = Some((serial, boot));
        request.one_way = delay.max(Span::from_ms(1));
        env.after(
            request.one_way.times(LOGIN_TRIPS),
            CloudEvent::Arrive(req_id),
        );
    }

    /// Connects to the ports of a load balancer, without ssh.
    pub(super) fn check_health(&mut self, env: &mut dyn CloudEnv, req_id: u64) {
        let call = Arc::clone(&self.requests[&req_id].call);
        let machine = call.target.machine();
        let listens = self.machine_with_ssh(&call).is_some()
            && self.installed(&machine).any(|it| match &it.spec {
                ResourceSpec::LoadBalancer { forwards } => {
                    forwards.iter().any(|it| it.protocol.is_tcp())
                }
                _ => false,
            });
        match listens.then(|| env.delay_to(&machine)).flatten() {
            Some(delay) => self.reply(env, req_id, delay.times(2), Ok(Reply::Done)),
            None => self.reply(env, req_id, CONNECT_TIMEOUT, Ok(Reply::Absent)),
        }
    }

    /// Returns the peers with which a machine has handshakes. The model forgets a handshake when its path is cut.
    fn handshakes(&self, env: &dyn CloudEnv, machine: &ResourceId) -> Reply {
        let (_, peers) = self.mesh(machine);
        let connected = peers.values().filter(|peer| {
            let (key, links) = self.mesh(&peer.machine);
            key == Some(peer.key)
                && links.get(machine).is_some()
                && env.is_connected_to(&peer.machine, machine)
        });
        Reply::Handshakes(connected.map(|peer| (peer.key, Span::ZERO)).collect())
    }

    /// The call's machine, as its index in `resources.all` and its boot count, if it is up at the call's address.
    fn machine_with_ssh(&self, call: &Call) -> Option<(usize, u32)> {
        let id = call.target.machine();
        let known_address = call.addresses.iter().find(|(of, _)| *of == id);
        let serial = match known_address {
            Some((_, address)) => {
                self.resources
                    .serials_of(&id)
                    .iter()
                    .copied()
                    .find(|&serial| {
                        let resource = &self.resources.all[serial];
                        resource.is_active() && resource.address == Some(*address)
                    })?
            }
            None => self.resources.machine(&id)?,
        };
        let runtime = self.resources.all[serial].runtime.as_ref()?;
        (runtime.power == MachinePower::Up).then_some((serial, runtime.boot_count))
    }

    /// The machine's power state, or `None` if its boot count is no longer `boot`.
    fn power_since_boot(&self, serial: usize, boot: u32) -> Option<MachinePower> {
        let runtime = self.resources.all[serial].runtime.as_ref()?;
        (runtime.boot_count == boot).then_some(runtime.power)
    }

    /// Starts the work of a call after the login is complete.
    pub(super) fn start_work(&mut self, env: &mut dyn CloudEnv, req_id: u64) {
        let request = &self.requests[&req_id];
        let (serial, boot) = request.machine.expect("it was connected");
        let (call, one_way) = (Arc::clone(&request.call), request.one_way);
        if self.power_since_boot(serial, boot) != Some(MachinePower::Up) {
            return self.fail(
                env,
                req_id,
                CONNECT_TIMEOUT,
                "the connection broke at login",
            );
        }
        let duration = match work_time(self.runtime(serial), &call) {
            Ok(duration) => duration,
            Err(error) => return self.reply(env, req_id, one_way, Err(error)),
        };
        if call.verb.mutates() {
            let locks = &mut self.runtime(serial).locks;
            let previous = locks.insert(call.target.clone(), req_id);
            assert!(previous.is_none(), "{} is worked on once", call.target);
        }
        let request = self.requests.get_mut(&req_id).expect("it is under way");
        let duration = duration.draw(&mut request.rng);
        env.after(duration, CloudEvent::WorkDone(req_id));
    }

    /// Completes the work of a call, if the machine has been running since the work started.
    pub(super) fn end_work(&mut self, env: &mut dyn CloudEnv, req_id: u64) {
        let request = &self.requests[&req_id];
        let (serial, boot) = request.machine.expect("it was connected");
        let call = Arc::clone(&request.call);
        match self.power_since_boot(serial, boot) {
            Some(MachinePower::Up) => {}
            Some(MachinePower::Paused) => {
                return env.after(Span::from_secs(1), CloudEvent::WorkDone(req_id));
            }
            Some(MachinePower::Off | MachinePower::Booting) | None => {
                return self.lose(env, req_id, false);
            }
        }
        if call.verb.mutates() {
            let holder = self.runtime(serial).locks.remove(&call.target);
            assert_eq!(holder, Some(req_id), "the lock of {} was kept", call.target);
        }
        let outcome = self.apply_call(env, serial, &call);
        match env.delay_to(&call.target.machine()) {
            Some(delay) => self.reply(env, req_id, delay, outcome),
            None => self.lose(env, req_id, outcome.is_ok()),
        }
    }

    fn apply_call(&mut self, env: &mut dyn CloudEnv, serial: usize, call: &Call) -> CallResult {
        let machine = call.target.machine();
        if call.verb == Verb::Probe {
            let mut report = machine_report(self.runtime(serial));
            env.complete_report(&machine, &mut report);
            return Ok(Reply::Machine(report));
        }
        if call.verb == Verb::Read {
            return Ok(self.handshakes(env, &machine));
        }
        let runtime = self.runtime(serial);
        let is_reset = (call.verb, call.kind) == (Verb::Delete, Kind::Host);
        runtime.serial = call.serial.or(runtime.serial).filter(|_| !is_reset);
        if call.verb == Verb::Delete {
            for removed in remove_installed(self.runtime(serial), call) {
                env.changed(CloudEffect::Uninstalled {
                    machine: machine.clone(),
                    kind: removed.resource.spec.kind(),
                    resource: removed.resource.id.clone(),
                });
            }
            return Ok(Reply::Done);
        }
        let resource = call.resource.as_ref().expect("checked when it began");
        let installed = &mut self.runtime(serial).installed;
        let new = InstalledResource::new(resource, call, installed.get(&call.target));
        if installed.get(&call.target) != Some(&new) {
            installed.insert(call.target.clone(), new);
            env.changed(CloudEffect::Installed {
                machine,
                resource: Arc::clone(resource),
                addresses: call.addresses.clone(),
            });
        }
        Ok(match resource.spec.kind() {
            Kind::Peer => Reply::Machine(machine_report(self.runtime(serial))),
            _ => Reply::Done,
        })
    }
}

/// Returns how long the work will take, or why it cannot start.
fn work_time(runtime: &MachineRuntime, call: &Call) -> Result<LognormalTime, ApiError> {
    let invalid = |detail: String| Err(ApiError::new(ErrorClass::Invalid, detail));
    if runtime.locks.contains_key(&call.target) && call.verb.mutates() {
        return Err(ApiError::new(
            ErrorClass::Busy,
            "another run holds the lock",
        ));
    }
    let existing = runtime.installed.get(&call.target);
    match (call.verb, &call.resource) {
        (Verb::Probe | Verb::Read, _) => Ok(PROBE_TIME),
        (Verb::Delete, _) => {
            Ok(existing.map_or(PROBE_TIME, |it| removal_time(it.resource.spec.kind())))
        }
        (Verb::Create | Verb::Update, Some(desired)) => {
            let kind = desired.spec.kind();
            let Some(duration) = install_time(kind).filter(|_| desired.id == call.target) else {
                return invalid(format!("{kind} {} is not put there by ssh", call.target));
            };
            let has = |kind| {
                runtime
                    .installed
                    .values()
                    .any(|it| it.resource.spec.kind() == kind)
            };
            if let Some(missing) = prerequisites(kind).iter().find(|&&kind| !has(kind)) {
                let detail = format!("a {kind} needs a {missing} there");
                return Err(ApiError::new(ErrorClass::NotFound, detail));
            }
            let is_current = existing.is_some_and(|it| {
                it.resource.spec == desired.spec
                    && it.addresses == call.addresses
                    && it.peers == call.peers
            });
            Ok(if is_current { PROBE_TIME } else { duration })
        }
        (Verb::Create | Verb::Update, None) => invalid(format!("{} of what?", call.verb)),
        (
            Verb::List
            | Verb::Await
            | Verb::Init
            | Verb::AddLearner
            | Verb::Promote
            | Verb::MoveLeader
            | Verb::RemoveMember
            | Verb::Drain
            | Verb::Start
            | Verb::Restart
            | Verb::Evacuate
            | Verb::Evict
            | Verb::Detach
            | Verb::SwitchOver
            | Verb::Retire,
            _,
        ) => invalid(format!("a machine cannot {}", call.verb)),
    }
}

/// Removes a component from a machine. All other components need the packages of the `Host` component, so removing it
/// removes all components, in reverse order.
fn remove_installed(runtime: &mut MachineRuntime, call: &Call) -> Vec<InstalledResource> {
    if call.kind != Kind::Host {
        return runtime.installed.remove(&call.target).into_iter().collect();
    }
    let all = std::mem::take(&mut runtime.installed);
    let mut all: Vec<_> = all.into_values().collect();
    all.retain(|it| !matches!(it.resource.spec, ResourceSpec::HostSettings { .. }));
    all.sort_by_key(|it| std::cmp::Reverse(it.resource.spec.kind()));
    all
}

fn machine_report(runtime: &MachineRuntime) -> MachineReport {
    let mut installed = Vec::with_capacity(runtime.installed.len());
    let mut report = MachineReport::default();
    for it in runtime.installed.values() {
        match &it.resource.spec {
            ResourceSpec::HostSettings { settings } => *report.host_settings = settings.clone(),
            spec => installed.push((spec.kind(), it.fingerprint)),
        }
    }
    installed.sort_by_key(|(kind, _)| *kind);
    let mesh_key = runtime.installed.values().find_map(|it| it.mesh_key);
    let mut specs = runtime.installed.values().map(|it| &it.resource.spec);
    let mesh_address = specs.find_map(|spec| match spec {
        ResourceSpec::Peer { address, .. } => Some(*address),
        _ => None,
    });
    MachineReport {
        installed,
        mesh_key,
        mesh_address,
        serial: runtime.serial.map(Box::new),
        ..report
    }
}
