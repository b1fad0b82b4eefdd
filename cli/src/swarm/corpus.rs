//! The corpus: a directory of seeds that reached new coverage, one file each, so that several searches can add to it.

use crate::exit::Exit;
use crate::terminal;
use quorate_chaos::swarm::{SwarmCorpus, SwarmSeed};
use quorate_world::sometimes::Sometimes;
use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

/// Reads a corpus. The corpus is empty if no directory is given or the directory is new.
pub(crate) fn read_corpus(dir: Option<&Path>) -> Result<SwarmCorpus, Exit> {
    let read = dir.map_or_else(|| Ok(Vec::new()), read_seeds);
    let seeds = read.map_err(|error| {
        let dir = dir.unwrap_or(Path::new("")).display();
        terminal::error(&format!("{dir} cannot be read: {error}"));
        Exit::Invalid
    })?;
    let mut corpus = SwarmCorpus::default();
    for (seed, reached) in seeds {
        corpus.add(&seed, &reached);
    }
    Ok(corpus)
}

/// Returns all seeds with their coverage, in a deterministic order. Ignores other files.
fn read_seeds(dir: &Path) -> io::Result<Vec<(SwarmSeed, BTreeSet<Sometimes>)>> {
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut seeds = Vec::new();
    for entry in entries {
        let path = entry?.path();
        let name = path.file_stem().and_then(|name| name.to_str());
        let seed = name.and_then(|name| name.parse().ok());
        let (Some(seed), true) = (seed, path.extension().is_some_and(|it| it == "json")) else {
            continue;
        };
        let text = fs::read_to_string(&path)?;
        seeds.push((seed, serde_json::from_str(&text).unwrap_or_default()));
    }
    seeds.sort();
    Ok(seeds)
}

/// Saves the seeds of the runs that reached new coverage.
pub(super) fn save<'a>(
    dir: &Path,
    earlier: &SwarmCorpus,
    runs: impl Iterator<Item = (SwarmSeed, &'a BTreeSet<Sometimes>)>,
) {
    let mut corpus = earlier.clone();
    let writes = runs.filter(|(seed, reached)| corpus.add(seed, reached));
    let mut writes = writes.map(|(seed, reached)| {
        let text = serde_json::to_string_pretty(reached).expect("names are plain data");
        fs::write(dir.join(format!("{seed}.json")), text + "\n")
    });
    let saved = fs::create_dir_all(dir).and_then(|()| writes.try_for_each(|written| written));
    if let Err(error) = saved {
        terminal::unwritable(dir, &error);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn corpus_is_read_as_it_was_saved() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path().join("corpus");
        let read = || read_corpus(Some(&dir)).ok().unwrap();
        assert_eq!(read(), SwarmCorpus::default());
        let (lost, added) = (Sometimes::QuorumLost, Sometimes::VoterAdded);
        let reached = [[lost].into(), [lost].into(), [lost, added].into()];
        let runs = ["3.1", "3.2", "3.3.4"].iter().zip(&reached);
        let runs = runs.map(|(seed, reached)| (seed.parse().unwrap(), reached));
        save(&dir, &SwarmCorpus::default(), runs);
        fs::write(dir.join("README.md"), "ours").unwrap();
        let seeds: Vec<String> = read().seeds().iter().map(ToString::to_string).collect();
        assert_eq!(seeds, ["3.1", "3.3.4"]);
    }
}
