//! Messages of libvirt's protocol: a length, a header of six words, a payload.
//!
//! The numbers come from libvirt's `virnetprotocol.x`, `virkeepaliveprotocol.x` and `virterror.h`, and never change.
//! Does not know any procedure or socket.

use super::xdr::{XdrDecoder, XdrEncoder, XdrError};

/// The RPC program number of all procedure calls.
pub(super) const REMOTE: u32 = 0x2000_8086;
/// The RPC program number of keepalive messages, which both sides may send.
pub(super) const KEEPALIVE: u32 = 0x6b65_6570;
pub(super) const PING: i32 = 1;
pub(super) const PONG: i32 = 2;
/// The version of both programs.
const VERSION: u32 = 1;
/// The size of the length field and the header together.
pub(super) const HEADER_BYTES: usize = 28;
/// The protocol's limit.
pub(super) const MESSAGE_BYTES_MAX: usize = 33_554_432 + 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MessageType {
    /// Calls a procedure.
    Call,
    /// The result of a call.
    Reply,
    /// An event of libvirt, or a keepalive message.
    Event,
    /// Data for a stream that a call has opened.
    Stream,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MessageStatus {
    /// Success; for a stream, its end.
    Ok,
    /// Failure; the payload has the error.
    Error,
    /// More data of the stream follows.
    Continue,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct RpcMessage {
    pub(super) program: u32,
    pub(super) procedure: i32,
    pub(super) kind: MessageType,
    pub(super) serial: u32,
    pub(super) status: MessageStatus,
    pub(super) payload: Vec<u8>,
}

impl RpcMessage {
    pub(super) fn encode(&self) -> Vec<u8> {
        let length = HEADER_BYTES + self.payload.len();
        assert!(length <= MESSAGE_BYTES_MAX, "callers split large payloads");
        let kind = match self.kind {
            MessageType::Call => 0,
            MessageType::Reply => 1,
            MessageType::Event => 2,
            MessageType::Stream => 3,
        };
        let status = match self.status {
            MessageStatus::Ok => 0,
            MessageStatus::Error => 1,
            MessageStatus::Continue => 2,
        };
        let head = XdrEncoder::new()
            .u32(u32::try_from(length).expect("the limit fits"))
            .u32(self.program)
            .u32(VERSION)
            .i32(self.procedure)
            .i32(kind)
            .u32(self.serial)
            .i32(status);
        let mut bytes = head.into_bytes();
        bytes.extend(&self.payload);
        bytes
    }

    /// Decodes a message's length prefix. Returns `None` if the length is out of bounds.
    pub(super) fn length(prefix: [u8; 4]) -> Option<usize> {
        let length = u32::from_be_bytes(prefix) as usize;
        (HEADER_BYTES..=MESSAGE_BYTES_MAX)
            .contains(&length)
            .then_some(length)
    }

    /// Reads the bytes after the length. `None` for types that this client does not use (file
    /// descriptors, holes in streams).
    pub(super) fn decode(bytes: &[u8]) -> Result<Option<Self>, XdrError> {
        let mut head = XdrDecoder::new(bytes);
        let program = head.u32()?;
        let _version = head.u32()?;
        let procedure = head.i32()?;
        let kind = match head.i32()? {
            0 => MessageType::Call,
            1 => MessageType::Reply,
            2 => MessageType::Event,
            3 => MessageType::Stream,
            _ => return Ok(None),
        };
        let serial = head.u32()?;
        let status = match head.i32()? {
            0 => MessageStatus::Ok,
            1 => MessageStatus::Error,
            2 => MessageStatus::Continue,
            _ => return Ok(None),
        };
        Ok(Some(Self {
            program,
            procedure,
            kind,
            serial,
            status,
            payload: bytes[HEADER_BYTES - 4..].to_vec(),
        }))
    }
}

/// An error that libvirt reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LibvirtError {
    /// `virErrorNumber`.
    pub(super) code: i32,
    /// `virErrorDomain`: the part of libvirt that reports it.
    pub(super) domain: i32,
    pub(super) message: String,
}

impl LibvirtError {
    pub(super) fn decode(payload: &[u8]) -> Result<Self, XdrError> {
        let mut decoder = XdrDecoder::new(payload);
        let (code, domain) = (decoder.i32()?, decoder.i32()?);
        let message = decoder.option(XdrDecoder::text)?.unwrap_or_default();
        Ok(Self {
            code,
            domain,
            message,
        })
    }

    /// Encodes the error as a daemon sends it.
    #[cfg(test)]
    pub(super) fn encode(&self) -> Vec<u8> {
        let fields = XdrEncoder::new()
            .i32(self.code)
            .i32(self.domain)
            .some_text(&self.message);
        // Level, domain, three strings, two numbers, network.
        let other_fields = [2, 0, 0, 0, 0, 0, 0, 0];
        other_fields
            .into_iter()
            .fold(fields, XdrEncoder::i32)
            .into_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `REMOTE_PROC_AUTH_LIST` as libvirt's own client sends it.
    const AUTH_LIST: [u8; 28] = [
        0, 0, 0, 28, 0x20, 0, 0x80, 0x86, 0, 0, 0, 1, 0, 0, 0, 66, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,
        0,
    ];

    #[test]
    fn encode_matches_the_bytes_of_libvirts_client() {
        let call = RpcMessage {
            program: REMOTE,
            procedure: 66,
            kind: MessageType::Call,
            serial: 0,
            status: MessageStatus::Ok,
            payload: Vec::new(),
        };
        assert_eq!(call.encode(), AUTH_LIST);
        assert_eq!(RpcMessage::decode(&AUTH_LIST[4..]), Ok(Some(call)));
    }

    #[test]
    fn messages_survive_a_round_trip() {
        for kind in [
            MessageType::Call,
            MessageType::Reply,
            MessageType::Event,
            MessageType::Stream,
        ] {
            for status in [
                MessageStatus::Ok,
                MessageStatus::Error,
                MessageStatus::Continue,
            ] {
                let message = RpcMessage {
                    program: KEEPALIVE,
                    procedure: PING,
                    kind,
                    serial: 9,
                    status,
                    payload: vec![1, 2, 3, 4],
                };
                let bytes = message.encode();
                let length = RpcMessage::length(bytes[..4].try_into().unwrap());
                assert_eq!(length, Some(bytes.len()));
                assert_eq!(RpcMessage::decode(&bytes[4..]), Ok(Some(message)));
            }
        }
    }

    #[test]
    fn length_refuses_impossible_values() {
        assert_eq!(RpcMessage::length([0, 0, 0, 27]), None);
        assert_eq!(RpcMessage::length([0, 0, 0, 28]), Some(28));
        assert_eq!(RpcMessage::length([255; 4]), None);
        assert_eq!(RpcMessage::decode(&[0; 20]), Err(XdrError::Truncated));
        let mut with_descriptors = AUTH_LIST;
        with_descriptors[19] = 5;
        assert_eq!(RpcMessage::decode(&with_descriptors[4..]), Ok(None));
    }

    #[test]
    fn decode_reads_code_domain_and_message() {
        let error = LibvirtError {
            code: 42,
            domain: 12,
            message: "Domain not found".to_owned(),
        };
        assert_eq!(LibvirtError::decode(&error.encode()), Ok(error));
        let without_message = XdrEncoder::new().i32(1).i32(0).u32(0).into_bytes();
        assert_eq!(LibvirtError::decode(&without_message).unwrap().message, "");
    }
}
