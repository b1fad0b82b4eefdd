//! `quorate chaos --job-image IMAGE`: an Indexed Job in which each pod runs one shard. The pods' logs are the reports
//! that `--merge` combines.

use crate::args::ChaosArgs;
use crate::exit::Exit;
use crate::input::measured_data::rtt_file;
use crate::input::{self, ChaosInput, CheckedInput};
use crate::prepare::{measured_data, refuse};
use crate::terminal;
use clap::ValueEnum as _;
use quorate_kubernetes::without_secret_data;
use quorate_manifest::diagnostic::{Finding, Path as Place};
use quorate_manifest::yaml::document_text;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::{Component, Path};

const NAME: &str = "quorate-chaos";

/// The directory at which the files are mounted in the pods.
const MOUNT_PATH: &str = "/quorate";

/// A ConfigMap is limited to 1 MiB, including names.
const MAX_BYTES: usize = 1_000_000;

/// Exit codes that report a verdict. They are not retried, because the same shard would fail again.
const VERDICT_CODES: [Exit; 3] = [Exit::Failed, Exit::Invalid, Exit::Nondeterministic];

/// Why the input files cannot be embedded in a Job.
#[derive(Debug, thiserror::Error)]
enum JobError {
    #[error("a Kubernetes Job needs file names and cannot read from stdin")]
    StandardInput,
    #[error(
        "{0} is not a relative path inside the current directory: run the command in a directory \
         that contains all files, and use relative paths"
    )]
    OutsideDir(String),
    #[error("the files exceed the size limit of a ConfigMap")]
    TooLarge,
}

/// Prints the Job and a ConfigMap with all files that it needs. Runs nothing.
pub(super) fn print_job(args: &ChaosArgs, image: &str) -> Exit {
    let files = match read_files(args) {
        Ok(files) => files,
        Err(checked) => return refuse(&checked),
    };
    match render_job(args, image, &files) {
        Ok(text) => {
            terminal::print(&text);
            Exit::Fine
        }
        Err(why) => {
            terminal::error(&why);
            Exit::Invalid
        }
    }
}

/// Returns the path and content of every file that the runs read.
fn read_files(args: &ChaosArgs) -> Result<Vec<(String, Vec<u8>)>, Vec<CheckedInput>> {
    let data = measured_data(args.data.as_deref())?;
    let mut checked: Vec<CheckedInput> = Vec::new();
    for file in &args.files {
        match input::chaos(file, args.cluster.as_deref(), &data)? {
            ChaosInput::Manifest(input) => checked.push(input.checked),
            ChaosInput::Scenario(input) => checked.extend(input.checked),
        }
    }
    let mut files = Vec::new();
    for input_file in checked {
        let manifest = input_file.load(args.cluster.as_deref()).manifest;
        if manifest.as_ref().is_some_and(|it| it.refers_to_secrets())
            && quorate_manifest::manifest::has_secret(&String::from_utf8_lossy(&input_file.bytes))
        {
            let message = "the Job would contain the Secrets of this file, and does not need them";
            let finding = Finding::error("ignored-secret", &Place::root(), message);
            let fix = "move them to another file in the same directory";
            return Err(vec![input_file.with_error(finding.fix(fix))]);
        }
        if manifest.is_some_and(|it| it.spec.addons.iter().any(|addon| addon.chart.is_some())) {
            let message = "the Job cannot render the charts of `spec.addons`";
            let finding = Finding::error("objects-unreadable", &Place::root(), message);
            let fix = "in a copy of the manifest, replace each `chart` by `files` with the output of `helm template`";
            return Err(vec![input_file.with_error(finding.fix(fix))]);
        }
        files.push((input_file.name, input_file.bytes));
        files.extend(input_file.bases.into_iter().map(|it| (it.path, it.bytes)));
        for file in input_file.included {
            let text = without_secret_data(&String::from_utf8_lossy(&file.bytes));
            files.push((file.path, text.into_bytes()));
        }
    }
    if let Some(directory) = &args.data {
        let rtt_table = input::bytes(&rtt_file(directory));
        files.push(rtt_table.map_err(|found| vec![found])?);
    }
    Ok(files)
}

fn render_job(
    args: &ChaosArgs,
    image: &str,
    files: &[(String, Vec<u8>)],
) -> Result<String, JobError> {
    if args.files.iter().any(|file| file.as_os_str() == "-") {
        return Err(JobError::StandardInput);
    }
    let mut texts: BTreeMap<String, String> = BTreeMap::new();
    for (name, bytes) in files {
        let path = normalize_relative(Path::new(name))
            .ok_or_else(|| JobError::OutsideDir(name.clone()))?;
        texts.insert(path, String::from_utf8_lossy(bytes).into_owned());
    }
    if texts.values().map(String::len).sum::<usize>() > MAX_BYTES {
        return Err(JobError::TooLarge);
    }
    let keys = (1..).map(|number| format!("file-{number}"));
    let keyed: BTreeMap<String, (&String, &String)> = keys.zip(&texts).collect();
    let items = keyed
        .iter()
        .map(|(key, (path, _))| json!({"key": key, "path": path}));
    let items: Vec<Value> = items.collect();
    let data: BTreeMap<&String, &String> =
        keyed.iter().map(|(key, (_, text))| (key, *text)).collect();
    let metadata = json!({"name": NAME});
    let shards = args.shards.shards;
    let container = json!({
        "name": NAME,
        "image": image,
        "command": ["quorate"],
        "args": pod_arguments(args),
        "workingDir": MOUNT_PATH,
        "resources": {"requests": {"cpu": "1"}},
        "volumeMounts": [{"name": "files", "mountPath": MOUNT_PATH}],
    });
    let exits = json!({"operator": "In", "values": VERDICT_CODES.map(Exit::code)});
    let documents = [
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}),
        json!({
            "apiVersion": "batch/v1",
            "kind": "Job",
            "metadata": metadata,
            "spec": {
                "completionMode": "Indexed",
                "completions": shards,
                "parallelism": shards,
                "backoffLimitPerIndex": 2,
                "podFailurePolicy": {"rules": [{"action": "FailIndex", "onExitCodes": exits}]},
                "template": {"spec": {
                    "restartPolicy": "Never",
                    "containers": [container],
                    "volumes": [{"name": "files", "configMap": {"name": NAME, "items": items}}],
                }},
            },
        }),
    ];
    let texts = documents
        .iter()
        .filter_map(Value::as_object)
        .map(document_text);
    Ok(format!(
        "{}{}",
        usage_comment(),
        texts.collect::<Vec<_>>().join("---\n")
    ))
}

fn usage_comment() -> String {
    format!(
        "# When the Job has finished, collect and merge the reports:\n#   for pod in $(kubectl \
         get pods -l job-name={NAME} -o name); do\n#     kubectl logs \"$pod\" \
         >\"shard-${{pod##*/}}.json\"; done\n#   quorate chaos --merge shard-*.json\n"
    )
}

/// Normalizes a relative path by resolving `.` and `..`. Returns `None` unless it is below the current directory.
fn normalize_relative(path: &Path) -> Option<String> {
    let mut parts: Vec<&str> = Vec::new();
    for part in path.components() {
        match part {
            Component::CurDir => {}
            Component::ParentDir => {
                parts.pop()?;
            }
            Component::Normal(name) => parts.push(name.to_str()?),
            Component::RootDir | Component::Prefix(_) => return None,
        }
    }
    (!parts.is_empty()).then(|| parts.join("/"))
}

fn pod_arguments(args: &ChaosArgs) -> Vec<String> {
    let path = |path: &Path| path.to_string_lossy().into_owned();
    let mut line = vec!["chaos".to_owned()];
    line.extend(args.files.iter().map(|file| path(file)));
    // A search does not accept `--world`.
    let world = args
        .world
        .to_possible_value()
        .filter(|_| args.search.swarm.is_none());
    let options = [
        ("cluster", args.cluster.clone()),
        ("world", world.map(|world| world.get_name().to_owned())),
        ("seeds", args.seeds.map(|seeds| seeds.to_string())),
        ("seed", args.seed.map(|seed| seed.to_string())),
        ("swarm", args.search.swarm.map(|runs| runs.to_string())),
        ("data", args.data.as_deref().map(path)),
    ];
    let given = options.into_iter();
    let given = given.filter_map(|(name, value)| Some(format!("--{name}={}", value?)));
    let failures = args.failures.iter().map(|name| format!("--failure={name}"));
    line.extend(given.chain(failures));
    // Escape `$(`, because Kubernetes expands variables in arguments and a name may look like one.
    let mut line: Vec<String> = line.iter().map(|word| word.replace("$(", "$$(")).collect();
    let shard = format!("--shard=$(JOB_COMPLETION_INDEX)/{}", args.shards.shards);
    // The image may have an earlier release, which does not know `--json-file`.
    line.extend([shard, "--json=-".to_owned(), "--no-progress".to_owned()]);
    line
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chaos::tests::args;
    use quorate_manifest::yaml;

    #[test]
    fn job_has_every_file_where_the_command_looks_for_it() {
        let args = args("quorate chaos ci/a.yaml --seeds 9 --job-image quorate:1 --shards 4");
        let file = |name: &str, text: &str| (name.to_owned(), text.as_bytes().to_vec());
        let files = [
            file("ci/a.yaml", "kind: Scenario\nmanifest: ../shop.yaml\n"),
            file("ci/../shop.yaml", "kind: Cluster\n"),
        ];
        let text = render_job(&args, "quorate:1", &files).unwrap();
        let parsed = yaml::parse(text.as_bytes());
        assert!(parsed.diagnostics.is_empty(), "{text}");
        let documents = parsed.documents.iter();
        let documents = documents.map(|one| yaml::decode::<Value>(one).unwrap());
        let documents: Vec<Value> = documents.collect();
        let [map, job] = documents.as_slice() else {
            panic!("{text}")
        };
        let pod = &job["spec"]["template"]["spec"];
        let items = &pod["volumes"][0]["configMap"]["items"];
        for (at, (path, content)) in [
            ("ci/a.yaml", "kind: Scenario"),
            ("shop.yaml", "kind: Cluster"),
        ]
        .into_iter()
        .enumerate()
        {
            assert_eq!(items[at]["path"], path);
            let key = items[at]["key"].as_str().unwrap();
            assert!(map["data"][key].as_str().unwrap().starts_with(content));
        }
        assert_eq!(job["spec"]["completions"], 4);
        let line = [
            "chaos",
            "ci/a.yaml",
            "--world=model",
            "--seeds=9",
            "--shard=$(JOB_COMPLETION_INDEX)/4",
            "--json=-",
            "--no-progress",
        ];
        assert_eq!(pod["containers"][0]["args"], json!(line));
    }

    #[test]
    fn pods_of_a_search_accept_their_arguments() {
        let line = pod_arguments(&args(
            "quorate chaos a.yaml --swarm 9 --job-image quorate:1",
        ));
        let line = line.join(" ").replace("$(JOB_COMPLETION_INDEX)", "0");
        assert_eq!(args(&format!("quorate {line}")).search.swarm, Some(9));
    }

    #[test]
    fn files_outside_the_current_directory_are_refused() {
        let args = args("quorate chaos a.yaml --job-image quorate:1");
        for elsewhere in ["../shop.yaml", "/etc/shop.yaml", "a/../../shop.yaml"] {
            let refused = render_job(&args, "quorate:1", &[(elsewhere.to_owned(), Vec::new())]);
            assert!(matches!(refused, Err(JobError::OutsideDir(_))));
        }
        assert_eq!(
            normalize_relative(Path::new("./a/../b/c.yaml")).as_deref(),
            Some("b/c.yaml")
        );
    }
}
