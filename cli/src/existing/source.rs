//! Reads an existing cluster's objects from files or its API server, and applies the proposed changes (`--overlay`).

use crate::args::ExistingArgs;
use crate::exit::Exit;
#[cfg(feature = "live")]
use crate::live::existing::objects as list;
use crate::{input, terminal};
use quorate_impact::Overlaid;
use quorate_kubernetes::software::Requirements;
use quorate_kubernetes::{Kind, Objects};
use std::fmt::Display;
use std::path::PathBuf;

/// The input of an analysis.
pub(super) struct Source {
    /// The name of the dump or of the cluster.
    pub(super) name: String,
    pub(super) objects: Objects,
    pub(super) requirements: Requirements,
    /// The changes that the overlay made.
    pub(super) changes: Overlaid,
}

/// Prints the error `why`, and returns `exit`.
pub(super) fn refuse(why: impl Display, exit: Exit) -> Exit {
    terminal::error(&why);
    exit
}

/// Reads the input, or returns `None` if the files are not a dump. Prints any error and fails with `on_error`.
pub(super) fn read(
    files: &[PathBuf],
    args: &ExistingArgs,
    on_error: Exit,
) -> Result<Option<Source>, Exit> {
    let collector = match args.save_dump {
        Some(_) => Objects::sanitizing(),
        None => Objects::default(),
    };
    let (name, objects) = if args.is_live() {
        list(args, collector, on_error)?
    } else {
        match input::dump(files, collector) {
            Some((name, Ok(objects))) => (name, objects),
            Some((_, Err(error))) if error.is_usage() => return Err(refuse(error, Exit::Usage)),
            Some((_, Err(error))) => return Err(refuse(error, on_error)),
            None => return refuse_dump_flags(files, args).map(|()| None),
        }
    };
    if let Some(file) = &args.save_dump {
        crate::printing::write_report(file, &objects.sanitized())?;
    }
    prepare(name, objects, args, on_error).map(Some)
}

/// Checks that the objects describe a running cluster, and applies the overlay.
pub(super) fn prepare(
    name: String,
    mut objects: Objects,
    args: &ExistingArgs,
    on_error: Exit,
) -> Result<Source, Exit> {
    if !is_running(&objects) {
        let cause = objects
            .unknown()
            .first()
            .map(|it| format!(" ({it})"))
            .unwrap_or_default();
        let command = Kind::dump_command();
        let text = format!(
            "{name} contains no nodes with pods{cause}; create a complete dump with: {command}"
        );
        return Err(refuse(text, on_error));
    }
    if args.no_webhooks {
        objects.kinds.extend([
            Kind::MutatingWebhookConfiguration,
            Kind::ValidatingWebhookConfiguration,
        ]);
    }
    let mut changes = Overlaid::default();
    if !args.overlay.is_empty() {
        let change = input::overlay(&args.overlay, args.overlay_namespace.as_deref(), &objects);
        changes = quorate_impact::overlay(
            &mut objects,
            change.map_err(|error| refuse(error, on_error))?,
        );
    }
    Ok(Source {
        name,
        objects,
        requirements: requirements(args, on_error)?,
        changes,
    })
}

/// Whether the objects describe a running cluster: at least one pod is scheduled to one of their nodes.
pub(crate) fn is_running(objects: &Objects) -> bool {
    let mut nodes = objects.pods.values().filter_map(|pod| pod.node.as_ref());
    nodes.any(|node| objects.nodes.contains_key(node))
}

fn requirements(args: &ExistingArgs, on_error: Exit) -> Result<Requirements, Exit> {
    let Some(file) = &args.requirements else {
        return Ok(Requirements::default());
    };
    let text = input::text(file).map_err(|error| refuse(error, on_error))?;
    Requirements::read(&text)
        .map_err(|error| refuse(format!("{}: {error}", file.display()), on_error))
}

/// For files that are not a dump, fails with a usage error if a flag is set that applies only to a dump.
pub(crate) fn refuse_dump_flags(files: &[PathBuf], args: &ExistingArgs) -> Result<(), Exit> {
    // A missing file may have been meant as a dump. Reading it as a manifest reports that it is missing.
    if files.iter().any(|it| it.as_os_str() != "-" && !it.exists()) {
        return Ok(());
    }
    let (flag, hint) = match (args.objective_flag(), args.dump_flag()) {
        (Some(flag), _) => (flag, "; in a manifest, set `spec.resilience`"),
        (None, Some(flag)) => (flag, ", not to a manifest or a scenario"),
        (None, None) => return Ok(()),
    };
    Err(refuse(
        format!("`{flag}` applies only to a kubectl dump{hint}"),
        Exit::Usage,
    ))
}

#[cfg(not(feature = "live"))]
fn list(_: &ExistingArgs, _: Objects, _: Exit) -> Result<(String, Objects), Exit> {
    Err(refuse(
        "this build cannot connect to a cluster; pass a kubectl dump instead",
        Exit::Usage,
    ))
}
