//! Gets the objects of an existing cluster: from files or from its API server, with the overlay applied.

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

/// What an analysis starts from.
pub(super) struct Source {
    /// The name of the dump or of the cluster.
    pub(super) name: String,
    pub(super) objects: Objects,
    pub(super) requirements: Requirements,
    /// What the overlay has changed.
    pub(super) changes: Overlaid,
}

/// Prints an error, and returns the exit code.
pub(super) fn refuse(why: impl Display, exit: Exit) -> Exit {
    terminal::error(&why);
    exit
}

/// None if the files are no dump. Prints why the input cannot be used, and then ends with `bad`.
pub(super) fn read(
    files: &[PathBuf],
    args: &ExistingArgs,
    bad: Exit,
) -> Result<Option<Source>, Exit> {
    let into = match args.save_dump {
        Some(_) => Objects::sanitizing(),
        None => Objects::default(),
    };
    let (name, objects) = if args.is_live() {
        list(args, into, bad)?
    } else {
        match input::dump(files, into) {
            Some((name, Ok(objects))) => (name, objects),
            Some((_, Err(error))) if error.is_usage() => return Err(refuse(error, Exit::Usage)),
            Some((_, Err(error))) => return Err(refuse(error, bad)),
            None => return refuse_dump_flags(files, args).map(|()| None),
        }
    };
    if let Some(file) = &args.save_dump {
        crate::printing::write_report(file, &objects.sanitized())?;
    }
    prepare(name, objects, args, bad).map(Some)
}

/// Checks that the objects describe a running cluster, and applies the overlay.
pub(super) fn prepare(
    name: String,
    mut objects: Objects,
    args: &ExistingArgs,
    bad: Exit,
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
        return Err(refuse(text, bad));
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
        changes =
            quorate_impact::overlay(&mut objects, change.map_err(|error| refuse(error, bad))?);
    }
    Ok(Source {
        name,
        objects,
        requirements: requirements(args, bad)?,
        changes,
    })
}

pub(crate) fn is_running(objects: &Objects) -> bool {
    let mut nodes = objects.pods.values().filter_map(|pod| pod.node.as_ref());
    nodes.any(|node| objects.nodes.contains_key(node))
}

fn requirements(args: &ExistingArgs, bad: Exit) -> Result<Requirements, Exit> {
    let Some(file) = &args.requirements else {
        return Ok(Requirements::default());
    };
    let text = input::text(file).map_err(|error| refuse(error, bad))?;
    Requirements::read(&text).map_err(|error| refuse(format!("{}: {error}", file.display()), bad))
}

pub(crate) fn refuse_dump_flags(files: &[PathBuf], args: &ExistingArgs) -> Result<(), Exit> {
    // A missing file may have been meant as a dump. Reading it as a manifest reports that it is missing.
    if files.iter().any(|it| it.as_os_str() != "-" && !it.exists()) {
        return Ok(());
    }
    let (flag, instead) = match (args.objective(), args.dump_option()) {
        (Some(flag), _) => (flag, "; in a manifest, set `spec.resilience`"),
        (None, Some(flag)) => (flag, ", not to a manifest or a scenario"),
        (None, None) => return Ok(()),
    };
    Err(refuse(
        format!("`{flag}` applies only to a kubectl dump{instead}"),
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
