//! A TCP connection to a name server: signed queries and updates, one after the other.

use super::TsigKey;
use super::update::ZoneUpdate;
use hickory_proto::op::{Message, MessageType, OpCode, Query, ResponseCode};
use hickory_proto::rr::rdata::tsig::TsigError;
use hickory_proto::rr::{Name, Record, RecordType};
use quorate_model::call::{ApiError, ErrorClass};
use std::io;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

pub(super) struct UpdateConnection {
    stream: TcpStream,
    server: String,
    key: Option<TsigKey>,
    timeout: Duration,
}

impl UpdateConnection {
    pub(super) async fn open(
        server: &str,
        key: Option<TsigKey>,
        patience: Duration,
    ) -> Result<Self, ApiError> {
        let lost = |why: String| ApiError::new(ErrorClass::Retryable, format!("{server}: {why}"));
        let stream = timeout(patience, TcpStream::connect(server)).await;
        let stream = stream.map_err(|_| lost("the connection timed out".to_owned()))?;
        let stream = stream.map_err(|error| lost(error.to_string()))?;
        stream
            .set_nodelay(true)
            .map_err(|error| lost(error.to_string()))?;
        Ok(Self {
            stream,
            server: server.to_owned(),
            key,
            timeout: patience,
        })
    }

    /// The records of one type at a name; empty if there are none.
    pub(super) async fn read(
        &mut self,
        name: &Name,
        kind: RecordType,
    ) -> Result<Vec<Record>, ApiError> {
        let answer = self.ask(name, kind).await?;
        match answer.metadata.response_code {
            ResponseCode::NoError | ResponseCode::NXDomain => {}
            code => return Err(self.response_error(code)),
        }
        let fits = |record: &Record| record.record_type() == kind && record.name == *name;
        Ok(answer.answers.into_iter().filter(fits).collect())
    }

    /// Whether a name has records of the usual types.
    pub(super) async fn exists(&mut self, name: &Name) -> Result<bool, ApiError> {
        let mut there = false;
        for kind in [
            RecordType::A,
            RecordType::AAAA,
            RecordType::CNAME,
            RecordType::TXT,
        ] {
            there |= !self.ask(name, kind).await?.answers.is_empty();
        }
        Ok(there)
    }

    /// Whether the server is authoritative for the zone.
    pub(super) async fn serves(&mut self, zone: &Name) -> Result<bool, ApiError> {
        let answer = self.ask(zone, RecordType::SOA).await?;
        let soa = |record: &Record| record.record_type() == RecordType::SOA;
        Ok(answer.metadata.authoritative && answer.answers.iter().any(soa))
    }

    async fn ask(&mut self, name: &Name, kind: RecordType) -> Result<Message, ApiError> {
        let mut message = Message::new(random_id()?, MessageType::Query, OpCode::Query);
        message.add_query(Query::query(name.clone(), kind));
        // A name server ignores it; a resolver needs it.
        message.metadata.recursion_desired = true;
        self.exchange(message, ErrorClass::Retryable).await
    }

    /// Sends an update. Returns [`ResponseCode::NoError`], or the code of a condition that did not
    /// hold; then nothing was changed.
    pub(super) async fn update(&mut self, update: ZoneUpdate) -> Result<ResponseCode, ApiError> {
        let mut message = Message::new(random_id()?, MessageType::Query, OpCode::Update);
        // In an update, the sections are zone, prerequisite and update (RFC 2136, section 2).
        message.add_query(Query::query(update.zone, RecordType::SOA));
        message.answers = update.conditions;
        message.authorities = update.changes;
        let answer = self.exchange(message, ErrorClass::Unknown).await?;
        match answer.metadata.response_code {
            code @ (ResponseCode::NoError
            | ResponseCode::YXDomain
            | ResponseCode::YXRRSet
            | ResponseCode::NXDomain
            | ResponseCode::NXRRSet) => Ok(code),
            code => Err(self.response_error(code)),
        }
    }

    /// Sends a message and waits for its answer. `lost`: the error class if none comes.
    async fn exchange(&mut self, message: Message, lost: ErrorClass) -> Result<Message, ApiError> {
        let (begun, server) = (Instant::now(), self.server.clone());
        let question = message.queries.first().map(ToString::to_string);
        let request = format!(
            "{:?} {}",
            message.metadata.op_code,
            question.unwrap_or_default()
        );
        let result = self.exchange_signed(message, lost).await;
        let ms = begun.elapsed().as_millis() as u64;
        match &result {
            Ok(answer) => {
                let status = answer.metadata.response_code;
                tracing::debug!(server, request, %status, ms, "answered");
            }
            Err(error) => tracing::debug!(server, request, %error, ms, "failed"),
        }
        result
    }

    async fn exchange_signed(
        &mut self,
        mut message: Message,
        lost: ErrorClass,
    ) -> Result<Message, ApiError> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let now = now.map_err(|_| {
            self.api_error(ErrorClass::Invalid, "this machine's clock is before 1970")
        })?;
        let mut verifier = None;
        if let Some(key) = &self.key {
            let signed = key.signer.sign_message(&message, now.as_secs());
            let (signature, checks) =
                signed.map_err(|error| self.api_error(ErrorClass::Invalid, &error.to_string()))?;
            message.set_signature(signature);
            verifier = checks;
        }
        let bytes = message.to_vec();
        let bytes =
            bytes.map_err(|error| self.api_error(ErrorClass::Invalid, &error.to_string()))?;
        let answer = timeout(self.timeout, self.exchange_bytes(&bytes)).await;
        let answer = answer.map_err(|_| self.api_error(lost, "the request timed out"))?;
        let answer = answer.map_err(|error| self.api_error(lost, &error.to_string()))?;
        let broken =
            |line: &Self, why: &str| line.api_error(lost, &format!("invalid response: {why}"));
        let read = Message::from_vec(&answer);
        let read = read.map_err(|error| broken(self, &error.to_string()))?;
        if read.metadata.id != message.metadata.id
            || read.metadata.message_type != MessageType::Response
        {
            return Err(broken(self, "it belongs to another request"));
        }
        if let Some(error) = read
            .signature
            .as_ref()
            .and_then(|signature| signature.data.error)
        {
            return Err(self.api_error(ErrorClass::Auth, tsig_error_text(error)));
        }
        match verifier {
            None => {}
            // A server cannot sign its answer with a key that it does not know.
            Some(_)
                if read.signature.is_none()
                    && read.metadata.response_code != ResponseCode::NoError => {}
            Some(mut verifier) => {
                let verified = verifier.verify(&answer);
                verified.map_err(|_| {
                    self.api_error(lost, "the response is not signed with the TSIG key")
                })?;
            }
        }
        Ok(read)
    }

    async fn exchange_bytes(&mut self, bytes: &[u8]) -> io::Result<Vec<u8>> {
        let length = u16::try_from(bytes.len());
        let length =
            length.map_err(|_| io::Error::other("the update is too large for one message"))?;
        let mut whole = Vec::with_capacity(bytes.len() + 2);
        whole.extend(length.to_be_bytes());
        whole.extend(bytes);
        self.stream.write_all(&whole).await?;
        let mut length = [0; 2];
        self.stream.read_exact(&mut length).await?;
        let mut answer = vec![0; usize::from(u16::from_be_bytes(length))];
        self.stream.read_exact(&mut answer).await?;
        Ok(answer)
    }

    fn api_error(&self, class: ErrorClass, why: &str) -> ApiError {
        ApiError::new(class, format!("{}: {why}", self.server))
    }

    fn response_error(&self, code: ResponseCode) -> ApiError {
        let (class, why) = match code {
            ResponseCode::Refused => (ErrorClass::Auth, "the TSIG key is not allowed to do this"),
            // RFC 2136 uses one code for both.
            ResponseCode::NotAuth => (
                ErrorClass::Auth,
                "the TSIG key is not allowed to do this, or the server does not have the zone",
            ),
            ResponseCode::NotZone => (ErrorClass::Invalid, "the name is not in the zone"),
            ResponseCode::NotImp => (ErrorClass::Invalid, "the server does not accept updates"),
            ResponseCode::FormErr => (ErrorClass::Invalid, "the server cannot parse the message"),
            ResponseCode::ServFail => (ErrorClass::Retryable, "the server has an internal error"),
            _ => (ErrorClass::Retryable, "the server refuses the request"),
        };
        self.api_error(class, &format!("{why} ({code})"))
    }
}

/// The server's error for a signature (RFC 8945, section 5.2).
fn tsig_error_text(error: TsigError) -> &'static str {
    match error {
        TsigError::BadSig => "the server has a different secret for the TSIG key (BADSIG)",
        TsigError::BadKey => "the server does not know the TSIG key (BADKEY)",
        TsigError::BadTime => {
            "the server's clock and the local clock differ by more than five minutes (BADTIME)"
        }
        TsigError::BadTrunc => "the server requires longer signatures (BADTRUNC)",
        TsigError::Unknown(_) => "the server does not accept the request's signature",
    }
}

/// A random id, so that others cannot guess it.
fn random_id() -> Result<u16, ApiError> {
    let mut bytes = [0; 2];
    getrandom::fill(&mut bytes).map_err(|error| {
        ApiError::new(
            ErrorClass::Retryable,
            format!("the operating system provides no random numbers: {error}"),
        )
    })?;
    Ok(u16::from_le_bytes(bytes))
}
