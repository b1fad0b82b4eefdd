//! Compacts the notes of a run to a limited number of lines. A note's *track* is its source, such as the engine.
//!
//! If there are too many notes, similar ones are merged in the following steps until they fit. A merged line shows the
//! first note, the number of notes, and the time of the last one.
//! 1. Adjacent notes on a track with the same text.
//! 2. Notes on a track that differ only in numbers, between two phases or faults.
//! 3. The same within a phase, including faults; resource names may also differ.
//! 4. Each track of a phase keeps only its first kinds of notes, and a count of the others.
//!
//! Phases are never merged.

use quorate_manifest::text::plain;
use quorate_manifest::time::Time;
use quorate_world::timeline::{TimelineNote, TimelineTrack};
use std::collections::BTreeMap;

/// Formats notes in at most `limit` lines, unless the phases alone need more.
pub(in crate::results) fn lines(notes: &[TimelineNote], limit: usize) -> Vec<String> {
    compact(notes, limit)
        .iter()
        .map(TimelineLine::text)
        .collect()
}

/// One note, or several similar ones.
#[derive(Debug, Clone, PartialEq, Eq)]
struct TimelineLine<'a> {
    first: &'a TimelineNote,
    count: usize,
    last_at: Time,
    /// Whether the line only counts notes that are not shown.
    is_remainder: bool,
}

impl TimelineLine<'_> {
    /// `mm:ss.mmm  track   text`.
    fn text(&self) -> String {
        format!(
            "{}  {:<7} {}",
            self.first.at,
            self.first.track,
            self.description()
        )
    }

    fn description(&self) -> String {
        let Self {
            first,
            count,
            last_at,
            is_remainder,
        } = self;
        match (is_remainder, count) {
            (true, _) => format!("… {count} more of {} until {last_at}", first.track),
            (false, 1) => plain(&first.text),
            (false, _) => format!("{} (×{count}, until {last_at})", plain(&first.text)),
        }
    }
}

/// How similar two notes must be to be merged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Similarity {
    /// Nothing is merged.
    None,
    /// Adjacent notes on a track with the same text.
    Equal,
    /// Notes between two phases or faults that differ only in numbers.
    Numbers,
    /// Notes within a phase that differ only in numbers and resource names.
    Names,
}

fn compact(notes: &[TimelineNote], limit: usize) -> Vec<TimelineLine<'_>> {
    let steps = [
        Similarity::None,
        Similarity::Equal,
        Similarity::Numbers,
        Similarity::Names,
    ];
    let mut folded = Vec::new();
    for similarity in steps {
        folded = fold(notes, similarity);
        if folded.len() <= limit {
            return folded;
        }
    }
    let mut per_track = 8;
    while per_track > 0 {
        let short = shorten(&folded, per_track);
        if short.len() <= limit {
            return short;
        }
        per_track -= 1;
    }
    shorten(&folded, 0)
}

fn fold(notes: &[TimelineNote], similarity: Similarity) -> Vec<TimelineLine<'_>> {
    let mut lines: Vec<TimelineLine<'_>> = Vec::with_capacity(notes.len());
    // For each track and `merge_key`: the index of the line that the next similar note is merged into.
    let mut merge_into: BTreeMap<(TimelineTrack, String), usize> = BTreeMap::new();
    for note in notes {
        if note.track == TimelineTrack::Phase
            || (note.track == TimelineTrack::Fault && !folds_faults(similarity))
        {
            merge_into.clear();
            lines.push(single(note));
            continue;
        }
        let key = (note.track, merge_key(&note.text, similarity));
        match (similarity, merge_into.get(&key)) {
            (Similarity::None, _) | (_, None) => {
                if similarity == Similarity::Equal {
                    merge_into.retain(|(track, _), _| *track != note.track);
                }
                merge_into.insert(key, lines.len());
                lines.push(single(note));
            }
            (_, Some(at)) => {
                let line = &mut lines[*at];
                line.count += 1;
                line.last_at = note.at;
            }
        }
    }
    lines
}

fn folds_faults(similarity: Similarity) -> bool {
    match similarity {
        Similarity::None | Similarity::Equal | Similarity::Numbers => false,
        Similarity::Names => true,
    }
}

fn single(note: &TimelineNote) -> TimelineLine<'_> {
    TimelineLine {
        first: note,
        count: 1,
        last_at: note.at,
        is_remainder: false,
    }
}

/// The part of a text that must be equal for notes to be merged.
fn merge_key(text: &str, similarity: Similarity) -> String {
    let words = text.split(' ');
    let masked_words: Vec<String> = words
        .map(|word| match similarity {
            Similarity::None | Similarity::Equal => word.to_owned(),
            Similarity::Names if word.contains('/') => "@".to_owned(),
            Similarity::Numbers | Similarity::Names => without_numbers(word),
        })
        .collect();
    masked_words.join(" ")
}

fn without_numbers(word: &str) -> String {
    let mut masked: String = word
        .chars()
        .map(|c| if c.is_ascii_digit() { '#' } else { c })
        .collect();
    while masked.contains("##") {
        masked = masked.replace("##", "#");
    }
    masked
}

/// Keeps the first `per_track` lines of each track in each phase, and replaces the others with one line.
fn shorten<'a>(lines: &[TimelineLine<'a>], per_track: usize) -> Vec<TimelineLine<'a>> {
    let mut short: Vec<TimelineLine<'a>> = Vec::new();
    // For each track: the number of lines shown, and the index of the line that counts the remaining notes.
    let mut by_track: BTreeMap<TimelineTrack, (usize, Option<usize>)> = BTreeMap::new();
    for line in lines {
        if line.first.track == TimelineTrack::Phase {
            by_track.clear();
            short.push(line.clone());
            continue;
        }
        let (shown, remainder) = by_track.entry(line.first.track).or_default();
        match remainder {
            _ if *shown < per_track => {
                *shown += 1;
                short.push(line.clone());
            }
            None if per_track == 0 => {}
            None => {
                // A single line is shown rather than counted.
                *remainder = Some(short.len());
                short.push(line.clone());
            }
            Some(at) => {
                let remainder = &mut short[*at];
                remainder.is_remainder = true;
                remainder.count += line.count;
                remainder.last_at = remainder.last_at.max(line.last_at);
            }
        }
    }
    short
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::sample::note;

    /// A phase in which the leader changes every minute: each time a fault, an election and two
    /// failed requests.
    fn churn(minutes: u64) -> Vec<TimelineNote> {
        let mut notes = vec![note(0, TimelineTrack::Phase, "churn begins")];
        for minute in 0..minutes {
            let at = minute * 60_000;
            let victim = ["a/cp/1", "b/cp/1"][(minute % 2) as usize];
            notes.push(note(at, TimelineTrack::Fault, format!("kill of {victim}")));
            notes.push(note(at + 1, TimelineTrack::Client, "connection refused"));
            notes.push(note(at + 2, TimelineTrack::Client, "connection refused"));
            notes.push(note(
                at + 3,
                TimelineTrack::Etcd,
                format!("{victim} leads in term {minute}"),
            ));
        }
        notes
    }

    #[test]
    fn lines_keeps_short_notes() {
        let notes = churn(2);
        let lines = lines(&notes, notes.len());
        assert_eq!(lines.len(), notes.len());
        assert_eq!(lines[1], "00:00.000  fault   kill of a/cp/1");
    }

    #[test]
    fn lines_folds_equal_neighbours_first() {
        let lines = lines(&churn(2), 8);
        assert_eq!(lines.len(), 7);
        assert_eq!(
            lines[2],
            "00:00.001  client  connection refused (×2, until 00:00.002)"
        );
    }

    #[test]
    fn lines_folds_numbers_between_faults_only() {
        let mut notes = vec![note(0, TimelineTrack::Fault, "one")];
        notes.extend((1..5).map(|n| note(n, TimelineTrack::Etcd, format!("term {n}"))));
        notes.push(note(5, TimelineTrack::Fault, "two"));
        notes.push(note(6, TimelineTrack::Etcd, "term 5"));
        let lines = lines(&notes, 4);
        assert_eq!(lines.len(), 4);
        assert_eq!(lines[1], "00:00.001  etcd    term 1 (×4, until 00:00.004)");
    }

    #[test]
    fn lines_folds_a_long_churn_by_kind() {
        insta::assert_snapshot!(lines(&churn(30), 10).join("\n"), @r"
        00:00.000  phase   churn begins
        00:00.000  fault   kill of a/cp/1 (×30, until 29:00.000)
        00:00.001  client  connection refused (×60, until 29:00.002)
        00:00.003  etcd    a/cp/1 leads in term 0 (×30, until 29:00.003)
        ");
    }

    #[test]
    fn compact_reaches_the_limit_and_counts_all_notes() {
        let mut notes = vec![note(0, TimelineTrack::Phase, "noise begins")];
        let words = |n: u64| {
            "abcdefghij"
                .chars()
                .cycle()
                .skip(n as usize)
                .take(9)
                .collect()
        };
        notes.extend((0..900).map(|n| {
            let track = [TimelineTrack::Etcd, TimelineTrack::Kube][(n % 2) as usize];
            let text: String = words(n / 2);
            note(n, track, format!("{text}{}", "x".repeat(n as usize / 20)))
        }));
        let lines = compact(&notes, 12);
        assert!((4..=12).contains(&lines.len()), "{}", lines.len());
        assert!(lines.iter().filter(|line| line.is_remainder).count() == 2);
        assert_eq!(
            lines.iter().map(|line| line.count).sum::<usize>(),
            notes.len()
        );
    }
}
