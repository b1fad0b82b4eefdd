//! The accounts in which the cluster was built, which are stored to detect a login for a different account.

use super::error::StoreError;
use super::{StateStore, WriteTransaction};
use std::collections::BTreeMap;

/// The account, project or subscription of each provider, by provider name. States of earlier releases have none.
pub type Accounts = BTreeMap<String, String>;

/// Each account is a row of the table `meta`, whose key is this prefix and the provider.
const PREFIX: &str = "account ";

impl StateStore {
    /// The accounts of the last run.
    ///
    /// # Errors
    /// If they cannot be read.
    pub fn accounts(&self) -> Result<Accounts, StoreError> {
        let rows = self.query_all("SELECT key, value FROM meta", |row| {
            Ok((row.get::<_, String>(0)?, row.get(1)?))
        })?;
        let account =
            |(key, value): (String, String)| Some((key.strip_prefix(PREFIX)?.to_owned(), value));
        Ok(rows.into_iter().filter_map(account).collect())
    }

    /// Replaces the stored accounts.
    ///
    /// # Errors
    /// If they cannot be written.
    pub fn save_accounts(&mut self, accounts: &Accounts) -> Result<(), StoreError> {
        if self.accounts()? == *accounts {
            return Ok(());
        }
        self.write("store the accounts in", |it| it.put_accounts(accounts))
    }
}

impl WriteTransaction<'_> {
    pub(super) fn put_accounts(&self, accounts: &Accounts) -> Result<(), StoreError> {
        self.execute("DELETE FROM meta WHERE key LIKE ?1 || '%'", [PREFIX])?;
        for (provider, account) in accounts {
            let sql = "INSERT INTO meta (key, value) VALUES (?1 || ?2, ?3)";
            self.execute(sql, [PREFIX, provider, account])?;
        }
        Ok(())
    }
}
