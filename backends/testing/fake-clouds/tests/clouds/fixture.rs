//! The test cases for all fake clouds: a network, a firewall, machines, and two owners. Knows a
//! vendor only by its [`VendorFixture`].

mod faults;
mod power;
mod response_fields;
mod tags;

use crate::by_hand;
use crate::retrying::RetryingAdapter;
use quorate_adapter_contract::conformance::{ConformanceSample, conform_simulated};
use quorate_adapter_contract::{Owner, ProviderAdapter, ProviderInstance, Secret};
use quorate_fake_clouds::{
    CloudVendor, FakeCloud, FakeCloudSettings, VendorFault, VendorFaultVerb, serve,
};
use quorate_manifest::manifest::Role;
use quorate_manifest::time::Span;
use quorate_manifest::units::Percent;
use quorate_model::call::{
    AdapterId, ApiError, Call, ErrorClass, IdempotencyKey, ProviderResource, Reply, Verb,
};
use quorate_model::mesh::PeerTable;
use quorate_model::resource::{
    CreationOptions, FirewallRules, OpenPort, Resource, ResourceId, ResourceSpec, RolePorts,
};
use quorate_providers::cloud::{self, CloudAdapter};
use quorate_vendor_http::http::ApiTimeouts;
use std::collections::{BTreeMap, BTreeSet};
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;

pub(crate) const TOKEN: &str = "hunter2-hunter2-hunter2";

/// A vendor's fake cloud, and the resources to create there.
pub(crate) struct VendorFixture<V> {
    pub(crate) vendor: CloudVendor,
    /// The type of provider in manifests, used as its name, too.
    pub(crate) kind: &'static str,
    pub(crate) region: &'static str,
    pub(crate) other_region: &'static str,
    pub(crate) machine_type: &'static str,
    pub(crate) image: &'static str,
    /// The fake cloud's words for machines, networks and firewalls. The count of other objects may
    /// differ.
    pub(crate) made: [&'static str; 3],
    /// The provider's credentials that have this token.
    pub(crate) secret: fn(&str) -> String,
    /// The environment variable with the user's token.
    pub(crate) token_name: &'static str,
    /// Names of objects that stay after all of ours are deleted.
    pub(crate) lasting: &'static [&'static str],
    pub(crate) adapter: PhantomData<V>,
}

/// How often each object was created, by kind and name.
pub(crate) type MadeObjects = BTreeMap<(String, String), u64>;

/// The time in a simulated cloud between two checks of the conformance suite.
const POLL: Span = Span::from_secs(10);

pub(crate) async fn cloud(settings: FakeCloudSettings) -> FakeCloud {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    serve(listener, settings).await.unwrap()
}

impl<V: cloud::VendorApi> VendorFixture<V> {
    pub(crate) fn fast(&self, seed: u64) -> FakeCloudSettings {
        FakeCloudSettings {
            token: Some(TOKEN.to_owned()),
            speed: 300.0,
            // These adapters have no manifest, so a search needs a response from every region.
            regions: 2,
            seed,
            ..FakeCloudSettings::new(self.vendor)
        }
    }

    fn owner(&self, uid: u64) -> Owner {
        Owner {
            cluster: "shop".to_owned(),
            uid,
            provider: self.kind.to_owned(),
        }
    }

    pub(crate) fn instance(&self, uid: u64, secret: Option<Secret>) -> ProviderInstance {
        let provider = serde_json::json!({"name": self.kind, "type": self.kind});
        let provider = serde_json::from_value(provider).unwrap();
        // Without a region, Exoscale's adapter lists all zones.
        let region = (self.vendor == CloudVendor::Exoscale).then(|| self.region.to_owned());
        ProviderInstance {
            regions: BTreeSet::from_iter(region),
            ssh_keys: vec![
                "ssh-ed25519 \
                 AAAAC3NzaC1lZDI1NTE5AAAAIJ0s5MlqbdUTBRkqPdQq0xrRGTzZ6nqd4Pn7pMcsf4Xu me@home"
                    .to_owned(),
            ],
            ..ProviderInstance::new("shop", uid, provider, secret)
        }
    }

    fn adapter_with(&self, cloud: &FakeCloud, uid: u64, token: &str) -> CloudAdapter<V> {
        let instance = self.instance(uid, Some(Secret::new((self.secret)(token))));
        Self::adapter_of(cloud, instance)
    }

    /// Returns the adapter for an instance that a test has changed.
    pub(crate) fn adapter_of(cloud: &FakeCloud, instance: ProviderInstance) -> CloudAdapter<V> {
        let timeouts = ApiTimeouts {
            connect: Duration::from_secs(30),
            whole: Duration::from_secs(60),
            // The vendor's rate limit is that of a cloud whose time is faster.
            turn: Duration::ZERO,
        };
        CloudAdapter::with_timeouts(instance, Some(cloud.endpoint()), timeouts).unwrap()
    }

    pub(crate) fn adapter(&self, cloud: &FakeCloud, uid: u64) -> CloudAdapter<V> {
        self.adapter_with(cloud, uid, TOKEN)
    }

    fn resource(&self, id: &str, spec: ResourceSpec) -> Arc<Resource> {
        Arc::new(Resource {
            id: ResourceId::new(id),
            provider: self.kind.to_owned(),
            spec,
        })
    }

    pub(crate) fn network(&self) -> Arc<Resource> {
        let spec = ResourceSpec::Network {
            region: self.region.to_owned(),
            cidr: "10.0.0.0/24".parse().unwrap(),
        };
        let id = format!("shop/network.{}/{}", self.kind, self.region);
        self.resource(&id, spec)
    }

    pub(crate) fn firewall(&self, public_ports: &[u16]) -> Arc<Resource> {
        let spec = ResourceSpec::Firewall {
            region: self.region.to_owned(),
            mesh_port: 51_820,
            public_ports: public_ports.iter().map(|port| (*port).into()).collect(),
            ssh: OpenPort::ssh(),
            roles: Vec::new(),
        };
        let id = format!("shop/firewall.{}/{}", self.kind, self.region);
        self.resource(&id, spec)
    }

    /// The network and the firewall that machines need, if the vendor has them.
    pub(crate) fn foundation(&self, public_ports: &[u16]) -> Vec<Arc<Resource>> {
        if cloud::has_networks::<V>() {
            vec![self.network(), self.firewall(public_ports)]
        } else {
            Vec::new()
        }
    }

    pub(crate) fn machine(&self, id: &str) -> Arc<Resource> {
        self.machine_of(id, self.machine_type, self.image)
    }

    pub(crate) fn machine_of(&self, id: &str, machine_type: &str, image: &str) -> Arc<Resource> {
        let spec = ResourceSpec::Machine {
            region: self.region.to_owned(),
            zone: self.region.to_owned(),
            machine_type: machine_type.to_owned(),
            image: image.to_owned(),
            spot: false,
            system_disk_gib: None,
            roles: Vec::new(),
            existing: None,
            creation: Default::default(),
        };
        self.resource(id, spec)
    }

    /// Returns a machine with a disk, after what it needs. The firewall has a port for one role.
    pub(crate) fn small_cluster(&self) -> Vec<Arc<Resource>> {
        let mut all = self.foundation(&[443]);
        if let Some(firewall) = all.last_mut()
            && let ResourceSpec::Firewall { roles, .. } = &mut Arc::make_mut(firewall).spec
        {
            roles.push(RolePorts {
                role: Role::LoadBalancer,
                pools: vec!["lb".to_owned()],
                ports: vec![OpenPort {
                    port: 80,
                    ..OpenPort::ssh()
                }],
            });
        }
        let has_disks = !matches!(
            self.vendor,
            CloudVendor::DigitalOcean | CloudVendor::CloudRift
        );
        all.push(self.machine_with(CreationOptions {
            disks_gib: Vec::from_iter(has_disks.then_some(64)),
            ..CreationOptions::default()
        }));
        all
    }

    pub(crate) fn sample<'a>(
        &self,
        other: Option<&'a dyn ProviderAdapter>,
    ) -> ConformanceSample<'a> {
        let mut resources = self.foundation(&[443]);
        let in_use = resources.iter().map(|it| it.id.clone()).collect();
        resources.extend(["shop/cp/1", "shop/cp/2"].map(|id| self.machine(id)));
        ConformanceSample {
            cluster: ResourceId::new("shop"),
            owner: self.owner(1),
            lane: AdapterId::Provider(Arc::from(self.kind)),
            updates: Vec::from_iter(self.foundation(&[80, 443]).pop()),
            in_use,
            refused: vec![
                (
                    self.machine_of("shop/cp/8", "cx999", self.image),
                    ErrorClass::Invalid,
                ),
                (
                    self.machine_of("shop/cp/9", self.machine_type, "windows-95"),
                    ErrorClass::Invalid,
                ),
            ],
            other_owner: other.map(|other| (other, resources.clone())),
            switch_off: None,
            resources,
            addresses: Vec::new(),
            secrets: vec![TOKEN.to_owned(), "PRIVATE KEY".to_owned()],
            timeout: Duration::from_secs(60),
            poll: Duration::ZERO,
        }
    }

    /// How often each machine, network and firewall was created.
    fn made(&self, cloud: &FakeCloud) -> MadeObjects {
        let mut made = cloud.made();
        made.retain(|(kind, _), _| self.made.contains(&kind.as_str()));
        made
    }

    fn left(&self, cloud: &FakeCloud) -> Vec<String> {
        let names = cloud.things().into_iter().map(|it| it.name);
        names
            .filter(|name| !self.lasting.contains(&name.as_str()))
            .collect()
    }

    pub(crate) async fn run_suite(&self, seed: u64) -> MadeObjects {
        let cloud = cloud(self.fast(seed)).await;
        let (ours, other) = (self.adapter(&cloud, 1), self.adapter(&cloud, 2));
        let mut sample = self.sample(Some(&other));
        sample.switch_off = Some(by_hand::switch_off(&cloud, self.vendor));
        let broken = conform_simulated(&ours, sample, &|| cloud.skip(POLL)).await;
        assert_eq!(broken, Vec::<String>::new());
        let left = self.left(&cloud);
        assert_eq!(
            left,
            Vec::<String>::new(),
            "nothing is left, not even a key"
        );
        self.made(&cloud)
    }

    /// Runs the suite with faults, and returns what it made.
    pub(crate) async fn run_suite_with(
        &self,
        settings: FakeCloudSettings,
        injected: impl IntoIterator<Item = VendorFault>,
    ) -> MadeObjects {
        let cloud = cloud(settings).await;
        let begin = |fault: VendorFault| (fault.verb, cloud.begin(fault));
        let faults: Vec<_> = injected.into_iter().map(begin).collect();
        let [ours, theirs] =
            [1, 2].map(|uid| RetryingAdapter::new(self.adapter(&cloud, uid), &cloud));
        let mut sample = self.sample(Some(&theirs));
        sample.switch_off = Some(by_hand::switch_off(&cloud, self.vendor));
        let broken = conform_simulated(&ours, sample, &|| cloud.skip(POLL)).await;
        assert_eq!(broken, Vec::<String>::new());
        for (verb, id) in faults {
            assert!(cloud.hits(id) > 0, "{verb:?} never struck");
        }
        assert_eq!(self.left(&cloud), Vec::<String>::new());
        self.made(&cloud)
    }

    /// Load balancers have ports of their own, also those that are older than the firewall for them.
    pub(crate) async fn roles_have_ports_of_their_own(&self) {
        let cloud = cloud(self.fast(25)).await;
        let ours = self.adapter(&cloud, 1);
        let region = [self.network(), self.firewall(&[443])];
        let machines = ["shop/lb/1", "shop/cp/1"].map(|id| self.machine(id));
        for wanted in region.iter().chain(&machines) {
            ours.call(&call(Verb::Create, wanted)).await.unwrap();
        }
        let update = async |wanted: &Arc<Resource>| {
            for _ in 0..5 {
                cloud.skip(Span::from_secs(600));
                match ours.call(&call(Verb::Update, wanted)).await {
                    Err(error) if error.class == ErrorClass::Busy => {}
                    outcome => return outcome.unwrap(),
                }
            }
            panic!("{} never takes effect", wanted.id);
        };
        let mut with_roles = Resource::clone(&region[1]);
        let ResourceSpec::Firewall {
            public_ports,
            roles,
            ..
        } = &mut with_roles.spec
        else {
            unreachable!("a firewall");
        };
        public_ports.clear();
        roles.push(RolePorts {
            role: Role::LoadBalancer,
            pools: vec!["lb".to_owned()],
            ports: vec![OpenPort {
                port: 443,
                protocol: Default::default(),
                from: Vec::new(),
            }],
        });
        let with_roles = Arc::new(with_roles);
        update(&with_roles).await;
        let shown = ours.call(&call(Verb::Await, &with_roles)).await.unwrap();
        let Reply::Exists(shown) = shown else {
            panic!("{shown:?}");
        };
        let rules = FirewallRules::of(&with_roles.spec).unwrap().to_text();
        assert_eq!(shown.fields["rules"], rules);
        let Ok(Reply::List(all)) = ours.call(&call(Verb::List, &region[0])).await else {
            panic!("there is a list");
        };
        assert_eq!(all.len(), 4, "one firewall for the engine: {all:?}");
        let labels = |name: &str| {
            let machine = cloud.things().into_iter().find(|it| it.name == name);
            machine.unwrap_or_else(|| panic!("no {name}")).labels.len()
        };
        assert_eq!(labels("shop-lb-1"), labels("shop-cp-1") + 1);

        update(&region[1]).await;
        let parts = cloud
            .things()
            .into_iter()
            .filter(|it| it.name.contains("-firewall-lb-"));
        assert_eq!(parts.count(), 0, "no role has ports of its own any more");
        update(&with_roles).await;
        for gone in machines.iter().chain(region.iter().rev()) {
            cloud.skip(Span::from_secs(600));
            ours.call(&call(Verb::Delete, gone)).await.unwrap();
        }
        cloud.skip(Span::from_secs(600));
        assert_eq!(self.left(&cloud), Vec::<String>::new());
    }

    /// A host that runs the servers gives them the addresses that the API shows. Without one, nobody
    /// reaches another host by them.
    pub(crate) async fn machines_have_the_addresses_that_are_shown(&self) {
        let cloud = cloud(self.fast(26)).await;
        let ours = self.adapter(&cloud, 1);
        let one = self.machine("shop/cp/1");
        for wanted in self
            .foundation(&[443])
            .into_iter()
            .chain([Arc::clone(&one)])
        {
            ours.call(&call(Verb::Create, &wanted)).await.unwrap();
        }
        cloud.skip(Span::from_secs(600));
        let shown = ours.call(&call(Verb::Await, &one)).await.unwrap();
        let Reply::Exists(shown) = shown else {
            panic!("{shown:?}");
        };
        let machines = cloud.machines();
        assert_eq!(machines.len(), 1, "{machines:?}");
        let (machine, private) = (&machines[0], machines[0].private.first());
        assert!(machine.public.unwrap().is_loopback(), "{machine:?}");
        assert_eq!(
            (machine.public, private.map(|it| it.address)),
            (shown.address, shown.private)
        );
        assert_eq!(private.is_some(), cloud::has_networks::<V>());
        if let Some(private) = private {
            assert!(private.range.contains(&private.address), "{machine:?}");
            assert!(machine.user_data.starts_with("#cloud-config\n"));
        } else {
            assert!(machine.user_data.starts_with("#!/bin/sh\nQ_SSH="));
        }
    }

    /// Creates a network, a firewall and twelve machines at once; returns the list.
    pub(crate) async fn create_many_at_once(&self, cloud: &FakeCloud) -> Vec<ProviderResource> {
        let ours = Arc::new(self.adapter(cloud, 1));
        for wanted in self.foundation(&[443]) {
            ours.call(&call(Verb::Create, &wanted)).await.unwrap();
        }
        let mut tasks = Vec::new();
        for number in 1..=12 {
            let machine = self.machine(&format!("shop/cp/{number}"));
            let ours = Arc::clone(&ours);
            tasks.push(tokio::spawn(async move {
                ours.call(&call(Verb::Create, &machine)).await
            }));
        }
        for task in tasks {
            let outcome = task.await.unwrap();
            assert!(matches!(outcome, Ok(Reply::Exists(_))), "{outcome:?}");
        }
        let all = ours.call(&call(Verb::List, &self.network())).await;
        let Ok(Reply::List(all)) = all else {
            panic!("the answer must be a list, not {all:?}");
        };
        let keys: BTreeSet<_> = all
            .iter()
            .filter_map(|observed| observed.host_key.clone())
            .collect();
        assert_eq!(keys.len(), 12, "every machine has a host key of its own");
        all
    }
}

pub(crate) fn call(verb: Verb, resource: &Arc<Resource>) -> Call {
    Call {
        adapter: AdapterId::Provider(Arc::from(resource.provider.as_str())),
        verb,
        target: resource.id.clone(),
        kind: resource.spec.kind(),
        resource: Some(Arc::clone(resource)),
        key: IdempotencyKey(1),
        addresses: Vec::new(),
        peers: PeerTable::default(),
        serial: None,
    }
}

/// Makes a call for each resource in turn, and repeats it while the cloud is busy.
pub(crate) async fn call_each(
    cloud: &FakeCloud,
    ours: &dyn ProviderAdapter,
    verb: Verb,
    resources: &[Arc<Resource>],
) {
    for resource in resources {
        for attempt in 1.. {
            let outcome = ours.call(&call(verb, resource)).await;
            cloud.skip(Span::from_secs(600));
            let Err(error) = outcome else { break };
            let passes = matches!(error.class, ErrorClass::Busy | ErrorClass::Retryable);
            assert!(passes && attempt < 6, "{verb} {}: {error}", resource.id);
        }
    }
}

/// Lists all resources, in the order of their IDs.
async fn list(
    ours: &dyn ProviderAdapter,
    any: &Arc<Resource>,
) -> Result<Vec<ProviderResource>, ApiError> {
    let Reply::List(mut all) = ours.call(&call(Verb::List, any)).await? else {
        panic!("the reply to a list is a list");
    };
    all.sort_by(|one, other| one.id.cmp(&other.id));
    Ok(all)
}

pub(crate) fn fault(verb: VendorFaultVerb) -> VendorFault {
    quorate_fake_clouds::VendorFault::new(verb)
}

/// A fault that affects this share of requests.
pub(crate) fn share(verb: VendorFaultVerb, percent: &str) -> VendorFault {
    let share: Percent = serde_json::from_value(serde_json::json!(percent)).unwrap();
    VendorFault {
        share: Some(share),
        ..fault(verb)
    }
}

/// The tests that every vendor's cloud has to pass.
macro_rules! conformance {
    ($fixture:expr) => {
        crate::fixture::conformance!($fixture, without_networks);

        #[tokio::test]
        async fn roles_have_ports_of_their_own() {
            $fixture.roles_have_ports_of_their_own().await;
        }
    };
    ($fixture:expr, without_networks) => {
        use crate::fixture::{MadeObjects, fault, share};
        use quorate_fake_clouds::VendorFaultVerb;
        use tokio::sync::OnceCell;

        /// What the suite makes without faults. With faults it must make the same, and as often.
        static MADE: OnceCell<MadeObjects> = OnceCell::const_new();

        async fn made() -> &'static MadeObjects {
            let run = || async { $fixture.run_suite(1).await };
            MADE.get_or_init(run).await
        }

        #[tokio::test(flavor = "multi_thread")]
        async fn it_conforms() {
            assert!(!made().await.is_empty());
        }

        #[tokio::test(flavor = "multi_thread")]
        async fn it_conforms_when_requests_fail() {
            let mut gateway = share(VendorFaultVerb::Error, "4%");
            gateway.status = Some(502);
            let server = share(VendorFaultVerb::Error, "4%");
            let lost = share(VendorFaultVerb::LostReply, "12%");
            let settings = $fixture.fast(3);
            let done = $fixture
                .run_suite_with(settings, [gateway, server, lost])
                .await;
            assert_eq!(done, *made().await);
        }

        #[tokio::test(flavor = "multi_thread")]
        async fn it_conforms_when_requests_are_throttled() {
            let mut injected = fault(VendorFaultVerb::Throttle);
            injected.rate = Some(serde_json::from_value(serde_json::json!("1/m")).unwrap());
            injected.limit = Some(30);
            // One more in each real second: also a busy host sends more requests than that.
            let settings = quorate_fake_clouds::FakeCloudSettings {
                speed: 60.0,
                ..$fixture.fast(6)
            };
            let done = $fixture.run_suite_with(settings, [injected]).await;
            assert_eq!(done, *made().await);
        }

        #[tokio::test(flavor = "multi_thread")]
        async fn it_conforms_when_actions_are_slow() {
            let mut injected = fault(VendorFaultVerb::Slow);
            injected.factor = Some(4.0);
            let done = $fixture.run_suite_with($fixture.fast(7), [injected]).await;
            assert_eq!(done, *made().await);
        }

        #[tokio::test(flavor = "multi_thread")]
        async fn each_fault_has_its_error_class() {
            $fixture.each_fault_has_its_error_class().await;
        }

        #[tokio::test(flavor = "multi_thread")]
        async fn machines_have_the_addresses_that_are_shown() {
            $fixture.machines_have_the_addresses_that_are_shown().await;
        }

        #[tokio::test(flavor = "multi_thread")]
        async fn a_machine_starts_after_each_kind_of_stop() {
            $fixture.a_machine_starts_after_each_kind_of_stop().await;
        }

        #[tokio::test(flavor = "multi_thread")]
        async fn a_machine_that_stops_is_busy() {
            $fixture.a_machine_that_stops_is_busy().await;
        }

        #[tokio::test(flavor = "multi_thread")]
        async fn only_a_restart_resets_a_running_machine() {
            $fixture.only_a_restart_resets_a_running_machine().await;
        }

        #[tokio::test(flavor = "multi_thread")]
        async fn a_missing_permission_is_named() {
            $fixture.a_missing_permission_is_named().await;
        }

        #[tokio::test(flavor = "multi_thread")]
        async fn tags_follow_the_manifest() {
            $fixture.tags_follow_the_manifest().await;
        }

        #[tokio::test(flavor = "multi_thread")]
        async fn lists_require_only_the_justified_fields() {
            $fixture.lists_require_only_the_justified_fields().await;
        }

        #[tokio::test]
        async fn an_unknown_region_is_the_only_problem() {
            $fixture.an_unknown_region_is_the_only_problem().await;
        }

        #[tokio::test]
        async fn advice_of_the_preflight_helps() {
            $fixture.advice_of_the_preflight_helps().await;
        }

        #[tokio::test(flavor = "multi_thread")]
        async fn a_throttled_request_says_how_long_to_wait() {
            $fixture.a_throttled_request_says_how_long_to_wait().await;
        }
    };
}

pub(crate) use conformance;
