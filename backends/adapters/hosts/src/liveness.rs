//! Liveness signals for machines that ssh cannot reach. The engine decides what they mean.

use crate::job::JobRunner;
use crate::machine::RemoteMachine;
use crate::{LIMIT, MachineJob, links};
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply};
use quorate_model::mesh::MeshKey;
use quorate_model::resource::ResourceSpec;
use std::io::{self, ErrorKind};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::task::JoinSet;

const HANDSHAKES: &str = include_str!("../scripts/handshakes.sh");

const CONNECT_LIMIT: Duration = Duration::from_secs(3);

/// Queries a machine for the age of its last handshake with each peer.
pub(crate) async fn handshakes<R: JobRunner>(remote: &RemoteMachine<'_, R>) -> CallResult {
    let job = MachineJob::reading("read the handshakes of the mesh", &[HANDSHAKES], LIMIT);
    Ok(Reply::Handshakes(handshake_ages(
        &remote.run(job).await?.stdout,
    )))
}

/// Computes handshake ages with the clock of the machine that printed `output`. Omits peers without a handshake.
pub(crate) fn handshake_ages(output: &str) -> Vec<(MeshKey, Span)> {
    let facts = |name| output.lines().filter_map(move |it| it.strip_prefix(name));
    let now: Option<u64> = facts("now ").next().and_then(|now| now.parse().ok());
    let peers = facts("live-peer ").filter_map(links::parse_active_peer);
    let ages = peers.filter(|it| it.handshake_s > 0).filter_map(|peer| {
        let seconds = u32::try_from(now?.saturating_sub(peer.handshake_s)).ok()?;
        Some((peer.key.parse().ok()?, Span::from_secs(seconds.into())))
    });
    ages.collect()
}

/// Checks whether a load balancer accepts a connection on one of its TCP ports, as its DNS health check does.
pub(crate) async fn health_check(call: &Call) -> CallResult {
    let machine = call.target.machine();
    let address = call.addresses.iter().find(|(id, _)| *id == machine);
    let spec = call.resource.as_ref().map(|it| &it.spec);
    let (Some((_, address)), Some(ResourceSpec::LoadBalancer { forwards })) = (address, spec)
    else {
        return Ok(Reply::Absent);
    };
    let mut attempts = JoinSet::new();
    for forward in forwards.iter().filter(|it| it.protocol.is_tcp()) {
        let connection = TcpStream::connect((*address, forward.port));
        attempts.spawn(tokio::time::timeout(CONNECT_LIMIT, connection));
    }
    let mut result = Ok(Reply::Absent);
    while let Some(attempt) = attempts.join_next().await {
        match attempt {
            Ok(Ok(Ok(_))) => return Ok(Reply::Done),
            Ok(Ok(Err(error))) => result = result.and(failed_connection(&error)),
            _ => {}
        }
    }
    result
}

/// Classifies a failed connection. A local error, such as too many open files, says nothing about the load balancer.
fn failed_connection(error: &io::Error) -> CallResult {
    match error.kind() {
        ErrorKind::ConnectionRefused
        | ErrorKind::ConnectionReset
        | ErrorKind::TimedOut
        | ErrorKind::HostUnreachable
        | ErrorKind::NetworkUnreachable => Ok(Reply::Absent),
        _ => Err(ApiError::new(ErrorClass::Retryable, error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::call::Verb;
    use quorate_model::resource::Kind;
    use serde_json::{from_value, json};

    #[test]
    fn handshakes_are_dated_by_the_clock_of_the_machine() {
        let line = |key: u8, at: u64| {
            let key = MeshKey([key; 32]);
            format!("live-peer {key}\t(none)\t(none)\t10.88.0.2/32\t{at}\t7\t8\toff\n")
        };
        let output = format!("now 1000\n{}{}{}", line(1, 970), line(2, 0), line(3, 1001));
        let expected = [(1, 30), (3, 0)].map(|(key, s)| (MeshKey([key; 32]), Span::from_secs(s)));
        assert_eq!(handshake_ages(&output), expected);
    }

    #[tokio::test]
    async fn load_balancer_is_alive_while_one_of_its_ports_accepts_connections() {
        // Test the closed port first, because a child process of another test can keep a dropped listener open.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let port = socket.local_addr().unwrap().port();
        let forward = json!({"role": "web/https", "api": false, "port": port, "target_port": 1, "backends": [], "check": {}});
        let forwards = vec![from_value(forward).unwrap()];
        let spec = ResourceSpec::LoadBalancer { forwards };
        let mut call = crate::tests::call(Verb::Read, Some(spec), Kind::LoadBalancer, &[]);
        call.addresses = vec![(call.target.machine(), std::net::Ipv4Addr::LOCALHOST)];
        assert_eq!(health_check(&call).await, Ok(Reply::Absent));
        let _listener = socket.listen(1).unwrap();
        assert_eq!(health_check(&call).await, Ok(Reply::Done));
    }

    #[test]
    fn lack_of_file_descriptors_is_not_a_failed_health_check() {
        const EMFILE: i32 = 24;
        let error = failed_connection(&io::Error::from_raw_os_error(EMFILE)).unwrap_err();
        assert!(error.detail.contains("os error 24"), "{error:?}");
    }
}
