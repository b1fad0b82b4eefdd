//! Encodes answers: complete within their limit, or truncated to the question.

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

/// Enough for an answer with three addresses; the buffer grows for more.
const USUAL_BYTES: usize = 256;

/// Receives the answer to one request from hickory.
#[derive(Clone)]
pub(super) struct ResponseSink {
    question: Option<Name>,
    /// The largest answer, in bytes.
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

    /// The answer; none if it could not be encoded.
    ///
    /// # Panics
    /// If a copy of the sink is still in use.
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
        let first = self.bytes.set(bytes).is_ok();
        assert!(first, "a request is answered once");
        Ok(info)
    }
}

/// Encodes an answer in at most `limit` bytes. `question`: the name that the records may be
/// compressed with.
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
    let mut bytes = Vec::with_capacity(USUAL_BYTES);
    let mut encoder = BinEncoder::new(&mut bytes);
    if let Some(question) = question {
        // hickory-server 0.26 remembers the question for compression together with its type and
        // class, which matches no name: so the name is written once before, at its later position.
        encoder.emit_vec(&[0; HEADER_BYTES])?;
        question.emit(&mut encoder)?;
        encoder.set_offset(0);
    }
    let info = response.destructive_emit(&mut encoder)?;
    let whole = info.truncation == metadata.truncation;
    if whole && bytes.len() <= usize::from(limit) {
        return Ok((info, bytes));
    }
    // A client that retries over TCP needs no records now. Some clients take a part for the whole,
    // and a victim of spoofed queries gets less traffic.
    let mut decoder = BinDecoder::new(&bytes);
    let header = Header::read(&mut decoder)?;
    let queries = Queries::read(&mut decoder, usize::from(header.counts.queries))?;
    metadata.truncation = true;
    let mut truncated = Vec::with_capacity(USUAL_BYTES);
    let builder = MessageResponseBuilder::new(&queries, edns);
    let truncated_response = builder.build_no_records(metadata);
    let info = truncated_response.destructive_emit(&mut BinEncoder::new(&mut truncated))?;
    assert!(
        truncated.len() <= usize::from(super::PAYLOAD_WITHOUT_EDNS),
        "a question always fits"
    );
    Ok((info, truncated))
}
