//! Uploads with the real script, over a link that breaks.

use super::*;
use crate::{JobOutput, SshDestination, SshIdentity, SshTunnel};
use std::fs;
use std::io::Write as _;
use std::net::SocketAddrV4;
use std::os::unix::fs::FileExt as _;
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Runs jobs on this computer. `damage` changes each chunk, and the connection breaks if the chunk gets shorter.
struct UnreliableLink {
    damage: fn(&mut Vec<u8>),
    delivered: AtomicUsize,
}

impl JobRunner for UnreliableLink {
    async fn run(
        &self,
        _: &ResourceId,
        _: &SshDestination,
        job: &MachineJob<'_>,
    ) -> Result<JobOutput, ApiError> {
        let mut bytes = job.input.map_or(Vec::new(), |it| fs::read(it).unwrap());
        let length = bytes.len();
        (self.damage)(&mut bytes);
        self.delivered.fetch_add(bytes.len(), Relaxed);
        let input = tempfile::tempfile().unwrap();
        input.write_all_at(&bytes, 0).unwrap();
        let text = job.text().replace("etc=/etc/quorate", "etc=/nonexistent");
        let output = Command::new("sh")
            .args(["-c", &text])
            .stdin(input)
            .output()
            .unwrap();
        let [stdout, stderr] =
            [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
        if bytes.len() < length {
            return Err(ApiError::new(
                ErrorClass::Unknown,
                "the connection was lost",
            ));
        }
        if !output.status.success() {
            return Err(ApiError::new(ErrorClass::Invalid, stderr));
        }
        Ok(JobOutput { stdout, stderr })
    }

    async fn tunnel(
        &self,
        _: &ResourceId,
        _: &SshDestination,
        _: SocketAddrV4,
    ) -> Result<SshTunnel, ApiError> {
        unreachable!("an upload needs no tunnel")
    }
}

const SIZE: usize = 600_000;

fn content() -> Vec<u8> {
    (0..SIZE).map(|it| (it % 251) as u8).collect()
}

/// Returns the result, and how many bytes have arrived.
async fn upload(
    to: &Path,
    damage: fn(&mut Vec<u8>),
    until: Option<Instant>,
) -> (Result<(), ApiError>, usize) {
    let link = UnreliableLink {
        damage,
        delivered: AtomicUsize::new(0),
    };
    let remote = RemoteMachine {
        runner: &link,
        machine: ResourceId::new("shop/w/1"),
        destination: SshDestination {
            address: String::new(),
            port: None,
            user: None,
            key: SshIdentity::Agent,
        },
        owner: String::new(),
        serial: None,
        distro_packages: None,
        notes: Default::default(),
    };
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(&content()).unwrap();
    let file = LocalFile::read(file).unwrap();
    let result = remote
        .upload("upload", &file, to.to_str().unwrap(), until)
        .await;
    (result, link.delivered.load(Relaxed))
}

#[tokio::test(start_paused = true)]
async fn an_upload_survives_any_number_of_broken_connections_while_it_advances() {
    let dir = tempfile::tempdir().unwrap();
    let to = dir.path().join("new/file");
    let (result, bytes) = upload(&to, |it| it.truncate(35_000), None).await;
    assert_eq!(result, Ok(()));
    assert!(
        fs::read(&to).unwrap() == content() && bytes < SIZE * 11 / 10,
        "{bytes}"
    );
    assert_eq!(upload(&to, |_| {}, None).await, (Ok(()), 0));
}

#[tokio::test(start_paused = true)]
async fn a_later_call_sends_only_the_rest() {
    let dir = tempfile::tempdir().unwrap();
    let to = dir.path().join("file");
    let (result, first) = upload(&to, |_| {}, Some(Instant::now())).await;
    assert_eq!(result, Err(unfinished("upload: 0.5 of 0.6 MB".to_owned())));
    let (stalled, _) = upload(&to, Vec::clear, Some(Instant::now())).await;
    assert!(!stalled.unwrap_err().made_progress && !to.exists());
    assert_eq!(upload(&to, |_| {}, None).await, (Ok(()), SIZE - first));
    assert!(fs::read(&to).unwrap() == content());
}

#[tokio::test(start_paused = true)]
async fn a_damaged_upload_does_not_replace_the_file_and_starts_again() {
    let dir = tempfile::tempdir().unwrap();
    let to = dir.path().join("file");
    fs::write(&to, "old").unwrap();
    let (result, _) = upload(&to, |it| it.reverse(), None).await;
    assert!(result.unwrap_err().detail.contains("wrong checksum"));
    assert_eq!(fs::read(&to).unwrap(), b"old");
    assert_eq!(upload(&to, |_| {}, None).await, (Ok(()), SIZE));
}
