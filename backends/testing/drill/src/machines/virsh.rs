//! Machines of libvirt on this host, by `virsh` and by their processes.
//!
//! `virsh destroy` is no power cut: it sends SIGTERM to containers first, so etcd may hand over its
//! leadership. SIGKILL to a container's PID 1, or to the process of a virtual machine, is one. Only the
//! page cache survives it, so writes without fsync are not lost.

use super::host_process::kill;
use crate::action::LocalDomain;
use crate::action_error::ActionError;
use crate::injector::InjectError;
use std::fs;
use std::process::Stdio;
use std::time::{Duration, Instant};
use tokio::process::Command;

/// libvirt answers at once unless it is broken.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

/// Between checks of a process that is killed: the error of the instant of its death.
const DEATH_INTERVAL: Duration = Duration::from_millis(1);

async fn virsh(domain: &LocalDomain, verb: &str, more: &[&str]) -> Result<String, ActionError> {
    let call = Command::new("virsh")
        .args(["--quiet", "--connect", &domain.uri, verb, &domain.name])
        .args(more)
        .env("LC_ALL", "C")
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output();
    let what = format!("virsh {verb} {}", domain.name);
    let ended = tokio::time::timeout(COMMAND_TIMEOUT, call).await;
    let ended = ended.map_err(|_| ActionError::VirshTimeout(what.clone(), COMMAND_TIMEOUT))?;
    let ended = ended.map_err(|error| ActionError::NotRun(what.clone(), error))?;
    if ended.status.success() {
        return Ok(String::from_utf8_lossy(&ended.stdout).trim().to_owned());
    }
    let said = String::from_utf8_lossy(&ended.stderr);
    Err(ActionError::Command(what, said.trim().to_owned()))
}

/// Whether a domain has the labels of this cluster's machine.
///
/// # Errors
/// If libvirt does not answer.
pub async fn owned(domain: &LocalDomain, uid: u64, id: &str) -> Result<bool, ActionError> {
    let xml = virsh(domain, "dumpxml", &[]).await?;
    let value = |text: &str| {
        xml.contains(&format!("value='{text}'")) || xml.contains(&format!("value=\"{text}\""))
    };
    Ok(value(&format!("{uid:016x}")) && value(&id.replace('/', "_")))
}

/// Whether it runs. libvirt may lose its connection to a container ("libvirtd is not connected" in the
/// container's log) and report it as running after its end: then `destroy` corrects the state.
pub(super) async fn runs(domain: &LocalDomain) -> Result<bool, ActionError> {
    let state = virsh(domain, "domstate", &[]).await?;
    if !matches!(state.as_str(), "running" | "paused") {
        return Ok(false);
    }
    let gone = domain.container && controller(domain).await.is_err();
    if gone {
        // This fails if libvirt has noticed meanwhile.
        let _ = virsh(domain, "destroy", &[]).await;
    }
    Ok(!gone)
}

/// The controller process of a container, which ends with it.
async fn controller(domain: &LocalDomain) -> Result<u32, ActionError> {
    let id = virsh(domain, "domid", &[]).await?;
    let id = id
        .parse()
        .map_err(|_| ActionError::NotRunning(domain.name.clone()))?;
    checked(id, "libvirt_lxc", &domain.name)
}

/// The process of a machine: a container's PID 1 as this host sees it, or QEMU.
pub(super) async fn pid(domain: &LocalDomain) -> Result<u32, ActionError> {
    let name = &domain.name;
    if !domain.container {
        let text = fs::read_to_string(format!("/run/libvirt/qemu/{name}.pid"));
        let text = text.map_err(|error| ActionError::PidFile(name.clone(), error))?;
        let pid = text
            .trim()
            .parse()
            .map_err(|_| ActionError::InvalidPid(name.clone(), text.clone()))?;
        return checked(pid, "qemu", name);
    }
    let controller = controller(domain).await?;
    let first = children(domain, controller)?.first().copied();
    first.ok_or_else(|| ActionError::NoChild(name.clone(), controller))
}

fn children(domain: &LocalDomain, pid: u32) -> Result<Vec<u32>, ActionError> {
    let list = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children"));
    let list = list.map_err(|error| ActionError::Children(domain.name.clone(), error))?;
    Ok(list.split_whitespace().flat_map(str::parse).collect())
}

/// Checks that a process runs this program for this machine: numbers are reused.
fn checked(pid: u32, program: &'static str, name: &str) -> Result<u32, ActionError> {
    let line = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    let line = String::from_utf8_lossy(&line);
    let words: Vec<&str> = line.split('\0').collect();
    let is_program = words[0].contains(program);
    let of_it = |word: &&str| {
        *word == name
            || word.starts_with(&format!("guest={name},"))
            || *word == format!("--name={name}")
    };
    if is_program && words.iter().any(of_it) {
        return Ok(pid);
    }
    Err(ActionError::OtherProcess(pid, program, name.to_owned()))
}

/// Whether a process has ended, or is a zombie.
fn dead(pid: u32) -> bool {
    let Ok(stat) = fs::read_to_string(format!("/proc/{pid}/stat")) else {
        return true;
    };
    let state = stat.rsplit_once(')').map(|(_, rest)| rest.trim_start());
    state.is_none_or(|rest| rest.starts_with(['Z', 'X']))
}

/// Kills the process of a machine. Returns the instant from which the machine does nothing.
///
/// The kernel kills all other processes of a container at once, but only when it has dealt with PID 1. On a busy host
/// they go on serving for tens of milliseconds. So the first death among its children counts.
async fn end(domain: &LocalDomain, pid: u32) -> Result<Instant, ActionError> {
    let mut working = if domain.container {
        children(domain, pid)?
    } else {
        Vec::new()
    };
    working.retain(|child| !dead(*child));
    kill(pid, "KILL").await?;
    let has_stopped = || working.is_empty() || working.iter().copied().any(dead);
    await_death(domain, pid, has_stopped).await?;
    Ok(Instant::now())
}

async fn await_death(
    domain: &LocalDomain,
    pid: u32,
    is_dead: impl Fn() -> bool,
) -> Result<(), ActionError> {
    let begun = Instant::now();
    while !is_dead() {
        if begun.elapsed() > COMMAND_TIMEOUT {
            return Err(ActionError::Survives(domain.name.clone(), pid));
        }
        tokio::time::sleep(DEATH_INTERVAL).await;
    }
    Ok(())
}

/// Cuts a machine's power. Returns the instant of its death.
pub(super) async fn power_cut(domain: &LocalDomain) -> Result<Instant, ActionError> {
    let pid = pid(domain).await?;
    let died = end(domain, pid).await?;
    // Memory and mounts may take seconds to go.
    await_death(domain, pid, || dead(pid)).await?;
    // Until libvirt notices, it refuses a start and reports the machine as running.
    while runs(domain).await? {
        if died.elapsed() > COMMAND_TIMEOUT {
            return Err(ActionError::StillRunning(domain.name.clone()));
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    Ok(died)
}

/// Starts a machine that does not run.
pub(super) async fn start(domain: &LocalDomain, timeout: Duration) -> Result<(), ActionError> {
    let begun = Instant::now();
    let mut seen = 0;
    loop {
        let tried = match runs(domain).await {
            // libvirt may report a machine as running for some moments after its death.
            Ok(true) if seen >= 2 => return Ok(()),
            Ok(true) => {
                seen += 1;
                Ok(String::new())
            }
            Ok(false) => {
                seen = 0;
                virsh(domain, "start", &[]).await
            }
            Err(error) => Err(error),
        };
        if begun.elapsed() > timeout {
            return Err(tried
                .err()
                .unwrap_or_else(|| ActionError::DoesNotStart(domain.name.clone())));
        }
        tokio::time::sleep(Duration::from_millis(300)).await;
    }
}

/// Pauses a machine.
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

/// Resumes a machine.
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

    /// A child that outlives its parent stands for the processes that the kernel kills later.
    #[tokio::test]
    async fn a_container_is_off_only_when_its_other_processes_die() {
        let begun = Instant::now();
        let mut init = Command::new("sh");
        init.args(["-c", "sleep 1 & echo; wait"]);
        let mut init = init.stdout(Stdio::piped()).spawn().unwrap();
        init.stdout.as_mut().unwrap().read_u8().await.unwrap();
        let domain = LocalDomain {
            uri: "lxc:///".to_owned(),
            name: "a".to_owned(),
            container: true,
        };
        let died = end(&domain, init.id().unwrap()).await.unwrap();
        assert!(died - begun >= Duration::from_secs(1), "{:?}", died - begun);
        assert!(!init.wait().await.unwrap().success());
    }
}
