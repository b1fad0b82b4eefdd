//! `quorate sim serve`: serves a simulated cloud's API to clients of the real cloud.

mod containers;

use crate::args::{FakeCloudVendor, SimServeArgs};
use crate::exit::Exit;
use crate::live::STDERR;
use crate::{diagnostics, input, terminal};
use containers::Containers;
use quorate_fake_clouds::{CloudVendor, FakeCloud, FakeCloudSettings, serve, serve_with_machines};
use quorate_operations::runtime::command_signals;
use std::io;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::runtime::Builder;

/// Serves until a signal stops it.
pub(crate) fn run(args: &SimServeArgs) -> Exit {
    if cfg!(not(target_os = "linux")) && args.machines.is_some() {
        terminal::error(
            "`--libvirt` needs Linux. Omit it and `--image` to simulate only the cloud's API.",
        );
        return Exit::Failed;
    }
    let faults = match args.faults.as_deref().map(input::faults) {
        None => Vec::new(),
        Some(Ok(faults)) => faults,
        Some(Err(checked)) => {
            let coloured = terminal::stderr_coloured();
            terminal::eprint(&diagnostics::render(&[checked], coloured));
            return Exit::Failed;
        }
    };
    let vendor = match args.provider {
        FakeCloudVendor::Hetzner => CloudVendor::Hetzner,
        FakeCloudVendor::Digitalocean => CloudVendor::DigitalOcean,
        FakeCloudVendor::Aws => CloudVendor::Aws,
        FakeCloudVendor::Gcp => CloudVendor::Google,
        FakeCloudVendor::Azure => CloudVendor::Azure,
        FakeCloudVendor::Openstack => CloudVendor::OpenStack,
        FakeCloudVendor::Cloudflare => CloudVendor::Cloudflare,
        FakeCloudVendor::Exoscale => CloudVendor::Exoscale,
        FakeCloudVendor::Oci => CloudVendor::Oci,
        FakeCloudVendor::Verda => CloudVendor::Verda,
        FakeCloudVendor::Cloudrift => CloudVendor::CloudRift,
    };
    let has_landing_zone =
        [CloudVendor::Aws, CloudVendor::Azure, CloudVendor::Google].contains(&vendor);
    if (args.existing_network || args.landing_zone) && !has_landing_zone {
        terminal::error(
            "`--existing-network` and `--landing-zone` need the provider aws, azure or gcp.",
        );
        return Exit::Failed;
    }
    let settings = FakeCloudSettings {
        token: args.token.clone(),
        speed: args.speed,
        seed: args.seed,
        faults,
        existing_network: args.existing_network || args.landing_zone,
        landing_zone: args.landing_zone,
        ..FakeCloudSettings::new(vendor)
    };
    let built = Builder::new_current_thread().enable_all().build();
    match built.and_then(|runtime| runtime.block_on(serve_until_stopped(args, settings))) {
        Ok(exit) => exit,
        Err(error) => {
            let fix = "give a free address on loopback, as in --listen 127.0.0.1:0";
            terminal::eprint(&format!("error: {}: {error}; {fix}\n", args.listen));
            Exit::Failed
        }
    }
}

async fn serve_until_stopped(args: &SimServeArgs, settings: FakeCloudSettings) -> io::Result<Exit> {
    let listener = TcpListener::bind(args.listen).await?;
    let host = match Containers::open(args, settings.vendor).await {
        Ok(host) => host.map(Arc::new),
        Err(problem) => {
            STDERR.problems(&[problem]);
            return Ok(Exit::Failed);
        }
    };
    let mut handle = match host.clone() {
        None => serve(listener, settings).await?,
        Some(host) => serve_with_machines(listener, settings, host).await?,
    };
    // A script may send a signal as soon as it has read the address.
    let mut stop_signals = command_signals()?;
    terminal::print(&usage(args, &handle));
    tokio::select! {
        served = handle.wait() => return served.map(|()| Exit::Fine),
        _ = stop_signals.recv() => {}
    }
    let (requests, remaining) = (handle.requests().len(), handle.objects().len());
    terminal::print(&format!(
        "stopped after {requests} requests; {remaining} resources still exist\n"
    ));
    handle.stop().await?;
    if let Some(host) = host {
        host.clear().await;
    }
    Ok(Exit::Fine)
}

fn usage(args: &SimServeArgs, handle: &FakeCloud) -> String {
    let token = args.token.as_deref().unwrap_or("any");
    let address = handle.address();
    let exports = handle.exports(token);
    format!(
        "listening on {address}\n  export {exports}\n  \
         curl -X POST --data-binary @faults.yaml http://{address}/_quorate/faults\n\
         Press Ctrl-C to stop\n"
    )
}
