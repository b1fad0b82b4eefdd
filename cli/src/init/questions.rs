//! From flags and answers to a starter cluster: what the flags leave out is asked for, or has a default.

use super::starter::{StarterCloud, StarterCluster};
use crate::args::{InitArgs, StarterProvider, StarterSize};
use clap::ValueEnum;
use quorate_engine::catalog;
use quorate_engine::manifest::ProviderKind;
use std::str::FromStr;

/// The newest patch release of the oldest minor version that Kubernetes maintains.
const KUBERNETES: &str = "1.35.12";
/// One may fail.
const LOAD_BALANCERS: u32 = 2;
const LIBVIRT: &str = "qemu:///system";
const AWS_IMAGE: &str = "resolve:ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id";
const AZURE_IMAGE: &str = "Canonical:ubuntu-24_04-lts:server:latest";

/// Asks a question, and returns the answer; none without a terminal.
pub(super) type Ask<'a> = dyn FnMut(&str) -> Option<String> + 'a;

/// The cluster that the user wants.
///
/// # Errors
/// What is wrong, or what is missing and has no default.
pub(super) fn cluster(
    args: &InitArgs,
    name: String,
    ask: &mut Ask<'_>,
) -> Result<StarterCluster, String> {
    let providers = providers(args, ask)?;
    let mut regions = args.regions.iter();
    let mut clouds = Vec::new();
    for kind in providers.iter().copied() {
        if clouds.iter().any(|cloud: &StarterCloud| cloud.kind == kind) {
            return Err("name each provider once".to_owned());
        }
        clouds.extend(cloud(kind, args, &mut regions, ask)?);
    }
    if let Some(region) = regions.next() {
        return Err(format!("no provider is left for the region `{region}`"));
    }
    let hosts = match providers.contains(&StarterProvider::Static) && args.hosts.is_empty() {
        true => {
            let question = "Addresses of your servers, with spaces between them: ";
            let answer = ask(question).unwrap_or_default();
            answer.split_whitespace().map(str::to_owned).collect()
        }
        false => args.hosts.clone(),
    };
    if clouds.is_empty() && hosts.is_empty() {
        return Err("name your servers: `--host ADDRESS` for each".to_owned());
    }
    if let Some(unused) = unused_flag(args, &clouds) {
        return Err(unused.to_owned());
    }
    let usual = match clouds.is_empty() && hosts.len() < 3 {
        true => 1,
        false => 3,
    };
    let control_planes = number(args.control_planes, "Control planes", usual, ask)?;
    if clouds.is_empty() && control_planes as usize > hosts.len() {
        return Err("name a server for each control plane: `--host ADDRESS`".to_owned());
    }
    let (workers, size) = match clouds.is_empty() {
        true => (0, StarterSize::Small),
        false => (
            number(args.workers, "Workers", 2, ask)?,
            size(args.size, ask)?,
        ),
    };
    Ok(StarterCluster {
        name,
        clouds,
        hosts,
        control_planes,
        workers,
        size,
        load_balancers: args.load_balancers.unwrap_or(LOAD_BALANCERS),
        kubernetes: args.kubernetes.as_deref().unwrap_or(KUBERNETES).to_owned(),
        ssh_user: args.ssh_user.clone(),
        libvirt: args.libvirt.as_deref().unwrap_or(LIBVIRT).to_owned(),
    })
}

/// Why a flag would have no effect.
fn unused_flag(args: &InitArgs, clouds: &[StarterCloud]) -> Option<&'static str> {
    let mut kinds = clouds.iter().map(|cloud| cloud.kind);
    let has_libvirt = kinds.any(|kind| kind == StarterProvider::Libvirt);
    if args.image.is_some() && !has_libvirt {
        return Some("leave out `--image`: only libvirt needs it");
    }
    if args.libvirt.is_some() && !has_libvirt {
        return Some("leave out `--libvirt`, or add `--provider libvirt`");
    }
    if clouds.is_empty() && (args.load_balancers.is_some() || args.ssh_user.is_some()) {
        return Some(
            "leave out `--load-balancers` and `--ssh-user`: they are for machines at a cloud",
        );
    }
    let is_unused = clouds.is_empty() && (args.workers.is_some() || args.size.is_some());
    is_unused.then_some("leave out `--workers` and `--size`: they are for machines at a cloud")
}

fn providers(args: &InitArgs, ask: &mut Ask<'_>) -> Result<Vec<StarterProvider>, String> {
    if !args.providers.is_empty() {
        return Ok(args.providers.clone());
    }
    if !args.hosts.is_empty() {
        return Ok(vec![StarterProvider::Static]);
    }
    let question = "Providers (hetzner, digitalocean, aws, gcp, azure, libvirt, static), with spaces between them: ";
    let answer = ask(question).unwrap_or_default();
    let words = answer.split_whitespace();
    let providers: Vec<StarterProvider> = words.map(value).collect::<Result<_, _>>()?;
    match providers.is_empty() {
        true => Err("name a provider: `--provider hetzner`".to_owned()),
        false => Ok(providers),
    }
}

/// A provider that creates machines; none for servers that exist.
fn cloud<'a>(
    kind: StarterProvider,
    args: &InitArgs,
    regions: &mut impl Iterator<Item = &'a String>,
    ask: &mut Ask<'_>,
) -> Result<Option<StarterCloud>, String> {
    let (provider, usual, image) = match kind {
        StarterProvider::Static => return Ok(None),
        StarterProvider::Hetzner => (ProviderKind::Hetzner, "fsn1", "ubuntu-24.04"),
        StarterProvider::Digitalocean => (ProviderKind::Digitalocean, "fra1", "ubuntu-24-04-x64"),
        StarterProvider::Aws => (ProviderKind::Aws, "eu-central-1", AWS_IMAGE),
        StarterProvider::Gcp => (ProviderKind::Gcp, "europe-west3", "ubuntu-2404-lts-amd64"),
        StarterProvider::Azure => (ProviderKind::Azure, "germanywestcentral", AZURE_IMAGE),
        StarterProvider::Libvirt => {
            let question = "Cloud image for virtual machines, a volume or a file: ";
            let image = args.image.clone().or_else(|| ask(question));
            let image = image.filter(|image| !image.is_empty());
            let image = image.ok_or("name a cloud image for libvirt: `--image IMAGE`")?;
            return Ok(Some(StarterCloud {
                kind,
                region: "lab".to_owned(),
                image,
            }));
        }
    };
    let known: Vec<&str> = catalog::regions(provider)
        .iter()
        .map(|one| one.name)
        .collect();
    let known = known.join(", ");
    let question = format!("Region ({known}) [{usual}]: ");
    let region = regions.next().cloned().or_else(|| ask(&question));
    let region = region.filter(|region| !region.is_empty());
    let region = region.unwrap_or_else(|| usual.to_owned());
    if catalog::region(provider, &region).is_none() {
        return Err(format!("the region `{region}` is none of: {known}"));
    }
    Ok(Some(StarterCloud {
        kind,
        region,
        image: image.to_owned(),
    }))
}

fn number(given: Option<u32>, what: &str, usual: u32, ask: &mut Ask<'_>) -> Result<u32, String> {
    if let Some(given) = given {
        return Ok(given);
    }
    let answer = ask(&format!("{what} [{usual}]: ")).unwrap_or_default();
    if answer.is_empty() {
        return Ok(usual);
    }
    let number = u32::from_str(&answer).ok();
    let number = number.filter(|number| (1..=100).contains(number));
    number.ok_or_else(|| format!("`{answer}` is no number from 1 to 100"))
}

fn size(given: Option<StarterSize>, ask: &mut Ask<'_>) -> Result<StarterSize, String> {
    if let Some(given) = given {
        return Ok(given);
    }
    let answer = ask("Size of machines (small, medium, large) [small]: ").unwrap_or_default();
    match answer.as_str() {
        "" => Ok(StarterSize::Small),
        answer => value(answer),
    }
}

/// A value as the flag of the same meaning takes it.
fn value<T: ValueEnum>(text: &str) -> Result<T, String> {
    T::from_str(text, true).map_err(|_| {
        let known = T::value_variants().iter();
        let known = known.filter_map(ValueEnum::to_possible_value);
        let known: Vec<String> = known.map(|one| one.get_name().to_owned()).collect();
        format!("`{text}` is none of: {}", known.join(", "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::{Command, CommandLine};
    use clap::Parser as _;

    /// The cluster, and the questions that were asked. None of the answers is left over.
    fn cluster_of(flags: &str, answers: &[&str]) -> (Result<StarterCluster, String>, usize) {
        let line = format!("quorate init shop.yaml {flags}");
        let Command::Init(args) = CommandLine::parse_from(line.split_whitespace()).command else {
            panic!("it is init");
        };
        let (mut answers, mut asked) = (answers.iter(), 0);
        let mut ask = |_: &str| {
            asked += 1;
            answers.next().map(|answer| (*answer).to_owned())
        };
        let cluster = cluster(&args, "shop".to_owned(), &mut ask);
        assert_eq!(answers.len(), 0);
        (cluster, asked)
    }

    #[test]
    fn answers_fill_in_what_flags_leave_out() {
        let flags = "--provider hetzner --region nbg1 --control-planes 3 --workers 4 --size medium";
        let (by_flags, asked) = cluster_of(flags, &[]);
        assert_eq!(asked, 0);
        let answers = ["hetzner", "nbg1", "", "4", "medium"];
        let (by_answers, _) = cluster_of("", &answers);
        assert!(by_flags.is_ok());
        assert_eq!(by_flags, by_answers);
    }

    #[test]
    fn defaults_count_without_a_terminal() {
        let cluster = cluster_of("--provider digitalocean", &[]).0.unwrap();
        let cloud = &cluster.clouds[0];
        assert_eq!((&*cloud.region, cluster.workers), ("fra1", 2));
        let cluster = cluster_of("--host 192.0.2.1 --host 192.0.2.2", &[])
            .0
            .unwrap();
        assert_eq!((cluster.control_planes, cluster.clouds.len()), (1, 0));
    }

    #[test]
    fn missing_and_wrong_choices_are_reported() {
        for (flags, answers, expected) in [
            ("", &[][..], "--provider hetzner"),
            ("", &["oci"], "`oci` is none of: hetzner"),
            ("--provider libvirt", &[], "--image IMAGE"),
            ("--provider static", &[], "--host ADDRESS"),
            ("--provider hetzner --provider hetzner", &[], "once"),
            ("--host 192.0.2.1 --region fsn1", &[], "`fsn1`"),
            ("--provider hetzner", &["", "many"], "`many` is no number"),
            ("--provider hetzner --region fra1", &[], "fsn1, hel1"),
            ("--provider hetzner --image mine", &[], "only libvirt"),
            ("--host 192.0.2.1 --workers 5", &[], "leave out `--workers`"),
            (
                "--host 192.0.2.1 --control-planes 3",
                &[],
                "for each control plane",
            ),
        ] {
            let error = cluster_of(flags, answers).0.unwrap_err();
            assert!(error.contains(expected), "{flags}: {error}");
        }
    }
}
