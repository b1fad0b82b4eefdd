//! Uploads packages to machines that request them.
//!
//! A script that needs missing packages prints a request and exits. After the upload, the script runs again. This
//! module does not know what is in the packages.

use crate::machine::RemoteMachine;
use crate::packages::PackageTar;
use crate::scripts::UNPACK_PACKAGES;
use crate::transfer::REPORT_INTERVAL;
use crate::{JobOutput, JobRunner, MachineJob};
use quorate_model::call::{ApiError, ErrorClass};
use tokio::time::Instant;

/// A request for packages.
#[derive(Clone, Copy)]
pub(crate) struct PackageRequest {
    /// The line that the script prints.
    line: &'static str,
    title: &'static str,
    /// Where the script expects the archive, below `/opt/quorate`.
    path: &'static str,
}

/// A release of Kubernetes.
pub(crate) const RELEASE: PackageRequest = PackageRequest {
    line: "wants packages",
    title: "upload the packages of Kubernetes",
    path: "kubernetes/carried.tar",
};

/// Packages of the machine's distribution.
const DISTRIBUTION: PackageRequest = PackageRequest {
    line: "wants packages of its distribution",
    title: "upload packages of the distribution",
    path: "packages.tar",
};

impl PackageRequest {
    pub(crate) fn appears_in(self, output: &JobOutput) -> bool {
        output.stdout.lines().any(|line| line == self.line)
    }
}

impl<R: JobRunner> RemoteMachine<'_, R> {
    /// Runs a job that may install packages of the machine's distribution. If the user keeps such
    /// packages on this computer, they are uploaded on request.
    pub(crate) async fn run_with_packages(
        &self,
        job: MachineJob<'_>,
    ) -> Result<JobOutput, ApiError> {
        let Some(packages) = self.distro_packages else {
            return self.run(job).await;
        };
        let digest = packages.digest().await?;
        let job = job.with("Q_UPLOADED", digest.clone());
        let output = self.run(job.clone()).await?;
        if !DISTRIBUTION.appears_in(&output) {
            return Ok(output);
        }
        self.upload_packages(DISTRIBUTION, packages, digest).await?;
        self.reject_repeated_request(DISTRIBUTION, self.run(job).await?)
    }

    /// Uploads an archive to the path at which the machine expects it, and unpacks it.
    pub(crate) async fn upload_packages(
        &self,
        request: PackageRequest,
        packages: &PackageTar,
        digest: String,
    ) -> Result<(), ApiError> {
        let tar = packages.tar(&digest).await?;
        let path = format!("/opt/quorate/{}", request.path);
        let until = Instant::now() + REPORT_INTERVAL;
        self.upload(request.title, &tar, &format!("{path}.gz"), Some(until))
            .await?;
        let job = MachineJob::changing("unpack the packages", &[UNPACK_PACKAGES], tar.job_limit());
        self.run(job.with("Q_TO", path)).await?;
        Ok(())
    }

    /// Checks the output after an upload: a second request for the same packages is an error.
    pub(crate) fn reject_repeated_request(
        &self,
        request: PackageRequest,
        output: JobOutput,
    ) -> Result<JobOutput, ApiError> {
        if request.appears_in(&output) {
            let message = format!(
                "{} ({}): the uploaded packages are missing again",
                self.machine, self.destination
            );
            return Err(ApiError::new(ErrorClass::Retryable, message));
        }
        Ok(output)
    }
}
