//! What vendors' own tools read on the user's machine: environment variables, and files in the home
//! directory.

use std::collections::BTreeMap;
use std::env;
use std::ffi::OsString;
use std::path::PathBuf;

/// The environment of a user.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct UserEnvironment {
    /// Environment variables.
    pub variables: BTreeMap<String, String>,
    /// The home directory.
    pub home: Option<PathBuf>,
}

impl UserEnvironment {
    /// That of this process.
    #[must_use]
    pub fn of_process() -> Self {
        let text = |(name, value): (OsString, OsString)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        };
        Self {
            variables: env::vars_os().filter_map(text).collect(),
            home: env::home_dir(),
        }
    }

    /// The first of these variables that is set. An empty one is not: CI systems set a missing secret to
    /// nothing.
    #[must_use]
    pub fn first(&self, names: &[&str]) -> Option<String> {
        let mut values = names.iter().filter_map(|name| self.variables.get(*name));
        values.find(|value| !value.trim().is_empty()).cloned()
    }
}

#[cfg(test)]
mod tests {
    use super::UserEnvironment;

    #[test]
    fn first_passes_over_empty_variables() {
        let set = [("A", ""), ("B", " \n"), ("C", "c"), ("D", "d")];
        let user = UserEnvironment {
            variables: set
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .into(),
            home: None,
        };
        assert_eq!(
            user.first(&["missing", "A", "B", "C", "D"]).as_deref(),
            Some("c")
        );
        assert_eq!(user.first(&["A", "B"]), None);
    }
}
