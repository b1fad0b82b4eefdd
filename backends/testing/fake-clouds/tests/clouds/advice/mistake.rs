//! Makes a mistake, reads the message, and tries each remedy that it names.

use super::user::{Account, Step, User};

/// A mistake, the advice that it gets, and the ways to follow that advice.
#[derive(Default)]
pub(super) struct Mistake {
    steps: &'static [Step],
    phrases: &'static [&'static str],
    remedies: Vec<&'static [Step]>,
}

pub(super) fn mistake(steps: &'static [Step]) -> Mistake {
    Mistake {
        steps,
        ..Mistake::default()
    }
}

impl Mistake {
    /// The message must contain all these phrases.
    pub(super) fn says(self, phrases: &'static [&'static str]) -> Self {
        Self { phrases, ..self }
    }

    /// These steps must be enough for `apply` to succeed.
    pub(super) fn remedy(mut self, steps: &'static [Step]) -> Self {
        self.remedies.push(steps);
        self
    }
}

/// Tries each remedy of each mistake in a new account, and reports all failures together.
pub(super) async fn follow(account: &Account, mistakes: &[Mistake]) {
    let mut failures = Vec::new();
    for Mistake {
        steps,
        phrases,
        remedies,
    } in mistakes
    {
        assert!(!phrases.is_empty() && !remedies.is_empty(), "{steps:?}");
        for remedy in remedies {
            let mut user = User::new(account).await;
            user.take(steps).await;
            let said = user.apply().await.err().unwrap_or_default();
            if !phrases.iter().all(|phrase| said.contains(phrase)) {
                failures.push(format!("{steps:?}: the advice is missing in {said:?}"));
            }
            user.take(remedy).await;
            if let Err(said) = user.apply().await {
                failures.push(format!("{steps:?}: {remedy:?} does not help: {said}"));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
