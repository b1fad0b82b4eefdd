//! Applies host settings on trial. A machine rolls them back unless it stays healthy and accepts a new SSH connection.

use crate::LIMIT;
use crate::job::{JobRunner, MachineJob, standalone_script};
use crate::machine::RemoteMachine;
use crate::scripts::{
    CONFIRM_HOST_SETTINGS, HOST_SETTINGS, HOST_SETTINGS_ROLLBACK, HOST_SETTINGS_TRIAL,
    MACHINE_HEALTH, PACKAGES, REGISTRIES, SET_HOST_SETTINGS,
};
use quorate_model::call::{ApiError, ErrorClass};
use sha2::{Digest, Sha256};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The time limit of an update. It is long because packages may come from a slow mirror.
const UPDATE_LIMIT: Duration = Duration::from_secs(720);

/// The time allowed for a rollback, and for the health checks of an update whose connection broke.
const ROLLBACK_TIME: Duration = Duration::from_secs(120);

const ROLLBACK: &str = r#"case ${1:-} in
early) restore_files_and_sysctls ;;
*) roll_back_unless_confirmed "${1:-}" ;;
esac"#;

/// The jobs of one update. Their text contains secrets, so they have no input file and are sent on standard input.
pub(crate) struct SettingsTrial {
    pub(super) update: MachineJob<'static>,
    digest: String,
    /// See [`crate::SshTimeouts::trial`].
    timeout: Duration,
}

impl SettingsTrial {
    pub(super) fn new(settings: Vec<(&'static str, String)>, timeout: Duration) -> Self {
        let values: Vec<_> = settings.iter().map(|it| it.1.as_str()).collect();
        let digest = format!("{:x}", Sha256::digest(values.join("\0")));
        let parts = [
            PACKAGES,
            HOST_SETTINGS,
            REGISTRIES,
            HOST_SETTINGS_ROLLBACK,
            MACHINE_HEALTH,
            HOST_SETTINGS_TRIAL,
            SET_HOST_SETTINGS,
        ];
        let rollback =
            standalone_script(&[HOST_SETTINGS, REGISTRIES, HOST_SETTINGS_ROLLBACK, ROLLBACK]);
        let mut update = MachineJob::changing("apply the host settings", &parts, UPDATE_LIMIT)
            .with("Q_DIGEST", digest.clone())
            .with("Q_TIMEOUT", timeout.as_secs().to_string())
            .with("Q_ROLLBACK", rollback);
        update.arguments.extend(settings);
        Self {
            update,
            digest,
            timeout,
        }
    }

    /// Returns the job that confirms the update. `login_failed` reports that a login has failed since the update.
    pub(super) fn confirmation(&self, login_failed: bool) -> MachineJob<'static> {
        let parts = [
            HOST_SETTINGS,
            REGISTRIES,
            HOST_SETTINGS_ROLLBACK,
            CONFIRM_HOST_SETTINGS,
        ];
        MachineJob::changing("confirm the host settings", &parts, LIMIT)
            .with("Q_DIGEST", self.digest.clone())
            .with(
                "Q_LOGIN_FAILED",
                if login_failed { "yes" } else { "" }.to_owned(),
            )
    }

    /// Applies the settings, and confirms them over a new connection. If logins fail after the update, waits for the
    /// rollback, so that the next plan does not see a lost machine.
    pub(crate) async fn run<R: JobRunner>(
        &self,
        remote: &RemoteMachine<'_, R>,
    ) -> Result<(), ApiError> {
        match remote.run_with_packages(self.update.clone()).await {
            Err(error) if error.class != ErrorClass::Unknown => return Err(error),
            // The settings may have broken the connection.
            _ => {}
        }
        let (deadline, mut login_failed) = (Instant::now() + self.timeout + ROLLBACK_TIME, false);
        loop {
            remote.runner.disconnect(&remote.machine).await;
            let error = match remote.run(self.confirmation(login_failed)).await {
                Ok(output) if output.value("wants").is_none() => return Ok(()),
                Ok(_) => {
                    let message = format!(
                        "{}: the update of its host settings was interrupted, and rolled back",
                        remote.machine
                    );
                    return Err(ApiError::new(ErrorClass::Retryable, message));
                }
                Err(error) => error,
            };
            let is_late = Instant::now() >= deadline;
            match error.class {
                ErrorClass::Busy if !is_late => {}
                ErrorClass::Auth | ErrorClass::Retryable | ErrorClass::Unknown if is_late => {
                    let message = format!(
                        "Quorate cannot log in after the update of the host settings, although their rollback is due: use the \
                         machine's console: {}",
                        error.detail
                    );
                    return Err(ApiError::new(ErrorClass::Invalid, message));
                }
                ErrorClass::Auth | ErrorClass::Retryable | ErrorClass::Unknown => {
                    login_failed = true
                }
                _ => return Err(error),
            }
            // Wait long between retries, because sshd and fail2ban block an address after repeated failures.
            sleep(self.timeout / 3).await;
        }
    }
}
