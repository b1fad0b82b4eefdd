//! Commands that need the last observation: whether a machine may be forgotten, and whether a provider is
//! misconfigured.

use super::test_cluster::{HOSTS, TestCluster, manifest, undone_steps};
use crate::engine::{Engine, ForgetRefusal, Mode, forget_machine};
use crate::journal::JournalState;
use crate::seam::EngineExit;
use crate::tests::id;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::Kind;

#[test]
fn forget_removes_a_dead_static_host() {
    let mut cluster = TestCluster::built(&manifest(1, &HOSTS));
    let smaller = manifest(1, &HOSTS[..1]);
    cluster.unreachable_hosts.insert(id("own/2"));
    let undone = undone_steps(cluster.apply(&smaller));
    assert!(format!("{undone:?}").contains("run `quorate forget`"));
    let engine = cluster.observe(&smaller);
    let (journal, observed) = (engine.journal_state(), engine.observation());
    let entry = forget_machine(journal, observed, &id("own/2"), "burnt down", 5);
    let entry = entry.expect("it is silent");
    cluster.journal.push(entry);

    assert_eq!(cluster.apply(&smaller), EngineExit::Converged);
    let links = ["update shop/own/1/links", "update shop/w/1/links"];
    assert_eq!(
        cluster.mutations(),
        links,
        "the others remove their tunnels"
    );
    for call in cluster.calls.iter().filter(|c| c.kind == Kind::Links) {
        assert!(call.peers.values().all(|peer| peer.machine != id("own/2")));
    }
    assert_eq!(JournalState::replay(&cluster.journal).peers.len(), 2);
    let before = cluster.journal.len();
    cluster.apply(&smaller);
    assert_eq!(cluster.journal.len(), before, "it stays forgotten");

    // Another host in its place is prepared like a new one.
    cluster.unreachable_hosts.clear();
    cluster.hosts.remove(&id("own/2"));
    assert_eq!(cluster.apply(&manifest(1, &HOSTS)), EngineExit::Converged);
    assert_eq!(cluster.mutations()[0], "create shop/own/2/host");
    assert_eq!(JournalState::replay(&cluster.journal).peers.len(), 3);
}

#[test]
fn forget_refuses_a_machine_that_may_be_alive() {
    let desired = manifest(2, &HOSTS);
    let mut cluster = TestCluster::built(&desired);
    cluster.unreachable_hosts.insert(id("own/2"));
    cluster.resources.remove(&id("w/2"));
    cluster.hosts.remove(&id("w/2"));
    cluster.unreachable_hosts.insert(id("w/2"));
    let mut engine = cluster.observe(&desired);
    let refusal = |engine: &Engine, path: &str| {
        let machine = id(path);
        let journal = engine.journal_state();
        let why = forget_machine(journal, engine.observation(), &machine, "", 1).err();
        let forced = forget_machine(journal, None, &machine, "", 1);
        if !matches!(why, Some(ForgetRefusal::UnknownMachine { .. })) {
            let mut after = journal.clone();
            after.apply(&forced.expect("by force"));
            assert!(!after.knows(&machine), "{path}");
        }
        why
    };
    let machine = id("w/1");
    let provider = "a".to_owned();
    let listed = ForgetRefusal::Listed { machine, provider };
    assert_eq!(refusal(&engine, "w/1"), Some(listed));
    let reachable = |machine| Some(ForgetRefusal::Reachable { machine });
    assert_eq!(refusal(&engine, "own/1"), reachable(id("own/1")));
    let unknown = |machine| Some(ForgetRefusal::UnknownMachine { machine });
    assert_eq!(refusal(&engine, "own/3"), unknown(id("own/3")));
    assert_eq!(refusal(&engine, "own/2"), None);
    assert_eq!(
        refusal(&engine, "w/2"),
        None,
        "its provider no longer lists it"
    );

    // A host that refuses the login, or has a full disk, is still running.
    let observed = engine.observation.as_mut().expect("it has observed");
    let error = ApiError::new(ErrorClass::Auth, "permission denied");
    observed.machines.insert(id("own/2"), Err(error.clone()));
    let machine = id("own/2");
    let failing = ForgetRefusal::Failing { machine, error };
    assert_eq!(refusal(&engine, "own/2"), Some(failing));

    // An unreachable provider may still have its machines. Static hosts do not depend on it.
    cluster.api_unreachable = true;
    let engine = cluster.observe(&desired);
    let unreachable = refusal(&engine, "w/2");
    assert!(
        matches!(unreachable, Some(ForgetRefusal::ProviderUnreachable { .. })),
        "{unreachable:?}"
    );
    assert_eq!(refusal(&engine, "own/2"), None);
}

#[test]
fn unreachable_provider_reports_one_without_our_resources() {
    let desired = manifest(1, &HOSTS);
    let misconfigured = |cluster: &mut TestCluster, class| {
        cluster.api_unreachable = true;
        let mut engine = cluster.observe(&desired);
        let observed = engine.observation.as_mut().expect("it has observed");
        let error = ApiError::new(class, "no");
        observed
            .providers
            .insert("a".to_owned(), Err(error.clone()));
        let preview = engine.preview(Mode::Apply).expect("there is room");
        assert!(engine.misconfigured_provider("rack", &preview).is_none());
        let (why, resources) = engine.misconfigured_provider("a", &preview)?;
        assert_eq!(*why, error);
        let ids: Vec<_> = resources.iter().map(|r| r.id.to_string()).collect();
        Some(ids)
    };
    let all = ["shop/firewall.a/fsn1", "shop/network.a/fsn1", "shop/w/1"];
    let all = Some(all.map(str::to_owned).to_vec());
    for class in [ErrorClass::Auth, ErrorClass::Retryable] {
        let found = misconfigured(&mut TestCluster::default(), class);
        assert_eq!(found, all, "{class}");
    }
    // No response at all means an outage.
    assert_eq!(
        misconfigured(&mut TestCluster::default(), ErrorClass::Unknown),
        None
    );
    // A provider that has the cluster's resources is not misconfigured.
    let mut cluster = TestCluster::built(&manifest(1, &[]));
    assert_eq!(misconfigured(&mut cluster, ErrorClass::Auth), None);
    // Neither is a provider that responds, or at which nothing is desired.
    let mut cluster = TestCluster::default();
    let engine = cluster.observe(&desired);
    let preview = engine.preview(Mode::Apply).expect("there is room");
    assert!(engine.misconfigured_provider("a", &preview).is_none());
    let preview = engine.preview(Mode::Destroy).expect("there is room");
    assert!(engine.misconfigured_provider("a", &preview).is_none());
}
