//! Checks that the package source has a release, before any machine is created.
//!
//! The requests come from this computer, whose network path to the server differs from that of the machines. So the
//! check rejects a release only if the machines would get the same response.

use super::key_expiry::key_expiry;
use super::{Binaries, PackageSource};
use crate::kubernetes::exact_version;
use crate::{JobRunner, MachineAdapter};
use quorate_manifest::units::Date;
use reqwest::{Client, StatusCode};
use std::time::{Duration, SystemTime};

const TIMEOUT: Duration = Duration::from_secs(8);
/// The size limit of a response. It exceeds the size of a signing key or of the package index of one minor version.
const MAX_BYTES: usize = 4 << 20;
/// A minor version that exists in the Kubernetes repository. The server responds with 403 both to a blocked client and
/// for a missing file, so a request for this version tells the cases apart. `kubernetes_release.sh` does the same.
const KNOWN_MINOR: &str = "1.34";

/// The result of checking the package source for a release.
#[derive(Debug, PartialEq, Eq)]
pub enum SourceCheck {
    /// The source has the release, or machines download nothing.
    Available,
    /// The plan can start, but the user should read this note.
    Note(String),
    /// No machine could install the release.
    Refused {
        /// The cause.
        what: String,
        /// What the user can do.
        fix: &'static str,
    },
}

enum Failure {
    NotFound,
    Forbidden,
    Other(String),
}

impl Failure {
    /// Converts a failed request to a result. Only a missing release is refused; other failures become notes.
    fn verdict(self, url: &str, version: &str) -> SourceCheck {
        let why = match self {
            Self::NotFound => {
                return SourceCheck::Refused {
                    what: format!(
                        "Kubernetes {version} was not found at {}",
                        without_secrets(url)
                    ),
                    fix: "specify an existing release in `spec.kubernetes.version`, or another \
                         source in `packages`",
                };
            }
            Self::Forbidden => "it denies access from this computer with the status 403".to_owned(),
            Self::Other(why) => why,
        };
        SourceCheck::Note(format!(
            "it is unknown whether {} has Kubernetes {version}: {why}. The machines will still \
             try to download it",
            without_secrets(url)
        ))
    }
}

/// Removes the password and the query, which may contain a signature, from a URL.
fn without_secrets(url: &str) -> String {
    let Ok(mut url) = reqwest::Url::parse(url) else {
        return "the source in `packages`".to_owned();
    };
    url.set_query(None);
    let _ = url.set_password(None);
    url.into()
}

fn request_failure(error: &reqwest::Error) -> Failure {
    let mut cause: &dyn std::error::Error = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    Failure::Other(cause.to_string())
}

struct SourceClient<'a> {
    client: Client,
    version: &'a str,
}

impl SourceClient<'_> {
    async fn open(&self, url: &str) -> Result<reqwest::Response, Failure> {
        let response = self.client.get(url).send().await;
        let response = response.map_err(|error| request_failure(&error.without_url()))?;
        match response.status() {
            StatusCode::NOT_FOUND => Err(Failure::NotFound),
            StatusCode::FORBIDDEN => Err(Failure::Forbidden),
            status if status.is_success() => Ok(response),
            status => Err(Failure::Other(format!("it returned the status {status}"))),
        }
    }

    async fn text(&self, url: &str) -> Result<String, Failure> {
        let (mut response, mut bytes) = (self.open(url).await?, Vec::new());
        while let Some(part) = response
            .chunk()
            .await
            .map_err(|error| request_failure(&error))?
        {
            bytes.extend_from_slice(&part);
            if bytes.len() > MAX_BYTES {
                return Err(Failure::Other("its response is too long".to_owned()));
            }
        }
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }

    /// Checks that one of these files exists. A mirror may have only one architecture.
    async fn check_files(&self, source: &str, urls: &[String]) -> SourceCheck {
        for url in urls {
            match self.open(url).await {
                Ok(_) => return SourceCheck::Available,
                Err(Failure::NotFound) => {}
                Err(failure) => return failure.verdict(source, self.version),
            }
        }
        Failure::NotFound.verdict(source, self.version)
    }

    async fn binaries(&self, binaries: &Binaries) -> SourceCheck {
        let (url, version) = (binaries.url(), self.version);
        let kubelet = |it| format!("{url}/release/v{version}/bin/linux/{it}/kubelet.sha256");
        self.check_files(url, &["amd64", "arm64"].map(kubelet))
            .await
    }

    /// Downloads the signing key of a minor version. A mirror may have only RPM packages.
    async fn signing_key(&self, url: &str, minor: &str) -> Result<String, Failure> {
        match self.text(&format!("{url}/v{minor}/deb/Release.key")).await {
            Err(Failure::NotFound | Failure::Forbidden) => {
                let rpm = format!("{url}/v{minor}/rpm/repodata/repomd.xml.key");
                self.text(&rpm).await
            }
            other => other,
        }
    }

    async fn check_repository(
        &self,
        url: &str,
        fallback: Option<&Binaries>,
        now: Date,
    ) -> SourceCheck {
        let version = self.version;
        let minor = version.split('.').take(2).collect::<Vec<_>>().join(".");
        let key = match self.signing_key(url, &minor).await {
            Ok(key) => key,
            Err(Failure::Forbidden) if self.signing_key(url, KNOWN_MINOR).await.is_ok() => {
                return Failure::NotFound.verdict(url, version);
            }
            Err(failure) => return failure.verdict(url, version),
        };
        if let Some(expiry) = key_expiry(&key).filter(|expiry| *expiry <= now) {
            let what = format!(
                "the key that signs {} has expired ({expiry})",
                without_secrets(url)
            );
            let Some(binaries) = fallback else {
                let fix = "write `packages: { binaries: {} }` in `spec.kubernetes`: the release binaries need no key";
                return SourceCheck::Refused { what, fix };
            };
            return match self.binaries(binaries).await {
                SourceCheck::Available => SourceCheck::Note(format!(
                    "{what}, so nodes get the release binaries from {}",
                    binaries.url()
                )),
                other => other,
            };
        }
        let version_prefix = format!("Version: {version}-");
        match self.text(&format!("{url}/v{minor}/deb/Packages")).await {
            Ok(index) if index.lines().any(|it| it.starts_with(&version_prefix)) => {
                SourceCheck::Available
            }
            Ok(index) if index.contains("Package: kubeadm") => {
                Failure::NotFound.verdict(url, version)
            }
            Ok(_) | Err(Failure::NotFound | Failure::Forbidden) => {
                Failure::Other("it has no uncompressed index for apt".to_owned())
                    .verdict(url, version)
            }
            Err(failure) => failure.verdict(url, version),
        }
    }
}

impl PackageSource {
    async fn check(&self, version: &str, now: Date) -> SourceCheck {
        // Validation of the manifest refuses a malformed version.
        let (Some(url), Some(version)) = (self.url(), exact_version(version)) else {
            return SourceCheck::Available;
        };
        let _ = rustls::crypto::ring::default_provider().install_default();
        let source_client = match Client::builder().timeout(TIMEOUT).build() {
            Ok(client) => SourceClient { client, version },
            Err(error) => return request_failure(&error).verdict(url, version),
        };
        match self {
            Self::Repository { fallback, .. } => {
                source_client
                    .check_repository(url, fallback.as_ref(), now)
                    .await
            }
            Self::Binaries(binaries) => source_client.binaries(binaries).await,
            Self::Archive(_) | Self::Directory { .. } | Self::Preinstalled(_) => {
                source_client.check_files(url, &[url.to_owned()]).await
            }
        }
    }
}

impl<R: JobRunner> MachineAdapter<R> {
    /// Checks that the server from which machines download Kubernetes has this release.
    pub async fn check_source(&self, version: &str) -> SourceCheck {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        self.release
            .source
            .check(version, Date(now.as_secs()))
            .await
    }
}

#[cfg(test)]
mod tests {
    use super::super::key_expiry::tests::{EXPIRED, PROLONGED};
    use super::*;
    use quorate_manifest::manifest::{PackageArchive, PackageRepository, ReleaseBinaries};
    use quorate_testing::fake_server::{FakeHttpServer, FakeReaction};

    const KEY: &str = "/v1.35/deb/Release.key";
    const INDEX: (&str, &str) = (
        "/v1.35/deb/Packages",
        "Package: kubeadm\nVersion: 1.35.2-1.1\n",
    );
    const KUBELET: (&str, &str) = ("/release/v1.35.2/bin/linux/arm64/kubelet.sha256", "");

    /// Starts a server with these files, which responds with the status `otherwise` for any other path.
    fn serve(files: &[(&'static str, &'static str)], otherwise: u16) -> String {
        let files = files.to_vec();
        let server = FakeHttpServer::start_in_background(move |request| {
            let found = files.iter().find(|it| request.target == it.0);
            let (status, body) = found.map_or((otherwise, ""), |it| (200, it.1));
            FakeReaction::text(status, body)
        });
        server.origin()
    }

    fn binaries(url: &str) -> Binaries {
        let url = Some(url.to_owned());
        Binaries(ReleaseBinaries {
            url,
            github_url: None,
        })
    }

    fn source(kind: &str, url: &str) -> PackageSource {
        match kind {
            "binaries" => PackageSource::Binaries(binaries(url)),
            "archive" => PackageSource::Archive(PackageArchive::Address(format!(
                "{url}/k.tar?signature=secret"
            ))),
            _ => PackageSource::Repository {
                repository: PackageRepository {
                    url: Some(url.to_owned()),
                    fingerprint: None,
                },
                fallback: (kind == "default").then(|| binaries(url)),
            },
        }
    }

    #[tokio::test]
    async fn only_what_would_fail_on_every_machine_is_refused() {
        let older = [("/v1.34/deb/Release.key", PROLONGED)];
        let (missing, blocked) = ("refused: was not found at", "note: status 403");
        for (kind, version, files, otherwise, expected) in [
            (
                "repository",
                "v1.35.2",
                &[(KEY, PROLONGED), INDEX][..],
                403,
                "available: ",
            ),
            (
                "repository",
                "1.35.20",
                &[(KEY, PROLONGED), INDEX],
                403,
                missing,
            ),
            ("repository", "1.35.2", &older, 403, missing),
            ("repository", "1.35.2", &[], 403, blocked),
            ("repository", "1.35.2", &[], 503, "note: status 503"),
            (
                "repository",
                "1.35.2",
                &[("/v1.35/rpm/repodata/repomd.xml.key", PROLONGED)],
                404,
                "note: no uncompressed",
            ),
            (
                "repository",
                "1.35.2",
                &[(KEY, EXPIRED), INDEX, KUBELET],
                404,
                "refused: expired (2025-01-01",
            ),
            (
                "default",
                "1.35.2",
                &[(KEY, EXPIRED), INDEX, KUBELET],
                404,
                "note: get the release binaries",
            ),
            ("default", "1.35.2", &[(KEY, EXPIRED), INDEX], 404, missing),
            ("binaries", "1.35.2", &[KUBELET], 404, "available: "),
            ("binaries", "1.35.3", &[KUBELET], 404, missing),
            ("binaries", "1.35.2", &[], 403, blocked),
            (
                "archive",
                "1.35.2",
                &[("/k.tar?signature=secret", "")],
                404,
                "available: ",
            ),
            ("archive", "1.35.2", &[], 404, missing),
        ] {
            let (source, now) = (
                source(kind, &serve(files, otherwise)),
                "2026-12-30".parse().unwrap(),
            );
            let (verdict, text) = match source.check(version, now).await {
                SourceCheck::Available => ("available", String::new()),
                SourceCheck::Note(text) => ("note", text),
                SourceCheck::Refused { what, .. } => ("refused", what),
            };
            let (expected, part) = expected.split_once(": ").unwrap();
            let is_right = verdict == expected && text.contains(part) && !text.contains("secret");
            assert!(is_right, "{kind} {version} {otherwise}: {verdict}: {text}");
        }
    }

    #[tokio::test]
    async fn advice_of_a_refusal_helps() {
        let now = "2026-12-30".parse().unwrap();
        let newer = ("/release/v1.35.3/bin/linux/amd64/kubelet.sha256", "");
        for (key, advice, kind, version) in [
            (PROLONGED, "an existing release", "repository", "1.35.2"),
            (PROLONGED, "another source", "binaries", "1.35.3"),
            (EXPIRED, "{ binaries: {} }", "binaries", "1.35.3"),
        ] {
            let url = serve(&[(KEY, key), INDEX, newer], 404);
            let before = source("repository", &url).check("1.35.3", now).await;
            assert!(matches!(before, SourceCheck::Refused { fix, .. } if fix.contains(advice)));
            let after = source(kind, &url).check(version, now).await;
            assert!(matches!(after, SourceCheck::Available), "{advice}");
        }
    }
}
