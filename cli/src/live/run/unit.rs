//! The systemd unit of `quorate run`.

use crate::args::{ClusterArgs, LiveArgs, RunArgs};
use crate::exit::Exit;
use crate::live::systemd_unit;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// Prints a unit with the same command line.
pub(super) fn print(args: &RunArgs) -> Exit {
    let RunArgs {
        wanted,
        interval,
        patience,
        notice,
        listen,
        unit: _,
    } = args;
    let ClusterArgs {
        file,
        live,
        cluster,
    } = wanted;
    let LiveArgs { state, agent, data } = live;
    let mut words = vec![
        "run".to_owned(),
        systemd_unit::absolute(file),
        format!("--interval={interval}"),
        format!("--repair-timeout={patience}"),
        format!("--removal-delay={notice}"),
        format!("--listen={listen}"),
    ];
    for (option, path) in [("state", state), ("agent", agent), ("data", data)] {
        let path = path.as_deref().map(systemd_unit::absolute);
        words.extend(path.map(|path| format!("--{option}={path}")));
    }
    words.extend(cluster.as_ref().map(|name| format!("--cluster={name}")));
    let working_dir = std::env::current_dir().unwrap_or_else(|_| "/".into());
    let service = format!(
        "WorkingDirectory={}\n# Only Quorate gets the signal, so running ssh sessions can finish.\n\
         KillMode=mixed\nTimeoutStopSec=960\n\
         Restart=on-failure\nRestartSec=10\nUMask=0077\n\
         # Credentials that the manifest takes from the environment.\n\
         EnvironmentFile=-/etc/quorate/environment\n{}",
        working_dir.display(),
        sandbox_settings(state.as_deref().unwrap_or(Path::new(".quorate")))
    );
    systemd_unit::print("Quorate keeps a Kubernetes cluster", &words, &service)
}

/// Returns the unit settings that run the service as the state's owner, with write access to the state only.
fn sandbox_settings(state: &Path) -> String {
    let state = std::path::absolute(state).unwrap_or_else(|_| state.to_owned());
    // systemd does not start a service whose writable directory does not exist yet.
    let mut existing_dirs = state.ancestors().filter(|path| path.is_dir());
    let writable = existing_dirs.next().unwrap_or(Path::new("/"));
    let owner = std::fs::metadata(writable).map_or(0, |found| found.uid());
    let user = match owner {
        0 => String::new(),
        owner => format!("# The owner of the state.\nUser={owner}\n"),
    };
    format!(
        "{user}NoNewPrivileges=yes\nProtectSystem=strict\nReadWritePaths={}\nPrivateTmp=yes\n\
         ProtectKernelTunables=yes\nProtectControlGroups=yes\nRestrictSUIDSGID=yes\n",
        systemd_unit::quoted_path(writable)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn service_writes_to_the_state_only() {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path().join("a b");
        std::fs::create_dir(&state).unwrap();
        let owner = std::fs::metadata(&state).unwrap().uid();
        for (state, writable) in [
            (state.clone(), format!("\"{}\"", state.display())),
            // The service creates a state that does not exist yet.
            (
                dir.path().join("new/shop"),
                dir.path().display().to_string(),
            ),
        ] {
            let settings = sandbox_settings(&state);
            let lines: Vec<_> = settings.lines().collect();
            assert!(lines.contains(&"ProtectSystem=strict"), "{settings}");
            let line = format!("ReadWritePaths={writable}");
            assert!(lines.contains(&line.as_str()), "{settings}");
            let user = format!("User={owner}");
            assert_eq!(lines.contains(&user.as_str()), owner != 0, "{settings}");
        }
    }
}
