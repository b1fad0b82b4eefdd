//! Encodes DNS responses. A response that exceeds its size limit is truncated to the question section.

use super::HEADER_BYTES;
use async_trait::async_trait;
use hickory_proto::ProtoError;
use hickory_proto::op::Header;
use hickory_proto::rr::{Name, Record};
use hickory_proto::serialize::binary::{
    BinDecodable as _, BinDecoder, BinEncodable as _, BinEncoder,
};
use hickory_server::net::NetError;
use hickory_server::server::{ResponseHandler, ResponseInfo};
use hickory_server::zone_handler::{MessageResponse, MessageResponseBuilder, Queries};
use std::sync::{Arc, OnceLock};

/// Enough for a response with three addresses. The buffer grows if needed.
const INITIAL_CAPACITY: usize = 256;

/// Receives the response to one request from hickory.
#[derive(Clone)]
pub(super) struct ResponseSink {
    question: Option<Name>,
    /// The maximum response size, in bytes.
    limit: u16,
    bytes: Arc<OnceLock<Vec<u8>>>,
}

impl ResponseSink {
    pub(super) fn new(question: Option<Name>, limit: u16) -> Self {
        Self {
            question,
            limit,
            bytes: Arc::default(),
        }
    }

    /// Returns the response, or `None` if it could not be encoded.
    ///
    /// # Panics
    /// If a clone of the sink is still in use.
    pub(super) fn into_bytes(self) -> Option<Vec<u8>> {
        let bytes = Arc::into_inner(self.bytes).expect("the answer is complete");
        bytes.into_inner()
    }
}

#[async_trait]
impl ResponseHandler for ResponseSink {
    async fn send_response<'a>(
        &mut self,
        response: MessageResponse<
            '_,
            'a,
            impl Iterator<Item = &'a Record> + Send + 'a,
            impl Iterator<Item = &'a Record> + Send + 'a,
            impl Iterator<Item = &'a Record> + Send + 'a,
            impl Iterator<Item = &'a Record> + Send + 'a,
        >,
    ) -> Result<ResponseInfo, NetError> {
        let (info, bytes) = encode(response, self.question.as_ref(), self.limit)?;
        let is_first = self.bytes.set(bytes).is_ok();
        assert!(is_first, "a request is answered once");
        Ok(info)
    }
}

/// Encodes a response in at most `limit` bytes. Record names may be compressed as pointers into `question`.
///
/// # Errors
/// A message that cannot be encoded.
pub(super) fn encode<'a>(
    response: MessageResponse<
        '_,
        'a,
        impl Iterator<Item = &'a Record> + Send + 'a,
        impl Iterator<Item = &'a Record> + Send + 'a,
        impl Iterator<Item = &'a Record> + Send + 'a,
        impl Iterator<Item = &'a Record> + Send + 'a,
    >,
    question: Option<&Name>,
    limit: u16,
) -> Result<(ResponseInfo, Vec<u8>), ProtoError> {
    let (mut metadata, edns) = (*response.metadata(), response.edns());
    let mut bytes = Vec::with_capacity(INITIAL_CAPACITY);
    let mut encoder = BinEncoder::new(&mut bytes);
    if let Some(question) = question {
        // hickory-server 0.26 stores the question for compression together with its type and class, so no name matches
        // it. Work around this by first writing the name alone, at its final position.
        encoder.emit_vec(&[0; HEADER_BYTES])?;
        question.emit(&mut encoder)?;
        encoder.set_offset(0);
    }
    let info = response.destructive_emit(&mut encoder)?;
    let is_complete = info.truncation == metadata.truncation;
    if is_complete && bytes.len() <= usize::from(limit) {
        return Ok((info, bytes));
    }
    // Drop all records: the client retries over TCP anyway. Some clients mistake a partial answer for a complete one,
    // and the victim of spoofed queries receives less traffic.
    let mut decoder = BinDecoder::new(&bytes);
    let header = Header::read(&mut decoder)?;
    let queries = Queries::read(&mut decoder, usize::from(header.counts.queries))?;
    metadata.truncation = true;
    let mut truncated = Vec::with_capacity(INITIAL_CAPACITY);
    let builder = MessageResponseBuilder::new(&queries, edns);
    let truncated_response = builder.build_no_records(metadata);
    let info = truncated_response.destructive_emit(&mut BinEncoder::new(&mut truncated))?;
    assert!(
        truncated.len() <= usize::from(super::PAYLOAD_WITHOUT_EDNS),
        "a question always fits"
    );
    Ok((info, truncated))
}
