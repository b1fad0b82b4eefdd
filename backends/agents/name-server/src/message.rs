//! Responds to packets: each gets a complete DNS message or no response.
//!
//! hickory-server parses requests, finds the zone and encodes responses. This crate keeps the sockets, so that the rate
//! limit sees every packet first and connections are bounded. hickory's own `Catalog::handle_request` is not used: it
//! drops the authority section beside an alias without a target (RFC 6604, section 3), and lets clients choose the size
//! of datagrams. The content of a response comes from `answer`. This module knows neither sockets nor clocks.
//!
//! Over UDP, `table` caches encoded responses, so that hickory is called once for each question.

mod encode;
mod known;
mod plain;
mod served;
mod table;

pub use served::ServedZones;
pub use table::ResponseCache;

use async_trait::async_trait;
use encode::{ResponseSink, encode};
use hickory_proto::op::{Edns, Header, HeaderCounts, MessageType, Metadata, OpCode, ResponseCode};
use hickory_proto::rr::rdata::TSIG;
use hickory_proto::rr::{DNSClass, Name, Record, RecordType, TSigResponseContext};
use hickory_proto::serialize::binary::{BinDecodable as _, BinDecoder};
use hickory_server::net::runtime::{Time, TokioTime};
use hickory_server::net::xfer::Protocol;
use hickory_server::server::{Request, RequestHandler, ResponseHandler, ResponseInfo};
use hickory_server::zone_handler::{MessageResponseBuilder, Queries};
use std::net::SocketAddr;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

/// The largest UDP payload that we send or accept: no path fragments it (DNS Flag Day 2020).
pub const PAYLOAD_MAX: u16 = 1232;

/// The largest UDP payload for a client without EDNS (RFC 1035, section 4.2.1).
const PAYLOAD_WITHOUT_EDNS: u16 = 512;

/// Length of a header (RFC 1035, section 4.1.1).
const HEADER_BYTES: usize = 12;

/// Length of a question's type and class (RFC 1035, section 4.1.2).
const QUESTION_TAIL: usize = 4;

/// The transport of a query and its response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transport {
    /// UDP: responses may have to be truncated.
    Udp,
    /// TCP: a length of two bytes precedes each message.
    Tcp,
}

impl Transport {
    fn protocol(self) -> Protocol {
        match self {
            Self::Udp => Protocol::Udp,
            Self::Tcp => Protocol::Tcp,
        }
    }

    /// Returns the largest response in bytes. `payload` is the size that a client with EDNS accepts over UDP.
    fn limit(self, payload: Option<u16>) -> u16 {
        match (self, payload) {
            (Self::Tcp, _) => u16::MAX,
            (Self::Udp, None) => PAYLOAD_WITHOUT_EDNS,
            (Self::Udp, Some(payload)) => payload.clamp(PAYLOAD_WITHOUT_EDNS, PAYLOAD_MAX),
        }
    }
}

#[async_trait]
impl RequestHandler for ServedZones {
    async fn handle_request<R: ResponseHandler, T: Time>(
        &self,
        request: &Request,
        mut sink: R,
    ) -> ResponseInfo {
        let edns = request.edns.as_ref().map(response_edns);
        let empty = empty_queries();
        let (response, queries) = match refusal(request) {
            Some(ResponseCode::FormErr) => (Err(ResponseCode::FormErr), &empty),
            Some(code) => (Err(code), &request.queries),
            None => (self.lookup(request).await, &request.queries),
        };
        let builder = MessageResponseBuilder::new(queries, edns.as_ref());
        let sent = match &response {
            Ok(response) => {
                let (answers, additionals) = (&response.answers, &response.additionals);
                let soa = &response.authorities;
                let whole = builder.build(response.metadata, answers, [], soa, additionals);
                sink.send_response(whole).await
            }
            Err(code) => {
                let mut refused = builder.error_msg(&request.metadata, *code);
                if *code == ResponseCode::NotAuth
                    && let Some(signature) = unknown_key_signature(request)
                {
                    refused.set_signature(signature);
                }
                sink.send_response(refused).await
            }
        };
        sent.unwrap_or_else(|_| {
            // A response that cannot be encoded is not sent.
            let mut metadata = Metadata::response_from_request(&request.metadata);
            metadata.response_code = ResponseCode::ServFail;
            let counts = HeaderCounts::default();
            ResponseInfo::from(Header { metadata, counts })
        })
    }
}

/// Returns the error code of a request that is refused without a zone lookup, or `None` if it is valid.
fn refusal(request: &Request) -> Option<ResponseCode> {
    let [query] = request.queries.queries() else {
        return Some(ResponseCode::FormErr);
    };
    // The question is copied byte by byte. A compression pointer in it would point into the header, which differs in
    // the response.
    if request.queries.as_bytes().len() != uncompressed_len(&query.original().name) + QUESTION_TAIL
    {
        return Some(ResponseCode::FormErr);
    }
    if request.version() > 0 {
        return Some(ResponseCode::BADVERS);
    }
    if request.signature.is_some() {
        // We have no keys (RFC 8945, section 5.2.1).
        return Some(ResponseCode::NotAuth);
    }
    let transfer = matches!(query.query_type(), RecordType::AXFR | RecordType::IXFR);
    let is_supported_class = matches!(query.query_class(), DNSClass::IN | DNSClass::ANY);
    (transfer || !is_supported_class).then_some(ResponseCode::Refused)
}

/// The length of an uncompressed name on the wire. `Name::len` is one byte less, except for the root.
fn uncompressed_len(name: &Name) -> usize {
    if name.is_root() { 1 } else { name.len() + 1 }
}

fn unknown_key_signature(request: &Request) -> Option<Box<Record<TSIG>>> {
    let signature = request.signature.as_ref()?;
    let (time, key) = (signature.data.time, signature.name.clone());
    let unknown = TSigResponseContext::unknown_key(request.metadata.id, time, key);
    unknown.sign(&[]).ok()
}

/// Returns the response to a packet, or `None` if the protocol forbids a response.
#[must_use]
pub fn respond(
    view: &ServedZones,
    packet: &[u8],
    transport: Transport,
    from: SocketAddr,
) -> Option<Vec<u8>> {
    let header = query_metadata(packet)?;
    let error_response = |code| {
        let none = empty_queries();
        let refused = MessageResponseBuilder::new(&none, None).error_msg(&header, code);
        encode(refused, None, PAYLOAD_WITHOUT_EDNS).ok()
    };
    if header.op_code != OpCode::Query {
        return Some(error_response(ResponseCode::NotImp)?.1);
    }
    let Ok(request) = Request::from_bytes(packet.to_vec(), from, transport.protocol()) else {
        return Some(error_response(ResponseCode::FormErr)?.1);
    };
    let limit = transport.limit(request.edns.as_ref().map(Edns::max_payload));
    let echoes_question = refusal(&request) != Some(ResponseCode::FormErr);
    let sink = ResponseSink::new(question(&request).filter(|_| echoes_question), limit);
    poll_ready(view.handle_request::<_, TokioTime>(&request, sink.clone()));
    sink.into_bytes()
}

/// Returns a truncated response for a client above the rate limit, which makes a real client retry over TCP. Returns
/// `None` for packets that get no response or an error.
#[must_use]
pub fn slip(packet: &[u8], from: SocketAddr) -> Option<Vec<u8>> {
    let mut metadata = Metadata::response_from_request(&query_metadata(packet)?);
    let request = Request::from_bytes(packet.to_vec(), from, Protocol::Udp).ok()?;
    if metadata.op_code != OpCode::Query || refusal(&request) == Some(ResponseCode::FormErr) {
        return None;
    }
    metadata.truncation = true;
    let edns = request.edns.as_ref().map(response_edns);
    let builder = MessageResponseBuilder::new(&request.queries, edns.as_ref());
    let (_, bytes) = encode(
        builder.build_no_records(metadata),
        None,
        PAYLOAD_WITHOUT_EDNS,
    )
    .ok()?;
    Some(bytes)
}

/// Returns `None` for packets that never get a response: those shorter than a header, and responses, so that two
/// servers cannot respond to each other forever.
fn query_metadata(packet: &[u8]) -> Option<Metadata> {
    let header = Header::read(&mut BinDecoder::new(packet)).ok()?;
    (header.metadata.message_type == MessageType::Query).then_some(header.metadata)
}

fn question(request: &Request) -> Option<Name> {
    match request.queries.queries() {
        [query] => Some(query.original().name.clone()),
        _ => None,
    }
}

fn empty_queries() -> Queries {
    Queries::read(&mut BinDecoder::new(&[]), 0).expect("an empty list of questions can be parsed")
}

/// Returns the EDNS record of a response. The DO bit is copied (RFC 3225, section 3); nothing is signed.
fn response_edns(request_edns: &Edns) -> Edns {
    let mut edns = Edns::new();
    edns.set_max_payload(PAYLOAD_MAX);
    edns.set_version(0);
    edns.set_dnssec_ok(request_edns.flags().dnssec_ok);
    edns
}

/// Polls a future once. hickory's handlers are asynchronous, but this crate's never wait.
fn poll_ready<T>(future: impl Future<Output = T>) -> T {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(done) => done,
        Poll::Pending => panic!("an answer from memory never waits"),
    }
}

#[cfg(test)]
mod tests;
