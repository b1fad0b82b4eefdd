//! Bucket URLs: `s3://BUCKET/PREFIX`, optionally followed by `?` and settings that apply only to this bucket.

use std::fmt;
use std::path::Path;

const SCHEME: &str = "s3://";

/// A bucket and a key prefix in it, with optional connection settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketUrl {
    /// The name of the bucket.
    pub bucket: String,
    /// The prefix of all keys, without a trailing slash. May be empty.
    pub prefix: String,
    /// The URL of the object store. Overrides the endpoint in the environment.
    pub endpoint: Option<String>,
    /// The region. Overrides the region in the environment.
    pub region: Option<String>,
    /// The profile in the AWS configuration files that provides the access key.
    pub profile: Option<String>,
}

/// The error for a string that is not a valid bucket URL.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not a valid bucket URL: write `s3://BUCKET/PREFIX` with letters, digits, `-`, `_` \
     and `.`; you can append any of the parameters \
     `?endpoint=https://HOST&region=NAME&profile=NAME`"
)]
pub struct InvalidBucketUrl(String);

impl BucketUrl {
    /// Returns whether a command-line path is meant as a bucket URL. A shell or a path library may have removed one of
    /// the two slashes.
    #[must_use]
    pub fn is_bucket_path(path: &Path) -> bool {
        path.to_str().is_some_and(|text| text.starts_with("s3:/"))
    }

    /// Parses a bucket URL.
    ///
    /// # Errors
    /// If `text` is not a valid bucket URL.
    pub fn parse(text: &str) -> Result<Self, InvalidBucketUrl> {
        let invalid = || InvalidBucketUrl(text.to_owned());
        let rest = text.strip_prefix(SCHEME).ok_or_else(invalid)?;
        let (rest, options) = rest.split_once('?').unwrap_or((rest, ""));
        let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        let prefix = prefix.trim_end_matches('/');
        let is_plain = |text: &str| {
            let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
            !text.is_empty() && text != "." && text != ".." && text.bytes().all(allowed)
        };
        let is_valid = is_plain(bucket) && (prefix.is_empty() || prefix.split('/').all(is_plain));
        let url = is_valid.then(|| Self {
            bucket: bucket.to_owned(),
            prefix: prefix.to_owned(),
            endpoint: None,
            region: None,
            profile: None,
        });
        let url = url.and_then(|url| url.with_options(options));
        url.ok_or_else(invalid)
    }

    /// Returns `None` if an option is unknown, empty or repeated. Values may not contain `@`, because the URL is
    /// printed and so must not include a password.
    fn with_options(mut self, options: &str) -> Option<Self> {
        for option in options.split_terminator('&') {
            let (name, value) = option.split_once('=')?;
            let slot = match name {
                "endpoint" => &mut self.endpoint,
                "region" => &mut self.region,
                "profile" => &mut self.profile,
                _ => return None,
            };
            let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:/[]".contains(&byte);
            let is_valid = !value.is_empty() && value.bytes().all(allowed);
            if !is_valid || slot.replace(value.to_owned()).is_some() {
                return None;
            }
        }
        Some(self)
    }
}

impl fmt::Display for BucketUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { bucket, prefix, .. } = self;
        let slash = if prefix.is_empty() { "" } else { "/" };
        write!(f, "{SCHEME}{bucket}{slash}{prefix}")?;
        let mut separator = '?';
        for (name, value) in [
            ("endpoint", &self.endpoint),
            ("region", &self.region),
            ("profile", &self.profile),
        ] {
            if let Some(value) = value {
                write!(f, "{separator}{name}={value}")?;
                separator = '&';
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parse_reads_bucket_and_prefix() {
        for (text, bucket, prefix, shown) in [
            ("s3://b", "b", "", "s3://b"),
            ("s3://b/", "b", "", "s3://b"),
            ("s3://b.c-d/shop", "b.c-d", "shop", "s3://b.c-d/shop"),
            ("s3://b/a_1/shop/", "b", "a_1/shop", "s3://b/a_1/shop"),
            (
                "s3://b/shop/?profile=p&endpoint=https://host:9000",
                "b",
                "shop",
                "s3://b/shop?endpoint=https://host:9000&profile=p",
            ),
        ] {
            let url = BucketUrl::parse(text).unwrap();
            assert_eq!((&*url.bucket, &*url.prefix), (bucket, prefix), "{text}");
            assert_eq!(url.to_string(), shown);
        }
        for text in [
            "b/shop",
            "s3:/b",
            "s3://",
            "s3:///shop",
            "s3://b//shop",
            "s3://b/../x",
            "s3://b/a b",
            "s3://b?x=1",
            "s3://b?region=",
            "s3://b?region=a&region=b",
            "s3://b?endpoint=https://me:secret@host",
            "S3://b",
        ] {
            assert!(BucketUrl::parse(text).is_err(), "{text}");
        }
        let message = BucketUrl::parse("b/shop").unwrap_err().to_string();
        let forms = message.split('`').filter(|it| it.contains("://"));
        let advised = BucketUrl::parse(&forms.collect::<String>()).unwrap();
        assert_eq!(advised.profile.as_deref(), Some("NAME"));
        assert!(BucketUrl::is_bucket_path(Path::new("s3:/b/shop")));
        assert!(!BucketUrl::is_bucket_path(Path::new("states/s3")));
    }
}
