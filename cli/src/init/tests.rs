//! Tests the conversion of flags and answers into a manifest, and what `check` reports about it.

use super::design::StarterCluster;
use super::{cluster_name, questions, wrapped};
use crate::args::{Command, CommandLine};
use clap::Parser as _;
use quorate_manifest::diagnostic::Severity;
use quorate_manifest::manifest::{self, Manifest, ProviderKind};
use std::path::Path;

/// Returns the cluster and the questions that were asked. Asserts that all answers were used.
fn run_init(flags: &str, answers: &[&str]) -> (Result<StarterCluster, String>, Vec<String>) {
    let line = format!("quorate init shop.yaml {flags}");
    let Command::Init(args) = CommandLine::parse_from(line.split_whitespace()).command else {
        panic!("it is init");
    };
    let (mut answers, mut asked) = (answers.iter(), Vec::new());
    let mut ask = |question: &str| {
        asked.push(question.to_owned());
        answers.next().map(|answer| (*answer).to_owned())
    };
    let cluster = questions::cluster(&args, "shop".to_owned(), &mut ask);
    assert_eq!(answers.len(), 0);
    (cluster.map_err(|error| error.to_string()), asked)
}

/// Returns the cluster for flags that need no answers.
fn starter(flags: &str) -> StarterCluster {
    run_init(flags, &[]).0.unwrap()
}

/// Returns the manifest and the codes of its warnings. Asserts that it has no errors.
fn checked(flags: &str) -> (Manifest, Vec<&'static str>) {
    let text = starter(flags).text();
    let loaded = manifest::load(text.as_bytes(), None);
    assert_eq!(loaded.diagnostics, [], "{text}");
    let manifest = loaded.manifest.unwrap();
    assert_eq!(manifest.spec.protect, Some(true));
    assert_eq!(quorate_validate::failover_hint(&manifest), None);
    assert_eq!(quorate_validate::locality_hint(&manifest), None);
    let found = quorate_validate::validate(&manifest);
    let with = |severity| found.iter().filter(move |one| one.severity == severity);
    assert_eq!(with(Severity::Error).count(), 0, "{text}\n{found:#?}");
    let warnings = with(Severity::Warning).map(|one| one.code).collect();
    (manifest, warnings)
}

#[test]
fn cluster_with_more_than_100_workers_has_enough_pod_networks() {
    let mut cluster = starter("--provider hetzner,aws,gcp");
    cluster.workers = 101;
    let loaded = manifest::load(cluster.text().as_bytes(), None);
    let mut errors = quorate_validate::validate(&loaded.manifest.unwrap());
    errors.retain(|it| it.severity == Severity::Error);
    assert!(errors.is_empty(), "{errors:#?}");
}

#[test]
fn answers_fill_in_what_flags_leave_out() {
    let flags = "--provider aws,hetzner --region nbg1,eu-west-1 --region hel1 --control-planes 3 \
        --workers 4 --size medium --zone example.org --dns-provider gcp";
    let (by_flags, questions) = run_init(flags, &[]);
    assert!(by_flags.is_ok() && questions.is_empty());
    let answers = [
        "AWS, hetzner",
        "eu-west-1",
        "nbg1 hel1,",
        "",
        "4",
        "medium",
        "Example.org.",
        "gcp",
    ];
    let (by_answers, questions) = run_init("", &answers);
    assert_eq!(by_flags, by_answers);
    assert!(questions[1].contains("aws") && questions[2].contains("hetzner"));
    let mut lines = questions.iter().flat_map(|it| it.lines());
    assert!(lines.all(|line| line.len() < 80), "{questions:#?}");
}

#[test]
fn each_question_is_asked_again_after_a_wrong_answer() {
    let pairs = [
        ("linode", "hetzner static"),
        ("fra1", "nbg1"),
        ("192.0.2.300", "192.0.2.1"),
        ("cheap", "45 EUR"),
        ("9", "5"),
        ("many", "3"),
        ("huge", "large"),
        ("https://a.org", "a.org"),
        ("bind", "aws"),
    ];
    let (wrong, right) = (pairs.map(|it| it.0), pairs.map(|it| it.1));
    let both: Vec<&str> = pairs.iter().flat_map(|it| [it.0, it.1]).collect();
    let (cluster, questions) = run_init("", &both);
    assert_eq!(cluster.unwrap(), run_init("", &right).0.unwrap());
    for (pair, wrong) in questions.chunks(2).zip(wrong) {
        assert!(pair[1].contains(&format!("`{wrong}`")) && pair[1].ends_with(&pair[0]));
    }
}

#[test]
fn missing_and_wrong_choices_are_reported() {
    for (flags, answers, expected) in [
        ("", &[][..], "--provider hetzner"),
        ("", &["linode"], "`linode` is not one of: hetzner"),
        ("--provider libvirt", &[], "--image IMAGE"),
        ("--provider static", &[], "--host ADDRESS"),
        ("--host 192.0.2.1 --region fsn1", &[], "`fsn1`"),
        ("--provider hetzner --region fra1", &[], "fsn1, hel1"),
        ("--provider hetzner --image mine", &[], "only libvirt"),
        ("--provider hetzner --zone shop", &[], "not a DNS zone"),
        (
            "--provider aws --host-price 5EUR",
            &[],
            "leave out `--host-price`",
        ),
        ("--provider hetzner --dns-provider aws", &[], "--zone ZONE"),
        (
            "--provider aws --zone a.org --load-balancers 0",
            &[],
            "leave out `--zone`",
        ),
        ("--host 192.0.2.1 --workers 5", &[], "leave out `--workers`"),
        (
            "--host 192.0.2.1 --control-planes 3",
            &[],
            "for each control plane",
        ),
    ] {
        let error = run_init(flags, answers).0.unwrap_err();
        assert!(error.contains(expected), "{flags}: {error}");
    }
}

#[test]
fn starter_with_a_zone_has_no_warning_in_any_region() {
    use ProviderKind::{Aws, Azure, Cloudrift, Digitalocean, Exoscale, Gcp, Hetzner, Oci, Verda};
    let clouds = [
        Hetzner,
        Digitalocean,
        Aws,
        Gcp,
        Azure,
        Exoscale,
        Oci,
        Verda,
        Cloudrift,
    ];
    for cloud in clouds {
        for region in quorate_model::catalog::regions(cloud) {
            assert_eq!(
                super::answers::region(&clouds, region.name).unwrap().0,
                cloud
            );
            let flags = format!("--provider {cloud} --region {} --zone a.org", region.name);
            let (manifest, warnings) = checked(&flags);
            assert_eq!(warnings, [""; 0], "{flags}");
            let pool = &manifest.spec.node_pools[0];
            let is_cheap = pool.machine_type.as_deref() == Some("cx23");
            assert_eq!(pool.machine_types == ["cpx22"], is_cheap);
        }
    }
}

#[test]
fn starter_passes_check_for_every_combination_of_providers() {
    let all = [
        "hetzner",
        "digitalocean",
        "aws",
        "gcp",
        "azure",
        "libvirt --image a",
    ];
    for chosen in 1..1 << all.len() {
        let providers = (0..all.len()).filter(|at| chosen >> at & 1 == 1);
        let providers: Vec<_> = providers
            .map(|at| format!("--provider {}", all[at]))
            .collect();
        let providers = providers.join(" ");
        for more in ["", "--size large --host 203.0.113.1,203.0.113.2"] {
            let flags = format!("{providers} --zone a.org {more}");
            let mut warnings = checked(&flags).1;
            // This warning applies to any cluster at two providers.
            let has_two = u32::count_ones(chosen) == 2 && more.is_empty();
            warnings.retain(|it| !(has_two && *it == "two-providers-give-one"));
            assert_eq!(warnings, [""; 0], "{flags}");
        }
        checked(&format!(
            "{providers} --control-planes 1 --workers 1 --load-balancers 1"
        ));
        checked(&format!(
            "{providers} --control-planes 5 --workers 7 --size medium"
        ));
    }
}

#[test]
fn starter_at_every_cloud_has_distinct_networks_and_valid_pool_names() {
    let (manifest, warnings) = checked(
        "--provider verda,hetzner,digitalocean,aws,gcp,azure,exoscale,oci,cloudrift \
         --region fin-01,FIN-02 --workers 10 --zone a.org",
    );
    assert_eq!(warnings, [""; 0]);
    assert_eq!(manifest.spec.providers[0].network_cidr, None);
    assert_eq!(
        manifest.spec.node_pools[0].region.as_deref(),
        Some("FIN-01")
    );
}

#[test]
fn starter_promises_the_largest_loss_that_it_survives() {
    let hosts = |count: u32| (1..=count).map(|it| format!(" --host 203.0.113.{it}"));
    let hosts = |count: u32| hosts(count).collect::<String>();
    for (flags, survives) in [
        ("--provider aws,gcp,azure --zone a.org", Some("provider")),
        ("--provider aws,gcp,azure", Some("provider")),
        (
            "--provider aws,gcp,azure --zone a.org --dns-provider hetzner",
            Some("provider"),
        ),
        (
            "--provider aws,gcp,azure --zone a.org --dns-provider aws",
            Some("region"),
        ),
        (
            "--provider hetzner --region fsn1,nbg1,hel1 --zone a.org",
            Some("region"),
        ),
        (
            "--provider azure --region germanywestcentral,westeurope,northeurope --zone a.org",
            Some("region"),
        ),
        (
            "--provider hetzner,aws --region fsn1,nbg1 --zone a.org",
            Some("region"),
        ),
        ("--provider hetzner,aws --zone a.org", Some("node")),
        (
            "--provider aws,gcp,azure --control-planes 4 --zone a.org",
            Some("node"),
        ),
        ("--provider aws,gcp,azure --control-planes 1", None),
        ("--provider aws,gcp,azure --workers 1", None),
        ("--provider aws,gcp,azure --load-balancers 2", None),
        ("--provider aws --zone a.org --load-balancers 1", None),
        (&hosts(1), None),
        (&hosts(2), None),
        (&hosts(3), Some("node")),
        (&hosts(4), Some("node")),
        (&hosts(5), Some("node")),
    ] {
        checked(flags);
        let cluster = starter(flags);
        assert_eq!(cluster.survives(), survives, "{flags}");
        assert_eq!(
            cluster.text().contains("does not survive"),
            survives.is_none()
        );
    }
}

#[test]
fn bare_metal_counts_as_the_third_provider() {
    for hosts in ["192.0.2.1", "192.0.2.1,192.0.2.2,192.0.2.3"] {
        for members in [3, 5, 7] {
            let flags = format!(
                "--provider bare-metal,hetzner,aws --host {hosts} --control-planes {members} --zone a.org"
            );
            checked(&flags);
            let text = starter(&flags).text();
            assert!(text.contains("survive: provider"), "{text}");
            assert!(text.contains("50 EUR   # an assumption"), "{text}");
        }
    }
}

#[test]
fn starter_has_the_release_that_the_lab_upgrades_to() {
    let record = include_str!("../../../ci/results/records/cluster.upgrade.json");
    let version = starter("--provider aws").kubernetes;
    assert!(record.contains(&format!(" to {version}\",")), "{record}");
}

#[test]
fn name_of_a_file_is_a_dns_label() {
    for (file, name) in [
        ("shop.yaml", "shop"),
        ("eu/My Shop_2.yaml", "my-shop-2"),
        ("-", "cluster"),
    ] {
        assert_eq!(cluster_name(Path::new(file)), name);
    }
}

#[test]
fn question_breaks_between_words_and_keeps_its_last_space() {
    assert_eq!(
        wrapped("one two three\nfour: ", 8),
        "one two\nthree\nfour: "
    );
}

#[test]
fn starter_at_three_providers_fits_new_accounts() {
    for providers in ["hetzner,aws,gcp", "aws,azure,digitalocean"] {
        for workers in [2, 3] {
            let flags = format!("--provider {providers} --workers {workers} --zone a.org");
            let cluster = starter(&flags);
            assert_eq!(cluster.exceeded_quotas(), [""; 0], "{flags}");
            assert_eq!(cluster.survives(), Some("provider"));
            let text = cluster.text();
            for provider in providers.split(',') {
                let has_pool = |role| text.contains(&format!("name: {role}-{provider}"));
                assert!(has_pool("workers") || !has_pool("lb"), "{text}");
            }
            for refused in ["lb-aws", "c6i", "westeurope"] {
                assert!(!text.contains(refused), "{text}");
            }
        }
    }
}

#[test]
fn starter_names_each_quota_that_it_exceeds() {
    for (flags, expected) in [
        ("aws", &["10 vCPUs in eu-central-1 at aws"][..]),
        ("aws --region eu-west-1,eu-west-2,eu-west-3", &[]),
        ("azure", &[]),
        ("azure --size medium", &["20 vCPUs"]),
        ("hetzner", &[]),
        ("hetzner --region fsn1,nbg1 --zone a.org", &["7 machines"]),
    ] {
        let found = starter(&format!("--provider {flags}")).exceeded_quotas();
        assert_eq!(found.len(), expected.len(), "{found:?}");
        assert!(expected.iter().all(|it| found[0].contains(it)), "{found:?}");
    }
}

#[test]
fn proposed_maintenance_window_is_valid() {
    let text = starter("--provider hetzner --zone a.org").text();
    let text = text.replace("# maintenance:", "maintenance:");
    let manifest = manifest::load(text.as_bytes(), None).manifest.unwrap();
    assert!(manifest.spec.maintenance.is_some());
    let found = quorate_validate::validate(&manifest);
    assert!(
        found.iter().all(|it| it.severity == Severity::Note),
        "{found:?}"
    );
}
