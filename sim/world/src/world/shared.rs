//! The state that all models share: the queue with its clock, the network, machines, and the trace.
//!
//! Models do not call each other: their effects on others go into [`SharedState::outbox`], which
//! the world delivers between two events.

mod calendar;
pub(super) mod cas;
mod certificates;
mod jump_nodes;
pub(super) mod machine_faults;
pub(super) mod maintenance;
pub(super) mod mesh;
pub(super) mod processes;

use super::events::{ModelEffect, WorldEvent};
use crate::etcd::MemberId;
use crate::fault::FaultProcess;
use crate::ids::EndpointId;
use crate::kernel::draws::{service_time, write_time};
use crate::kernel::{HashChain, SimQueue};
use crate::net::{EndpointLocation, NetEndpoint, NetFaultId, SimNet};
use crate::timeline::{TimelineEvent, TimelineNote, TimelineTrack};
use calendar::Calendar;
use cas::{CA_LIFE, NodeCas};
use certificates::{CERTIFICATE_LIFE, SimCertificates};
use machine_faults::MachineFaults;
use maintenance::SimMaintenance;
use mesh::MeshEnd;
use processes::MachineProcesses;
use quorate_failover::FailoverSettings;
use quorate_manifest::manifest::{Distance, Maintenance, Manifest};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::AddonsView;
use quorate_model::catalog::{Distances, csv_line};
use quorate_model::domains::networks_without_jump_node;
use quorate_model::random::{Seed, SeededRng, hash_name};
use quorate_model::resource::{AgentDuties, Resource, ResourceId};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// The endpoint of the orchestrator.
pub(crate) const ORCHESTRATOR: EndpointId = EndpointId(0);

/// The state of a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum ProcessState {
    #[default]
    Running,
    /// The kernel refuses connections.
    Dead,
    /// The kernel accepts connections, but the process does not respond.
    Frozen,
}

/// A machine, as seen by the models that run on it. It is identified by its endpoint.
#[derive(Debug, Clone)]
pub(crate) struct SimMachine {
    pub(crate) id: ResourceId,
    /// `control-htz/1`: the id without the cluster's name.
    pub(crate) label: String,
    pub(crate) place: EndpointLocation,
    /// When the machine's API server starts serving, or `None` if no API server pod is running. Changed by
    /// [`SharedState::set_api_serves_at`].
    pub(crate) api_serves_at: Option<Time>,
    /// Whether the machine's API server is taken out of rotation at proxies and load balancers.
    pub(super) is_out_of_rotation: bool,
    pub(super) has_etcd_pod: bool,
    /// The machine's API proxy, if the machine is a node.
    pub(super) proxy: Option<Arc<Resource>>,
    /// The settings of the machine's failover agent.
    pub(super) failover: Option<FailoverSettings>,
    /// What the machine's failover agent does besides detecting failures, such as evicting pods.
    pub(super) duties: AgentDuties,
    /// The API server to which this machine's kubelet stays connected, although that server has lost its etcd member.
    pub(super) stuck_api_server: Option<EndpointId>,
    pub(crate) mesh: MeshEnd,
    pub(crate) member: Option<MemberId>,
    /// When the process of the machine's etcd member last started.
    pub(super) member_started_at: Option<Time>,
    pub(super) certificates: SimCertificates,
    /// The machine's CAs, if the machine is a node.
    pub(super) cas: Option<NodeCas>,
    /// The maintenance that the machine's operating system is waiting for.
    pub(super) maintenance: SimMaintenance,
    /// Incremented at each boot and shutdown, which invalidates earlier timers.
    pub(crate) boot: u32,
    pub(crate) processes: MachineProcesses,
}

/// Whether a machine is on, and whether its processes run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MachineRunState {
    Off,
    Paused,
    Running,
}

/// The state that all models share.
#[derive(Clone)]
pub(crate) struct SharedState {
    pub(crate) seed: Seed,
    pub(crate) queue: SimQueue<WorldEvent>,
    pub(super) calendar: Calendar,
    pub(crate) hash_chain: HashChain,
    pub(crate) net: SimNet,
    /// Machines by endpoint; `None` for endpoints that are not machines.
    pub(crate) machines: Vec<Option<SimMachine>>,
    /// The power state by endpoint; `Off` for endpoints that are not machines. Separate from `machines`, because every
    /// packet reads it.
    power: Vec<MachineRunState>,
    /// Machines with an API server pod.
    pub(super) api_servers: BTreeSet<EndpointId>,
    /// The endpoint of the current machine of each id.
    pub(crate) by_machine: BTreeMap<ResourceId, EndpointId>,
    /// Endpoints of client sites and of DNS providers, by their numbers in the traffic model.
    pub(crate) sites: Vec<EndpointId>,
    pub(crate) dns_providers: Vec<EndpointId>,
    pub(crate) outbox: VecDeque<ModelEffect>,
    /// The timeline.
    pub(crate) notes: Vec<TimelineNote>,
    /// Texts that [`Self::note_once`] has added.
    noted_once: BTreeSet<String>,
    /// The endpoint of each etcd member, by number.
    pub(crate) members: Vec<EndpointId>,
    /// The number of etcd clusters that preceded the current one. Events of those clusters are ignored.
    pub(crate) former_clusters: u16,
    /// The cluster's records of its add-ons. The pods of add-ons are workloads of the manifest.
    pub(super) addons: AddonsView,
    /// How long new certificates are valid.
    pub(super) certificate_life: Span,
    /// How long certificate authorities are valid.
    pub(super) ca_life: Span,
    /// The date, in seconds, after which the manifest requires the CAs to have been issued.
    pub(super) ca_issued_after: Option<u64>,
    /// The manifest's maintenance window.
    pub(super) maintenance: Option<Maintenance>,
    /// The private networks to which the orchestrator is assumed to have a direct route.
    routed_networks: BTreeSet<String>,
    /// Faults of machines that keep running.
    pub(crate) machine_faults: MachineFaults,
    /// Whether the orchestrator has crashed or is lost, and has not restarted.
    pub(super) is_orchestrator_down: bool,

    /// The mean service time of a pod without a throughput limit.
    pub(super) pod_work: Span,
    disk_rngs: Vec<SeededRng>,
    service_rng: SeededRng,
    /// The median duration of a synced write on a member's disk.
    fsync_median: Span,
}

impl SharedState {
    pub(crate) fn new(seed: Seed, measured: &[Distance], orchestrator: NetEndpoint) -> Self {
        let mut net = SimNet::new(seed, Distances::of(measured));
        // Different measured distances give a different trace hash, even if no packet uses them.
        let mut hash_chain = HashChain::default();
        for row in measured {
            hash_chain.add(hash_name(&csv_line(row)), 0);
        }
        net.add(orchestrator);
        // Between a good SSD (below 1 ms) and a busy shared disk (4.5 ms, measured by fdatasync).
        let fsync_median = seed
            .stream("disk", "median")
            .between(Span::from_us(500), Span::from_us(4_500));
        Self {
            seed,
            queue: SimQueue::default(),
            calendar: Calendar::default(),
            hash_chain,
            net,
            machines: vec![None],
            power: vec![MachineRunState::Off],
            api_servers: BTreeSet::new(),
            by_machine: BTreeMap::new(),
            sites: Vec::new(),
            dns_providers: Vec::new(),
            outbox: VecDeque::new(),
            notes: Vec::new(),
            noted_once: BTreeSet::new(),
            members: Vec::new(),
            former_clusters: 0,
            addons: AddonsView::default(),
            certificate_life: CERTIFICATE_LIFE,
            ca_life: CA_LIFE,
            ca_issued_after: None,
            maintenance: None,
            routed_networks: BTreeSet::new(),
            machine_faults: MachineFaults::default(),
            is_orchestrator_down: false,

            pod_work: crate::serving::WORK,
            disk_rngs: Vec::new(),
            service_rng: seed.stream("service", "time"),
            fsync_median,
        }
    }

    /// Copies the manifest's settings that machines need for their reports.
    pub(super) fn apply_settings(&mut self, manifest: &Manifest) {
        let kubernetes = manifest.spec.kubernetes.as_ref();
        let ca = kubernetes.and_then(|kubernetes| kubernetes.ca_issued_after);
        self.ca_issued_after = ca.map(|date| date.0);
        self.maintenance = manifest.spec.maintenance.clone();
        self.routed_networks = networks_without_jump_node(&manifest.spec);
    }

    #[inline]
    pub(crate) fn now(&self) -> Time {
        self.queue.now()
    }

    pub(crate) fn fsync_median(&self) -> Span {
        self.fsync_median
    }

    #[inline(always)]
    pub(crate) fn after(&mut self, delay: Span, event: WorldEvent) {
        self.queue.after(delay, event);
    }

    /// Adds a line to the timeline, and its text to the hash chain. The texts of refusals and of blocked resources are
    /// therefore part of released trace hashes, and must never change.
    pub(crate) fn note(&mut self, track: TimelineTrack, text: impl Into<String>) {
        self.note_date();
        self.add_note(track, text.into(), None);
    }

    /// Like `note`, for an event that verdicts or reports look for. Only the text enters the hash chain.
    pub(super) fn note_event(&mut self, event: TimelineEvent, text: impl Into<String>) {
        self.note_date();
        self.add_note(event.track(), text.into(), Some(event));
    }

    /// Adds an event's line to the timeline, unless it was already added.
    pub(super) fn note_event_once(&mut self, event: TimelineEvent, text: String) {
        if self.noted_once.insert(text.clone()) {
            self.note_event(event, text);
        }
    }

    /// Adds a line to the timeline, unless it was already added.
    pub(super) fn note_once(&mut self, track: TimelineTrack, text: String) {
        if self.noted_once.insert(text.clone()) {
            self.note(track, text);
        }
    }

    /// Removes and returns the timeline.
    pub(super) fn take_notes(&mut self) -> Vec<TimelineNote> {
        self.noted_once.clear();
        std::mem::take(&mut self.notes)
    }

    fn note_date(&mut self) {
        if let Some(date) = self.calendar.take_note(self.now()) {
            self.add_note(TimelineTrack::Date, date, None);
        }
    }

    fn add_note(&mut self, track: TimelineTrack, text: String, event: Option<TimelineEvent>) {
        self.hash_chain
            .add(quorate_model::random::hash_name(&text), self.now().0);
        self.notes.push(TimelineNote {
            at: self.now(),
            track,
            text,
            event,
        });
    }

    /// Adds an endpoint that is not a machine.
    pub(crate) fn add_endpoint(&mut self, endpoint: NetEndpoint) -> EndpointId {
        self.machines.push(None);
        self.power.push(MachineRunState::Off);
        let id = self.net.add(endpoint);
        assert_eq!(
            usize::from(id) + 1,
            self.machines.len(),
            "endpoints are numbered alike"
        );
        id
    }

    /// Adds a machine, which replaces any earlier machine with the same ID. `sides` gives its side in each active
    /// network fault.
    pub(crate) fn add_machine(
        &mut self,
        machine: &ResourceId,
        place: EndpointLocation,
        behind_nat: bool,
        sides: &BTreeMap<NetFaultId, [bool; 2]>,
    ) -> EndpointId {
        let endpoint = NetEndpoint {
            name: format!("{machine}#{}", self.machines.len()),
            location: Some(place.clone()),
            distance: Span::ZERO,
            meshed: true,
            behind_nat,
        };
        let id = self.net.add_under_faults(endpoint, |fault| sides[&fault]);
        self.power.push(MachineRunState::Running);
        self.machines.push(Some(SimMachine {
            id: machine.clone(),
            label: label(machine),
            place,
            api_serves_at: None,
            is_out_of_rotation: false,
            has_etcd_pod: false,
            stuck_api_server: None,
            proxy: None,
            failover: None,
            duties: AgentDuties::default(),
            mesh: MeshEnd::default(),
            member: None,
            member_started_at: None,
            certificates: SimCertificates::default(),
            cas: None,
            maintenance: SimMaintenance::default(),
            boot: 0,
            processes: MachineProcesses::default(),
        }));
        assert_eq!(
            usize::from(id) + 1,
            self.machines.len(),
            "endpoints are numbered alike"
        );
        self.by_machine.insert(machine.clone(), id);
        id
    }

    /// All current endpoints.
    pub(crate) fn endpoints(&self) -> impl Iterator<Item = EndpointId> + use<> {
        (0..self.machines.len()).map(EndpointId::at)
    }

    pub(crate) fn machine(&self, endpoint: EndpointId) -> Option<&SimMachine> {
        self.machines.get(usize::from(endpoint))?.as_ref()
    }

    pub(crate) fn machine_mut(&mut self, endpoint: EndpointId) -> &mut SimMachine {
        let machine = self
            .machines
            .get_mut(usize::from(endpoint))
            .and_then(Option::as_mut);
        machine.unwrap_or_else(|| panic!("endpoint {} is a machine", endpoint.0))
    }

    /// The endpoint of the machine with this id.
    pub(crate) fn find(&self, machine: &ResourceId) -> Option<EndpointId> {
        self.by_machine.get(machine).copied()
    }

    /// Whether the endpoint is a machine whose processes are running.
    #[inline]
    pub(crate) fn runs(&self, endpoint: EndpointId) -> bool {
        self.power.get(usize::from(endpoint)) == Some(&MachineRunState::Running)
    }

    /// Whether the endpoint is a machine that is powered on. It may be paused.
    pub(crate) fn is_alive(&self, endpoint: EndpointId) -> bool {
        let power = self.power.get(usize::from(endpoint));
        power.is_some_and(|power| *power != MachineRunState::Off)
    }

    /// The machine, if it is powered on.
    pub(crate) fn powered_machine(&self, endpoint: EndpointId) -> Option<&SimMachine> {
        self.machine(endpoint).filter(|_| self.is_alive(endpoint))
    }

    pub(super) fn set_power(&mut self, endpoint: EndpointId, power: MachineRunState) {
        self.power[usize::from(endpoint)] = power;
    }

    pub(crate) fn member_at(&self, endpoint: EndpointId) -> Option<MemberId> {
        self.machine(endpoint)?.member
    }

    /// The name of a machine in the timeline: `pool/number`.
    pub(crate) fn label(&self, endpoint: EndpointId) -> &str {
        self.machine(endpoint).map_or("?", |machine| &machine.label)
    }

    pub(crate) fn provider_of(&self, endpoint: EndpointId) -> &str {
        self.machine(endpoint).map_or("", |it| &it.place.provider)
    }

    pub(crate) fn process_state(
        &self,
        endpoint: EndpointId,
        process: FaultProcess,
    ) -> ProcessState {
        self.machine(endpoint)
            .map_or(ProcessState::Running, |machine| {
                machine.processes.state(process)
            })
    }

    /// Whether `to` runs, and packets pass in both directions. The orchestrator needs a route to a private machine.
    pub(crate) fn reaches(&self, from: EndpointId, to: EndpointId) -> bool {
        if from == ORCHESTRATOR && self.net.endpoint(to).is_private() {
            return self.runs(to) && self.first_hop_to(to).is_some();
        }
        self.runs(to) && self.net.is_open_both_ways(self.now(), from, to)
    }

    /// Places a member on a machine, with its own disk.
    pub(crate) fn place_member(&mut self, member: MemberId, endpoint: EndpointId) {
        let at = member.index();
        if self.members.len() <= at {
            self.members.resize(at + 1, ORCHESTRATOR);
        }
        self.members[at] = endpoint;
        while self.disk_rngs.len() <= at {
            let disk = self.seed.stream_of(self.disk_rngs.len() as u64, "fsync");
            self.disk_rngs.push(disk);
        }
        self.machine_mut(endpoint).member = Some(member);
    }

    /// Removes the members of the previous cluster, before a new cluster starts.
    pub(crate) fn reset_members(&mut self) {
        self.former_clusters += 1;
        self.members.clear();
        for machine in self.machines.iter_mut().flatten() {
            machine.member = None;
        }
    }

    pub(crate) fn machine_of(&self, member: MemberId) -> EndpointId {
        self.members[member.index()]
    }

    /// The duration of a synced write.
    pub(crate) fn fsync(&mut self, member: MemberId) -> Span {
        let normal_time = write_time(self.fsync_median, self.disk_rngs[member.index()].bits());
        self.log_write(self.machine_of(member), normal_time)
    }

    /// Draws the service time of a request.
    #[inline(always)]
    pub(crate) fn service(&mut self, mean: Span) -> Span {
        service_time(mean, self.service_rng.bits())
    }

    /// All endpoints that a machine with this id has ever had.
    pub(super) fn endpoints_of(&self, machine: &ResourceId) -> Vec<EndpointId> {
        let has_id = |(_, known): &(usize, &Option<SimMachine>)| {
            known.as_ref().is_some_and(|known| known.id == *machine)
        };
        self.machines
            .iter()
            .enumerate()
            .filter(has_id)
            .map(|(n, _)| EndpointId::at(n))
            .collect()
    }

    /// Whether the orchestrator can log in to a machine.
    pub(super) fn orchestrator_reaches(&self, endpoint: EndpointId) -> bool {
        self.reaches(ORCHESTRATOR, endpoint) && self.ssh_fault(endpoint).is_none()
    }
}

/// The id of a machine without the cluster's name.
pub(crate) fn label(machine: &ResourceId) -> String {
    let text = machine.as_str();
    text.split_once('/')
        .map_or(text, |(_, rest)| rest)
        .to_owned()
}

/// An endpoint with the same round trip to all others.
pub(super) fn distant_endpoint(name: &str, rtt: Span) -> NetEndpoint {
    NetEndpoint {
        name: name.to_owned(),
        location: None,
        distance: rtt,
        meshed: false,
        behind_nat: false,
    }
}
