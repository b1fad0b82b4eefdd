//! The folder with seeds that reached something new: a file for each, so that several searches can add to it.

use crate::exit::Exit;
use crate::terminal;
use quorate_chaos::swarm::{SwarmCorpus, SwarmSeed};
use quorate_world::sometimes::Sometimes;
use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

/// Reads a corpus. Without a folder, or in a new one, there is none yet.
pub(crate) fn read_corpus(folder: Option<&Path>) -> Result<SwarmCorpus, Exit> {
    let read = folder.map_or_else(|| Ok(Vec::new()), read_seeds);
    let seeds = read.map_err(|error| {
        let folder = folder.unwrap_or(Path::new("")).display();
        terminal::error(&format!("{folder} cannot be read: {error}"));
        Exit::Invalid
    })?;
    let mut corpus = SwarmCorpus::default();
    for (seed, reached) in seeds {
        corpus.add(&seed, &reached);
    }
    Ok(corpus)
}

/// All seeds with what they reached, in an order that depends on them alone. Other files are ignored.
fn read_seeds(folder: &Path) -> io::Result<Vec<(SwarmSeed, BTreeSet<Sometimes>)>> {
    let entries = match fs::read_dir(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut seeds = Vec::new();
    for entry in entries {
        let path = entry?.path();
        let name = path.file_stem().and_then(|name| name.to_str());
        let seed = name.and_then(|name| name.parse().ok());
        let (Some(seed), true) = (seed, path.extension().is_some_and(|is| is == "json")) else {
            continue;
        };
        let text = fs::read_to_string(&path)?;
        seeds.push((seed, serde_json::from_str(&text).unwrap_or_default()));
    }
    seeds.sort();
    Ok(seeds)
}

/// Adds the runs that reached something new.
pub(super) fn save<'a>(
    folder: &Path,
    earlier: &SwarmCorpus,
    runs: impl Iterator<Item = (SwarmSeed, &'a BTreeSet<Sometimes>)>,
) {
    let mut corpus = earlier.clone();
    let new = runs.filter(|(seed, reached)| corpus.add(seed, reached));
    let mut new = new.map(|(seed, reached)| {
        let text = serde_json::to_string_pretty(reached).expect("names are plain data");
        fs::write(folder.join(format!("{seed}.json")), text + "\n")
    });
    let saved = fs::create_dir_all(folder).and_then(|()| new.try_for_each(|written| written));
    if let Err(error) = saved {
        terminal::unwritable(folder, &error);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn corpus_is_read_as_it_was_saved() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path().join("corpus");
        let read = || read_corpus(Some(&folder)).ok().unwrap();
        assert_eq!(read(), SwarmCorpus::default());
        let (lost, added) = (Sometimes::QuorumLost, Sometimes::VoterAdded);
        let reached = [[lost].into(), [lost].into(), [lost, added].into()];
        let runs = ["3.1", "3.2", "3.3.4"].iter().zip(&reached);
        let runs = runs.map(|(seed, reached)| (seed.parse().unwrap(), reached));
        save(&folder, &SwarmCorpus::default(), runs);
        fs::write(folder.join("README.md"), "ours").unwrap();
        let seeds: Vec<String> = read().seeds().iter().map(ToString::to_string).collect();
        assert_eq!(seeds, ["3.1", "3.3.4"]);
    }
}
