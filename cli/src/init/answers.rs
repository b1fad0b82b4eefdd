//! Asks until an answer is right, and reads answers as people type them.

use clap::ValueEnum;
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::units::UnitError;
use quorate_model::catalog;
use std::net::IpAddr;

/// Shows a text, and returns the line that is typed then; none without a terminal, or at its end.
pub(super) type Ask<'a> = dyn FnMut(&str) -> Option<String> + 'a;

/// Why an answer, or the flag in its place, is not accepted.
#[derive(Debug, thiserror::Error)]
pub(super) enum AnswerError {
    #[error("`{answer}` is not one of: {}", .known.join(", "))]
    UnknownValue { answer: String, known: Vec<String> },
    #[error("the region `{0}` needs a cloud provider: name one with `--provider`")]
    RegionWithoutCloud(String),
    /// The answer was `?`.
    #[error("{}", .0.join(", "))]
    RegionsWanted(Vec<&'static str>),
    #[error("the region `{answer}` is not one of: {}", .known.join(", "))]
    UnknownRegion {
        answer: String,
        known: Vec<&'static str>,
    },
    #[error("`{0}` is not a DNS zone, such as example.com")]
    InvalidZone(String),
    #[error("`{0}` is neither an IP address nor a hostname")]
    InvalidHost(String),
    #[error("`{answer}` is not a number from 1 to {most}")]
    InvalidNumber { answer: String, most: u32 },
    #[error("specify a provider, such as `--provider hetzner`")]
    NoProvider,
    #[error("specify a cloud image for libvirt with `--image IMAGE`")]
    NoImage,
    #[error("specify each existing host with `--host ADDRESS`")]
    NoHosts,
    #[error("specify the DNS zone with `--zone ZONE`")]
    NoZone,
    #[error(transparent)]
    InvalidPrice(#[from] UnitError),
}

/// What `read` makes of the first answer that it accepts. If nobody answers, it gets the empty one.
pub(super) fn until_right<T>(
    ask: &mut Ask<'_>,
    question: &str,
    read: impl Fn(&str) -> Result<T, AnswerError>,
) -> Result<T, AnswerError> {
    let Some(mut answer) = ask(question) else {
        return read("");
    };
    loop {
        match read(&answer) {
            Ok(value) => return Ok(value),
            Err(why) => answer = ask(&format!("{why}\n{question}")).ok_or(why)?,
        }
    }
}

/// The entries of a list with commas or spaces between them, each once.
pub(super) fn words(text: &str) -> Vec<&str> {
    let words = text.split(|c: char| c.is_whitespace() || matches!(c, ',' | ';'));
    each_once(words.filter(|word| !word.is_empty()))
}

pub(super) fn each_once<T: PartialEq>(all: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut once = Vec::new();
    for one in all {
        if !once.contains(&one) {
            once.push(one);
        }
    }
    once
}

/// A value as the flag of the same meaning takes it.
pub(super) fn value<T: ValueEnum>(text: &str) -> Result<T, AnswerError> {
    T::from_str(text, true).map_err(|_| {
        let known = T::value_variants().iter();
        let known = known.filter_map(ValueEnum::to_possible_value);
        let known: Vec<String> = known.map(|one| one.get_name().to_owned()).collect();
        AnswerError::UnknownValue {
            answer: text.to_owned(),
            known,
        }
    })
}

/// The region of this name at one of these clouds. No two clouds have the same name for one.
pub(super) fn region(
    clouds: &[ProviderKind],
    name: &str,
) -> Result<(ProviderKind, &'static str), AnswerError> {
    let found = |kind: &ProviderKind| Some((*kind, catalog::region(*kind, name)?.name));
    clouds.iter().find_map(found).ok_or_else(|| {
        let known = clouds.iter().flat_map(|kind| catalog::regions(*kind));
        let known: Vec<&str> = known.map(|region| region.name).collect();
        let answer = name.to_owned();
        if known.is_empty() {
            AnswerError::RegionWithoutCloud(answer)
        } else if name == "?" {
            AnswerError::RegionsWanted(known)
        } else {
            AnswerError::UnknownRegion { answer, known }
        }
    })
}

/// A zone as manifests write it.
pub(super) fn zone(text: &str) -> Result<String, AnswerError> {
    let zone = text.trim().trim_end_matches('.').to_ascii_lowercase();
    if zone.contains('.') && is_dns_name(&zone) {
        Ok(zone)
    } else {
        Err(AnswerError::InvalidZone(text.to_owned()))
    }
}

/// The address or the name of a server.
pub(super) fn host(text: &str) -> Result<String, AnswerError> {
    if text.parse::<IpAddr>().is_ok() || is_dns_name(text) {
        Ok(text.to_owned())
    } else {
        Err(AnswerError::InvalidHost(text.to_owned()))
    }
}

fn is_dns_name(text: &str) -> bool {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.trim_matches('-') == label
            && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
    };
    text.split('.').all(is_label) && text.contains(|c: char| c.is_ascii_alphabetic())
}
