//! `s3://BUCKET/PREFIX`, and after a `?` what this bucket does not share with others.

use std::fmt;
use std::path::Path;

const SCHEME: &str = "s3://";

/// A place in a bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketUrl {
    /// The name of the bucket.
    pub bucket: String,
    /// The beginning of all keys there, without a slash at its end; may be empty.
    pub prefix: String,
    /// The URL of the object store, in place of the one in the environment.
    pub endpoint: Option<String>,
    /// The region, likewise.
    pub region: Option<String>,
    /// The profile with the access key, in the files of AWS's tools.
    pub profile: Option<String>,
}

/// A text that is not such a URL.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not a valid bucket URL: write `s3://BUCKET/PREFIX` with letters, digits, `-`, `_` \
     and `.`; you can append any of the parameters \
     `?endpoint=https://HOST&region=NAME&profile=NAME`"
)]
pub struct InvalidBucketUrl(String);

impl BucketUrl {
    /// Whether a path of the command line is meant as a place in a bucket. A shell or a path library
    /// may have removed one of the slashes.
    #[must_use]
    pub fn is_meant(path: &Path) -> bool {
        path.to_str().is_some_and(|text| text.starts_with("s3:/"))
    }

    /// Reads a URL.
    ///
    /// # Errors
    /// If it is none.
    pub fn parse(text: &str) -> Result<Self, InvalidBucketUrl> {
        let wrong = || InvalidBucketUrl(text.to_owned());
        let rest = text.strip_prefix(SCHEME).ok_or_else(wrong)?;
        let (rest, options) = rest.split_once('?').unwrap_or((rest, ""));
        let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        let prefix = prefix.trim_end_matches('/');
        let plain = |text: &str| {
            let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
            !text.is_empty() && text != "." && text != ".." && text.bytes().all(allowed)
        };
        let fits = plain(bucket) && (prefix.is_empty() || prefix.split('/').all(plain));
        let place = fits.then(|| Self {
            bucket: bucket.to_owned(),
            prefix: prefix.to_owned(),
            endpoint: None,
            region: None,
            profile: None,
        });
        let place = place.and_then(|place| place.with_options(options));
        place.ok_or_else(wrong)
    }

    /// None if an option is unknown, empty or given twice. No value has an `@`: the URL is printed, so it
    /// must not contain a password.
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
            let fits = !value.is_empty() && value.bytes().all(allowed);
            if !fits || slot.replace(value.to_owned()).is_some() {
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
        let mut before = '?';
        for (name, value) in [
            ("endpoint", &self.endpoint),
            ("region", &self.region),
            ("profile", &self.profile),
        ] {
            if let Some(value) = value {
                write!(f, "{before}{name}={value}")?;
                before = '&';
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
        let said = BucketUrl::parse("b/shop").unwrap_err().to_string();
        let forms = said.split('`').filter(|it| it.contains("://"));
        let advised = BucketUrl::parse(&forms.collect::<String>()).unwrap();
        assert_eq!(advised.profile.as_deref(), Some("NAME"));
        assert!(BucketUrl::is_meant(Path::new("s3:/b/shop")));
        assert!(!BucketUrl::is_meant(Path::new("states/s3")));
    }
}
