//! Finds the account of each provider's login, and refuses a provider whose account differs from the stored one.
//!
//! The refusal is returned as the response to the provider's list call, so every command leaves that provider alone.

use super::adapters::OpenedAdapters;
use quorate_adapter_contract::{BoxFuture, NoteHandler, Owner, PreflightReport, ProviderAdapter};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::plain;
use quorate_model::call::{AdapterLimits, ApiError, Call, CallResult, ErrorClass, Verb};
use quorate_model::observation::Observation;
use quorate_model::resource::Resource;
use quorate_state::Accounts;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::timeout;

/// AWS reports the account at a separate endpoint, which a firewall may block.
const ACCOUNT_TIMEOUT: Duration = Duration::from_secs(10);

struct Login {
    /// The provider's key in the state. It includes the provider's type, because that can change.
    key: String,
    expected_account: Option<String>,
    /// The provider's last response to the account query, if it was queried.
    reported: Option<Result<Option<String>, ApiError>>,
}

/// The logins of a manifest, by provider name.
#[derive(Default)]
pub struct Logins(Mutex<BTreeMap<String, Login>>);

impl Logins {
    /// Wraps each adapter in the account check.
    pub(super) fn guard(
        manifest: &Manifest,
        stored: &Accounts,
        adapters: &mut OpenedAdapters,
    ) -> Arc<Self> {
        let logins = Arc::new(Self::default());
        for provider in &manifest.spec.providers {
            let Some(Ok(adapter)) = adapters.get_mut(provider.name.as_str()) else {
                continue;
            };
            let key = format!("{}/{}", provider.kind, provider.name);
            let expected_account = stored.get(&key).cloned();
            logins.lock().insert(
                provider.name.clone(),
                Login {
                    key,
                    expected_account,
                    reported: None,
                },
            );
            *adapter = Arc::new(GuardedAdapter {
                name: provider.name.clone(),
                inner: Arc::clone(adapter),
                logins: Arc::clone(&logins),
            });
        }
        logins
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Login>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Accepts any account for this provider.
    pub(crate) fn allow_any_account(&self, provider: &str) {
        if let Some(login) = self.lock().get_mut(provider) {
            login.expected_account = None;
        }
    }

    /// Records the account of each provider that was listed successfully, unless one is already expected.
    pub(super) fn record_accounts(&self, observation: &Observation) {
        for (name, login) in self.lock().iter_mut() {
            if let (Some(Ok(_)), Some(Ok(Some(found)))) =
                (observation.providers.get(name), &login.reported)
            {
                login.expected_account.get_or_insert_with(|| found.clone());
            }
        }
    }

    /// Returns the account that a provider has reported.
    pub fn account(&self, provider: &str) -> Option<String> {
        self.lock().get(provider)?.reported.clone()?.ok()?
    }

    /// Returns the accounts to store in the state.
    pub fn accounts(&self) -> Accounts {
        let account = |it: &Login| Some((it.key.clone(), it.expected_account.clone()?));
        self.lock().values().filter_map(account).collect()
    }

    /// Renders a line for each provider that has reported its account, or failed to.
    pub fn render(&self) -> String {
        let line = |(name, login): (&String, &Login)| {
            let line = match login.reported.as_ref()? {
                Ok(account) => format!("Provider {name} uses the {}.", account.as_ref()?),
                Err(error) => format!("The account of provider {name} is unknown: {error}"),
            };
            Some(format!("{}\n", plain(&line)))
        };
        self.lock().iter().filter_map(line).collect()
    }
}

struct GuardedAdapter {
    name: String,
    inner: Arc<dyn ProviderAdapter>,
    logins: Arc<Logins>,
}

impl GuardedAdapter {
    fn with_login<T>(&self, read: impl FnOnce(&mut Login) -> T) -> T {
        read(
            self.logins
                .lock()
                .get_mut(&self.name)
                .expect("each adapter has a login"),
        )
    }

    /// Compares the login's account with the expected one. The provider is queried on each call until it has responded
    /// once. An unknown account passes the check.
    async fn check_account(&self) -> Result<(), ApiError> {
        if !self.with_login(|it| matches!(it.reported, Some(Ok(_)))) {
            let account = timeout(ACCOUNT_TIMEOUT, self.inner.account()).await;
            let unreachable = |_| {
                Err(ApiError::new(
                    ErrorClass::Unknown,
                    "its API does not respond",
                ))
            };
            self.with_login(|it| it.reported = Some(account.unwrap_or_else(unreachable)));
        }
        self.with_login(|it| match (&it.expected_account, &it.reported) {
            (Some(expected), Some(Ok(Some(account)))) if expected != account => {
                let detail =
                    format!("the login is for the {account}, but the cluster is in the {expected}");
                Err(ApiError::new(ErrorClass::Auth, detail))
            }
            _ => Ok(()),
        })
    }

    async fn with_check<T>(
        &self,
        read: impl Future<Output = Result<T, ApiError>>,
    ) -> Result<T, ApiError> {
        let (account_check, response) = tokio::join!(self.check_account(), read);
        account_check.and(response)
    }
}

impl ProviderAdapter for GuardedAdapter {
    fn call<'a>(&'a self, call: &'a Call) -> BoxFuture<'a, CallResult> {
        match call.verb {
            Verb::List => Box::pin(self.with_check(self.inner.call(call))),
            _ => self.inner.call(call),
        }
    }

    fn preflight<'a>(&'a self, desired: &'a [Arc<Resource>]) -> BoxFuture<'a, PreflightReport> {
        self.inner.preflight(desired)
    }

    fn owners(&self) -> BoxFuture<'_, Result<Vec<Owner>, ApiError>> {
        self.inner.owners()
    }

    fn account(&self) -> BoxFuture<'_, Result<Option<String>, ApiError>> {
        self.inner.account()
    }

    fn warnings(&self) -> BoxFuture<'_, Result<Vec<String>, ApiError>> {
        self.inner.warnings()
    }

    fn watch(self: Arc<Self>, note: NoteHandler) -> BoxFuture<'static, ()> {
        Arc::clone(&self.inner).watch(note)
    }

    fn limit(&self) -> Option<AdapterLimits> {
        self.inner.limit()
    }
}
