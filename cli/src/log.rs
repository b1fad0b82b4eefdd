//! `-v` and `--log FILE`: the log of requests to clouds, machines and clusters, and of their responses.
//!
//! Adapters emit the events and omit secrets. This file decides which events are logged, and where.

use crate::args::LogArgs;
use crate::exit::Exit;
use crate::terminal;
use std::fs::OpenOptions;
use std::sync::Mutex;
use tracing::Level;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

/// The crates whose events are logged. Other crates cannot tell which values are secrets, and might log them.
const LOGGED_CRATES: [&str; 9] = [
    "quorate_cluster",
    "quorate_dns",
    "quorate_drill",
    "quorate_hosts",
    "quorate_driver",
    "quorate_mesh",
    "quorate_bucket",
    "quorate_providers",
    "quorate_vendor_http",
];

/// Starts the log, if the command line requests one.
pub(crate) fn start(args: &LogArgs) -> Result<(), Exit> {
    let level = match (args.verbose, &args.log) {
        (0, None) => return Ok(()),
        (0 | 1, _) => Level::DEBUG,
        (2.., _) => Level::TRACE,
    };
    let targets = Targets::new().with_targets(LOGGED_CRATES.map(|name| (name, level)));
    let subscriber = tracing_subscriber::registry().with(targets);
    let Some(path) = &args.log else {
        let layer = fmt::layer()
            .with_writer(std::io::stderr)
            .with_ansi(terminal::stderr_coloured());
        subscriber.with(layer).init();
        return Ok(());
    };
    let mut options = OpenOptions::new();
    // The log contains all addresses and firewall rules.
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let file = options.create(true).append(true).open(path);
    let file = file.map_err(|error| {
        terminal::unwritable(path, &error);
        Exit::Failed
    })?;
    let layer = fmt::layer().with_writer(Mutex::new(file)).with_ansi(false);
    subscriber.with(layer).init();
    Ok(())
}
