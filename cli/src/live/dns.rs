//! `quorate dns serve`: runs the name server in the foreground.

use crate::args::DnsServeArgs;
use crate::exit::Exit;
use crate::live::systemd_unit;
use crate::terminal;
use quorate_driver::process_signals;
use quorate_manifest::text::plain;
use quorate_name_server::config::from_lines;
use quorate_name_server::health::HealthChange;
use quorate_name_server::serve::{
    DnsServerError, DnsServerEvent, DnsServerHandle, DnsServerSettings, EventHandler, ZoneSource,
    serve as begin,
};
use serde_json::json;
use std::io::{self, Write as _};
use std::sync::Arc;
use tokio::runtime::Builder;
use tokio::signal::unix::{SignalKind, signal};

/// Serves until a signal stops it.
pub(crate) fn serve(args: &DnsServeArgs) -> Exit {
    if args.unit {
        return print_unit(args);
    }
    let settings = match settings(args) {
        Ok(settings) => settings,
        Err(refusal) => {
            return report_failure(&refusal.to_string(), "see `quorate dns serve --help`");
        }
    };
    let runtime = Builder::new_multi_thread().enable_all().build();
    match runtime.map(|runtime| runtime.block_on(serve_until_stopped(args.json, settings))) {
        Ok(Ok(())) => Exit::Fine,
        Ok(Err(DnsServeError::Serve(error))) => report_failure(&error.to_string(), fix(&error)),
        Ok(Err(DnsServeError::Io(error))) | Err(error) => report_failure(
            &error.to_string(),
            "check the permissions and limits of this process",
        ),
    }
}

/// Prints a systemd unit with the same command line.
fn print_unit(args: &DnsServeArgs) -> Exit {
    let DnsServeArgs {
        listen,
        config,
        zone,
        records,
        ns,
        rate,
        status,
        workers,
        json,
        unit: _,
    } = args;
    let mut words = vec!["dns".to_owned(), "serve".to_owned()];
    let mut add = |option: &str, value: String| words.push(format!("--{option}={value}"));
    listen.iter().for_each(|at| add("listen", at.to_string()));
    config
        .iter()
        .for_each(|at| add("config", systemd_unit::absolute(at)));
    zone.iter().for_each(|zone| add("zone", zone.clone()));
    records.iter().for_each(|text| add("record", text.clone()));
    ns.iter().for_each(|name| add("ns", name.clone()));
    rate.iter().for_each(|rate| add("rate", rate.to_string()));
    status.iter().for_each(|at| add("status", at.to_string()));
    workers.iter().for_each(|n| add("threads", n.to_string()));
    words.extend(json.then(|| "--json".to_owned()));
    let service = "Restart=on-failure\n\
         # Wait longer after each failure (before systemd 254: always one second).\n\
         RestartSec=1\nRestartSteps=5\nRestartMaxDelaySec=10\n\
         # An unprivileged user that may open port 53. It has to be able to read the program and\n\
         # the configuration.\nDynamicUser=yes\n\
         AmbientCapabilities=CAP_NET_BIND_SERVICE\nCapabilityBoundingSet=CAP_NET_BIND_SERVICE\n";
    systemd_unit::print("Quorate's name server", &words, service)
}

/// Ignores write errors, so that the name server keeps running after the reader of its output has exited.
fn print_event(text: &str) {
    let mut out = io::stdout().lock();
    let _ = out.write_all(text.as_bytes()).and_then(|()| out.flush());
}

fn report_failure(message: &str, fix: &str) -> Exit {
    terminal::eprint(&format!("error: {}\n  fix: {fix}\n", plain(message)));
    Exit::Failed
}

fn fix(error: &DnsServerError) -> &'static str {
    match error {
        DnsServerError::Listen(..) => "give an address of this machine and a free port",
        DnsServerError::Unreadable(..) => "specify a readable file",
        DnsServerError::InvalidConfig(_) => "`quorate schema dns` describes the format",
        DnsServerError::Entropy(_) => "check the permissions and limits of this process",
    }
}

/// Why the command line does not specify a valid zone.
#[derive(Debug, thiserror::Error)]
enum ZoneError {
    #[error("there is no zone: give `--config FILE` or `--zone ZONE`")]
    Missing,
    /// Contains the error message from the name server's parser.
    #[error("{0}")]
    Invalid(String),
}

fn settings(args: &DnsServeArgs) -> Result<DnsServerSettings, ZoneError> {
    let source = match (&args.config, &args.zone) {
        (Some(path), _) => ZoneSource::File(path.clone()),
        (None, Some(zone)) => {
            let file = from_lines(zone, &args.ns, &args.records);
            let mut file = file.map_err(|why| ZoneError::Invalid(why.to_string()))?;
            if let Some(rate) = args.rate {
                file.rate_limit.per_second = rate;
            }
            ZoneSource::Given(file)
        }
        (None, None) => return Err(ZoneError::Missing),
    };
    let cores = || std::thread::available_parallelism().map_or(1, usize::from);
    Ok(DnsServerSettings {
        listen: args.listen.clone(),
        source,
        status: args.status,
        workers: args.workers.map_or_else(cores, usize::from),
    })
}

enum DnsServeError {
    Serve(DnsServerError),
    Io(io::Error),
}

async fn serve_until_stopped(json: bool, settings: DnsServerSettings) -> Result<(), DnsServeError> {
    let mut stop_signals = process_signals().map_err(DnsServeError::Io)?;
    let mut hangup = signal(SignalKind::hangup()).map_err(DnsServeError::Io)?;
    let handler: EventHandler = Arc::new(move |event| print_event(&event_line(json, event)));
    let handle = begin(settings, handler)
        .await
        .map_err(DnsServeError::Serve)?;
    print_event(&listening_message(json, &handle));
    loop {
        tokio::select! {
            _ = stop_signals.recv() => break,
            _ = hangup.recv() => handle.reload(),
        }
    }
    let queries = handle.counters().queries();
    handle.stop().await;
    print_event(&if json {
        format!("{}\n", json!({"event": "stopped", "queries": queries}))
    } else {
        format!("stopped after {queries} queries\n")
    });
    Ok(())
}

fn listening_message(json: bool, handle: &DnsServerHandle) -> String {
    let (addresses, status) = (handle.addresses(), handle.status());
    if json {
        let event = json!({"event": "listening", "addresses": addresses, "status": status});
        return format!("{event}\n");
    }
    let mut text = String::new();
    for address in addresses {
        text.push_str(&format!("listening on {address} (UDP and TCP)\n"));
    }
    if let Some(status) = status {
        text.push_str(&format!("status on http://{status}/status and /metrics\n"));
    }
    text + "Press Ctrl-C to stop\n"
}

fn event_line(json: bool, event: &DnsServerEvent) -> String {
    if json {
        let event = serde_json::to_string(event).expect("an event is plain data");
        return format!("{event}\n");
    }
    let text = match event {
        DnsServerEvent::Loaded(loaded) => {
            let zone = |(zone, serial): &(String, u32)| format!("{zone} serial {serial}");
            let zones: Vec<_> = loaded.zones.iter().map(zone).collect();
            let watched = loaded.watched;
            format!(
                "serving {}; {watched} addresses have health checks",
                zones.join(", ")
            )
        }
        DnsServerEvent::Refused(refused) => format!(
            "the new configuration has errors, so the old one stays in use: {}",
            refused.problems.join("; ")
        ),
        DnsServerEvent::Health(HealthChange::Sick { target, votes }) => {
            let (unhealthy, total) = votes;
            format!(
                "{target} is unhealthy ({unhealthy} of {total} votes) and is removed from DNS \
                 responses"
            )
        }
        DnsServerEvent::Health(HealthChange::Well { target }) => {
            format!("{target} is healthy again")
        }
        DnsServerEvent::Health(HealthChange::Ranked { target, rank }) => {
            quorate_name_server::health::rank_message(target, *rank)
        }
        DnsServerEvent::Health(HealthChange::AllSick { records }) => {
            format!("{records}: every address is unhealthy, so DNS responses contain all of them")
        }
        DnsServerEvent::Health(HealthChange::SomeWell { records }) => {
            format!("{records}: some addresses are healthy again")
        }
    };
    format!("{}\n", plain(&text))
}
