//! Names that fit beside what they name, and still tell one from the other.

use super::LETTER;
use quorate_manifest::text::plain;
use std::collections::BTreeMap;

/// Fewer letters than this could not show where names differ.
const LETTERS_MIN: usize = 4;

/// A name that fits into so many pixels: both ends tell it from others, so the middle goes.
pub(super) fn shortened(name: &str, width: f64) -> String {
    without_middle(&letters(name), letters_in(width))
}

/// The same for names that stand in one chart. Names that would look alike begin where they differ.
pub(super) fn short_names<'a>(names: impl IntoIterator<Item = &'a str>, width: f64) -> Vec<String> {
    let names: Vec<Vec<char>> = names.into_iter().map(letters).collect();
    let most = letters_in(width);
    let mut short: Vec<String> = names
        .iter()
        .map(|name| without_middle(name, most))
        .collect();
    let all: Vec<usize> = (0..names.len()).collect();
    tell_apart(&names, &all, most, &mut short);
    short
}

fn letters(name: &str) -> Vec<char> {
    plain(name).chars().collect()
}

fn letters_in(width: f64) -> usize {
    ((width / LETTER) as usize).max(LETTERS_MIN)
}

fn without_middle(name: &[char], most: usize) -> String {
    if name.len() <= most {
        return name.iter().collect();
    }
    let (head, tail) = (most / 2, most - most / 2 - 1);
    let ends = name[..head].iter().chain(&['…']);
    ends.chain(&name[name.len() - tail..]).collect()
}

/// Every round separates at least two names of a group, so it ends.
fn tell_apart(names: &[Vec<char>], among: &[usize], most: usize, short: &mut [String]) {
    let mut groups = BTreeMap::<String, Vec<usize>>::new();
    for at in among {
        groups.entry(short[*at].clone()).or_default().push(*at);
    }
    for alike in groups.values() {
        let first = &names[alike[0]];
        if alike.iter().all(|at| names[*at] == *first) {
            continue;
        }
        let common = |at: &usize| {
            let pairs = names[*at].iter().zip(first);
            pairs.take_while(|(a, b)| a == b).count()
        };
        let differ = alike.iter().map(common).min().unwrap_or(0);
        let longest = alike.iter().map(|at| names[*at].len()).max().unwrap_or(0);
        // Where the rest is short there is room for letters before it.
        let before = most.saturating_sub(longest - differ + 1).min(differ);
        for at in alike {
            short[*at] = from_letter(&names[*at], differ - before, most);
        }
        tell_apart(names, alike, most, short);
    }
}

fn from_letter(name: &[char], from: usize, most: usize) -> String {
    let rest = &name[from..];
    let (shown, end) = if rest.len() < most {
        (rest, "")
    } else {
        (&rest[..most - 2], "…")
    };
    format!("…{}{end}", shown.iter().collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn shortened_keeps_both_ends() {
        let name = "network.partition between provider one and provider two";
        let short = shortened(name, 29.0 * LETTER);
        assert_eq!(short.chars().count(), 29);
        assert!(
            short.starts_with("network.") && short.ends_with("provider two"),
            "{short}"
        );
        assert_eq!(shortened("short", 100.0), "short");
    }

    #[test]
    fn short_names_stay_distinct() {
        let names = [
            "without zone aws/eu-central-1/a, machines of the pool workers",
            "without zone aws/eu-central-2/a, machines of the pool workers",
            "without zone aws/eu-central-2/b, machines of the pool workers",
            "without node shop/workers/1",
        ];
        let short = short_names(names, 28.0 * LETTER);
        let distinct: BTreeSet<&String> = short.iter().collect();
        assert_eq!(distinct.len(), names.len(), "{short:?}");
        assert!(short.iter().all(|name| name.chars().count() <= 28));
        assert!(short[0].starts_with("…1/a, machines"), "{short:?}");
        assert_eq!(short[3], names[3]);
        let twice = short_names([names[0], names[0]], 28.0 * LETTER);
        assert_eq!(twice[0], twice[1], "one name, written twice");
    }
}
