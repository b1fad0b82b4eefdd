//! Tests of queues, dependencies and failures, in an environment with one pod for each workload.

use super::*;
use crate::ids::EndpointId;
use crate::kernel::SimQueue;
use std::collections::BTreeMap;

/// The latency from one machine to another.
const LATENCY: Span = Span::from_ms(1);

const WEB: u16 = 0;
const ORDERS: u16 = 1;

struct TestServingEnv {
    queue: SimQueue<ServingEvent>,
    /// The containers that are not running, by workload.
    broken: BTreeMap<u32, ContainerState>,
    start: u32,
    read: ReadState,
    /// The time and success of each request's response.
    responses: BTreeMap<u64, (Span, bool)>,
}

impl ServingEnv for TestServingEnv {
    fn now(&self) -> Time {
        self.queue.now()
    }
    fn after(&mut self, delay: Span, event: ServingEvent) {
        self.queue.after(delay, event);
    }
    fn route(&mut self, from: EndpointId, _: RequestOrigin, workload: u16, _: u64) -> RequestRoute {
        let pod = ServingPod {
            number: workload.into(),
            start_count: self.start,
            machine: EndpointId(workload),
        };
        match self.container(pod, from) {
            ContainerState::Running => RequestRoute::To {
                pod,
                outbound: LATENCY,
                inbound: LATENCY,
            },
            ContainerState::Gone => RequestRoute::Refused,
            ContainerState::Unreachable => RequestRoute::Unreachable,
        }
    }
    fn container(&self, pod: ServingPod, _: EndpointId) -> ContainerState {
        let broken = self.broken.get(&pod.number).copied();
        broken.unwrap_or(ContainerState::Running)
    }
    fn read(&mut self, _: EndpointId, _: ServingNeed, _: u64, waited: Span) -> ReadState {
        match self.read {
            ReadState::Waits if waited >= Span::from_secs(7) => ReadState::Fails,
            state => state,
        }
    }
    fn work(&mut self, _: EndpointId, mean: Option<Span>) -> Span {
        mean.unwrap_or(WORK)
    }
    fn respond(&mut self, request: u64, ok: bool) {
        let at = self.queue.now().since(Time::ZERO);
        self.responses.insert(request, (at, ok));
    }
}

struct ServingFixture {
    serving: SimServing,
    env: TestServingEnv,
}

/// `WEB` serves 20 requests per second, with these dependencies; `ORDERS` has no limit.
fn fixture(needs: &[ServingNeed]) -> ServingFixture {
    let mut serving = SimServing::default();
    let settings = ServingSettings {
        slot_time: Some(Span::from_ms(50)),
        needs: needs.to_vec(),
    };
    serving.set_workload(WEB, settings);
    assert!(serving.has_workload(WEB) && !serving.has_workload(ORDERS));
    ServingFixture {
        serving,
        env: TestServingEnv {
            queue: SimQueue::default(),
            broken: BTreeMap::new(),
            start: 1,
            read: ReadState::After(Span::from_ms(5)),
            responses: BTreeMap::new(),
        },
    }
}

impl ServingFixture {
    fn send(&mut self, requests: std::ops::Range<u64>) {
        for request in requests {
            self.serving
                .serve(&mut self.env, request, mix(request), EndpointId(9), WEB);
        }
    }

    fn run(&mut self, span: Span) {
        let until = self.env.now() + span;
        while let Some(event) = self.env.queue.pop_until(until) {
            self.serving.handle(&mut self.env, event);
        }
    }

    /// The time of a request's response in milliseconds, and whether it succeeded.
    fn response(&self, request: u64) -> Option<(u64, bool)> {
        let (at, ok) = self.env.responses.get(&request)?;
        Some((at.as_ms(), *ok))
    }
}

#[test]
fn requests_wait_for_those_before_them() {
    let mut fixture = fixture(&[]);
    fixture.send(0..3);
    fixture.run(Span::from_secs(1));
    // The first request only waits for its trip to the pod; the others wait longer in the queue.
    let responses = [0, 1, 2].map(|request| fixture.response(request));
    assert_eq!(responses, [52, 101, 151].map(|at| Some((at, true))));
    fixture.env.start = 2;
    fixture.send(3..4);
    fixture.run(Span::from_secs(1));
    assert_eq!(fixture.response(3), Some((1_052, true)));
}

#[test]
fn pod_calls_every_dependency_before_it_responds() {
    let needs = [ServingNeed::Workload(ORDERS), ServingNeed::Api];
    let mut fixture = fixture(&needs);
    fixture.send(0..1);
    fixture.run(Span::from_secs(1));
    // The trip to the pod, its own work, the round trip to `ORDERS` with its work, the API, the trip back.
    let expected = 1 + 50 + (1 + 10 + 1) + 5 + 1;
    assert_eq!(fixture.response(0), Some((expected, true)));
    assert_eq!(
        fixture.serving.free_slots.len(),
        fixture.serving.requests.len()
    );
}

#[test]
fn request_fails_or_waits_with_its_dependency() {
    let mut orders = fixture(&[ServingNeed::Workload(ORDERS)]);
    orders
        .env
        .broken
        .insert(ORDERS.into(), ContainerState::Gone);
    orders.send(0..1);
    orders.run(Span::from_secs(1));
    assert_eq!(orders.response(0), Some((52, false)), "refused");
    orders
        .env
        .broken
        .insert(ORDERS.into(), ContainerState::Unreachable);
    orders.send(1..2);
    orders.run(Span::from_secs(100));
    assert_eq!(orders.response(1), None, "its client gives up");
    assert_eq!(
        orders.serving.free_slots.len(),
        orders.serving.requests.len()
    );

    let mut api = fixture(&[ServingNeed::Api]);
    api.env.read = ReadState::Waits;
    api.send(0..1);
    api.run(Span::from_secs(2));
    api.env.read = ReadState::After(Span::from_ms(5));
    api.run(Span::from_secs(2));
    let (at, ok) = api.response(0).expect("the API is back");
    assert!(ok && (2_000..2_300).contains(&at), "{at}");
    api.env.read = ReadState::Waits;
    api.send(1..2);
    api.run(Span::from_secs(10));
    let (at, ok) = api.response(1).expect("etcd gives up");
    assert!(!ok && (11_000..11_400).contains(&at), "{at}");
}

#[test]
fn requests_end_with_their_container() {
    for (state, response) in [
        (ContainerState::Gone, Some((52, false))),
        (ContainerState::Unreachable, None),
    ] {
        let mut fixture = fixture(&[]);
        fixture.send(0..1);
        fixture.env.broken.insert(WEB.into(), state);
        fixture.run(Span::from_secs(1));
        assert_eq!(fixture.response(0), response, "{state:?}");
    }
}
