//! `quorate bundle`: writes one archive for a bug report.

use crate::args::BundleArgs;
use crate::exit::Exit;
use crate::live::status::Status;
use crate::live::{STDERR, exit_of, fail, private_file, read_context};
use crate::{calendar, terminal};
use quorate_manifest::text::{count_text, plain};
use quorate_operations::KnownMachines;
use quorate_operations::bundle::SupportBundle;
use quorate_state::unix_ms;

pub(super) fn run(args: &BundleArgs) -> Exit {
    exit_of(write(args))
}

fn write(args: &BundleArgs) -> Result<(), Exit> {
    let context = read_context(&args.wanted)?;
    let machines = KnownMachines::open(&context).map_err(fail)?;
    let status = match Status::observe(&context.manifest, &args.wanted, true, false) {
        Ok(status) => Some(status.json()),
        Err(Exit::Stopped) => return Err(Exit::Stopped),
        Err(_) => None,
    };
    let bundle = SupportBundle::collect(&context, &machines, status).map_err(fail)?;
    let logs_read = bundle.logs_read;

    let now = unix_ms();
    let version = env!("CARGO_PKG_VERSION");
    let header = format!("quorate {version}, {}\n", calendar::format_minute(now));
    let written = bundle
        .into_archive(header, now, STDERR)
        .and_then(|it| private_file::write(&args.to, &it));
    written.map_err(|error| {
        terminal::unwritable(&args.to, &error);
        Exit::Failed
    })?;
    terminal::print(&format!(
        "{} has the logs of {logs_read} of {}.\nKeys, tokens and passwords were removed where Quorate \
         recognized them. Names and addresses remain, so review the bundle before you share it.\n",
        plain(&args.to.to_string_lossy()),
        count_text(machines.ids.len(), "machine"),
    ));
    Ok(())
}
