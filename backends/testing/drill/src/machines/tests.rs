//! Tests scripts and signals on real network namespaces, processes and containers that these tests create.

use super::*;
use crate::action::{BlockedTraffic, HostProcess};
use quorate_testing::{copy_program, wait_until};
use std::net::Ipv4Addr;
use std::process::{Command as Sync, Stdio};

/// A network namespace with a server, and a link to this host; removed when dropped.
struct TestNamespace {
    name: String,
    /// The third octet of its addresses.
    octet: u8,
    server: std::process::Child,
}

/// Returns a fault key that is unique to this test process, because keys are used as file names in /run.
fn key(name: &str) -> String {
    format!("{name}x{}", std::process::id())
}

/// Cuts short the sleep after which a fault's script undoes the fault. `inside` is the command prefix that enters the
/// script's namespaces.
fn end_sleep(key: &str, inside: &str) {
    let guard = guard_pid_file(key);
    let kill = format!("{inside} sh -c 'pkill -P \"$(cat {})\"'", guard.display());
    wait_until("the fault's script sleeps", || sh(&kill));
}

/// Returns the PID file of the background script that undoes a fault when it expires.
fn guard_pid_file(key: &str) -> std::path::PathBuf {
    format!("/run/quorate-drill-{key}.pid").into()
}

fn first_child(pid: u32) -> Option<u32> {
    let text = std::fs::read_to_string(format!("/proc/{pid}/task/{pid}/children"));
    text.ok()?.split_whitespace().next()?.parse().ok()
}

fn sh(text: &str) -> bool {
    let status = Sync::new("sh")
        .args(["-c", text])
        .stderr(Stdio::null())
        .status();
    status.is_ok_and(|status| status.success())
}

impl TestNamespace {
    fn new() -> Option<Self> {
        if !sh("python3 -c 'import select, socket'") {
            quorate_testing::skip("the server in the namespace needs python3");
            return None;
        }
        // The test that creates a namespace owns its name, which determines the addresses. A namespace that a killed
        // test left behind is not reused.
        let make = |octet: &u8| sh(&format!("ip netns add qdrill{octet}"));
        let first = std::process::id() as u8;
        let mut octets = (0..=u8::MAX).map(|offset| first.wrapping_add(offset));
        let Some(octet) = octets.find(make) else {
            quorate_testing::skip("network namespaces need root and iproute2");
            return None;
        };
        let name = format!("qdrill{octet}");
        let created = sh(&format!(
            "ip link add {name} type veth peer name eth0 netns {name} \
             && ip address add 10.209.{octet}.1/24 dev {name} && ip link set {name} up \
             && ip -n {name} address add 10.209.{octet}.2/24 dev eth0 \
             && ip -n {name} link set lo up && ip -n {name} link set eth0 up \
             && ip netns exec {name} nft list tables"
        ));
        if !created {
            sh(&format!("ip link del {name}; ip netns del {name}"));
            quorate_testing::skip("network namespaces need root, iproute2 and nftables");
            return None;
        }
        // The server listens on two ports; the SSH port is never blocked.
        let listen = "import socket,select\ns=[socket.create_server(('0.0.0.0',p)) for p in (22,80)]\n\
             while 1:\n for x in select.select(s,[],[])[0]:\n  c,_=x.accept();c.send(b'x');c.close()";
        let server = Sync::new("nsenter")
            .arg(format!("--net=/run/netns/{name}"))
            .args(["python3", "-c", listen])
            .spawn();
        let namespace = Self {
            name,
            octet,
            server: server.expect("util-linux is installed"),
        };
        wait_until("the server answers", || namespace.responds(80));
        Some(namespace)
    }

    fn responds(&self, port: u16) -> bool {
        let address = std::net::SocketAddr::from(([10, 209, self.octet, 2], port));
        std::net::TcpStream::connect_timeout(&address, Duration::from_secs(2)).is_ok()
    }

    fn has_table(&self) -> bool {
        let name = &self.name;
        sh(&format!(
            "ip netns exec {name} nft list tables | grep -q quorate_drill"
        ))
    }
}

impl Drop for TestNamespace {
    fn drop(&mut self) {
        self.server.kill().unwrap();
        self.server.wait().unwrap();
        let name = &self.name;
        sh(&format!("ip link del {name}; ip netns del {name}"));
    }
}

fn block(key: &str, traffic: &BlockedTraffic) -> MachineJob<'static> {
    job("block", BLOCK)
        .with("Q_INSIDE", "1".to_owned())
        .with("Q_KEY", key.to_owned())
        .with("Q_SECONDS", "600".to_owned())
        .with("Q_RULES", nft_rules(key, traffic, &[22], &[]))
}

#[tokio::test]
#[ignore = "needs root, nftables and python3"]
async fn block_script_drops_packets_but_ssh() {
    let Some(namespace) = TestNamespace::new() else {
        return;
    };
    let (pid, key) = (namespace.server.id(), key("t1"));
    let address = |last: u8| vec![Ipv4Addr::new(10, 209, namespace.octet, last)];
    let us = BlockedTraffic::Both(address(1));
    let from_us = BlockedTraffic::From(address(1));
    let others = BlockedTraffic::Both(address(77));
    let cases = [
        (BlockedTraffic::Everything, false),
        (us, false),
        (from_us, false),
        (others, true),
    ];
    for (traffic, passes) in cases {
        run_in_container(pid, false, &block(&key, &traffic))
            .await
            .unwrap();
        assert!(namespace.has_table());
        wait_until("the guard is there", || guard_pid_file(&key).exists());
        assert_eq!(namespace.responds(80), passes, "{traffic:?}");
        assert!(namespace.responds(22), "ssh passes: {traffic:?}");
        let unblock = job("unblock", UNBLOCK).with("Q_KEY", key.clone());
        let unblock = unblock.with("Q_INSIDE", "1".to_owned());
        run_in_container(pid, false, &unblock).await.unwrap();
        assert!(namespace.responds(80) && !namespace.has_table());
        assert!(!guard_pid_file(&key).exists());
        run_in_container(pid, false, &unblock)
            .await
            .expect("it can be undone twice");
    }
}

#[tokio::test]
#[ignore = "needs root, nftables and python3"]
async fn block_script_expires() {
    let Some(namespace) = TestNamespace::new() else {
        return;
    };
    let (pid, key) = (namespace.server.id(), key("t2"));
    run_in_container(pid, false, &block(&key, &BlockedTraffic::Everything))
        .await
        .unwrap();
    assert!(!namespace.responds(80) && namespace.has_table());
    end_sleep(&key, "");
    wait_until("the block expires", || !namespace.has_table());
    assert!(namespace.responds(80));
}

#[tokio::test]
#[ignore = "needs root, tc and python3"]
async fn delay_script_delays_packets_or_names_what_is_missing() {
    let Some(namespace) = TestNamespace::new() else {
        return;
    };
    let (pid, key) = (namespace.server.id(), key("t3"));
    let own = format!("10.209.{}.2", namespace.octet);
    let delay = job("delay", DELAY)
        .with("Q_INSIDE", "1".to_owned())
        .with("Q_KEY", key.clone())
        .with("Q_SECONDS", "600".to_owned())
        .with("Q_OWN", own.clone())
        .with("Q_NETEM", "delay 200000us 0us".to_owned())
        .with("Q_TOWARDS", String::new())
        .with("Q_SSH", "22".to_owned());
    let undelay = job("undelay", UNDELAY)
        .with("Q_INSIDE", "1".to_owned())
        .with("Q_KEY", key)
        .with("Q_OWN", own);
    let prio = format!(
        "ip netns exec {} tc qdisc show | grep -q 7a1:",
        namespace.name
    );
    match run_in_container(pid, false, &delay).await {
        Ok(()) => {
            let started = Instant::now();
            assert!(namespace.responds(80));
            assert!(started.elapsed() >= Duration::from_millis(180));
            assert!(sh(&prio));
        }
        Err(InjectError::Unsupported(why)) => {
            quorate_testing::skip(format_args!(
                "{why}; it needs a kernel with sch_prio and sch_netem"
            ));
            assert!(why.to_string().contains("this kernel has no"), "{why}");
        }
        Err(other) => panic!("{other}"),
    }
    run_in_container(pid, false, &undelay).await.unwrap();
    assert!(!sh(&prio), "the queueing discipline is removed");
}

#[tokio::test]
async fn signal_refuses_another_process_with_the_same_pid() {
    let mut child = Sync::new("sleep").arg("600").spawn().unwrap();
    let process = process_of(child.id()).expect("it runs");
    let state = || {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", process.pid)).unwrap();
        let (_, fields) = stat.rsplit_once(')').unwrap();
        fields.trim().chars().next().unwrap()
    };
    signal(&process, "STOP").await.unwrap();
    wait_until("the process is paused", || state() == 'T');
    let other = HostProcess {
        start_time: process.start_time + 1,
        ..process.clone()
    };
    assert!(signal(&other, "CONT").await.is_err());
    assert_eq!(state(), 'T');
    signal(&process, "CONT").await.unwrap();
    wait_until("the process is resumed", || state() == 'S');
    child.kill().unwrap();
    child.wait().unwrap();
    assert_eq!(process_of(process.pid), None);
}

/// A container that sleeps; removed when dropped.
struct TestContainer(crate::action::LocalDomain);

impl TestContainer {
    fn new() -> Option<Self> {
        let name = format!("qdrill-{}", std::process::id());
        let uri = "lxc:///".to_owned();
        let has_libvirt = sh("timeout 10 virsh --quiet --connect lxc:/// version >/dev/null");
        let label = |name: &str, value: &str| format!("<q:label name='{name}' value='{value}'/>");
        let xml = format!(
            "<domain type='lxc'><name>{name}</name><metadata>\
             <q:machine xmlns:q='https://quorate.dev/libvirt/1'>{}{}</q:machine></metadata>\
             <memory unit='MiB'>64</memory><os><type>exe</type><init>/bin/sleep</init>\
             <initarg>600</initarg></os><features><privnet/></features>\
             <devices><console type='pty'/></devices></domain>",
            label("quorate.dev/uid", "00000000000000ab"),
            label("quorate.dev/id", "q_w_1"),
        );
        let file = std::env::temp_dir().join(format!("{name}.xml"));
        std::fs::write(&file, xml).unwrap();
        let path = file.display();
        let created = has_libvirt
            && sh(&format!(
                "exec >/dev/null; virsh -c {uri} define {path} && virsh -c {uri} start {name}"
            ));
        std::fs::remove_file(&file).unwrap();
        let container = Self(crate::action::LocalDomain {
            uri,
            name,
            container: true,
        });
        if !created {
            quorate_testing::skip(
                "no container can be made; `ci/lab/tools/libvirt start` brings libvirt",
            );
            return None;
        }
        Some(container)
    }
}

impl Drop for TestContainer {
    fn drop(&mut self) {
        let (uri, name) = (&self.0.uri, &self.0.name);
        sh(&format!(
            "exec >/dev/null; virsh -c {uri} destroy {name}; virsh -c {uri} undefine {name}"
        ));
    }
}

fn injector() -> MachineInjector {
    let hosts = MachineAdapter::new(quorate_hosts::MachineSettings {
        cluster: "q".to_owned(),
        uid: 0xab,
        destinations: Arc::new(|_: &ResourceId, _: &[(ResourceId, Ipv4Addr)]| None),
        host_keys: Arc::new(quorate_hosts::MemoryHostKeys::default()),
        agent_binary: None,
        packages: None,
        image_repository: None,
        parallel: 1,
        timeouts: quorate_hosts::SshTimeouts::default(),
    });
    MachineInjector::new(Arc::new(hosts), 22)
}

#[tokio::test]
#[ignore = "needs libvirt with LXC"]
async fn inject_and_undo_work_on_a_container() {
    let Some(container) = TestContainer::new() else {
        return;
    };
    let (injector, domain) = (injector(), container.0.clone());
    assert!(is_owned(&domain, 0xab, "q/w/1").await.unwrap());
    assert!(!is_owned(&domain, 0xab, "q/w/2").await.unwrap());
    assert!(!is_owned(&domain, 0xac, "q/w/1").await.unwrap());

    let first = virsh::pid(&domain).await.unwrap();
    let cut = DrillAction::PowerCut(domain.clone());
    let before = Instant::now();
    let died = injector.inject(&cut).await.unwrap();
    assert!(died > before);
    assert!(!virsh::is_running(&domain).await.unwrap());
    injector.undo(&cut.undo()).await.unwrap();
    let second = virsh::pid(&domain).await.unwrap();
    assert_ne!(first, second, "it started again");
    injector
        .undo(&cut.undo())
        .await
        .expect("it can be undone twice");
    assert_eq!(
        virsh::pid(&domain).await.unwrap(),
        second,
        "a running machine is left alone"
    );

    let pause = DrillAction::Pause(domain.clone());
    match injector.inject(&pause).await {
        Ok(_) => {
            injector.undo(&pause.undo()).await.unwrap();
            injector
                .undo(&pause.undo())
                .await
                .expect("it can be undone twice");
        }
        Err(InjectError::Unsupported(why)) => {
            quorate_testing::skip(format_args!("containers cannot be paused here: {why}"))
        }
        Err(other) => panic!("{other}"),
    }

    let at = MachineNetwork {
        machine: ResourceId::new("q/w/1"),
        container: Some(domain.clone()),
    };
    let block = DrillAction::Block {
        at,
        key: key("t9"),
        traffic: BlockedTraffic::Everything,
        expires_after: quorate_manifest::time::Span::from_secs(60),
    };
    let pid = virsh::pid(&domain).await.unwrap();
    let table = format!("nsenter -t {pid} -n nft list tables | grep -q quorate_drill");
    injector.inject(&block).await.unwrap();
    assert!(sh(&table));
    injector.undo(&block.undo()).await.unwrap();
    assert!(!sh(&table));
    // A machine that is off has nothing to undo.
    injector.inject(&cut).await.unwrap();
    injector.undo(&block.undo()).await.unwrap();
}

/// A process called `etcd` in its own process namespace; removed when dropped.
struct TestProcess {
    outer: std::process::Child,
    /// The PID of the process's parent on this host.
    pid: u32,
    _dir: tempfile::TempDir,
}

impl TestProcess {
    fn new() -> Option<Self> {
        let dir = tempfile::tempdir().unwrap();
        let name = dir.path().join("etcd");
        copy_program(std::path::Path::new("/bin/sleep"), &name);
        let mut outer = Sync::new("unshare")
            .args([
                "--fork",
                "--pid",
                "--mount-proc",
                "--kill-child",
                "sh",
                "-c",
            ])
            .arg(format!("{} 600 & wait; sleep 600", name.display()))
            .stderr(Stdio::null())
            .spawn()
            .inspect_err(|_| quorate_testing::skip("process namespaces need root and unshare(1)"))
            .ok()?;
        let mut found = None;
        wait_until("the process runs, or cannot", || {
            found = first_child(outer.id()).filter(|shell| first_child(*shell).is_some());
            found.is_some() || outer.try_wait().unwrap().is_some()
        });
        let Some(pid) = found else {
            quorate_testing::skip("process namespaces need root and unshare(1)");
            return None;
        };
        Some(Self {
            outer,
            pid,
            _dir: dir,
        })
    }

    /// Returns the state letter of the process, or `None` if it has exited.
    fn state(&self) -> Option<char> {
        let child = first_child(self.pid)?;
        let stat = std::fs::read_to_string(format!("/proc/{child}/stat")).ok()?;
        if !stat.contains("(etcd)") {
            return None;
        }
        stat.rsplit_once(')')?.1.trim_start().chars().next()
    }

    fn await_state(&self, state: Option<char>) {
        wait_until(&format!("the state is {state:?}"), || self.state() == state);
    }
}

impl Drop for TestProcess {
    fn drop(&mut self) {
        self.outer.kill().unwrap();
        self.outer.wait().unwrap();
    }
}

#[tokio::test]
#[ignore = "needs root and unshare"]
async fn process_scripts_pause_resume_and_kill() {
    let Some(process) = TestProcess::new() else {
        return;
    };
    let job = |script| {
        process_job("test a process", script, FaultProcess::Etcd).with("Q_INSIDE", "1".to_owned())
    };
    let pause = |key: &str| {
        let job = job(PAUSE_PROCESS).with("Q_KEY", key.to_owned());
        job.with("Q_SECONDS", "600".to_owned())
    };
    let run = async |job: MachineJob<'static>| run_in_container(process.pid, true, &job).await;
    let [first, second] = ["p1", "p2"].map(key);
    run(pause(&first)).await.unwrap();
    process.await_state(Some('T'));
    wait_until("the guard is there", || guard_pid_file(&first).exists());
    let resume = job(RESUME_PROCESS).with("Q_KEY", first.clone());
    run(resume).await.unwrap();
    process.await_state(Some('S'));
    assert!(!guard_pid_file(&first).exists());
    run(pause(&second)).await.unwrap();
    process.await_state(Some('T'));
    let inside = format!("nsenter --target {} --pid --mount", process.pid);
    end_sleep(&second, &inside);
    process.await_state(Some('S'));
    run(job(PROCESS_RUNS)).await.unwrap();
    run(job(KILL_PROCESS)).await.unwrap();
    process.await_state(None);
    let again = run(job(PROCESS_RUNS)).await.unwrap_err();
    assert!(matches!(again, InjectError::Failed(_)), "{again:?}");
    let missing = run(job(KILL_PROCESS)).await.unwrap_err();
    assert!(
        matches!(missing, InjectError::Unsupported(_)),
        "{missing:?}"
    );
}
