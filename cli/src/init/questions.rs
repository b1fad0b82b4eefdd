//! Builds a starter cluster from flags and answers. It prompts for what the flags omit, or uses a default.

use super::answers::{self, AnswerError, Ask, ask_until_valid, distinct, value, words};
use super::design::{StarterCluster, control_hosts};
use super::locations::{StarterLocation, cloud_defaults};
use crate::args::{InitArgs, StarterDns, StarterProvider, StarterSize};
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::units::Money;

/// The newest release that the lab has upgraded a cluster to: see `docs/testing/results.md`.
const TESTED_KUBERNETES: &str = "1.36.8";

/// Two load balancers, so that one may fail.
const LOAD_BALANCERS: u32 = 2;
const LIBVIRT_URI: &str = "qemu:///system";

/// Why the flags and answers do not describe a valid cluster.
#[derive(Debug, thiserror::Error)]
pub(super) enum StarterError {
    #[error(transparent)]
    Answer(#[from] AnswerError),
    #[error("specify a host for each control plane node with `--host ADDRESS`")]
    TooFewHosts,
    #[error("leave out `--image`: only libvirt needs it")]
    UnusedImage,
    #[error("leave out `--libvirt`, or add `--provider libvirt`")]
    UnusedLibvirt,
    #[error("leave out `--load-balancers` and `--ssh-user`: they do not apply to existing hosts")]
    UnusedCloudAccess,
    #[error("leave out `--workers` and `--size`: they do not apply to existing hosts")]
    UnusedCloudMachines,
    #[error("leave out `--zone` and `--dns-provider`: this cluster has no load balancers")]
    UnusedDns,
    #[error("leave out `--host-price`: it applies only to existing hosts and libvirt machines")]
    UnusedPrice,
    #[error("choose cloud providers or existing hosts: sizing has no price list for libvirt")]
    SizedWithoutPrices,
}

/// Returns the cluster that the flags and answers describe.
///
/// # Errors
/// If a value is invalid, or is missing and has no default.
pub(super) fn cluster(
    args: &InitArgs,
    name: String,
    ask: &mut Ask<'_>,
) -> Result<StarterCluster, StarterError> {
    let providers = providers(args, ask)?;
    if let Some(unused) = unused_flag(args, &providers) {
        return Err(unused);
    }
    let locations = locations(args, &providers, ask)?;
    let hosts = hosts(args, &providers, ask)?;
    let has_hardware = !hosts.is_empty() || providers.contains(&ProviderKind::Libvirt);
    let host_price = host_price(args.host_price, has_hardware, ask)?;
    let (default, max) = match (locations.is_empty(), hosts.len() as u32) {
        (true, hosts @ 0..=2) => (1, hosts),
        (true, hosts) => (3, hosts.min(7)),
        (false, _) => (3, 7),
    };
    let control_planes = ask_number(
        args.control_planes,
        "Control plane nodes",
        default,
        max,
        ask,
    )?;
    if control_planes > max {
        return Err(StarterError::TooFewHosts);
    }
    let control_hosts = control_hosts(&locations, hosts.len() as u32, control_planes);
    let (mut workers, mut size, mut zone) = (0, StarterSize::Small, None);
    if !locations.is_empty() {
        // Each location gets at least one machine.
        let total = locations.len() as u32;
        let default = if total > (control_planes - control_hosts).max(2) {
            total
        } else {
            2
        };
        workers = default;
        if !args.sizes_from_cluster() {
            workers = ask_number(args.workers, "Worker nodes", default, 100, ask)?;
            size = self::ask_size(args.size, ask)?;
        }
        zone = self::ask_dns_zone(args, &name, ask)?;
    }
    // Without a DNS record, clients know only one load balancer, so a second one would not help them.
    let default = if zone.is_some() { LOAD_BALANCERS } else { 0 };
    Ok(StarterCluster {
        name,
        locations,
        hosts,
        host_price,
        control_planes,
        control_hosts,
        workers,
        size,
        load_balancers: args.load_balancers.unwrap_or(default),
        zone,
        kubernetes: args
            .kubernetes
            .as_deref()
            .unwrap_or(TESTED_KUBERNETES)
            .to_owned(),
        ssh_user: args.ssh_user.clone(),
        libvirt: args.libvirt.as_deref().unwrap_or(LIBVIRT_URI).to_owned(),
        sized: None,
    })
}

/// Returns an error for the first flag that would have no effect.
fn unused_flag(args: &InitArgs, providers: &[ProviderKind]) -> Option<StarterError> {
    let no_libvirt = !providers.contains(&ProviderKind::Libvirt);
    let no_cloud = providers == [ProviderKind::Static];
    let has_dns = args.zone.is_some() || args.dns_provider.is_some();
    let checks = [
        (
            args.sizes_from_cluster() && !no_libvirt,
            StarterError::SizedWithoutPrices,
        ),
        (
            no_libvirt && args.image.is_some(),
            StarterError::UnusedImage,
        ),
        (
            no_libvirt && args.libvirt.is_some(),
            StarterError::UnusedLibvirt,
        ),
        (
            no_cloud && (args.load_balancers.is_some() || args.ssh_user.is_some()),
            StarterError::UnusedCloudAccess,
        ),
        (
            no_cloud && (args.workers.is_some() || args.size.is_some()),
            StarterError::UnusedCloudMachines,
        ),
        (
            has_dns && (no_cloud || args.load_balancers == Some(0)),
            StarterError::UnusedDns,
        ),
    ];
    checks.into_iter().find(|it| it.0).map(|it| it.1)
}

fn providers(args: &InitArgs, ask: &mut Ask<'_>) -> Result<Vec<ProviderKind>, AnswerError> {
    let question = "Providers: hetzner, digitalocean, aws, gcp, azure, exoscale, oci, verda,\n\
        cloudrift, libvirt, bare-metal.\n\
        With three providers, the cluster survives the loss of any one.\n\
        Enter one or more: ";
    let chosen = match (args.providers.is_empty(), args.hosts.is_empty()) {
        (false, _) => args.providers.clone(),
        (true, false) => vec![StarterProvider::Static],
        (true, true) => ask_until_valid(ask, question, |answer| match words(answer) {
            none if none.is_empty() => Err(AnswerError::NoProvider),
            words => words.into_iter().map(value).collect(),
        })?,
    };
    Ok(distinct(chosen.into_iter().map(ProviderKind::from)))
}

/// Returns each provider's first region, then each one's second, and so on, to spread machines over providers first.
fn locations(
    args: &InitArgs,
    providers: &[ProviderKind],
    ask: &mut Ask<'_>,
) -> Result<Vec<StarterLocation>, AnswerError> {
    let regions_in = |clouds: &[ProviderKind], text: &str| {
        let all = words(text)
            .into_iter()
            .map(|it| answers::region(clouds, it));
        all.collect::<Result<Vec<_>, _>>().map(distinct)
    };
    let given = regions_in(providers, &args.regions.join(","))?;
    let mut ranked = Vec::new();
    for &kind in providers {
        let location = |region: &str, image: &str| StarterLocation {
            kind,
            region: match kind {
                ProviderKind::Verda => region.to_ascii_uppercase(),
                _ => region.to_owned(),
            },
            image: image.to_owned(),
        };
        if kind == ProviderKind::Libvirt {
            ranked.push((0, location("lab", &image(args, ask)?)));
        }
        let Some((default, image)) = cloud_defaults(kind) else {
            continue;
        };
        let mut regions: Vec<_> = given.iter().copied().filter(|it| it.0 == kind).collect();
        if regions.is_empty() {
            let question = format!("Regions at {kind} (one or more; ? lists them) [{default}]: ");
            regions = ask_until_valid(ask, &question, |answer| {
                if words(answer).is_empty() {
                    regions_in(&[kind], default)
                } else {
                    regions_in(&[kind], answer)
                }
            })?;
        }
        ranked.extend(regions.iter().map(|it| location(it.1, image)).enumerate());
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    Ok(ranked.into_iter().map(|(_, location)| location).collect())
}

fn image(args: &InitArgs, ask: &mut Ask<'_>) -> Result<String, AnswerError> {
    let parse = |answer: &str| match answer {
        "" => Err(AnswerError::NoImage),
        image => Ok(image.to_owned()),
    };
    match &args.image {
        Some(image) => parse(image),
        None => ask_until_valid(ask, "Cloud image for libvirt (a volume or a file): ", parse),
    }
}

fn hosts(
    args: &InitArgs,
    providers: &[ProviderKind],
    ask: &mut Ask<'_>,
) -> Result<Vec<String>, AnswerError> {
    let parse = |answer: &str| match words(answer) {
        none if none.is_empty() => Err(AnswerError::NoHosts),
        words => words.into_iter().map(answers::host).collect(),
    };
    match (
        args.hosts.is_empty(),
        providers.contains(&ProviderKind::Static),
    ) {
        (false, _) => parse(&args.hosts.join(",")),
        (true, true) => ask_until_valid(ask, "Addresses of your existing hosts: ", parse),
        (true, false) => Ok(Vec::new()),
    }
}

/// Returns the stated price of the user's own hardware, for which no vendor has a list price.
fn host_price(
    given: Option<Money>,
    has_hardware: bool,
    ask: &mut Ask<'_>,
) -> Result<Option<Money>, StarterError> {
    let question = "Monthly price of one of your machines, such as 45 EUR [assume a price]: ";
    match (given, has_hardware) {
        (Some(_), false) => Err(StarterError::UnusedPrice),
        (None, true) => Ok(ask_until_valid(ask, question, |answer| match answer {
            "" => Ok(None),
            answer => Ok(Some(answer.parse::<Money>()?)),
        })?),
        _ => Ok(given),
    }
}

fn ask_number(
    given: Option<u32>,
    label: &str,
    default: u32,
    max: u32,
    ask: &mut Ask<'_>,
) -> Result<u32, AnswerError> {
    if let Some(given) = given {
        return Ok(given);
    }
    ask_until_valid(
        ask,
        &format!("{label} [{default}]: "),
        |answer| match answer.parse() {
            _ if answer.is_empty() => Ok(default),
            Ok(number) if (1..=max).contains(&number) => Ok(number),
            _ => Err(AnswerError::InvalidNumber {
                answer: answer.to_owned(),
                max,
            }),
        },
    )
}

fn ask_size(given: Option<StarterSize>, ask: &mut Ask<'_>) -> Result<StarterSize, AnswerError> {
    if let Some(given) = given {
        return Ok(given);
    }
    let question = "Machine size (small, medium, large) [small]: ";
    ask_until_valid(ask, question, |answer| match answer {
        "" => Ok(StarterSize::Small),
        answer => value(answer),
    })
}

fn ask_dns_zone(
    args: &InitArgs,
    name: &str,
    ask: &mut Ask<'_>,
) -> Result<Option<(String, ProviderKind)>, AnswerError> {
    let question = format!(
        "If you own a DNS zone, the cluster gets load balancers at {name}.ZONE.\n\
         Zone, such as example.com [none]: "
    );
    let zone = match &args.zone {
        _ if args.load_balancers == Some(0) => None,
        Some(zone) => Some(answers::zone(zone)?),
        None => ask_until_valid(ask, &question, |answer| match answer {
            "" | "none" if args.dns_provider.is_some() => Err(AnswerError::NoZone),
            "" | "none" => Ok(None),
            answer => answers::zone(answer).map(Some),
        })?,
    };
    let Some(zone) = zone else { return Ok(None) };
    let question = format!(
        "DNS providers: cloudflare, hetzner, digitalocean, aws, gcp, azure,\n\
         exoscale, oci.\n\
         Which one hosts {zone}? [cloudflare]: "
    );
    let provider = match args.dns_provider {
        Some(provider) => provider,
        None => ask_until_valid(ask, &question, |answer| match answer {
            "" => Ok(StarterDns::Cloudflare),
            answer => value(answer),
        })?,
    };
    Ok(Some((zone, provider.into())))
}
