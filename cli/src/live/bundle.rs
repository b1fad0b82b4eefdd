//! `quorate bundle`: one archive for a bug report, with the manifest, the status and the logs of all machines.
//!
//! It is needed when things are broken, so what cannot be read is named in the archive, and the rest is written.

mod secrets;

use crate::args::BundleArgs;
use crate::exit::Exit;
use crate::live::status::Status;
use crate::live::world::{KnownMachines, provider_secrets};
use crate::live::{private_file, runtime, state};
use crate::read_manifest::read_manifest_of;
use crate::{calendar, terminal};
use flate2::Compression;
use flate2::write::GzEncoder;
use quorate_manifest::text::{count_text, plain};
use quorate_model::call::ApiError;
use quorate_node::node_name;
use quorate_state::{StoreError, unix_ms};
use secrets::SecretFilter;
use serde_json::{Value, json};
use std::io;
use std::sync::Arc;
use tokio::task::JoinSet;

/// The name of a file, and its text or why that is missing.
type Part = (String, Result<String, MissingPart>);

/// Why the archive lacks a file.
#[derive(Debug, thiserror::Error)]
enum MissingPart {
    #[error("`quorate status` failed")]
    Status,
    #[error(transparent)]
    State(StoreError),
    #[error("{}", .0.detail)]
    Logs(ApiError),
}

/// Writes the archive.
pub(super) fn run(args: &BundleArgs) -> Exit {
    write(args).err().unwrap_or(Exit::Fine)
}

fn write(args: &BundleArgs) -> Result<(), Exit> {
    let manifest = read_manifest_of(&args.wanted)?;
    let machines = KnownMachines::open(&manifest, args.wanted.live.state.as_deref())?;
    let status = match Status::observe(&manifest, &args.wanted.live, true) {
        Ok(status) => Ok(status.json()),
        Err(Exit::Stopped) => return Err(Exit::Stopped),
        Err(_) => Err(MissingPart::Status),
    };
    let state = state::summary(&machines.store).map_err(MissingPart::State);
    let known = provider_secrets(&manifest);
    let filter = SecretFilter::new(known.values().map(|it| it.reveal()));
    let document = |name: &str, value: Result<Value, MissingPart>| {
        let text = value.map(|it| format!("{:#}\n", filter.json(it)));
        (name.to_owned(), text)
    };
    let mut parts = vec![
        document("manifest.json", Ok(json!(manifest))),
        document("state.json", state),
        document("status.json", status),
    ];
    let logs = runtime::until_stopped(logs(&machines))?;
    let read = logs.iter().filter(|(_, text)| text.is_ok()).count();
    let logs = logs.into_iter();
    parts.extend(logs.map(|(name, text)| (name, text.map(|it| filter.text(&it)))));

    let now = unix_ms();
    let version = env!("CARGO_PKG_VERSION");
    let mut about = format!("quorate {version}, {}\n", calendar::minute(now));
    for (name, text) in &parts {
        if let Err(why) = text {
            let line = plain(&filter.text(&format!("{name} is missing: {why}")));
            terminal::eprint(&format!("warning: {line}\n"));
            about.push_str(&format!("{line}\n"));
        }
    }
    parts.push(("about.txt".to_owned(), Ok(about)));
    let written = archive(&parts, now / 1_000).and_then(|it| private_file::write(&args.to, &it));
    written.map_err(|error| {
        terminal::unwritable(&args.to, &error);
        Exit::Failed
    })?;
    terminal::print(&format!(
        "{} has the logs of {read} of {}.\nKeys, tokens and passwords were removed where Quorate \
         recognized them. Names and addresses remain, so review the bundle before you share it.\n",
        plain(&args.to.to_string_lossy()),
        count_text(machines.ids.len(), "machine"),
    ));
    Ok(())
}

async fn logs(machines: &KnownMachines) -> Vec<Part> {
    let mut reading = JoinSet::new();
    for id in &machines.ids {
        let (id, hosts) = (id.clone(), Arc::clone(&machines.hosts));
        reading.spawn(async move {
            let text = hosts.logs(&id).await.map_err(MissingPart::Logs);
            (format!("machines/{}.txt", node_name(&id)), text)
        });
    }
    let mut parts = reading.join_all().await;
    parts.sort_by(|one, other| one.0.cmp(&other.0));
    parts
}

/// `now` is in seconds since the Unix epoch.
fn archive(parts: &[Part], now: u64) -> io::Result<Vec<u8>> {
    let mut tar = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    for (name, text) in parts {
        let Ok(text) = text else { continue };
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(now);
        let path = format!("quorate-bundle/{name}");
        tar.append_data(&mut header, path, text.as_bytes())?;
    }
    tar.into_inner()?.finish()
}
