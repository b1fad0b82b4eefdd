//! Controls libvirt machines on this host, through `virsh` and through their processes.
//!
//! `virsh destroy` is not a power cut: it first sends SIGTERM to containers, so etcd may hand over its leadership.
//! Instead, SIGKILL is sent to a container's PID 1 or to a virtual machine's process. Unlike in a real power cut, the
//! page cache survives, so writes without fsync are not lost.

use super::host_process::kill;
use crate::action::LocalDomain;
use crate::action_error::ActionError;
use crate::injector::InjectError;
use std::fs;
use std::process::Stdio;
use std::time::{Duration, Instant};
use tokio::process::Command;

/// The timeout of a `virsh` command, and of waiting for a killed machine to stop. libvirt responds immediately unless
/// it is broken.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

/// How often a killed process is polled, which is the precision of its measured time of death.
const DEATH_POLL_INTERVAL: Duration = Duration::from_millis(1);

async fn virsh(domain: &LocalDomain, verb: &str, args: &[&str]) -> Result<String, ActionError> {
    let call = Command::new("virsh")
        .args(["--quiet", "--connect", &domain.uri, verb, &domain.name])
        .args(args)
        .env("LC_ALL", "C")
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output();
    let title = format!("virsh {verb} {}", domain.name);
    let output = tokio::time::timeout(COMMAND_TIMEOUT, call).await;
    let output = output.map_err(|_| ActionError::VirshTimeout(title.clone(), COMMAND_TIMEOUT))?;
    let output = output.map_err(|error| ActionError::NotRun(title.clone(), error))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned());
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    Err(ActionError::Command(title, stderr.trim().to_owned()))
}

/// Returns whether a domain has the labels of the machine `id` in the cluster `uid`.
///
/// # Errors
/// libvirt does not respond.
pub async fn is_owned(domain: &LocalDomain, uid: u64, id: &str) -> Result<bool, ActionError> {
    let xml = virsh(domain, "dumpxml", &[]).await?;
    let has_value = |text: &str| {
        xml.contains(&format!("value='{text}'")) || xml.contains(&format!("value=\"{text}\""))
    };
    Ok(has_value(&format!("{uid:016x}")) && has_value(&id.replace('/', "_")))
}

/// Returns whether a domain is running. libvirt may lose its connection to a container ("libvirtd is not connected" in
/// the container's log) and report it as running after it has exited; `destroy` then corrects the state.
pub(super) async fn is_running(domain: &LocalDomain) -> Result<bool, ActionError> {
    let state = virsh(domain, "domstate", &[]).await?;
    if !matches!(state.as_str(), "running" | "paused") {
        return Ok(false);
    }
    let is_gone = domain.container && has_controller_exited(controller_pid(domain).await)?;
    if is_gone {
        // `destroy` fails if libvirt has noticed the exit in the meantime.
        let _ = virsh(domain, "destroy", &[]).await;
    }
    Ok(!is_gone)
}

/// Returns whether the result of [`controller_pid`] shows that the container has exited. A failed or slow `virsh`
/// command says nothing about the container, so it stays an error and does not lead to `destroy`.
fn has_controller_exited(pid: Result<u32, ActionError>) -> Result<bool, ActionError> {
    match pid {
        Err(ActionError::NotRunning(_) | ActionError::OtherProcess(..)) => Ok(true),
        other => other.map(|_| false),
    }
}

/// Returns the PID of a container's controller process, which exits with the container.
async fn controller_pid(domain: &LocalDomain) -> Result<u32, ActionError> {
    let id = virsh(domain, "domid", &[]).await?;
    let id = id
        .parse()
        .map_err(|_| ActionError::NotRunning(domain.name.clone()))?;
    verify_pid(id, "libvirt_lxc", &domain.name)
}

/// Returns the host PID of a machine's process: a container's PID 1, or QEMU.
pub(super) async fn pid(domain: &LocalDomain) -> Result<u32, ActionError> {
    let name = &domain.name;
    if !domain.container {
        let text = fs::read_to_string(format!("/run/libvirt/qemu/{name}.pid"));
        let text = text.map_err(|error| ActionError::PidFile(name.clone(), error))?;
        let pid = text
            .trim()
            .parse()
            .map_err(|_| ActionError::InvalidPid(name.clone(), text.clone()))?;
        return verify_pid(pid, "qemu", name);
    }
    let controller = controller_pid(domain).await?;
    let first = children(domain, controller)?.first().copied();
    first.ok_or_else(|| ActionError::NoChild(name.clone(), controller))
}

fn children(domain: &LocalDomain, pid: u32) -> Result<Vec<u32>, ActionError> {
    let list = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children"));
    let list = list.map_err(|error| ActionError::Children(domain.name.clone(), error))?;
    Ok(list.split_whitespace().flat_map(str::parse).collect())
}

/// Checks that a process runs this program for this machine, because PIDs are reused.
fn verify_pid(pid: u32, program: &'static str, name: &str) -> Result<u32, ActionError> {
    let cmdline = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    let cmdline = String::from_utf8_lossy(&cmdline);
    let words: Vec<&str> = cmdline.split('\0').collect();
    let is_program = words[0].contains(program);
    let names_machine = |word: &&str| {
        *word == name
            || word.starts_with(&format!("guest={name},"))
            || *word == format!("--name={name}")
    };
    if is_program && words.iter().any(names_machine) {
        return Ok(pid);
    }
    Err(ActionError::OtherProcess(pid, program, name.to_owned()))
}

/// Returns whether a process has exited or is a zombie.
fn has_exited(pid: u32) -> bool {
    let Ok(stat) = fs::read_to_string(format!("/proc/{pid}/stat")) else {
        return true;
    };
    let state = stat.rsplit_once(')').map(|(_, rest)| rest.trim_start());
    state.is_none_or(|rest| rest.starts_with(['Z', 'X']))
}

/// Kills a machine's process. Returns the instant from which the machine no longer does anything.
///
/// The kernel kills all other processes of a container at once, but only after it has handled PID 1. On a busy host
/// they keep serving for tens of milliseconds, so the first death among the children of PID 1 is used.
async fn kill_machine(domain: &LocalDomain, pid: u32) -> Result<Instant, ActionError> {
    let mut live_children = if domain.container {
        children(domain, pid)?
    } else {
        Vec::new()
    };
    live_children.retain(|child| !has_exited(*child));
    kill(pid, "KILL").await?;
    let has_stopped = || live_children.is_empty() || live_children.iter().copied().any(has_exited);
    await_death(domain, pid, has_stopped).await?;
    Ok(Instant::now())
}

async fn await_death(
    domain: &LocalDomain,
    pid: u32,
    is_dead: impl Fn() -> bool,
) -> Result<(), ActionError> {
    let started = Instant::now();
    while !is_dead() {
        if started.elapsed() > COMMAND_TIMEOUT {
            return Err(ActionError::SurvivedKill(domain.name.clone(), pid));
        }
        tokio::time::sleep(DEATH_POLL_INTERVAL).await;
    }
    Ok(())
}

/// Cuts a machine's power. Returns the instant at which the machine died.
pub(super) async fn power_cut(domain: &LocalDomain) -> Result<Instant, ActionError> {
    let pid = pid(domain).await?;
    let died_at = kill_machine(domain, pid).await?;
    // Releasing the memory and the mounts may take seconds.
    await_death(domain, pid, || has_exited(pid)).await?;
    // Until libvirt notices the exit, it refuses to start the machine and reports the machine as running.
    while is_running(domain).await? {
        if died_at.elapsed() > COMMAND_TIMEOUT {
            return Err(ActionError::StillRunning(domain.name.clone()));
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    Ok(died_at)
}

/// Starts a machine unless it is running.
pub(super) async fn start(domain: &LocalDomain, timeout: Duration) -> Result<(), ActionError> {
    let started = Instant::now();
    let mut running_polls = 0;
    loop {
        let attempt = match is_running(domain).await {
            // libvirt may briefly report a machine as running after it has died.
            Ok(true) if running_polls >= 2 => return Ok(()),
            Ok(true) => {
                running_polls += 1;
                Ok(String::new())
            }
            Ok(false) => {
                running_polls = 0;
                virsh(domain, "start", &[]).await
            }
            Err(error) => Err(error),
        };
        if started.elapsed() > timeout {
            return Err(attempt
                .err()
                .unwrap_or_else(|| ActionError::DoesNotStart(domain.name.clone())));
        }
        tokio::time::sleep(Duration::from_millis(300)).await;
    }
}

pub(super) async fn suspend(domain: &LocalDomain) -> Result<Instant, InjectError> {
    let suspended = virsh(domain, "suspend", &[]).await;
    suspended.map_err(InjectError::Unsupported)?;
    let at = Instant::now();
    let state = virsh(domain, "domstate", &[]).await?;
    if state != "paused" {
        let cause = ActionError::NotPaused(domain.name.clone(), state);
        return Err(InjectError::Unsupported(cause));
    }
    Ok(at)
}

/// Resumes a machine if it is paused.
pub(super) async fn resume(domain: &LocalDomain) -> Result<(), ActionError> {
    match virsh(domain, "domstate", &[]).await?.as_str() {
        "paused" => virsh(domain, "resume", &[]).await.map(|_| ()),
        _ => Ok(()),
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use tokio::io::AsyncReadExt as _;

    /// A child that outlives its parent represents the processes that the kernel kills later.
    #[tokio::test]
    async fn a_container_is_off_only_when_its_other_processes_die() {
        let started = Instant::now();
        let mut init = Command::new("sh");
        init.args(["-c", "sleep 1 & echo; wait"]);
        let mut init = init.stdout(Stdio::piped()).spawn().unwrap();
        init.stdout.as_mut().unwrap().read_u8().await.unwrap();
        let domain = LocalDomain {
            uri: "lxc:///".to_owned(),
            name: "a".to_owned(),
            container: true,
        };
        let died = kill_machine(&domain, init.id().unwrap()).await.unwrap();
        assert!(
            died - started >= Duration::from_secs(1),
            "{:?}",
            died - started
        );
        assert!(!init.wait().await.unwrap().success());
    }

    #[test]
    fn virsh_timeout_does_not_count_as_an_exited_container() {
        let timeout = ActionError::VirshTimeout("virsh domid a".to_owned(), COMMAND_TIMEOUT);
        assert!(has_controller_exited(Err(timeout)).is_err());
        assert!(!has_controller_exited(Ok(7)).unwrap());
        assert!(has_controller_exited(Err(ActionError::NotRunning("a".to_owned()))).unwrap());
    }
}
