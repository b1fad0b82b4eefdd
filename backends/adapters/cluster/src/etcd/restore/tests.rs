use super::*;
use crate::SnapshotDir;
use crate::fake::{access, addresses, assert_error};
use crate::node::tests::LocalShell;
use quorate_fake_cluster::{FakeMachines, TestEtcd, control_plane, credentials, manifest};
use quorate_model::call::ErrorClass;
use quorate_node::{
    EtcdPaths, EtcdRestoreSource, NodeSession, RestoreAction, StoppedMember, restore_plan,
};
use std::fs;
use std::net::{SocketAddr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// The steps that restore a cluster of `count` control plane nodes on the one with this number.
fn plan(source: &EtcdRestoreSource, number: u32, count: u32) -> Vec<RestoreStep> {
    let control_planes: Vec<_> = (1..=count).map(control_plane).collect();
    restore_plan(source, &control_plane(number), &control_planes)
}

fn text(source: &EtcdRestoreSource) -> Vec<String> {
    plan(source, 2, 3).iter().map(ToString::to_string).collect()
}

#[test]
fn restore_plan_stops_all_members_first() {
    let expected = [
        "upload s.db to shop/cp/2, and check it",
        "prepare the data of a single-member etcd cluster on shop/cp/2",
        "stop etcd and the API server on shop/cp/1",
        "stop etcd and the API server on shop/cp/3",
        "stop etcd and the API server on shop/cp/2",
        "move the data on shop/cp/1 aside, so that it can join again",
        "move the data on shop/cp/3 aside, so that it can join again",
        "replace the data on shop/cp/2, and keep the old data",
        "start etcd and the API server on shop/cp/2",
    ];
    assert_eq!(text(&EtcdRestoreSource::Snapshot("s.db".into())), expected);
    let disk = text(&EtcdRestoreSource::Disk);
    assert_eq!(disk[2], expected[4]);
    assert_eq!(disk[3], "copy the data on the disk of shop/cp/2");
    assert_eq!(disk[4], expected[1]);
    assert_eq!(disk[5..], expected[5..]);
}

const POD: &str = "spec:\n  containers:\n  - command:\n    - etcd\n    \
    - --initial-cluster=a=https://192.0.2.1:2380,b=https://192.0.2.2:2380\n    \
    - --initial-cluster-state=existing\n    image: registry.k8s.io/etcd:3.5.15-0\n";

/// The directories of one machine.
struct EtcdMachine {
    kube: String,
    data: String,
    keep: String,
    peer: String,
}

impl EtcdMachine {
    fn new(dir: &Path, etcd: &TestEtcd, number: u32) -> Self {
        let here = |name: &str| dir.join(format!("{name}{number}")).display().to_string();
        let machine = Self {
            kube: here("kube"),
            data: etcd.data_dir(number),
            keep: here("keep"),
            peer: format!("https://{}:2380", etcd.address(number)),
        };
        fs::create_dir_all(format!("{}/manifests", machine.kube)).unwrap();
        fs::write(machine.pod("etcd"), POD).unwrap();
        fs::write(machine.pod("kube-apiserver"), "api\n").unwrap();
        machine
    }

    fn pod(&self, name: &str) -> String {
        format!("{}/manifests/{name}.yaml", self.kube)
    }

    fn paths(&self) -> EtcdPaths {
        EtcdPaths {
            manifests: format!("{}/manifests", self.kube),
            member: format!("{}/member", self.data),
            work_dir: format!("{}/ab", self.keep),
        }
    }

    /// Runs a step. If `time` is given, all of its processes are killed after that time.
    async fn act_for(&self, step: &RestoreStep, time: Option<Duration>) -> Result<(), ApiError> {
        let (mut shell, manifest) = (LocalShell::new(Path::new(&self.kube)), manifest());
        shell.kill_at = time.map(|it| Instant::now() + it);
        let node = NodeSession::new(shell, &manifest, &step.machine)?;
        quorate_node::restore(node, &self.paths(), &step.action, &self.peer)
            .await
            .map(drop)
    }

    async fn act(&self, step: &RestoreStep) -> Result<(), ApiError> {
        self.act_for(step, None).await
    }

    /// Starts a step, and kills it after this many milliseconds.
    async fn interrupt(&self, step: &RestoreStep, ms: u64) {
        drop(self.act_for(step, Some(Duration::from_millis(ms))).await);
    }

    /// Returns `None` if the machine's member is running.
    async fn survey(&self) -> Option<StoppedMember> {
        let (shell, manifest) = (LocalShell::new(Path::new(&self.kube)), manifest());
        let node = NodeSession::new(shell, &manifest, &control_plane(1)).unwrap();
        quorate_node::survey(node, &self.paths())
            .await
            .unwrap()
            .value
    }
}

/// Whether etcd's tool can start at a higher revision than that of the snapshot.
fn has_bump_revision() -> bool {
    let mut tool = Command::new("etcdctl");
    let tool = tool.env("ETCDCTL_API", "3").arg("version").output();
    let stdout = String::from_utf8(tool.unwrap().stdout).unwrap();
    let version = stdout.split_whitespace().nth(2).unwrap();
    let numbers: Vec<u32> = version.split('.').map(|n| n.parse().unwrap()).collect();
    match numbers[..] {
        [3, 4, patch] => patch >= 27,
        [3, 5, patch] => patch >= 10,
        _ => true,
    }
}

/// Three control plane nodes of which two are lost, a snapshot, and a key that was written after the snapshot.
struct LostQuorum {
    etcd: TestEtcd,
    machines: Vec<EtcdMachine>,
    access: ClusterAccess<quorate_fake_cluster::FakeRunner>,
    snapshot: PathBuf,
    /// The last revision that was written.
    revision: u64,
    _dir: TempDir,
}

impl LostQuorum {
    async fn new() -> Option<Self> {
        if !TestEtcd::is_available() {
            return None;
        }
        let mut etcd = TestEtcd::start_cluster(3);
        let mut lab = FakeMachines::default();
        let member = SocketAddr::from((etcd.address(1), 2379));
        let here = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 2379);
        lab.routes.insert((control_plane(1), here), member);
        lab.credentials
            .insert(control_plane(1), credentials(&etcd.pki));
        let access = access(&Arc::new(lab));
        let dir = tempfile::Builder::new()
            .prefix("quorate-restore-")
            .tempdir()
            .unwrap();
        etcd.ctl(1, &["put", "kept", "1"]).unwrap();
        let sealed = "k8s:enc:secretbox:v1:key17:x";
        etcd.ctl(1, &["put", "sealed", sealed]).unwrap();
        let to = SnapshotDir::new(dir.path().join("snapshots"), 3);
        let addresses = addresses();
        let taken = access.snapshot(&addresses, &to).await.unwrap();
        assert!(taken.revision > 1 && taken.bytes > 10_000, "{taken:?}");
        etcd.ctl(1, &["put", "late", "1"]).unwrap();
        // etcd writes its database with a delay, but not after a defragmentation.
        etcd.ctl(1, &["defrag"]).unwrap();
        let revision = access
            .status_at(&control_plane(1), &addresses)
            .await
            .unwrap();
        etcd.kill(2);
        etcd.kill(3);
        let machines = (1..=3).map(|n| EtcdMachine::new(dir.path(), &etcd, n));
        Some(Self {
            machines: machines.collect(),
            snapshot: taken.path,
            revision: revision.header.revision,
            etcd,
            access,
            _dir: dir,
        })
    }

    fn machine(&self, of: &ResourceId) -> &EtcdMachine {
        let number = of.as_str().rsplit('/').next().unwrap();
        &self.machines[number.parse::<usize>().unwrap() - 1]
    }

    /// Starts the new cluster and checks its data. `late` is the expected value of the key that was written after the
    /// snapshot.
    fn assert_restored(&mut self, late: &str) {
        let machine = &self.machines[0];
        let pod = fs::read_to_string(machine.pod("etcd")).unwrap();
        let alone = format!("--initial-cluster=shop-cp-1={}\n", machine.peer);
        assert!(pod.contains(&alone), "{pod}");
        assert!(pod.contains("--initial-cluster-state=new\n"), "{pod}");
        assert_eq!(
            fs::read_to_string(machine.pod("kube-apiserver")).unwrap(),
            "api\n"
        );
        self.etcd.start(1, "new", &[1]);
        self.etcd.await_leader(1);
        let value = |key| self.etcd.ctl(1, &["get", key, "--print-value-only"]);
        assert_eq!(value("kept").unwrap(), "1\n");
        assert_eq!(value("late").unwrap(), late);
        let status = self.etcd.ctl(1, &["endpoint", "status", "-w", "json"]);
        let status: serde_json::Value = serde_json::from_str(&status.unwrap()).unwrap();
        let revision = status[0]["Status"]["header"]["revision"].as_u64();
        assert!(
            revision > Some(self.revision) || !has_bump_revision(),
            "{revision:?}: clients that know {} would miss changes",
            self.revision
        );
        let members = self.etcd.ctl(1, &["member", "list"]).unwrap();
        assert_eq!(members.lines().count(), 1, "{members}");
    }

    /// Joins a control plane node as a new member, after its data was moved aside.
    fn assert_joins_again(&mut self, number: u32, with: &[u32]) {
        let url = format!("--peer-urls={}", self.machines[number as usize - 1].peer);
        let name = format!("shop-cp-{number}");
        let limit = Instant::now() + Duration::from_secs(60);
        while let Err(why) = self.etcd.ctl(1, &["member", "add", &name, &url]) {
            assert!(Instant::now() < limit, "{why}");
            std::thread::sleep(Duration::from_millis(300));
        }
        self.etcd.start(number, "existing", with);
        self.etcd.await_leader(number);
        let got = self
            .etcd
            .ctl(number, &["get", "kept", "--print-value-only"]);
        assert_eq!(got.unwrap(), "1\n");
    }
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn survey_reports_a_lost_quorum_and_revisions() {
    let Some(mut lost) = LostQuorum::new().await else {
        return;
    };
    assert_eq!(lost.machines[0].survey().await, None);
    let addresses = addresses();
    let limit = Instant::now() + Duration::from_secs(60);
    let status = loop {
        let status = lost
            .access
            .status_at(&control_plane(1), &addresses)
            .await
            .unwrap();
        if status.leader == 0 {
            break status;
        }
        assert!(Instant::now() < limit, "it still follows a leader");
        tokio::time::sleep(Duration::from_millis(200)).await;
    };
    assert_eq!(status.header.revision, lost.revision);
    lost.etcd.kill(1);
    let found = lost.machines[0].survey().await.unwrap();
    assert_eq!(found.revision, Some(lost.revision));
    let emptied = &lost.machines[1];
    fs::rename(&emptied.data, format!("{}x", emptied.data)).unwrap();
    assert_eq!(emptied.survey().await, Some(StoppedMember::default()));
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn restore_from_a_snapshot_survives_interruptions() {
    let Some(mut lost) = LostQuorum::new().await else {
        return;
    };
    let keys = crate::etcd::needed_keys(&lost.snapshot).unwrap();
    assert_eq!(keys.into_iter().collect::<Vec<_>>(), ["key17"]);
    let steps = plan(&EtcdRestoreSource::Snapshot(lost.snapshot.clone()), 1, 3);
    for (index, step) in steps.iter().enumerate() {
        let last_halt = step.machine == control_plane(1) && step.action == RestoreAction::Stop;
        if last_halt {
            let restore = &steps[steps.len() - 2];
            let running = lost.machines[0].act(restore).await.unwrap_err();
            assert_eq!(running.class, ErrorClass::Busy, "{running}");
            // On a real node, the kubelet would stop etcd.
            lost.etcd.kill(1);
        }
        let machine = lost.machine(&step.machine);
        for ms in [6, 12, 25, 50, 100] {
            machine.interrupt(step, ms + index as u64).await;
        }
        for _ in 0..2 {
            assert_eq!(machine.act(step).await, Ok(()), "{step}");
        }
    }
    lost.assert_restored("");
    for machine in &lost.machines {
        let kept = format!("{}/ab/member-before/snap/db", machine.keep);
        assert!(Path::new(&kept).exists(), "{kept}: the old data are kept");
    }
    lost.assert_joins_again(2, &[1, 2]);
    lost.assert_joins_again(3, &[1, 2, 3]);
    // A repetition of all steps removes nothing.
    for step in &steps {
        lost.machine(&step.machine).act(step).await.unwrap();
    }
    lost.etcd.ctl(3, &["put", "after", "1"]).unwrap();
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn restore_from_the_disk_of_a_member() {
    let Some(mut lost) = LostQuorum::new().await else {
        return;
    };
    lost.etcd.kill(1);
    for step in plan(&EtcdRestoreSource::Disk, 1, 3) {
        let machine = lost.machine(&step.machine);
        machine.interrupt(&step, 30).await;
        assert_eq!(machine.act(&step).await, Ok(()), "{step}");
    }
    lost.assert_restored("1\n");
}

#[tokio::test]
async fn restore_step_waits_for_an_abandoned_one() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).display().to_string();
    let machine = EtcdMachine {
        kube: path("kube"),
        data: path("data"),
        keep: path("keep"),
        peer: "https://192.0.2.1:2380".to_owned(),
    };
    fs::create_dir_all(path("keep/ab")).unwrap();
    let mut other = Command::new("sh")
        .args(["-c", "exec 9>\"$0\"; flock 9; echo; sleep 1; : >\"$1\""])
        .args([path("keep/ab/lock"), path("ended")])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    // The process prints a line when it has the lock.
    let mut word = [0];
    std::io::Read::read_exact(other.stdout.as_mut().unwrap(), &mut word).unwrap();
    let halt = plan(&EtcdRestoreSource::Disk, 1, 1).remove(0);
    assert_eq!(halt.action, RestoreAction::Stop);
    machine.act(&halt).await.unwrap();
    assert!(
        Path::new(&path("ended")).exists(),
        "the step did not wait for the lock"
    );
    other.wait().unwrap();
}

#[tokio::test]
async fn restore_refuses_a_damaged_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("s.db");
    fs::write(&file, [7; 600]).unwrap();
    let keep = dir.path().join("keep").display().to_string();
    let machine = EtcdMachine {
        kube: keep.clone(),
        data: keep.clone(),
        keep,
        peer: "https://192.0.2.1:2380".to_owned(),
    };
    let steps = plan(&EtcdRestoreSource::Snapshot(file), 1, 1);
    let error = machine.act(&steps[0]).await.unwrap_err();
    assert_error(&error, ErrorClass::Invalid, "damaged");
}
