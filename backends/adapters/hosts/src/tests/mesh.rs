//! The jobs of a machine's peer and links.

use super::*;
use quorate_model::call::MachineReport;
use quorate_model::mesh::{PeerTable, links_fingerprint};

#[tokio::test]
async fn call_uploads_the_mesh_agent_once() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "abc").unwrap();
    let key = format!("key {}", MeshKey([5; 32]));
    let outputs = [
        "wants program x86_64\n",
        "wants offset 0\n",
        "received 0",
        &format!("note: SELinux may not let it be used\n{key}"),
    ];
    let create = call(Verb::Create, Some(peer()), Kind::Peer, &[]);
    let (without_agent, _) = hosts(&outputs, None, true);
    let error = without_agent.call(&create).await.unwrap_err();
    assert!(error.detail.contains("no agent for x86_64"), "{error}");
    let (hosts, jobs) = hosts(&outputs, Some(file.path().to_owned()), true);
    let outcome = hosts.call(&create).await;
    let view = MachineReport {
        installed: vec![(Kind::Peer, peer().fingerprint())],
        mesh_key: Some(MeshKey([5; 32])),
        notes: ["SELinux may not let it be used".to_owned()].into(),
        ..MachineReport::default()
    };
    assert_eq!(outcome, Ok(Reply::Machine(view)));
    let jobs = jobs.lock().unwrap();
    let titles: Vec<_> = jobs.iter().map(|it| (it.title, it.has_input)).collect();
    let set_up = ("set up the mesh peer", false);
    let upload = |has_chunk| ("upload the agent", has_chunk);
    assert_eq!(titles, [set_up, upload(false), upload(true), set_up]);
    // FIPS 180-2, appendix B.1.
    let digest = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
    assert!(argument(&jobs[0], "Q_PROGRAMS").unwrap().contains(digest));
    assert!(argument(&jobs[2], "Q_TO").unwrap().contains(digest));
}

#[tokio::test]
async fn call_fails_when_the_peer_script_prints_no_key() {
    for output in ["", "key nonsense\n"] {
        let (hosts, _) = hosts(&[output], None, true);
        let outcome = hosts
            .call(&call(Verb::Create, Some(peer()), Kind::Peer, &[]))
            .await;
        assert_eq!(outcome.unwrap_err().class, ErrorClass::Retryable);
    }
}

#[tokio::test]
async fn call_confirms_filter_and_keys_of_a_peer() {
    let key = format!("wants confirmation\nkey {}\n", MeshKey([1; 32]));
    let mut spec = peer();
    let ResourceSpec::Peer { access, .. } = &mut spec else {
        unreachable!("a peer");
    };
    access.keys = Some(vec!["ssh-ed25519 AAAA ana".to_owned()]);
    let create = call(Verb::Create, Some(spec), Kind::Peer, &[]);
    let (hosts, jobs) = hosts(&[&key, "", &key], None, true);
    assert!(hosts.call(&create).await.is_ok());
    let lost = ApiError::new(ErrorClass::Retryable, "no connection");
    hosts.runner.push_error(lost);
    let error = hosts.call(&create).await.unwrap_err();
    assert_eq!(
        error.class,
        ErrorClass::Invalid,
        "a repetition changes nothing"
    );
    for part in ["spec.firewall.ssh", "rolls them back", "no connection"] {
        assert!(error.detail.contains(part), "{part} in {error}");
    }
    let jobs = jobs.lock().unwrap();
    assert_eq!(argument(&jobs[0], "Q_KEYS"), Some("ssh-ed25519 AAAA ana\n"));
    assert_eq!(argument(&jobs[0], "Q_KEYS_SET"), Some("yes"));
    assert!(
        argument(&jobs[0], "Q_RULES")
            .unwrap()
            .contains("tcp dport $ssh")
    );
    assert_eq!(jobs[1].title, "confirm the host firewall and the keys");
    assert_eq!(argument(&jobs[1], "Q_PRINT"), argument(&jobs[0], "Q_PRINT"));
}

#[tokio::test]
async fn call_sends_links_with_the_fingerprint_of_the_peer_table() {
    let (hosts, jobs) = hosts(&[""], None, true);
    let spec = ResourceSpec::Links { keepalive_s: 25 };
    let links = call(Verb::Create, Some(spec.clone()), Kind::Links, &mesh_peers());
    assert_eq!(hosts.call(&links).await, Ok(Reply::Done));
    let jobs = jobs.lock().unwrap();
    let list = argument(&jobs[0], "Q_LINKS").unwrap();
    let table: PeerTable = mesh_peers().into_iter().collect();
    let machine = ResourceId::new("shop/w/1");
    let fingerprint = links_fingerprint(spec.fingerprint(), table.fingerprint(), &machine);
    let (read, peers) = links::read_links(list).unwrap();
    assert_eq!(read, fingerprint);
    assert_eq!(
        peers.into_keys().collect::<Vec<_>>(),
        [MeshKey([2; 32]).to_string()]
    );
}
