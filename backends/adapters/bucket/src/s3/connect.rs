//! Resolves a bucket's endpoint and credentials from its URL, or else from the configuration of the AWS tools.

use super::S3Bucket;
use crate::response::transport_error;
use crate::{BucketUrl, ObjectError};
use quorate_adapter_contract::PreflightProblem;
use quorate_vendor_http::UserEnvironment;
use quorate_vendor_http::aws::{AwsKeySource, AwsSignature, UserKey, user_key};
use quorate_vendor_http::http::{client_builder, is_loopback};
use reqwest::Url;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

const ENDPOINT_VARS: [&str; 2] = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"];
const REGION_VARS: [&str; 2] = ["AWS_REGION", "AWS_DEFAULT_REGION"];

impl S3Bucket {
    /// Looks up the access key like the AWS adapter does. Settings in the URL take precedence. Runs the profile's
    /// credential command, if it has one, but sends nothing to the bucket.
    ///
    /// # Errors
    /// If a setting is missing or invalid, or this machine has no root certificates.
    pub fn from_env(url: &BucketUrl) -> Result<Self, ObjectError> {
        Self::from_user_env(url, &UserEnvironment::of_process())
    }

    fn from_user_env(url: &BucketUrl, user: &UserEnvironment) -> Result<Self, ObjectError> {
        if let Some(endpoint) = url.endpoint.as_ref().filter(|it| is_unencrypted(it)) {
            return Err(ObjectError::Refused(format!(
                "{endpoint} would get signed requests unencrypted: use `https://`"
            )));
        }
        let UserKey { key, region } = access_key(url, user)?;
        let region = url.region.clone().or(region);
        let region = region.or_else(|| user.first_var(&REGION_VARS));
        let region = region.unwrap_or_else(|| "us-east-1".to_owned());
        Self::new(url, url.endpoint_for(user).as_deref(), region, key)
    }

    /// Creates the client. Without an endpoint, uses the AWS endpoint of the region.
    pub(super) fn new(
        url: &BucketUrl,
        endpoint: Option<&str>,
        region: String,
        credentials: AwsKeySource,
    ) -> Result<Self, ObjectError> {
        // The wildcard certificate for `*.s3…` does not cover a bucket name that contains dots.
        let path_style = endpoint.is_some() || url.bucket.contains('.');
        let aws_endpoint = || format!("https://s3.{region}.amazonaws.com");
        let endpoint = endpoint.map_or_else(aws_endpoint, str::to_owned);
        let invalid = || {
            let why = format!("the endpoint `{endpoint}` is not a URL like `https://host`");
            ObjectError::Refused(why)
        };
        let base = base_url(&endpoint, &url.bucket, path_style).ok_or_else(invalid)?;
        let client = client_builder(&base)
            .connect_timeout(CONNECT_TIMEOUT)
            .build()
            .map_err(|error| transport_error("the TLS client cannot start", error))?;
        let prefix = if url.prefix.is_empty() {
            String::new()
        } else {
            format!("{}/", url.prefix)
        };
        Ok(Self {
            client,
            base,
            signer: AwsSignature {
                key: credentials,
                region,
                service: "s3",
            },
            prefix,
        })
    }
}

impl BucketUrl {
    /// Returns the bucket's endpoint from the environment, if requests to it would cross a network unencrypted.
    #[must_use]
    pub fn unencrypted_endpoint(&self) -> Option<String> {
        let endpoint = UserEnvironment::of_process().first_var(&ENDPOINT_VARS);
        endpoint.filter(|endpoint| self.endpoint.is_none() && is_unencrypted(endpoint))
    }

    /// Returns the endpoint that requests really use, if that lacks the last path segment of the configured one.
    /// Keeping the segment would move existing states, so it only causes a warning.
    #[must_use]
    pub fn shortened_endpoint(&self) -> Option<String> {
        let configured = Url::parse(&self.endpoint_for(&UserEnvironment::of_process())?).ok()?;
        let used = configured.join("./").ok()?;
        (used.path() != configured.path()).then(|| used.into())
    }

    fn endpoint_for(&self, user: &UserEnvironment) -> Option<String> {
        let endpoint = self.endpoint.clone();
        endpoint.or_else(|| user.first_var(&ENDPOINT_VARS))
    }
}

/// Returns a bucket's URL, with the bucket name either in the path or as a subdomain of the endpoint.
fn base_url(endpoint: &str, bucket: &str, path_style: bool) -> Option<Url> {
    let mut url = Url::parse(endpoint).ok()?;
    if !matches!(url.scheme(), "http" | "https") {
        return None;
    }
    if path_style {
        return url.join(&format!("{bucket}/")).ok();
    }
    let host = format!("{bucket}.{}", url.host_str()?);
    url.set_host(Some(&host)).ok()?;
    Some(url)
}

fn access_key(url: &BucketUrl, user: &UserEnvironment) -> Result<UserKey, ObjectError> {
    let found = user_key(user, url.profile.as_deref()).map_err(no_credentials)?;
    let what = match &url.profile {
        Some(profile) => format!("~/.aws has no key for `{profile}`"),
        None => "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are not set".to_owned(),
    };
    let fix = "log in with the AWS CLI, or add an access key to ~/.aws/credentials".to_owned();
    found.ok_or_else(|| no_credentials(PreflightProblem { what, fix }))
}

pub(super) fn no_credentials(problem: PreflightProblem) -> ObjectError {
    let PreflightProblem { what, fix } = problem;
    ObjectError::Refused(format!("the bucket needs credentials: {what}; {fix}"))
}

fn is_unencrypted(endpoint: &str) -> bool {
    Url::parse(endpoint).is_ok_and(|url| url.scheme() == "http" && !is_loopback(&url))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ObjectStore;
    use quorate_testing::{Loopback, wait_until, write_program};

    const PROFILES: &str = "[default]\naws_access_key_id = usual\naws_secret_access_key = a\n\
        [other]\naws_access_key_id = other\naws_secret_access_key = b\nregion = nbg1\n";
    const MACHINES: [(&str, &str); 4] = [
        ("AWS_ACCESS_KEY_ID", "machines"),
        ("AWS_SECRET_ACCESS_KEY", "c"),
        ("AWS_REGION", "eu-west-1"),
        ("AWS_ENDPOINT_URL_S3", "http://store.test"),
    ];

    #[test]
    fn key_that_is_replaced_in_its_file_is_used() {
        let home = tempfile::tempdir().unwrap();
        let file = home.path().join(".aws/credentials");
        std::fs::create_dir(home.path().join(".aws")).unwrap();
        let user = UserEnvironment {
            variables: [].into(),
            home: Some(home.path().to_owned()),
        };
        let open =
            || S3Bucket::from_user_env(&BucketUrl::parse("s3://states/shop").unwrap(), &user);
        let error = open().map(drop).unwrap_err().to_string();
        assert!(
            error.contains("add an access key to ~/.aws/credentials"),
            "{error}"
        );
        std::fs::write(&file, PROFILES).unwrap();
        let bucket = open().unwrap();
        let id = || bucket.signer.key.current().unwrap().id;
        assert_eq!(id(), "usual");
        std::fs::write(&file, PROFILES.replace("usual", "renewed")).unwrap();
        wait_until("the new key is used", || id() == "renewed");
    }

    /// Opens a bucket without sending anything, and returns its access key ID, region and URL.
    fn describe(url: &str, variables: &[(&str, &str)]) -> Result<String, String> {
        let home = tempfile::tempdir().unwrap();
        std::fs::create_dir(home.path().join(".aws")).unwrap();
        std::fs::write(home.path().join(".aws/credentials"), PROFILES).unwrap();
        let variables = variables.iter();
        let variables = variables.map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let user = UserEnvironment {
            variables: variables.collect(),
            home: Some(home.path().to_owned()),
        };
        let opened = S3Bucket::from_user_env(&BucketUrl::parse(url).unwrap(), &user);
        let S3Bucket { base, signer, .. } = opened.map_err(|error| error.to_string())?;
        let (key, region) = (signer.key.current().unwrap().id, signer.region);
        Ok(format!("{key} {region} {base}"))
    }

    #[test]
    fn bucket_uses_the_settings_of_aws_s_tools() {
        let of_file = "usual us-east-1 https://b.s3.us-east-1.amazonaws.com/";
        assert_eq!(describe("s3://b", &[]).unwrap(), of_file);
        let of_variables = "machines eu-west-1 http://store.test/b/";
        assert_eq!(describe("s3://b", &MACHINES).unwrap(), of_variables);
    }

    #[test]
    fn url_gives_a_bucket_its_own_endpoint_region_and_key() {
        let own = describe("s3://b?endpoint=https://own.test&profile=other", &MACHINES);
        assert_eq!(own.unwrap(), "other nbg1 https://own.test/b/");
        let region = describe("s3://b?region=auto", &MACHINES);
        assert_eq!(region.unwrap(), "machines auto http://store.test/b/");
        let error = describe("s3://b?profile=none", &MACHINES).unwrap_err();
        assert!(error.contains("no key for `none`"), "{error}");
    }

    /// A credential command whose keys expire after two seconds. Marker files next to it change its behavior.
    const KEYS: &str = r#"#!/bin/sh
[ -e "$0.ended" ] && exit 1
[ -e "$0.next" ] && id=second || id=first
printf '{"Version": 1, "AccessKeyId": "%s", "SecretAccessKey": "a", "Expiration": "%s"}' \
    "$id" "$(date -u -d '+2 seconds' +%Y-%m-%dT%H:%M:%SZ)""#;

    #[tokio::test]
    async fn bucket_renews_the_key_of_a_command_until_it_fails() {
        let (home, nobody) = (tempfile::tempdir().unwrap(), Loopback::reserve());
        let write = |name: &str, text: &str| std::fs::write(home.path().join(name), text).unwrap();
        let program = home.path().join("keys");
        write_program(&program, KEYS);
        std::fs::create_dir(home.path().join(".aws")).unwrap();
        let config = format!("[default]\ncredential_process = '{}'", program.display());
        write(".aws/config", &config);
        let user = UserEnvironment {
            home: Some(home.path().to_owned()),
            ..UserEnvironment::default()
        };
        let place = format!("s3://b?endpoint=http://{}", nobody.port(8333));
        let bucket = S3Bucket::from_user_env(&BucketUrl::parse(&place).unwrap(), &user).unwrap();
        let id = || bucket.signer.key.current().ok().map(|key| key.id);
        assert_eq!(id().as_deref(), Some("first"));
        write("keys.next", "");
        wait_until("the key is renewed", || id().as_deref() == Some("second"));
        write("keys.ended", "");
        wait_until("the key is given up", || id().is_none());
        let error = bucket.get("a").await.unwrap_err().to_string();
        assert!(error.contains("profile `default`"), "{error}");
    }

    #[test]
    fn shortened_endpoint_is_the_one_that_requests_use() {
        for (path, shortened, bucket) in [
            ("", None, "/b/"),
            ("/s3/", None, "/s3/b/"),
            ("/s3", Some("https://own.test/"), "/b/"),
            ("/v1/s3", Some("https://own.test/v1/"), "/v1/b/"),
        ] {
            let location = format!("s3://b?endpoint=https://own.test{path}");
            let url = BucketUrl::parse(&location).unwrap();
            assert_eq!(url.shortened_endpoint().as_deref(), shortened);
            let used = describe(&location, &[]).unwrap();
            assert!(used.ends_with(&format!("own.test{bucket}")), "{used}");
        }
    }

    #[test]
    fn endpoint_of_a_url_is_encrypted_or_on_this_machine() {
        let error = describe("s3://b?endpoint=http://own.test", &[]).unwrap_err();
        assert!(error.contains("use `https://`"), "{error}");
        assert!(describe("s3://b?endpoint=https://own.test", &[]).is_ok());
        assert!(describe("s3://b?endpoint=http://127.0.0.1:8333", &[]).is_ok());
    }
}
