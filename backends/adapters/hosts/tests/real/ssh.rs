//! Jobs on a real sshd: host keys, refused logins, unresponsive servers, broken connections, full disks.

use super::lab::{self, TestSshd, long_timeouts};
use quorate_hosts::{
    HostKeyStore, JobOutput, JobRunner, MachineJob, MemoryHostKeys, SshDestination, SshIdentity,
    SshRunner, SshTimeouts, key_fingerprint,
};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use quorate_testing::wait_until;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::sync::Arc;
use std::time::{Duration, Instant};

fn machine() -> ResourceId {
    ResourceId::new("shop/w/1")
}

fn script(part: &'static str) -> MachineJob<'static> {
    MachineJob::changing("try it", &[part], Duration::from_secs(60))
}

fn ssh(pins: &Arc<MemoryHostKeys>) -> SshRunner {
    SshRunner::new(pins.clone(), long_timeouts(), 8)
}

async fn run(
    ssh: &SshRunner,
    destination: &SshDestination,
    job: MachineJob<'_>,
) -> Result<JobOutput, ApiError> {
    ssh.run(&machine(), destination, &job).await
}

/// Runs a job that does nothing.
async fn log_in(ssh: &SshRunner, destination: &SshDestination) -> Result<JobOutput, ApiError> {
    run(ssh, destination, script("true")).await
}

/// Creates a file, and runs until the test removes it.
const UNTIL_REMOVED: &str = "echo >\"$Q_AT\"; while [ -e \"$Q_AT\" ]; do sleep 0.1; done";

async fn wait_for_file(path: &std::path::Path) {
    let deadline = quorate_testing::Deadline::start("the file exists");
    while !path.exists() {
        deadline.check();
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test]
#[ignore = "needs root and sshd"]
async fn first_host_key_is_pinned_and_another_refused() {
    let Some(first) = TestSshd::start() else {
        return;
    };
    let pins = Arc::new(MemoryHostKeys::default());
    let output = run(&ssh(&pins), &first.destination(), script("echo hello")).await;
    assert_eq!(output.unwrap().stdout, "hello\n");
    assert_eq!(pins.get(&machine()), Some(first.host_key.clone()));
    // The same machine again, with its pinned key.
    log_in(&ssh(&pins), &first.destination()).await.unwrap();

    let Some(second) = TestSshd::start() else {
        return;
    };
    let error = log_in(&ssh(&pins), &second.destination())
        .await
        .unwrap_err();
    assert_eq!(error.class, ErrorClass::Auth);
    let [old, new] = [&first, &second].map(|sshd| key_fingerprint(&sshd.host_key).unwrap());
    let address = format!("{}:{}", second.address, second.port);
    for part in [
        "shop/w/1",
        &address,
        &old,
        &new,
        "quorate forget --host-key shop/w/1",
    ] {
        assert!(error.detail.contains(part), "{part} in {error}");
    }
    assert_eq!(pins.get(&machine()), Some(first.host_key.clone()));
}

#[tokio::test]
#[ignore = "needs root and sshd"]
async fn delivered_host_key_admits_only_its_machine() {
    let Some(sshd) = TestSshd::start() else {
        return;
    };
    let other = tempfile::tempdir().unwrap();
    let other = lab::keygen(&other.path().join("other"));
    for (pin, class) in [
        (format!("{} root@image", sshd.host_key), None),
        (other, Some(ErrorClass::Auth)),
        ("no key".to_owned(), Some(ErrorClass::Invalid)),
    ] {
        let pins = Arc::new(MemoryHostKeys::default());
        pins.put(&machine(), &pin).unwrap();
        let outcome = log_in(&ssh(&pins), &sshd.destination()).await;
        assert_eq!(outcome.err().map(|error| error.class), class, "{pin}");
    }
}

/// A store that knows some keys before the first connection.
struct KnownKeys(MemoryHostKeys, Vec<String>);

impl HostKeyStore for KnownKeys {
    fn get(&self, machine: &ResourceId) -> Option<String> {
        self.0.get(machine)
    }

    fn put(&self, machine: &ResourceId, key: &str) -> std::io::Result<()> {
        self.0.put(machine, key)
    }

    fn known_keys(&self, _: &ResourceId, _: &SshDestination) -> Vec<String> {
        self.1.clone()
    }
}

#[tokio::test]
#[ignore = "needs root and sshd"]
async fn first_connection_accepts_only_known_host_keys() {
    let Some(sshd) = TestSshd::start() else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let others = ["a", "b"].map(|name| lab::keygen(&dir.path().join(name)));
    let mut known = others.to_vec();
    for expected in [None, Some(&sshd.host_key)] {
        known.extend(expected.cloned());
        let keys = Arc::new(KnownKeys(MemoryHostKeys::default(), known.clone()));
        let store = Arc::clone(&keys) as Arc<dyn HostKeyStore>;
        let ssh = SshRunner::new(store, long_timeouts(), 8);
        let outcome = log_in(&ssh, &sshd.destination()).await;
        let class = outcome.err().map(|error| error.class);
        let refused = expected.is_none().then_some(ErrorClass::Auth);
        assert_eq!(class, refused, "{known:?}");
        assert_eq!(keys.get(&machine()).as_ref(), expected, "it is pinned");
    }
}

#[tokio::test]
#[ignore = "needs root and sshd"]
async fn text_identity_logs_in_and_leaves_no_key_file() {
    let Some(sshd) = TestSshd::start() else {
        return;
    };
    let text = fs::read_to_string(sshd.dir.path().join("user")).unwrap();
    let secret = text.lines().nth(2).unwrap().to_owned();
    let destination = SshDestination {
        key: SshIdentity::Text(text),
        ..sshd.destination()
    };
    let ssh = ssh(&Arc::default());
    log_in(&ssh, &destination).await.unwrap();
    // While the connection is open, no temporary file has the key.
    let ours = fs::read_dir(std::env::temp_dir()).unwrap().flatten();
    let ours = ours.filter(|e| e.file_name().to_string_lossy().starts_with("quorate-ssh-"));
    let mut dirs = 0;
    for dir in ours {
        let Ok(entries) = fs::read_dir(dir.path()) else {
            continue;
        };
        // Other tests may also have such directories.
        let hosts = fs::read_to_string(dir.path().join("known_hosts"));
        if !hosts.is_ok_and(|hosts| hosts.contains(&sshd.host_key)) {
            continue;
        }
        dirs += 1;
        assert_eq!(dir.metadata().unwrap().permissions().mode() & 0o77, 0);
        for file in entries
            .flatten()
            .filter(|e| e.file_type().is_ok_and(|t| t.is_file()))
        {
            let bytes = fs::read(file.path()).unwrap_or_default();
            assert!(
                !String::from_utf8_lossy(&bytes).contains(&secret),
                "{:?}",
                file.path()
            );
        }
    }
    assert_eq!(dirs, 1, "the connection has a folder");
}

#[tokio::test]
#[ignore = "needs root and sshd"]
async fn wrong_or_missing_identity_is_an_auth_error() {
    let Some(sshd) = TestSshd::start() else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    lab::keygen(&dir.path().join("wrong"));
    for (file, part) in [
        ("wrong", "check the user and the key"),
        ("missing", "missing"),
    ] {
        let destination = SshDestination {
            key: SshIdentity::File(dir.path().join(file)),
            ..sshd.destination()
        };
        let pins = Arc::default();
        let error = log_in(&ssh(&pins), &destination).await.unwrap_err();
        lab::assert_error(&error, ErrorClass::Auth, part);
        log_in(&ssh(&pins), &sshd.destination()).await.unwrap();
    }
}

#[tokio::test]
#[ignore = "needs root and sshd"]
async fn refused_connection_is_retryable() {
    let Some(mut sshd) = TestSshd::start() else {
        return;
    };
    sshd.stop();
    let error = log_in(&ssh(&Arc::default()), &sshd.destination())
        .await
        .unwrap_err();
    lab::assert_error(&error, ErrorClass::Retryable, "Connection refused");
}

#[tokio::test]
async fn unresponsive_server_times_out() {
    // The kernel accepts the connection, but no program responds.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let destination = SshDestination {
        address: "127.0.0.1".to_owned(),
        port: Some(listener.local_addr().unwrap().port()),
        user: None,
        key: SshIdentity::Agent,
    };
    let timeouts = SshTimeouts {
        connect: Duration::from_secs(2),
        ..long_timeouts()
    };
    let ssh = SshRunner::new(Arc::<MemoryHostKeys>::default(), timeouts, 1);
    let started = Instant::now();
    let error = log_in(&ssh, &destination).await.unwrap_err();
    assert_eq!(error.class, ErrorClass::Retryable, "{error}");
    let elapsed = started.elapsed();
    assert!(elapsed < long_timeouts().connect, "{elapsed:?}");
}

#[tokio::test]
#[ignore = "needs root and sshd"]
async fn hanging_job_is_killed_on_the_machine() {
    let Some(sshd) = TestSshd::start() else {
        return;
    };
    let ssh = ssh(&Arc::default());
    let pid_file = sshd.dir.path().join("pid");
    // On a busy machine the first limit may expire before the job records its process ID.
    for seconds in [3, 60] {
        let mut job = script("echo $$ >\"$Q_AT\"; sleep 1000");
        job.limit = Duration::from_secs(seconds);
        let job = job.with("Q_AT", pid_file.display().to_string());
        let error = run(&ssh, &sshd.destination(), job).await.unwrap_err();
        assert_eq!(
            error.class,
            ErrorClass::Retryable,
            "the job has certainly ended: {error}"
        );
        if fs::metadata(&pid_file).is_ok_and(|pid_file| pid_file.len() > 0) {
            break;
        }
    }
    let pid = fs::read_to_string(&pid_file).unwrap();
    assert!(
        !std::path::Path::new("/proc").join(pid.trim()).exists(),
        "{pid} is still running"
    );
    // The connection still works.
    log_in(&ssh, &sshd.destination()).await.unwrap();
    assert_eq!(sshd.sessions().len(), 1);
}

#[tokio::test]
#[ignore = "needs root and sshd"]
async fn broken_connection_leaves_a_change_unknown() {
    let Some(sshd) = TestSshd::start() else {
        return;
    };
    let ssh = ssh(&Arc::default());
    for (mutates, class) in [(true, ErrorClass::Unknown), (false, ErrorClass::Retryable)] {
        let marker = sshd.dir.path().join("begun");
        drop(fs::remove_file(&marker));
        let mut job = script(UNTIL_REMOVED).with("Q_AT", marker.display().to_string());
        job.mutates = mutates;
        let destination = sshd.destination();
        let breaks = async {
            wait_for_file(&marker).await;
            sshd.signal_sessions("-9");
        };
        let (outcome, ()) = tokio::join!(run(&ssh, &destination, job), breaks);
        let error = outcome.unwrap_err();
        assert_eq!(error.class, class, "{error}");
    }
    // Between two jobs a new connection is opened.
    log_in(&ssh, &sshd.destination()).await.unwrap();
    sshd.signal_sessions("-9");
    sshd.await_no_clients();
    log_in(&ssh, &sshd.destination()).await.unwrap();
}

#[tokio::test]
#[ignore = "needs root and sshd"]
async fn frozen_machine_is_detected_by_keepalives() {
    let Some(sshd) = TestSshd::start() else {
        return;
    };
    let timeouts = SshTimeouts {
        keepalive: Duration::from_secs(3),
        ..long_timeouts()
    };
    let ssh = SshRunner::new(Arc::<MemoryHostKeys>::default(), timeouts, 8);
    let freeze = || sshd.signal_sessions("-STOP");
    let destination = sshd.destination();
    // Frozen between two jobs: the next job has not started, and runs over a new connection.
    log_in(&ssh, &destination).await.unwrap();
    freeze();
    log_in(&ssh, &destination).await.unwrap();
    // Frozen during a change: its result is unknown.
    let marker = sshd.dir.path().join("begun");
    let freezes = async {
        wait_for_file(&marker).await;
        freeze();
    };
    let mut job = script(UNTIL_REMOVED).with("Q_AT", marker.display().to_string());
    job.limit = Duration::from_secs(600);
    let (started, limit) = (Instant::now(), job.limit);
    let (outcome, ()) = tokio::join!(run(&ssh, &destination, job), freezes);
    let error = outcome.unwrap_err();
    assert_eq!(error.class, ErrorClass::Unknown, "{error}");
    assert!(started.elapsed() < limit, "{:?}", started.elapsed());
}

#[tokio::test]
#[ignore = "needs root and sshd"]
async fn full_disk_is_a_quota_error() {
    let Some(sshd) = TestSshd::start() else {
        return;
    };
    let disk = sshd.dir.path().join("disk");
    fs::create_dir(&disk).unwrap();
    let at = disk.to_str().unwrap().to_owned();
    let mount = ["-t", "tmpfs", "-o", "size=1m", "qhosts", &at];
    let mounted = std::process::Command::new("mount").args(mount).status();
    if !mounted.unwrap().success() {
        quorate_testing::skip("tmpfs cannot be mounted here (run as root with CAP_SYS_ADMIN)");
        return;
    }
    let job =
        script("head -c 2000000 /dev/zero | write_file \"$Q_AT/file\"").with("Q_AT", at.clone());
    let outcome = run(&ssh(&Arc::default()), &sshd.destination(), job).await;
    let half = disk.join("file").exists();
    lab::must("umount", &[&at]);
    let error = outcome.unwrap_err();
    assert_eq!(error.class, ErrorClass::Quota, "{error}");
    assert!(!half, "a file appears only when it is complete");
}

#[tokio::test]
#[ignore = "needs root and sshd"]
async fn parallel_jobs_stay_within_the_limit() {
    let Some(sshd) = TestSshd::start() else {
        return;
    };
    let ssh = SshRunner::new(Arc::<MemoryHostKeys>::default(), long_timeouts(), 2);
    let at = sshd.dir.path().display().to_string();
    // The first two jobs wait for each other, so that two are certain to run at the same time.
    let begin = "echo + >>\"$Q_AT/trace\"
        until [ \"$(grep -c + \"$Q_AT/trace\")\" -ge 2 ]; do sleep 0.05; done
        sleep 0.3; echo - >>\"$Q_AT/trace\"";
    let destination = sshd.destination();
    let one = || run(&ssh, &destination, script(begin).with("Q_AT", at.clone()));
    let (a, b, c, d, e, f) = tokio::join!(one(), one(), one(), one(), one(), one());
    assert!([a, b, c, d, e, f].iter().all(Result::is_ok));
    let trace = fs::read_to_string(sshd.dir.path().join("trace")).unwrap();
    let (mut running, mut most) = (0i32, 0);
    for line in trace.lines() {
        running += if line == "+" { 1 } else { -1 };
        most = most.max(running);
    }
    assert_eq!((running, most), (0, 2), "{trace}");
    assert_eq!(sshd.sessions().len(), 1, "one connection for all");
}

#[tokio::test]
#[ignore = "needs root and sshd"]
async fn job_input_and_arguments_arrive_unchanged() {
    let Some(sshd) = TestSshd::start() else {
        return;
    };
    let ssh = ssh(&Arc::default());
    let file = sshd.dir.path().join("input");
    let bytes: Vec<u8> = (0..3_000_000u32).map(|n| ((n * 7) >> 3) as u8).collect();
    fs::write(&file, &bytes).unwrap();
    let mut job = script("cat >\"$Q_AT\"; echo \"$Q_WORD\"");
    job.input = Some(&file);
    let copy = sshd.dir.path().join("it's a $copy");
    let job = job
        .with("Q_AT", copy.display().to_string())
        .with("Q_WORD", "\"$(id)\" it's\n!".to_owned());
    let output = run(&ssh, &sshd.destination(), job).await.unwrap();
    assert_eq!(output.stdout, "\"$(id)\" it's\n!\n");
    assert_eq!(fs::read(copy).unwrap(), bytes);
}

#[tokio::test]
#[ignore = "needs root and sshd"]
async fn idle_connection_closes_itself() {
    let Some(sshd) = TestSshd::start() else {
        return;
    };
    let idle = SshTimeouts {
        idle: Duration::from_secs(10),
        ..long_timeouts()
    };
    let ssh = SshRunner::new(Arc::<MemoryHostKeys>::default(), idle, 2);
    log_in(&ssh, &sshd.destination()).await.unwrap();
    assert_eq!(sshd.sessions().len(), 1);
    wait_until("the idle connection closes", || sshd.sessions().is_empty());
    log_in(&ssh, &sshd.destination()).await.unwrap();
}
