//! `quorate objects`: prints the Kubernetes objects that are derived from a manifest.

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
    let objects = match args.only {
        None => [addons::storage(&manifest), workloads(&manifest)].concat(),
        Some(ObjectsSubject::Storage) => addons::storage(&manifest),
        Some(ObjectsSubject::Workloads) => workloads(&manifest),
        Some(ObjectsSubject::Services) => services(&manifest),
    };
    if objects.is_empty() {
        terminal::eprint(
            "there are no objects to print: the manifest has no such workloads or storage\n",
        );
    }
    terminal::print(&render_objects(&objects, args.json));
    Exit::Fine
}

fn render_objects(objects: &[Value], as_json: bool) -> String {
    if as_json {
        let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
        return format!("{list:#}\n");
    }
    let documents = objects.iter().map(|object| {
        let text = serde_saphyr::to_string(object).expect("plain data");
        format!("---\n{}\n", text.trim_end())
    });
    documents.collect()
}
