//! The settings that vendors' own tools read on the user's machine: environment variables and the home directory.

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
    /// Returns the environment of this process.
    #[must_use]
    pub fn of_process() -> Self {
        let to_strings = |(name, value): (OsString, OsString)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        };
        Self {
            variables: env::vars_os().filter_map(to_strings).collect(),
            home: env::home_dir(),
        }
    }

    /// Returns an environment with these variables and no home directory.
    #[must_use]
    pub fn from_variables(variables: &[(&str, &str)]) -> Self {
        let owned = |&(name, value): &(&str, &str)| (name.to_owned(), value.to_owned());
        Self {
            variables: variables.iter().map(owned).collect(),
            home: None,
        }
    }

    /// Returns the first of these variables that is set. An empty variable counts as unset, because CI systems set a
    /// missing secret to an empty string.
    #[must_use]
    pub fn first_var(&self, names: &[&str]) -> Option<String> {
        let mut values = names.iter().filter_map(|name| self.variables.get(*name));
        values.find(|value| !value.trim().is_empty()).cloned()
    }
}

#[cfg(test)]
mod tests {
    use super::UserEnvironment;

    #[test]
    fn first_var_skips_empty_variables() {
        let set = [("A", ""), ("B", " \n"), ("C", "c"), ("D", "d")];
        let user = UserEnvironment::from_variables(&set);
        assert_eq!(
            user.first_var(&["missing", "A", "B", "C", "D"]).as_deref(),
            Some("c")
        );
        assert_eq!(user.first_var(&["A", "B"]), None);
    }
}
