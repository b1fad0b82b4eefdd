//! The order of key exchange algorithms for a login that is urgent and carries no secret.
//!
//! OpenSSH 9 prefers sntrup761, which protects recorded sessions from future quantum computers. That algorithm can cost
//! the client a third of a second of CPU time for each login, ten times as much as the other algorithms.

use std::process::Stdio;
use tokio::process::Command;

/// Returns the ssh option that offers sntrup761 last. It allows exactly the algorithms that the user's configuration
/// allows for the `ssh` command.
pub(super) async fn fast_option(mut ssh: Command, address: &str) -> Option<String> {
    let query = ssh.args(["-G", "--", address]).stdout(Stdio::piped());
    reordered_option(str::from_utf8(&query.output().await.ok()?.stdout).ok()?)
}

fn reordered_option(configuration: &str) -> Option<String> {
    let mut lines = configuration.lines();
    let allowed = lines.find_map(|it| it.strip_prefix("kexalgorithms "))?;
    let mut names: Vec<_> = allowed.split(',').collect();
    names.sort_by_key(|it| it.starts_with("sntrup"));
    Some(format!("KexAlgorithms={}", names.join(",")))
}

#[cfg(test)]
mod tests {
    use super::reordered_option;

    #[test]
    fn allowed_algorithms_are_only_reordered() {
        let option =
            |names| reordered_option(&format!("gssapikexalgorithms x\nkexalgorithms {names}\n"));
        assert_eq!(
            option("sntrup761,mlkem768,curve25519").unwrap(),
            "KexAlgorithms=mlkem768,curve25519,sntrup761"
        );
        assert_eq!(option("sntrup761").unwrap(), "KexAlgorithms=sntrup761");
        assert_eq!(reordered_option(""), None);
    }
}
