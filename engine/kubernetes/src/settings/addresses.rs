//! Finds possible server addresses in the value of a setting, or in a configuration file.

/// The suffixes of the names of settings that hold an address. Every trailing `s` of a name is removed before the
/// comparison, so `addre` matches `address`, and `proxy_pa` matches `proxy_pass`.
const ADDRESS_NAMES: [&str; 18] = [
    "addr", "addre", "backend", "broker", "dsn", "endpoint", "host", "hostname", "node",
    "proxy_pa", "seed", "server", "service", "svc", "target", "upstream", "uri", "url",
];

/// Settings whose names contain one of these list hosts that the pod does not call.
const IGNORED_NAMES: [&str; 6] = [
    "no_proxy",
    "noproxy",
    "allowed",
    "cors",
    "origin",
    "advertise",
];

/// A host that may be a Service. Until it matches a Service, it can be any text, and must not be shown.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Address {
    pub(crate) host: String,
    /// The port that a Service must have to match. Set for ambiguous text: `redis:7` can also be an image.
    pub(crate) required_port: Option<u16>,
}

/// Finds the addresses in the value of the setting `name`. For a file, the setting names are part of the text.
pub(super) fn find(name: &str, value: &str) -> Vec<Address> {
    let is_separator = |it| {
        matches!(
            it,
            ' ' | '\t'
                | ','
                | ';'
                | '='
                | '"'
                | '\''
                | '`'
                | '('
                | ')'
                | '['
                | ']'
                | '{'
                | '}'
                | '<'
                | '>'
                | '|'
                | '\\'
        )
    };
    let (mut found, is_address_setting) = (Vec::new(), is_address_name(name));
    // Most values are one plain word.
    let may_have_one =
        is_address_setting || [':', '.', '=', ' '].iter().any(|it| value.contains(*it));
    if !may_have_one || is_ignored_name(name) {
        return found;
    }
    for line in value.lines().filter(|it| !it.trim_start().starts_with('#')) {
        let mut previous = "";
        // In JSON, the colon between two quoted strings becomes a word of its own.
        for word in line
            .split(is_separator)
            .filter(|it| !matches!(*it, "" | ":"))
        {
            let is_expected = || is_address_setting || is_address_name(previous);
            found.extend(parse_address(word, is_expected).filter(|_| !is_ignored_name(previous)));
            previous = word;
        }
    }
    found.sort_unstable();
    found.dedup();
    found
}

/// `is_expected` says whether the context calls for an address. Without that, a bare name could be any word.
fn parse_address(word: &str, is_expected: impl FnOnce() -> bool) -> Option<Address> {
    let (is_url, rest) = word
        .rsplit_once("://")
        .map_or((false, word), |it| (true, it.1.trim_start_matches('/')));
    let after_credentials = rest.rsplit('@').next()?;
    let authority = after_credentials.split(['/', '?', '#']).next()?;
    let (host, port) = match authority.split_once(':') {
        Some((host, port)) => (host, port.parse::<u16>().ok()),
        None => (authority, None),
    };
    let host = host.trim_end_matches('.');
    let is_host_byte =
        |it: u8| it.is_ascii_lowercase() || it.is_ascii_digit() || matches!(it, b'.' | b'-');
    if host.is_empty() || host.len() > 253 || !host.bytes().all(is_host_byte) {
        return None;
    }
    // A word that ends with a colon is a YAML key.
    let is_certain = is_url || host.contains(".svc") || !word.ends_with(':') && is_expected();
    (is_certain || port.is_some()).then(|| Address {
        host: host.to_owned(),
        required_port: port.filter(|_| !is_certain),
    })
}

fn is_address_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let name = name.trim_end_matches([':', 's']);
    ADDRESS_NAMES.iter().any(|it| name.ends_with(it))
}

fn is_ignored_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    IGNORED_NAMES.iter().any(|it| name.contains(it))
}
