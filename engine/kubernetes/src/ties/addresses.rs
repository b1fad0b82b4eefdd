//! Finds the addresses of services in free text, such as a URL or a configuration file.
//!
//! The text may contain credentials, so only a host, a bucket or a resource name is ever reported.

use super::found::{self, Advice, ObjectFindings};
use super::vendors::{self, matches_any};
use std::net::Ipv4Addr;

/// Patterns for the names of settings whose values are never addresses, whatever they look like.
const IGNORED_SETTINGS: &str = "*password *passwd *pwd *version no_proxy";

/// Adds the addresses in the value of a field, an environment variable or a ConfigMap key.
pub(super) fn scan(field: &str, text: &str, out: &mut ObjectFindings) {
    if !(text.contains('.') || text.contains(':')) || is_ignored_setting(field) {
        return;
    }
    let mut add = |advice, name: &str| out.add(advice, format!("{name} in {field}"));
    let lines = text.lines().filter(|it| !it.trim_start().starts_with('#'));
    for line in lines {
        let mut previous = "";
        for word in line.split([' ', '\t', '"', '\'']) {
            scan_word(word, &mut previous, &mut add);
        }
    }
}

/// Reports the addresses in `word`. `previous` tracks the last name seen: a URL's scheme, or a value's key.
fn scan_word<'a>(word: &'a str, previous: &mut &'a str, add: &mut impl FnMut(Advice, &str)) {
    for (index, part) in word.split("://").enumerate() {
        if index > 0 && matches!(*previous, "s3" | "s3a" | "gs") {
            let has_user = split_name(part).1.starts_with([':', '@']);
            let after_user = part.rsplit_once('@').filter(|_| has_user);
            let bucket = split_name(after_user.map_or(part, |it| it.1)).0;
            add(found::SERVICE, &format!("{previous}://{bucket}"));
        }
        let mut rest = without_user(part);
        while let Some(start) = rest.find(|c: char| c.is_ascii_alphanumeric()) {
            let (name, after) = split_name(&rest[start..]);
            if let Some((advice, reported)) = parse_address(&rest[start..])
                && !is_ignored_setting(previous)
            {
                add(advice, reported);
            }
            *previous = name;
            rest = after;
        }
    }
}

fn is_ignored_setting(name: &str) -> bool {
    matches_any(IGNORED_SETTINGS, &name.to_ascii_lowercase())
}

fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_')
}

fn split_name(text: &str) -> (&str, &str) {
    text.split_at(text.find(|c| !is_name_char(c)).unwrap_or(text.len()))
}

/// Removes `user:password@`. An at sign in a path or in a parameter does not count.
fn without_user(text: &str) -> &str {
    let end = text.find([';', '?', '=', ',']).unwrap_or(text.len());
    match text[..end].rfind('@') {
        Some(at) if !split_name(text).1.starts_with('/') => &text[at + 1..],
        _ => text,
    }
}

/// Returns the address at the start of `text`, with its advice.
fn parse_address(text: &str) -> Option<(Advice, &str)> {
    if text.starts_with("arn:aws") {
        let arn = text
            .split(|c| !is_name_char(c) && c != ':' && c != '/')
            .next()?;
        let advice = if arn.contains(":iam:") {
            found::IDENTITY
        } else {
            found::SERVICE
        };
        return Some((advice, arn));
    }
    let (name, after) = split_name(text);
    let name = name.trim_end_matches('.');
    if !name.contains('.') || after.starts_with('@') {
        return None;
    }
    // Skip CIDR ranges. A number below 8 after the slash is more likely a Redis database than a prefix length.
    let prefix_len = after
        .strip_prefix('/')
        .and_then(|it| split_name(it).0.parse::<u8>().ok());
    if name.parse::<Ipv4Addr>().is_ok() && prefix_len.is_some_and(|it| it >= 8) {
        return None;
    }
    Some((host_advice(name)?, name))
}

/// Returns the advice for a host that belongs to a vendor or to a private network.
pub(super) fn host_advice(host: &str) -> Option<Advice> {
    let host = host.to_ascii_lowercase();
    if host.parse::<Ipv4Addr>().is_ok_and(|it| it.is_private()) {
        return Some(found::PRIVATE_HOST);
    }
    if matches_any(vendors::REGISTRIES, &host) {
        return Some(found::IMAGE);
    }
    vendors::advice_for(vendors::HOSTS, &host)
        .filter(|_| !matches_any(vendors::IGNORED_HOSTS, &host))
}
