//! `quorate measure rtt`: measures round trips between all nodes over the mesh, and writes them to
//! a data file.

mod table;

use crate::args::MeasureRttArgs;
use crate::exit::Exit;
use crate::input::measured_data::{MeasuredData, rtt_file};
use crate::live::{STDERR, refuse};
use crate::read_manifest::read_manifest;
use crate::{calendar, diagnostics, terminal};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use quorate_manifest::manifest::Distance;
use quorate_manifest::text::plain;
use quorate_operations::round_trips::{measure, nodes, render_file, rows};
use quorate_operations::world::RealWorld;
use quorate_operations::{runtime, state};
use quorate_state::{StateStore, StoreError};
use std::path::{Path, PathBuf};
use std::{fs, io};

/// An error that prevents the file of round-trip times from being written.
#[derive(Debug, thiserror::Error)]
enum MeasureError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("correct these rows or delete the file, because measuring replaces it")]
    InvalidRows,
    #[error("fewer than two nodes are in the mesh: there is nothing to measure")]
    TooFewNodes,
    #[error("no round-trip time could be measured, so no file was written")]
    NoSamples,
    #[error("{0} cannot be written: {1}")]
    Unwritable(PathBuf, #[source] io::Error),
}

/// Measures, prints a table and writes the file.
pub(crate) fn run_rtt(args: &MeasureRttArgs) -> Exit {
    try_run(args).unwrap_or_else(|error| refuse(&error))
}

fn try_run(args: &MeasureRttArgs) -> Result<Exit, MeasureError> {
    let Ok(manifest) = read_manifest(&args.file, args.cluster.as_deref(), None) else {
        return Ok(Exit::Failed);
    };
    let existing = existing_rows(&args.data)?;
    let dir = state::state_dir(args.state.as_deref(), &manifest.metadata.name);
    let store = StateStore::open_read_only(&dir)?;
    let world = match RealWorld::open(&manifest, Some(&store), None) {
        Ok(world) => world,
        Err(problems) => {
            STDERR.problems(&problems);
            return Ok(Exit::Failed);
        }
    };
    let nodes = nodes(&manifest, &world.peers());
    if nodes.len() < 2 {
        return Err(MeasureError::TooFewNodes);
    }
    let bar = progress_bar(
        nodes.len() as u64,
        !args.no_progress && terminal::is_interactive(),
    );
    let sampling = measure(&world, &store, &nodes, args.samples, || bar.inc(1));
    let mut replies = runtime::runtime().block_on(sampling);
    bar.finish_and_clear();
    let rows = rows(&mut replies.samples, &calendar::today());
    terminal::print(&table::table(&rows, &mut replies));
    for (machine, failure) in &replies.failed {
        terminal::eprint(&format!("{machine}: {}\n", plain(failure)));
    }
    if rows.is_empty() {
        return Err(MeasureError::NoSamples);
    }
    let path = rtt_file(&args.data);
    let written = fs::create_dir_all(&args.data).and_then(|()| {
        let temp_path = path.with_extension("csv.new");
        fs::write(&temp_path, render_file(&existing, &rows))?;
        fs::rename(&temp_path, &path)
    });
    written.map_err(|error| MeasureError::Unwritable(path.clone(), error))?;
    terminal::eprint(&format!(
        "{} has {} rows; give `--data {}` to check, plan, apply, run, chaos and drill, so that \
         they use them\n",
        path.display(),
        rows.len(),
        args.data.display()
    ));
    let is_complete = replies.failed.is_empty() && replies.lost.is_empty();
    Ok(if is_complete {
        Exit::Fine
    } else {
        Exit::Failed
    })
}

fn existing_rows(dir: &Path) -> Result<Vec<Distance>, MeasureError> {
    if !rtt_file(dir).exists() {
        return Ok(Vec::new());
    }
    let data = MeasuredData::read(Some(dir)).map_err(|checked| {
        let text = diagnostics::render(&[checked], terminal::stderr_coloured());
        terminal::eprint(&text);
        MeasureError::InvalidRows
    })?;
    Ok(data.distances())
}

fn progress_bar(total: u64, is_visible: bool) -> ProgressBar {
    if !is_visible {
        return ProgressBar::hidden();
    }
    let style = ProgressStyle::with_template("{bar:24} {pos}/{len} machines measured");
    let style = style
        .expect("the template is well-formed")
        .progress_chars("━━─");
    ProgressBar::with_draw_target(Some(total), ProgressDrawTarget::stderr_with_hz(4))
        .with_style(style)
}

#[cfg(test)]
mod tests {

    use super::*;
    use quorate_manifest::manifest::Place;
    use quorate_manifest::manifest::ProviderKind;
    use quorate_manifest::time::Span;
    use quorate_manifest::units::Duration;
    use quorate_model::catalog::{csv_line, read_distances};
    use quorate_model::resource::ResourceId;
    use quorate_operations::round_trips::{MeasuredLocation, MeasuredNode, RttReplies};
    use std::net::Ipv4Addr;

    fn location(region: &str) -> MeasuredLocation {
        (ProviderKind::Hetzner, region.to_owned())
    }

    fn node(number: u8, region: &str) -> MeasuredNode {
        MeasuredNode {
            machine: ResourceId::new(format!("shop/cp/{number}")),
            address: Ipv4Addr::new(10, 88, 0, number),
            location: location(region),
        }
    }

    #[test]
    fn both_directions_make_one_row() {
        let nodes = [node(1, "nbg1"), node(2, "fsn1"), node(3, "fsn1")];
        let mut found = RttReplies::default();
        let ms = |all: &[u64]| all.iter().map(|ms| Span::from_ms(*ms)).collect::<Vec<_>>();
        let response = |to: &[(usize, &[u64])]| {
            to.iter()
                .map(|(n, all)| (nodes[*n].address, ms(all)))
                .collect()
        };
        found.add_response(
            2,
            &nodes[0],
            &nodes,
            response(&[(1, &[4, 6]), (2, &[5, 9])]),
        );
        found.add_response(2, &nodes[1], &nodes, response(&[(0, &[5, 5]), (2, &[1])]));
        let rows = rows(&mut found.samples, "2026-11-22");
        let lines: Vec<_> = rows.iter().map(csv_line).collect();
        let expected = [
            "hetzner,fsn1,hetzner,fsn1,1.000,0.000,p50,2026-11-22,measured,measured",
            "hetzner,fsn1,hetzner,nbg1,5.000,1.000,p50,2026-11-22,measured,measured",
        ];
        assert_eq!(lines, expected);
        let (a, b) = (nodes[1].machine.clone(), nodes[2].machine.clone());
        assert_eq!(found.lost, [(a, b, 1)]);
        let shown = table::table(&rows, &mut found);
        assert!(shown.contains("5.00ms  9.00ms  9.00ms"), "{shown}");
        assert!(
            shown.contains("shop/cp/2 -> shop/cp/3: only 1 samples"),
            "{shown}"
        );
    }

    #[test]
    fn rows_of_other_locations_are_kept() {
        let row = |a: &str, b: &str, ms: u64| Distance {
            between: [a, b].map(|region| Place {
                kind: ProviderKind::Hetzner,
                region: region.to_owned(),
            }),
            rtt: Duration(Span::from_ms(ms)),
            jitter: None,
            statistic: "p50".to_owned(),
            date: "2026-11-22".to_owned(),
            source: "measured".to_owned(),
        };
        let existing = [row("hel1", "fsn1", 23), row("nbg1", "fsn1", 9)];
        let text = render_file(&existing, &[row("fsn1", "nbg1", 3)]);
        let read = read_distances(&text).unwrap();
        let rtt: Vec<_> = read.iter().map(|row| row.rtt.0.as_ms()).collect();
        assert_eq!(rtt, [23, 3]);
    }
}
