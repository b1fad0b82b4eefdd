//! `quorate examples`: scenarios and manifests that are embedded in the program, so that users can try it wherever it
//! is installed.

use crate::args::ExamplesArgs;
use crate::exit::Exit;
use crate::new_files::write_new;
use crate::terminal;
use quorate_chaos::results::shell_word;
use quorate_pages::PageTable;
use std::path::{Path, PathBuf};

/// An example's path and text. Scenarios refer to manifests by this path.
type Example = (&'static str, &'static str);

macro_rules! examples {
    ($($path:literal,)*) => {
        &[$(($path, include_str!(concat!("../../scenarios/", $path)))),*]
    };
}

/// Everything in `scenarios`, without the golden transcripts.
const EXAMPLES: &[Example] = examples![
    "burst.yaml",
    "control-plane-only.yaml",
    "crash-every-entry.yaml",
    "degraded-provider.yaml",
    "dns-outage.yaml",
    "etcd-restore.yaml",
    "expired-certificates.yaml",
    "ingress-loss.yaml",
    "lab-losses.yaml",
    "late-replica.yaml",
    "leader-churn.yaml",
    "migrate-control-plane.yaml",
    "one-way-partition.yaml",
    "pods-cut-off.yaml",
    "provider-outage.yaml",
    "retry-storm.yaml",
    "sea-cable.yaml",
    "slow-machines.yaml",
    "slow-provider-api.yaml",
    "ten-years.yaml",
    "throttled-scale-out.yaml",
    "two-provider-trap.yaml",
    "two-providers-lost.yaml",
    "upgrade.yaml",
    "workers-off.yaml",
    "workers-replaced.yaml",
    "dumps/shop.yaml",
    "dumps/site.yaml",
    "manifests/burst-to.yaml",
    "manifests/busy-pods.yaml",
    "manifests/ceph-zones.yaml",
    "manifests/claudie-shop.yaml",
    "manifests/fast-failover.yaml",
    "manifests/five-members.yaml",
    "manifests/maintained-to.yaml",
    "manifests/maintained.yaml",
    "manifests/migrate-to.yaml",
    "manifests/private-nodes.yaml",
    "manifests/three-clouds.yaml",
    "manifests/three-switches.yaml",
    "manifests/two-coasts.yaml",
    "manifests/two-providers.yaml",
    "manifests/upgrade-to.yaml",
    "objects/cluster.yaml",
    "objects/k8s/shop.yaml",
];

/// Lists the examples, or writes them into a directory.
pub(crate) fn run(args: &ExamplesArgs) -> Exit {
    match &args.folder {
        Some(dir) => write(dir),
        None => {
            terminal::print(&list());
            Exit::Fine
        }
    }
}

fn list() -> String {
    let rows = EXAMPLES.iter();
    let rows = rows.map(|(path, text)| [(*path).to_owned(), first_sentence(text)]);
    let table = PageTable::of_words(["example", "what it shows"], rows);
    let table = quorate_pages::terminal::table(&table, terminal::list_width());
    format!("{table}\nTo write them to a directory, run: quorate examples DIR\n")
}

/// Returns the first sentence of a file's leading comment.
fn first_sentence(text: &str) -> String {
    let lines = text.lines().map_while(|line| line.strip_prefix('#'));
    let lines = lines.map(str::trim).take_while(|line| !line.is_empty());
    let comment = lines.collect::<Vec<&str>>().join(" ");
    let sentence = comment.split(". ").next().unwrap_or_default();
    sentence.trim_end_matches('.').to_owned()
}

fn write(dir: &Path) -> Exit {
    let files = EXAMPLES.iter();
    let files = files.map(|(path, text)| (dir.join(path), *text));
    let files: Vec<(PathBuf, &str)> = files.collect();
    if let Err(error) = write_new(&files) {
        terminal::error(&error);
        return Exit::Failed;
    }
    let path = |example: &str| shell_word(&dir.join(example).to_string_lossy());
    terminal::print(&format!(
        "{} files written. For example:\n  quorate chaos {}   # simulate the failures of a cluster\n  \
         quorate chaos {}   # run a scenario\n",
        files.len(),
        path("manifests/three-clouds.yaml"),
        path("provider-outage.yaml"),
    ));
    Exit::Fine
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn examples_are_all_scenarios_and_manifests() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios");
        let mut on_disk = BTreeSet::new();
        for dir in ["", "dumps/", "manifests/", "objects/", "objects/k8s/"] {
            for entry in std::fs::read_dir(root.join(dir)).unwrap() {
                let name = entry.unwrap().file_name().into_string().unwrap();
                if name.ends_with(".yaml") {
                    on_disk.insert(format!("{dir}{name}"));
                }
            }
        }
        let listed = EXAMPLES.iter().map(|(path, _)| (*path).to_owned());
        assert_eq!(listed.collect::<BTreeSet<String>>(), on_disk);
    }

    #[test]
    fn first_sentence_says_what_an_example_shows() {
        let text =
            "# Kubernetes goes from 1.35 to 1.36\n# under traffic. All else stays.\n#\n# More.\n";
        let shown = "Kubernetes goes from 1.35 to 1.36 under traffic";
        assert_eq!(first_sentence(text), shown);
        assert_eq!(first_sentence("# One shop.\nkind: Cluster\n"), "One shop");
        for (path, text) in EXAMPLES {
            assert!(!first_sentence(text).is_empty(), "{path} has no comment");
        }
    }
}
