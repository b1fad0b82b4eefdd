//! Prompts until an answer is valid, and parses answers leniently.

use clap::ValueEnum;
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::units::UnitError;
use quorate_model::catalog;
use std::net::IpAddr;

/// Shows a prompt and returns the typed line, or `None` without a terminal or at the end of the input.
pub(super) type Ask<'a> = dyn FnMut(&str) -> Option<String> + 'a;

/// Why an answer, or the equivalent flag, is invalid.
#[derive(Debug, thiserror::Error)]
pub(super) enum AnswerError {
    #[error("`{answer}` is not one of: {}", .known.join(", "))]
    UnknownValue { answer: String, known: Vec<String> },
    #[error("the region `{0}` needs a cloud provider: name one with `--provider`")]
    RegionWithoutCloud(String),
    /// The answer was `?`, which lists the regions.
    #[error("{}", .0.join(", "))]
    RegionList(Vec<&'static str>),
    #[error("the region `{answer}` is not one of: {}", .known.join(", "))]
    UnknownRegion {
        answer: String,
        known: Vec<&'static str>,
    },
    #[error("`{0}` is not a DNS zone, such as example.com")]
    InvalidZone(String),
    #[error("`{0}` is neither an IP address nor a hostname")]
    InvalidHost(String),
    #[error("`{answer}` is not a number from 1 to {max}")]
    InvalidNumber { answer: String, max: u32 },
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

/// Prompts until `parse` accepts an answer, and returns the value. Without any input, parses the empty answer.
pub(super) fn ask_until_valid<T>(
    ask: &mut Ask<'_>,
    question: &str,
    parse: impl Fn(&str) -> Result<T, AnswerError>,
) -> Result<T, AnswerError> {
    let Some(mut answer) = ask(question) else {
        return parse("");
    };
    loop {
        match parse(&answer) {
            Ok(value) => return Ok(value),
            Err(why) => answer = ask(&format!("{why}\n{question}")).ok_or(why)?,
        }
    }
}

/// Splits a list at commas, semicolons and whitespace, and removes duplicates.
pub(super) fn words(text: &str) -> Vec<&str> {
    let words = text.split(|c: char| c.is_whitespace() || matches!(c, ',' | ';'));
    distinct(words.filter(|word| !word.is_empty()))
}

pub(super) fn distinct<T: PartialEq>(items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut unique = Vec::new();
    for item in items {
        if !unique.contains(&item) {
            unique.push(item);
        }
    }
    unique
}

/// Parses a value in the same way as the equivalent flag.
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

/// Finds the region with this name at one of `clouds`. No two clouds have a region with the same name.
pub(super) fn region(
    clouds: &[ProviderKind],
    name: &str,
) -> Result<(ProviderKind, &'static str), AnswerError> {
    let lookup = |kind: &ProviderKind| Some((*kind, catalog::region(*kind, name)?.name));
    clouds.iter().find_map(lookup).ok_or_else(|| {
        let known = clouds.iter().flat_map(|kind| catalog::regions(*kind));
        let known: Vec<&str> = known.map(|region| region.name).collect();
        let answer = name.to_owned();
        if known.is_empty() {
            AnswerError::RegionWithoutCloud(answer)
        } else if name == "?" {
            AnswerError::RegionList(known)
        } else {
            AnswerError::UnknownRegion { answer, known }
        }
    })
}

/// Validates a DNS zone and normalizes it to the form that manifests use.
pub(super) fn zone(text: &str) -> Result<String, AnswerError> {
    let zone = text.trim().trim_end_matches('.').to_ascii_lowercase();
    if zone.contains('.') && is_dns_name(&zone) {
        Ok(zone)
    } else {
        Err(AnswerError::InvalidZone(text.to_owned()))
    }
}

/// Validates an IP address or host name.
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
