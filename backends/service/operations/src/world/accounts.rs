//! Finds the account of each provider's login, and refuses a provider whose account is not the one in the state.
//!
//! The refusal is the answer to the provider's list, so the engine leaves that provider alone in every command.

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

/// AWS names the account at another endpoint, which a firewall may block.
const ACCOUNT_TIMEOUT: Duration = Duration::from_secs(10);

struct Login {
    /// The provider's key in the state. It has the type, because a provider may get another one.
    key: String,
    expected: Option<String>,
    /// The provider's last answer, if it was asked.
    found: Option<Result<Option<String>, ApiError>>,
}

/// The logins of a manifest, by the names of their providers.
#[derive(Default)]
pub struct Logins(Mutex<BTreeMap<String, Login>>);

impl Logins {
    /// Puts the check in front of each adapter.
    pub(super) fn guard(
        manifest: &Manifest,
        known: &Accounts,
        adapters: &mut OpenedAdapters,
    ) -> Arc<Self> {
        let logins = Arc::new(Self::default());
        for provider in &manifest.spec.providers {
            let Some(Ok(adapter)) = adapters.get_mut(provider.name.as_str()) else {
                continue;
            };
            let key = format!("{}/{}", provider.kind, provider.name);
            let expected = known.get(&key).cloned();
            logins.all().insert(
                provider.name.clone(),
                Login {
                    key,
                    expected,
                    found: None,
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

    fn all(&self) -> MutexGuard<'_, BTreeMap<String, Login>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Lets this provider have any account.
    pub(crate) fn give_up(&self, provider: &str) {
        if let Some(login) = self.all().get_mut(provider) {
            login.expected = None;
        }
    }

    /// Takes the accounts of the providers whose lists fit the state.
    pub(super) fn accept(&self, seen: &Observation) {
        for (name, login) in self.all().iter_mut() {
            if let (Some(Ok(_)), Some(Ok(Some(found)))) = (seen.providers.get(name), &login.found) {
                login.expected.get_or_insert_with(|| found.clone());
            }
        }
    }

    /// The account that a provider has named.
    pub fn account(&self, provider: &str) -> Option<String> {
        self.all().get(provider)?.found.clone()?.ok()?
    }

    /// What the state has to remember.
    pub fn accounts(&self) -> Accounts {
        let account = |it: &Login| Some((it.key.clone(), it.expected.clone()?));
        self.all().values().filter_map(account).collect()
    }

    /// A line for each provider that has named its account, or has failed to.
    pub fn text(&self) -> String {
        let line = |(name, login): (&String, &Login)| {
            let line = match login.found.as_ref()? {
                Ok(account) => format!("Provider {name} uses the {}.", account.as_ref()?),
                Err(error) => format!("The account of provider {name} is unknown: {error}"),
            };
            Some(format!("{}\n", plain(&line)))
        };
        self.all().iter().filter_map(line).collect()
    }
}

struct GuardedAdapter {
    name: String,
    inner: Arc<dyn ProviderAdapter>,
    logins: Arc<Logins>,
}

impl GuardedAdapter {
    fn login<T>(&self, read: impl FnOnce(&mut Login) -> T) -> T {
        read(
            self.logins
                .all()
                .get_mut(&self.name)
                .expect("each adapter has a login"),
        )
    }

    /// Asks until the provider has answered once. An account that is unknown stops nothing.
    async fn check(&self) -> Result<(), ApiError> {
        if !self.login(|it| matches!(it.found, Some(Ok(_)))) {
            let found = timeout(ACCOUNT_TIMEOUT, self.inner.account()).await;
            let unreachable = |_| {
                Err(ApiError::new(
                    ErrorClass::Unknown,
                    "its API does not respond",
                ))
            };
            self.login(|it| it.found = Some(found.unwrap_or_else(unreachable)));
        }
        self.login(|it| match (&it.expected, &it.found) {
            (Some(expected), Some(Ok(Some(found)))) if expected != found => {
                let detail =
                    format!("the login is for the {found}, but the cluster is in the {expected}");
                Err(ApiError::new(ErrorClass::Auth, detail))
            }
            _ => Ok(()),
        })
    }

    async fn checked<T>(
        &self,
        read: impl Future<Output = Result<T, ApiError>>,
    ) -> Result<T, ApiError> {
        let (checked, response) = tokio::join!(self.check(), read);
        checked.and(response)
    }
}

impl ProviderAdapter for GuardedAdapter {
    fn call<'a>(&'a self, call: &'a Call) -> BoxFuture<'a, CallResult> {
        match call.verb {
            Verb::List => Box::pin(self.checked(self.inner.call(call))),
            _ => self.inner.call(call),
        }
    }

    fn preflight<'a>(&'a self, wanted: &'a [Arc<Resource>]) -> BoxFuture<'a, PreflightReport> {
        self.inner.preflight(wanted)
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
