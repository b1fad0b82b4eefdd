//! Shortens labels so that they fit in a chart and can still be told apart.

use super::CHAR_WIDTH;
use quorate_manifest::text::plain;
use std::collections::BTreeMap;

/// The minimum length of a shortened name. Fewer letters could not show where names differ.
const LETTERS_MIN: usize = 4;

/// Shortens a name to `width` pixels. Removes the middle, because both ends distinguish the name from others.
pub(super) fn shortened(name: &str, width: f64) -> String {
    without_middle(&letters(name), letters_in(width))
}

/// Shortens all names of one chart. Names that would look alike start at the position where they differ.
pub(super) fn short_names<'a>(names: impl IntoIterator<Item = &'a str>, width: f64) -> Vec<String> {
    let names: Vec<Vec<char>> = names.into_iter().map(letters).collect();
    let max_len = letters_in(width);
    let mut short: Vec<String> = names
        .iter()
        .map(|name| without_middle(name, max_len))
        .collect();
    let all: Vec<usize> = (0..names.len()).collect();
    tell_apart(&names, &all, max_len, &mut short);
    short
}

fn letters(name: &str) -> Vec<char> {
    plain(name).chars().collect()
}

fn letters_in(width: f64) -> usize {
    ((width / CHAR_WIDTH) as usize).max(LETTERS_MIN)
}

fn without_middle(name: &[char], max_len: usize) -> String {
    if name.len() <= max_len {
        return name.iter().collect();
    }
    let (head, tail) = (max_len / 2, max_len - max_len / 2 - 1);
    let ends = name[..head].iter().chain(&['…']);
    ends.chain(&name[name.len() - tail..]).collect()
}

/// Makes identical short names distinct. Terminates because each round separates at least two names of a group.
fn tell_apart(names: &[Vec<char>], indices: &[usize], max_len: usize, short: &mut [String]) {
    let mut groups = BTreeMap::<String, Vec<usize>>::new();
    for at in indices {
        groups.entry(short[*at].clone()).or_default().push(*at);
    }
    for group in groups.values() {
        let first = &names[group[0]];
        if group.iter().all(|at| names[*at] == *first) {
            continue;
        }
        let prefix_len = |at: &usize| {
            let pairs = names[*at].iter().zip(first);
            pairs.take_while(|(a, b)| a == b).count()
        };
        let common_len = group.iter().map(prefix_len).min().unwrap_or(0);
        let longest = group.iter().map(|at| names[*at].len()).max().unwrap_or(0);
        // If the differing ends of the names are short, there is space for some of the common letters before them.
        let context_len = max_len
            .saturating_sub(longest - common_len + 1)
            .min(common_len);
        for at in group {
            short[*at] = starting_at(&names[*at], common_len - context_len, max_len);
        }
        tell_apart(names, group, max_len, short);
    }
}

fn starting_at(name: &[char], from: usize, max_len: usize) -> String {
    let rest = &name[from..];
    let (shown, end) = if rest.len() < max_len {
        (rest, "")
    } else {
        (&rest[..max_len - 2], "…")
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
        let short = shortened(name, 29.0 * CHAR_WIDTH);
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
        let short = short_names(names, 28.0 * CHAR_WIDTH);
        let distinct: BTreeSet<&String> = short.iter().collect();
        assert_eq!(distinct.len(), names.len(), "{short:?}");
        assert!(short.iter().all(|name| name.chars().count() <= 28));
        assert!(short[0].starts_with("…1/a, machines"), "{short:?}");
        assert_eq!(short[3], names[3]);
        let twice = short_names([names[0], names[0]], 28.0 * CHAR_WIDTH);
        assert_eq!(twice[0], twice[1], "one name, written twice");
    }
}
