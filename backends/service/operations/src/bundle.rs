//! A support bundle: one archive for a bug report, with the manifest, the status and the logs of all machines.
//!
//! A bundle is needed when things are broken, so it lists the files that cannot be read and includes the rest.

use crate::context::ClusterContext;
use crate::error::OperationError;
use crate::known_machines::KnownMachines;
use crate::messages::Messages;
use crate::secret_filter::SecretFilter;
use crate::world::provider_secrets;
use crate::{runtime, state};
use flate2::Compression;
use flate2::write::GzEncoder;
use quorate_manifest::text::plain;
use quorate_model::call::ApiError;
use quorate_node::node_name;
use quorate_state::StoreError;
use serde_json::{Value, json};
use std::io;
use std::sync::Arc;
use tokio::task::JoinSet;

/// The name of a file, and its text or the reason why it is missing.
type BundleFile = (String, Result<String, MissingReason>);

/// Why a file is missing from the archive.
#[derive(Debug, thiserror::Error)]
enum MissingReason {
    #[error("`quorate status` failed")]
    Status,
    #[error(transparent)]
    State(StoreError),
    #[error("{}", .0.detail)]
    Logs(ApiError),
}

/// The files of an archive, with all recognized secrets removed.
pub struct SupportBundle {
    files: Vec<BundleFile>,
    filter: SecretFilter,
    /// The number of machines whose logs were read.
    pub logs_read: usize,
}

impl SupportBundle {
    /// Reads the state and the logs. `status` is `None` if the cluster could not be observed.
    pub fn collect(
        context: &ClusterContext,
        machines: &KnownMachines,
        status: Option<Value>,
    ) -> Result<Self, OperationError> {
        let state = state::summary(&machines.store).map_err(MissingReason::State);
        let secrets = provider_secrets(&context.manifest);
        let filter = SecretFilter::new(secrets.values().map(|it| it.reveal()));
        let document = |name: &str, value: Result<Value, MissingReason>| {
            let text = value.map(|it| format!("{:#}\n", filter.redact_json(it)));
            (name.to_owned(), text)
        };
        let mut files = vec![
            document("manifest.json", Ok(json!(context.manifest))),
            document("state.json", state),
            document("status.json", status.ok_or(MissingReason::Status)),
        ];
        let logs = runtime::until_stopped(context.messages, read_logs(machines))?;
        let logs_read = logs.iter().filter(|(_, text)| text.is_ok()).count();
        let logs = logs.into_iter();
        files.extend(logs.map(|(name, text)| (name, text.map(|it| filter.redact_text(&it)))));
        Ok(Self {
            files,
            filter,
            logs_read,
        })
    }

    /// Compresses the files, and warns of each missing one. `about` is the start of `about.txt`.
    pub fn into_archive(
        self,
        mut about: String,
        now_ms: u64,
        messages: Messages,
    ) -> io::Result<Vec<u8>> {
        let (mut files, filter) = (self.files, self.filter);
        for (name, text) in &files {
            if let Err(why) = text {
                let line = plain(&filter.redact_text(&format!("{name} is missing: {why}")));
                messages.write(&format!("warning: {line}\n"));
                about.push_str(&format!("{line}\n"));
            }
        }
        files.push(("about.txt".to_owned(), Ok(about)));
        archive(&files, now_ms / 1_000)
    }
}

async fn read_logs(machines: &KnownMachines) -> Vec<BundleFile> {
    let mut tasks = JoinSet::new();
    for id in &machines.ids {
        let (id, hosts) = (id.clone(), Arc::clone(&machines.hosts));
        tasks.spawn(async move {
            let text = hosts.logs(&id).await.map_err(MissingReason::Logs);
            (format!("machines/{}.txt", node_name(&id)), text)
        });
    }
    let mut files = tasks.join_all().await;
    files.sort_by(|one, other| one.0.cmp(&other.0));
    files
}

/// Writes the readable files into a `.tar.gz` archive. `now_s` is in seconds since the Unix epoch.
fn archive(files: &[BundleFile], now_s: u64) -> io::Result<Vec<u8>> {
    let mut tar = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    for (name, text) in files {
        let Ok(text) = text else { continue };
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(now_s);
        let path = format!("quorate-bundle/{name}");
        tar.append_data(&mut header, path, text.as_bytes())?;
    }
    tar.into_inner()?.finish()
}
