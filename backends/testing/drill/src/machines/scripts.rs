//! The fault scripts, their arguments, and how they run in a container on this host.

use crate::action::BlockedTraffic;
use crate::action_error::ActionError;
use crate::injector::InjectError;
use quorate_hosts::MachineJob;
use quorate_world::fault::FaultProcess;
use std::net::Ipv4Addr;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

pub(super) const BLOCK: &str = include_str!("../../scripts/block.sh");
pub(super) const UNBLOCK: &str = include_str!("../../scripts/unblock.sh");
pub(super) const DELAY: &str = include_str!("../../scripts/delay.sh");
pub(super) const UNDELAY: &str = include_str!("../../scripts/undelay.sh");
pub(super) const LEFTOVERS: &str = include_str!("../../scripts/leftovers.sh");
pub(super) const FIND_PROCESS: &str = include_str!("../../scripts/find-process.sh");
pub(super) const KILL_PROCESS: &str = include_str!("../../scripts/kill.sh");
pub(super) const PAUSE_PROCESS: &str = include_str!("../../scripts/pause.sh");
pub(super) const RESUME_PROCESS: &str = include_str!("../../scripts/resume.sh");
pub(super) const PROCESS_RUNS: &str = include_str!("../../scripts/is-running.sh");

/// The timeout of a script. Each script normally takes less than a second.
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(20);

/// Builds the job that runs one script on a machine.
pub(super) fn job(title: &'static str, script: &'static str) -> MachineJob<'static> {
    MachineJob {
        title,
        parts: vec![script],
        arguments: Vec::new(),
        input: None,
        limit: SCRIPT_TIMEOUT,
        mutates: true,
    }
}

/// Builds the job for a script that acts on a process. The script gets the PIDs in `$pids`.
pub(super) fn process_job(
    title: &'static str,
    script: &'static str,
    process: FaultProcess,
) -> MachineJob<'static> {
    let mut job = job(title, script).with("Q_PROCESS", process.name().to_owned());
    job.parts.insert(0, FIND_PROCESS);
    job
}

/// Joins items with spaces, as a list for a shell script.
pub(super) fn words<'a, T: ToString + 'a>(items: impl IntoIterator<Item = &'a T>) -> String {
    let items: Vec<String> = items.into_iter().map(T::to_string).collect();
    items.join(" ")
}

/// Runs a script in the network namespace of a process on this host. With `all_namespaces`, also enters its PID and
/// mount namespaces.
pub(super) async fn run_in_container(
    pid: u32,
    all_namespaces: bool,
    job: &MachineJob<'_>,
) -> Result<(), InjectError> {
    let failed = |error| ActionError::NotRun("nsenter".to_owned(), error);
    let mut child = Command::new("nsenter")
        .args(["--target", &pid.to_string(), "--net"])
        .args(if all_namespaces {
            &["--pid", "--mount"][..]
        } else {
            &[]
        })
        .args(["--", "sh", "-s"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .map_err(failed)?;
    let mut input = child.stdin.take().expect("it was asked for");
    input
        .write_all(job.text().as_bytes())
        .await
        .map_err(failed)?;
    drop(input);
    let output = tokio::time::timeout(SCRIPT_TIMEOUT, child.wait_with_output()).await;
    let timed_out = |_| ActionError::ScriptTimeout(job.title.to_owned(), SCRIPT_TIMEOUT);
    let output = output.map_err(timed_out)?.map_err(failed)?;
    let stderr = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    match output.status.code() {
        Some(0) => Ok(()),
        Some(65) => Err(InjectError::Unsupported(ActionError::ScriptRefused(stderr))),
        _ => Err(ActionError::Command(job.title.to_owned(), stderr).into()),
    }
}

/// Returns nft(8) rules that drop `traffic`. SSH stays open to the machine, and from it to the `private` addresses.
pub(super) fn nft_rules(
    key: &str,
    traffic: &BlockedTraffic,
    ssh_ports: &[u16],
    private: &[Ipv4Addr],
) -> String {
    let set = |addresses: &[Ipv4Addr]| {
        let addresses: Vec<String> = addresses.iter().map(Ipv4Addr::to_string).collect();
        format!("{{ {} }}", addresses.join(", "))
    };
    let (ingress, egress) = match traffic {
        BlockedTraffic::Everything => ("drop".to_owned(), "drop".to_owned()),
        BlockedTraffic::Both(addresses) => (
            format!("ip saddr {} drop", set(addresses)),
            format!("ip daddr {} drop", set(addresses)),
        ),
        BlockedTraffic::From(addresses) => {
            (format!("ip saddr {} drop", set(addresses)), String::new())
        }
    };
    let ports: Vec<String> = ssh_ports.iter().map(u16::to_string).collect();
    let ports = ports.join(", ");
    let jump_rule = |address: &str, port: &str| {
        let rule = format!(
            "ip {address} {} tcp {port} {{ {ports} }} accept\n    ",
            set(private)
        );
        if private.is_empty() {
            String::new()
        } else {
            rule
        }
    };
    let (jump_in, jump_out) = (jump_rule("saddr", "sport"), jump_rule("daddr", "dport"));
    let table = format!("quorate_drill_{key}");
    // The hooks run before connection tracking, so that existing connections are blocked too.
    format!(
        "table inet {table}\ndelete table inet {table}\ntable inet {table} {{\n  \
         chain input {{\n    type filter hook input priority -310; policy accept;\n    \
         iif lo accept\n    tcp dport {{ {ports} }} accept\n    {jump_in}{ingress}\n  }}\n  \
         chain forward {{\n    type filter hook forward priority -310; policy accept;\n    \
         {ingress}\n    {egress}\n  }}\n  \
         chain output {{\n    type filter hook output priority -310; policy accept;\n    \
         oif lo accept\n    tcp sport {{ {ports} }} accept\n    {jump_out}{egress}\n  }}\n}}"
    )
}
