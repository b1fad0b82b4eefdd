//! Downloads with the real script, stand-ins for curl and df, and a link that breaks.

use super::*;
use quorate_hosts::JobOutput;
use quorate_testing::{wait_until, write_program};
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// A database of 1,000 KiB. The stream fails at its end if the file `fails` exists.
const CURL: &str = r#"#!/bin/sh
case $* in
*/status) echo '{"dbSize":"1024000","dbSizeInUse":"1"}' ;;
*) cat "$SANDBOX/stream" && [ ! -e "$SANDBOX/fails" ] ;;
esac
"#;

/// A disk of 100,000 KiB, of which 21,000 KiB must stay available.
const DF: &str = "#!/bin/sh\necho header; echo disk 100000 0 $(cat \"$SANDBOX/available\")\n";

struct Node(tempfile::TempDir);

impl Node {
    fn new(available: u32) -> Self {
        let node = Self(tempfile::tempdir().unwrap());
        for name in ["bin", "run"] {
            fs::create_dir(node.path(name)).unwrap();
        }
        write_program(&node.path("bin/curl"), CURL);
        write_program(&node.path("bin/df"), DF);
        fs::write(node.path("available"), available.to_string()).unwrap();
        fs::write(node.path("stream"), content()).unwrap();
        node
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// `breaks` is called with the number of each job, and returns whether its response is lost.
    async fn start(&self, breaks: fn(usize) -> bool) -> Option<SavedStream> {
        let (sandbox, jobs) = (self.0.path().to_owned(), AtomicUsize::new(0));
        let run = move |job: MachineJob<'static>| -> DetachedJob {
            let text = (job.text())
                .replace("=/etc/quorate", "=$SANDBOX/etc")
                .replace("=/var/lib/quorate", "=$SANDBOX/var")
                .replace("=/run/", "=$SANDBOX/run/");
            let output = Command::new("sh")
                .args(["-c", &format!("PATH=$SANDBOX/bin:$PATH\n{text}")])
                .env("SANDBOX", &sandbox)
                .output()
                .unwrap();
            assert!(output.status.success(), "{output:?}");
            let result = if breaks(jobs.fetch_add(1, Relaxed)) {
                Err(ApiError::new(ErrorClass::Retryable, "connection lost"))
            } else {
                Ok(JobOutput {
                    stdout: String::from_utf8(output.stdout).unwrap(),
                    stderr: String::new(),
                })
            };
            Box::pin(std::future::ready(result))
        };
        SavedStream::start(Box::new(run)).await
    }

    fn dir(&self, stream: &SavedStream) -> PathBuf {
        self.path(&format!("run/quorate-snapshot-{}", stream.id))
    }

    /// The path through which the open file is read.
    fn open_file(&self, stream: &SavedStream) -> PathBuf {
        let file = fs::read_link(self.dir(stream).join("data")).unwrap();
        assert!(file.exists());
        file
    }

    fn wait_until_deleted(&self, file: &std::path::Path) {
        wait_until("the file is closed", || !file.exists());
        for name in ["run", "var"] {
            assert_eq!(fs::read_dir(self.path(name)).unwrap().count(), 0, "{name}");
        }
    }
}

fn content() -> String {
    let lines: Vec<_> = (0..100_000).map(|it| it.to_string()).collect();
    lines.join("\n")
}

/// Returns the data, and the result that ended the download.
async fn download(stream: &mut SavedStream) -> (String, Result<SavedChunk, ApiError>) {
    let mut all = String::new();
    loop {
        match stream.next().await {
            Ok(SavedChunk::Data(data)) => all += &data,
            end => return (all, end),
        }
    }
}

#[tokio::test]
async fn download_resumes_after_each_broken_connection() {
    let node = Node::new(22_500);
    let mut stream = node.start(|job| job % 6 == 1).await.unwrap();
    let file = node.open_file(&stream);
    // The node has only one chance to read the stream.
    wait_until("the stream is saved", || {
        node.dir(&stream).join("saved").exists()
    });
    fs::remove_file(node.path("stream")).unwrap();
    stream.chunk_len = MIN_CHUNK;
    let (all, end) = download(&mut stream).await;
    assert!(all == content(), "{} bytes", all.len());
    assert_eq!(end, Ok(SavedChunk::End));
    stream.remove().await;
    node.wait_until_deleted(&file);
}

#[tokio::test]
async fn download_fails_without_progress_and_the_node_deletes_an_unread_file() {
    let node = Node::new(22_500);
    let mut stream = node.start(|job| job > 0).await.unwrap();
    let file = node.open_file(&stream);
    stream.retry_timeout = Duration::from_millis(200);
    assert_eq!(stream.next().await.unwrap_err().detail, "connection lost");
    let read = fs::File::create(node.dir(&stream).join("read")).unwrap();
    read.set_modified(SystemTime::now() - Duration::from_secs(660))
        .unwrap();
    node.wait_until_deleted(&file);
}

#[tokio::test]
async fn node_keeps_disk_space_for_etcd() {
    assert!(Node::new(22_499).start(|_| false).await.is_none());

    let node = Node::new(22_500);
    let mut stream = node.start(|_| false).await.unwrap();
    let file = node.open_file(&stream);
    fs::write(node.path("available"), "20999").unwrap();
    node.wait_until_deleted(&file);
    assert_eq!(stream.next().await, Ok(SavedChunk::Gone));
}

#[tokio::test]
async fn stream_that_etcd_interrupts_is_not_complete() {
    let node = Node::new(22_500);
    fs::write(node.path("fails"), "").unwrap();
    let mut stream = node.start(|_| false).await.unwrap();
    assert_eq!(download(&mut stream).await.1, Ok(SavedChunk::Gone));
}
