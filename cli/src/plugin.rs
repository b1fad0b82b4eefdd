//! `kubectl quorate`: under the name `kubectl-quorate`, the program analyzes the current cluster.

use std::ffi::OsString;
use std::path::Path;

/// Adds `chaos` if no command is given, and `--live` to the commands that read a cluster.
pub(crate) fn expand(mut words: Vec<OsString>) -> Vec<OsString> {
    let program = words.first().and_then(|it| Path::new(it).file_stem());
    if program.is_none_or(|it| it != "kubectl-quorate") {
        return words;
    }
    let is_flag = |word: &OsString| word.as_encoded_bytes().starts_with(b"-");
    if words
        .get(1)
        .is_none_or(|it| is_flag(it) && it != "--version")
    {
        words.insert(1, "chaos".into());
    }
    let reads_cluster = words[1] == "chaos" || words[1] == "report";
    if reads_cluster && words.get(2).is_none_or(is_flag) && !words.contains(&"--live".into()) {
        words.insert(2, "--live".into());
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_plugin_reads_the_current_cluster_by_default() {
        let words = |line: &str| line.split(' ').map(OsString::from).collect::<Vec<_>>();
        for (given, expected) in [
            ("/bin/kubectl-quorate", "chaos --live"),
            ("kubectl-quorate --rto 5m", "chaos --live --rto 5m"),
            ("kubectl-quorate --live", "chaos --live"),
            ("kubectl-quorate report --full", "report --live --full"),
            ("kubectl-quorate chaos dump.json", "chaos dump.json"),
            ("kubectl-quorate --version", "--version"),
            ("quorate chaos", "chaos"),
        ] {
            assert_eq!(expand(words(given))[1..], words(expected));
        }
    }
}
