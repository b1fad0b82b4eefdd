//! Clients of a load balancer.

use crate::net::TestMachine;
use quorate_testing::wait_until;
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

/// How long a response may take on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(60);

pub(super) fn connect(address: Ipv4Addr, port: u16) -> std::io::Result<TcpStream> {
    let stream = TcpStream::connect_timeout(&SocketAddr::from((address, port)), TIMEOUT)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    Ok(stream)
}

/// Sends one request, and returns the whole response.
pub(super) fn request(stream: &mut TcpStream) -> std::io::Result<String> {
    stream.write_all(b"GET / HTTP/1.0\r\n\r\n")?;
    std::io::read_to_string(stream)
}

/// Sends one request on a new connection, and returns the last line of the response.
pub(super) fn get(address: Ipv4Addr, port: u16) -> Result<String, String> {
    let mut stream = connect(address, port).map_err(|error| format!("connect: {error}"))?;
    let text = request(&mut stream).map_err(|error| error.to_string())?;
    if !text.contains(" 200 ") {
        return Err(format!("no good answer: {text:?}"));
    }
    Ok(text.lines().last().unwrap_or_default().to_owned())
}

/// Sends and counts requests until `stop` is set. Returns the errors.
pub(super) fn load(
    address: Ipv4Addr,
    port: u16,
    stop: &AtomicBool,
    count: &AtomicU32,
) -> Vec<String> {
    let mut failed = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        failed.extend(get(address, port).err());
        count.fetch_add(1, Ordering::Relaxed);
    }
    failed
}

/// Opens connections until each of these servers has several. HAProxy may choose servers at random, and its health
/// checks also count as connections.
pub(super) fn open_to_each(
    servers: &[TestMachine],
    address: Ipv4Addr,
    port: u16,
) -> Vec<TcpStream> {
    let count = format!("ss -Htn state established 'sport = :{port}' | wc -l");
    let few = |server: &TestMachine| server.shell(&count).parse::<u32>().expect("a number") < 4;
    let mut open = Vec::new();
    wait_until("each server has connections", || {
        if !servers.iter().any(few) {
            return true;
        }
        open.extend((0..4).map(|_| connect(address, port).expect("a connection")));
        false
    });
    open
}
