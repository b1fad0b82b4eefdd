//! `quorate chaos` and `quorate report` for the dump of a cluster that exists.

#[cfg(feature = "reports")]
use crate::args::ReportArgs;
use crate::args::{ChaosArgs, ExistingArgs, ScenarioWorld};
use crate::exit::Exit;
#[cfg(feature = "live")]
use crate::live::existing::objects as list;
use crate::review::sarif::{SarifResult, sarif};
use crate::{input, terminal};
use quorate_engine::diagnostic::{Diagnostic, Finding, Path, TextSpan};
use quorate_engine::time::Span;
use quorate_kubernetes::{Kind, Objects};
use quorate_losses::{Assessment, LossOptions, LossVerdict, assess, opening, summary};
use quorate_report::{Page, Summary, html_with_opening, markdown};
use std::ops::RangeInclusive;
use std::path::PathBuf;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// As for a manifest without one.
const RTO: Span = Span::from_secs(600);

/// Seeds of the scheduler's choices for each failure.
const SEEDS: u64 = 5;

/// Runs the failures of a dump; none if the files are no dump.
pub(crate) fn chaos(args: &ChaosArgs) -> Option<Exit> {
    let read = read(&args.files, &args.existing, Exit::Invalid).transpose()?;
    let exit = read.and_then(|(name, objects)| judge(args, &name, &objects));
    Some(exit.unwrap_or_else(|exit| exit))
}

fn judge(args: &ChaosArgs, name: &str, objects: &Objects) -> Result<Exit, Exit> {
    let (search, shards) = (&args.search, &args.shards);
    refuse_flags(&[
        #[cfg(feature = "reports")]
        ("--advice", args.advice),
        #[cfg(feature = "reports")]
        ("--base", args.base.is_some()),
        ("--write", args.write.is_some()),
        ("--cluster", args.cluster.is_some()),
        ("--world", args.world != ScenarioWorld::Model),
        ("--data", args.data.is_some()),
        ("--swarm", search.swarm.is_some()),
        ("--shrink", search.shrink.is_some()),
        ("--shard", shards.shard.is_some()),
        ("--merge", shards.merge),
        ("--kubernetes", shards.kubernetes.is_some()),
    ])?;
    let seeds = args
        .seed
        .map_or(1..=args.seeds.unwrap_or(SEEDS), |seed| seed..=seed);
    let found = assess(objects, &options(&args.existing, seeds, &args.failures));
    let is_known = |name: &&String| found.losses.iter().any(|loss| loss.name == **name);
    if let Some(name) = args.failures.iter().find(|name| !is_known(name)) {
        terminal::error(&format!(
            "there is no failure `{name}`: use node-NAME, zone-NAME, region-NAME or pool-NAME"
        ));
        return Err(Exit::Invalid);
    }
    let page = quorate_losses::page(&found, name, VERSION);
    write(
        &printed(&summary(&found, name), &page, args.full),
        &[
            (&args.json, &|| json(&found)),
            (&args.junit, &|| quorate_losses::junit(&found)),
            (&args.html, &|| html_with_opening(&page, &opening(&found))),
            (&args.md, &|| markdown(&page)),
            (&args.sarif, &|| sarif(&findings(&found, name))),
        ],
    )?;
    Ok(exit(&found))
}

/// Reports on a dump; none if the files are no dump.
#[cfg(feature = "reports")]
pub(crate) fn report(args: &ReportArgs) -> Option<Exit> {
    let read = read(&args.files, &args.existing, Exit::Failed).transpose()?;
    let exit = read.and_then(|(name, objects)| describe(args, &name, &objects));
    Some(exit.unwrap_or_else(|exit| exit))
}

#[cfg(feature = "reports")]
fn describe(args: &ReportArgs, name: &str, objects: &Objects) -> Result<Exit, Exit> {
    refuse_flags(&[
        ("--change", args.change),
        ("--advice", args.advice),
        ("--simulate", args.simulate),
        ("--data", args.data.is_some()),
        ("--cluster", args.cluster.is_some()),
    ])?;
    let found = assess(
        objects,
        &options(&args.existing, args.seed..=args.seed, &[]),
    );
    let page = quorate_losses::page(&found, name, VERSION);
    let text = match args.section.as_deref() {
        None => printed(&summary(&found, name), &page, args.full),
        Some(id) => crate::report::section_text(&page, id)?,
    };
    if let Some(folder) = &args.csv {
        let mut sheets = quorate_report::csv(&page).into_iter();
        let written = std::fs::create_dir_all(folder).and_then(|()| {
            sheets.try_for_each(|(name, text)| std::fs::write(folder.join(name), text))
        });
        written.map_err(|error| crate::chaos::unwritable(folder, &error))?;
    }
    write(
        &text,
        &[
            (&args.json, &|| json(&found)),
            (&args.html, &|| html_with_opening(&page, &opening(&found))),
            (&args.md, &|| markdown(&page)),
        ],
    )?;
    // As with a manifest, a report fails only by objectives that the user has set.
    let has_objectives = !args.existing.survive.is_empty() || args.existing.rto.is_some();
    Ok(if has_objectives {
        exit(&found)
    } else {
        Exit::Fine
    })
}

/// The summary of a report; with `full`, its verdict and all its sections.
pub(crate) fn printed(summary: &Summary, page: &Page, full: bool) -> String {
    match full {
        true => quorate_report::terminal::whole(&summary.verdict, page, terminal::width()),
        false => quorate_report::terminal::summary(summary, terminal::width()),
    }
}

/// The name and the objects of a dump. Prints why they cannot be used, and then ends with `bad`.
fn read(
    files: &[PathBuf],
    args: &ExistingArgs,
    bad: Exit,
) -> Result<Option<(String, Objects)>, Exit> {
    let refuse = |text: &str, exit| {
        terminal::error(text);
        Err(exit)
    };
    let listed = args
        .kubeconfig
        .as_deref()
        .map(|file| list(file, args.context.as_deref(), bad));
    let listed = listed
        .transpose()?
        .map(|(name, objects)| (name, Ok(objects)));
    let Some((name, read)) = listed.or_else(|| files.iter().find_map(|file| input::dump(file)))
    else {
        if args.survive.is_empty() && args.rto.is_none() && args.ignore.is_empty() {
            return Ok(None);
        }
        let text = "`--survive`, `--rto` and `--ignore` apply only to a kubectl dump; in a manifest, \
             set `spec.resilience`";
        return refuse(text, Exit::Usage);
    };
    if files.len() > 1 {
        let text = format!(
            "{name} contains Kubernetes objects and must be the only file; use `cat` to join the \
             parts of a dump"
        );
        return refuse(&text, Exit::Usage);
    }
    let is_running = |objects: &Objects| {
        let mut nodes = objects.pods.values().filter_map(|pod| pod.node.as_ref());
        nodes.any(|node| objects.nodes.contains_key(node))
    };
    match read {
        Err(error) => refuse(&format!("{name}: {error}"), bad),
        Ok(objects) if is_running(&objects) => Ok(Some((name, objects))),
        Ok(_) => {
            let command = Kind::dump_command();
            refuse(
                &format!(
                    "{name} contains no nodes with pods; create a complete dump with: {command}"
                ),
                bad,
            )
        }
    }
}

#[cfg(not(feature = "live"))]
fn list(_: &std::path::Path, _: Option<&str>, _: Exit) -> Result<(String, Objects), Exit> {
    terminal::error("this build cannot connect to a cluster; pass a kubectl dump instead");
    Err(Exit::Usage)
}

fn refuse_flags(flags: &[(&str, bool)]) -> Result<(), Exit> {
    let Some((flag, _)) = flags.iter().find(|(_, is_given)| *is_given) else {
        return Ok(());
    };
    terminal::error(&format!(
        "`{flag}` needs a manifest with providers and node pools; it does not apply to a kubectl \
         dump"
    ));
    Err(Exit::Usage)
}

fn options(args: &ExistingArgs, seeds: RangeInclusive<u64>, only: &[String]) -> LossOptions {
    LossOptions {
        survive: args.survive.clone(),
        rto: args.rto.map_or(RTO, |rto| rto.0),
        seeds,
        ignored: args.ignore.clone(),
        only: only.to_vec(),
    }
}

fn exit(found: &Assessment) -> Exit {
    match found.verdict {
        LossVerdict::Holds => Exit::Fine,
        LossVerdict::NotJudged => Exit::Invalid,
        LossVerdict::DoesNotHold => Exit::Failed,
    }
}

/// Where a report goes, and what makes it.
type Output<'a> = (&'a Option<PathBuf>, &'a dyn Fn() -> String);

/// Writes the reports, and prints the summary where none of them goes.
fn write(summary: &str, outputs: &[Output<'_>]) -> Result<(), Exit> {
    let asked = || {
        outputs
            .iter()
            .filter_map(|(path, text)| Some((path.as_ref()?, text)))
    };
    match asked().any(|(path, _)| path.as_os_str() == "-") {
        true => terminal::eprint(summary),
        false => terminal::print(summary),
    }
    asked().try_for_each(|(path, text)| crate::review::write(path, &text()))
}

fn json(found: &Assessment) -> String {
    let document = serde_json::json!({"version": VERSION, "cluster": found});
    format!("{document:#}\n")
}

/// The required failures that do not hold, each at the object that causes it.
fn findings(found: &Assessment, file: &str) -> Vec<SarifResult> {
    let required = found.losses.iter().filter(|loss| loss.required);
    let results = required.filter_map(|loss| {
        let hit = loss.cause()?;
        let (place, message) = (Path::root(), format!("{}: {}", loss.title, hit.cause));
        let finding = match loss.verdict {
            LossVerdict::NotJudged => Finding::warning("failure-not-judged", &place, message),
            _ => Finding::error("failure-not-survived", &place, message),
        };
        let span = TextSpan {
            line: hit.line,
            column: 1,
            start: 0,
            end: 0,
        };
        Some(SarifResult {
            file: file.to_owned(),
            diagnostic: Diagnostic { finding, span },
            identity: loss.name.clone(),
        })
    });
    results.collect()
}
