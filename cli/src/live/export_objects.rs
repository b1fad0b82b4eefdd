//! `quorate objects`: prints the Kubernetes objects that follow from a manifest.

use crate::args::{ObjectsArgs as Args, ObjectsSubject};
use crate::exit::Exit;
use crate::input::ManifestPurpose;
use crate::read_manifest::read_manifest_for;
use crate::terminal;
use quorate_cluster::addons;
use quorate_cluster::workloads::{services, workloads};
use serde_json::{Value, json};

/// Prints the objects for `kubectl apply`.
pub(crate) fn run(args: &Args) -> Exit {
    let manifest = match read_manifest_for(
        &args.file,
        args.cluster.as_deref(),
        None,
        ManifestPurpose::Check,
    ) {
        Ok(manifest) => manifest,
        Err(exit) => return exit,
    };
    let all = match args.only {
        None => [addons::storage(&manifest), workloads(&manifest)].concat(),
        Some(ObjectsSubject::Storage) => addons::storage(&manifest),
        Some(ObjectsSubject::Workloads) => workloads(&manifest),
        Some(ObjectsSubject::Services) => services(&manifest),
    };
    if all.is_empty() {
        terminal::eprint(
            "there are no objects to print: the manifest has no such workloads or storage\n",
        );
    }
    terminal::print(&text(&all, args.json));
    Exit::Fine
}

fn text(all: &[Value], as_json: bool) -> String {
    if as_json {
        let list = json!({"apiVersion": "v1", "kind": "List", "items": all});
        return format!("{list:#}\n");
    }
    let each = all.iter().map(|object| {
        let text = serde_saphyr::to_string(object).expect("plain data");
        format!("---\n{}\n", text.trim_end())
    });
    each.collect()
}
