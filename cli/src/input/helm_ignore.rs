//! Decides which files of a chart directory Helm ignores. The rules resemble those of Git, but are not the same.

/// Helm adds this rule to those of every chart.
const DEFAULT_RULE: &str = "templates/.?*";

/// Whether the `.helmignore` text `rules` excludes `path`, which is relative to the chart.
pub(super) fn is_ignored(rules: &str, path: &str, is_directory: bool) -> bool {
    let lines = rules.trim_start_matches('\u{feff}').lines().map(str::trim);
    let rules = lines.filter(|it| !it.is_empty() && !it.starts_with('#'));
    rules
        .chain([DEFAULT_RULE])
        .any(|rule| match rule.strip_prefix('!') {
            // Unlike in Git, a negated rule is not an exception: it excludes everything that it does not match.
            Some(rule) => !applies(rule, path, is_directory),
            None => applies(rule, path, is_directory),
        })
}

fn applies(rule: &str, path: &str, is_directory: bool) -> bool {
    let pattern = rule.strip_suffix('/').unwrap_or(rule);
    let target = if pattern.contains('/') {
        path
    } else {
        path.rsplit('/').next().unwrap_or(path)
    };
    let pattern = pattern.strip_prefix('/').unwrap_or(pattern);
    let [pattern, target] = [pattern, target].map(|it| Vec::from_iter(it.chars()));
    (is_directory || !rule.ends_with('/')) && matches(&pattern, &target)
}

/// Matches like Go's `filepath.Match`. A malformed pattern matches nothing, and Helm reports it.
fn matches(mut pattern: &[char], mut text: &[char]) -> bool {
    let mut last_star = None;
    while !pattern.is_empty() || !text.is_empty() {
        if let ['*', rest @ ..] = pattern {
            (pattern, last_star) = (rest, Some((rest, text)));
        } else if let Some(rest) = text.first().and_then(|it| after_term(pattern, *it)) {
            (pattern, text) = (rest, &text[1..]);
        } else if let Some((rest, [skipped, later @ ..])) = last_star
            && *skipped != '/'
        {
            (pattern, text, last_star) = (rest, later, Some((rest, later)));
        } else {
            return false;
        }
    }
    true
}

/// Returns the rest of a pattern if its first term matches `character`.
fn after_term(pattern: &[char], character: char) -> Option<&[char]> {
    let (mut rest, is_negated) = match pattern {
        ['?', rest @ ..] => return (character != '/').then_some(rest),
        ['[', '^', rest @ ..] => (rest, true),
        ['[', rest @ ..] => (rest, false),
        _ => {
            return literal(pattern)
                .filter(|it| it.0 == character)
                .map(|it| it.1);
        }
    };
    let mut is_listed = false;
    while *rest.first()? != ']' {
        let (low, after) = literal(rest)?;
        let (high, after) = after
            .strip_prefix(&['-'])
            .map_or(Some((low, after)), literal)?;
        is_listed |= (low..=high).contains(&character);
        rest = after;
    }
    (is_listed != is_negated).then_some(&rest[1..])
}

fn literal(pattern: &[char]) -> Option<(char, &[char])> {
    let (first, rest) = pattern
        .strip_prefix(&['\\'])
        .unwrap_or(pattern)
        .split_first()?;
    Some((*first, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_match_as_in_helm() {
        for (rules, ignored, kept) in [
            ("", "templates/.a.swp", "templates/b/.a.swp"),
            ("\u{feff} *.swp \r\n#a", "b/.a.swp", "#a"),
            ("/*.md", "a.md", "b/a.md"),
            ("b/*.md", "b/a.md", "c/b/a.md"),
            ("ci/", "a/ci/", "ci"),
            ("a[b-d]?", "acü", "aex"),
            ("[^a]", "b", "a"),
            ("[!a]", "a", "b"),
            (r"\#*\*", "#a*", "#ab"),
            ("!*.yaml", "a.md", "a.yaml"),
        ] {
            let ignores = |it: &str| is_ignored(rules, it.trim_end_matches('/'), it.ends_with('/'));
            assert!(ignores(ignored) && !ignores(kept), "{rules}");
        }
    }
}
