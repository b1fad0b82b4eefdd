//! Reads the objects of any cluster that kubectl can reach, and pushes the metrics from the analysis of that cluster.

use crate::args::ExistingArgs;
use crate::exit::Exit;
use crate::live::{STDERR, until_stopped};
use crate::terminal;
use quorate_cluster::KubeconfigSearch;
use quorate_kubernetes::Objects;
use quorate_operations::read_objects;

/// Returns the kubeconfig context's name and the cluster's objects. Prints any error and fails with `on_error`.
pub(crate) fn objects(
    args: &ExistingArgs,
    collector: Objects,
    on_error: Exit,
) -> Result<(String, Objects), Exit> {
    // A namespace becomes a part of a URL.
    let is_name = |name: &str| {
        !name.is_empty()
            && name
                .bytes()
                .all(|it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'-'))
    };
    if let Some(name) = args.namespaces.iter().find(|it| !is_name(it)) {
        terminal::error(&format!("`{name}` is not a valid namespace name"));
        return Err(Exit::Usage);
    }
    let search = KubeconfigSearch::new(args.kubeconfig.as_deref());
    let context = args.context.as_deref();
    let read = read_objects(&search, context, &args.namespaces, collector, STDERR);
    until_stopped(read)?.map_err(|why| {
        terminal::error(&format!("{search}: {why}"));
        on_error
    })
}

/// Sends metrics to a Pushgateway, or prints why that failed.
pub(crate) fn push_metrics(url: &str, text: &str) -> Result<(), Exit> {
    until_stopped(quorate_cluster::push_metrics(url, text))?.map_err(|why| {
        terminal::error(&format!("the metrics cannot be pushed: {why}"));
        Exit::Failed
    })
}
