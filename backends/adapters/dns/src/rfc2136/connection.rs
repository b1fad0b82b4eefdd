//! A TCP connection to a name server, which sends signed queries and updates one at a time.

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
        time_limit: Duration,
    ) -> Result<Self, ApiError> {
        let retryable =
            |why: String| ApiError::new(ErrorClass::Retryable, format!("{server}: {why}"));
        let stream = timeout(time_limit, TcpStream::connect(server)).await;
        let stream = stream.map_err(|_| retryable("the connection timed out".to_owned()))?;
        let stream = stream.map_err(|error| retryable(error.to_string()))?;
        stream
            .set_nodelay(true)
            .map_err(|error| retryable(error.to_string()))?;
        Ok(Self {
            stream,
            server: server.to_owned(),
            key,
            timeout: time_limit,
        })
    }

    /// Returns the records of one type at a name, which may be none.
    pub(super) async fn read(
        &mut self,
        name: &Name,
        kind: RecordType,
    ) -> Result<Vec<Record>, ApiError> {
        let response = self.query(name, kind).await?;
        match response.metadata.response_code {
            ResponseCode::NoError | ResponseCode::NXDomain => {}
            code => return Err(self.response_error(code)),
        }
        let is_match = |record: &Record| record.record_type() == kind && record.name == *name;
        Ok(response.answers.into_iter().filter(is_match).collect())
    }

    /// Returns whether a name has A, AAAA, CNAME or TXT records.
    pub(super) async fn exists(&mut self, name: &Name) -> Result<bool, ApiError> {
        let mut exists = false;
        for kind in [
            RecordType::A,
            RecordType::AAAA,
            RecordType::CNAME,
            RecordType::TXT,
        ] {
            exists |= !self.query(name, kind).await?.answers.is_empty();
        }
        Ok(exists)
    }

    /// Whether the server is authoritative for the zone.
    pub(super) async fn serves(&mut self, zone: &Name) -> Result<bool, ApiError> {
        let response = self.query(zone, RecordType::SOA).await?;
        let is_soa = |record: &Record| record.record_type() == RecordType::SOA;
        Ok(response.metadata.authoritative && response.answers.iter().any(is_soa))
    }

    async fn query(&mut self, name: &Name, kind: RecordType) -> Result<Message, ApiError> {
        let mut message = Message::new(random_id()?, MessageType::Query, OpCode::Query);
        message.add_query(Query::query(name.clone(), kind));
        // An authoritative server ignores this flag, but a resolver needs it.
        message.metadata.recursion_desired = true;
        self.exchange(message, ErrorClass::Retryable).await
    }

    /// Sends an update. Returns [`ResponseCode::NoError`], or the code of an unmet prerequisite, in which case nothing
    /// was changed.
    pub(super) async fn update(&mut self, update: ZoneUpdate) -> Result<ResponseCode, ApiError> {
        let mut message = Message::new(random_id()?, MessageType::Query, OpCode::Update);
        // In an update, the sections are zone, prerequisite and update (RFC 2136, section 2).
        message.add_query(Query::query(update.zone, RecordType::SOA));
        message.answers = update.prerequisites;
        message.authorities = update.changes;
        let response = self.exchange(message, ErrorClass::Unknown).await?;
        match response.metadata.response_code {
            code @ (ResponseCode::NoError
            | ResponseCode::YXDomain
            | ResponseCode::YXRRSet
            | ResponseCode::NXDomain
            | ResponseCode::NXRRSet) => Ok(code),
            code => Err(self.response_error(code)),
        }
    }

    /// Sends a message and waits for its response. `on_loss` is the error class to use if no valid response arrives.
    async fn exchange(
        &mut self,
        message: Message,
        on_loss: ErrorClass,
    ) -> Result<Message, ApiError> {
        let (started, server) = (Instant::now(), self.server.clone());
        let question = message.queries.first().map(ToString::to_string);
        let request = format!(
            "{:?} {}",
            message.metadata.op_code,
            question.unwrap_or_default()
        );
        let result = self.exchange_signed(message, on_loss).await;
        let ms = started.elapsed().as_millis() as u64;
        match &result {
            Ok(response) => {
                let status = response.metadata.response_code;
                tracing::debug!(server, request, %status, ms, "answered");
            }
            Err(error) => tracing::debug!(server, request, %error, ms, "failed"),
        }
        result
    }

    async fn exchange_signed(
        &mut self,
        mut message: Message,
        on_loss: ErrorClass,
    ) -> Result<Message, ApiError> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let now = now.map_err(|_| {
            self.api_error(ErrorClass::Invalid, "this machine's clock is before 1970")
        })?;
        let mut verifier = None;
        if let Some(key) = &self.key {
            let signed = key.signer.sign_message(&message, now.as_secs());
            let (signature, response_verifier) =
                signed.map_err(|error| self.api_error(ErrorClass::Invalid, &error.to_string()))?;
            message.set_signature(signature);
            verifier = response_verifier;
        }
        let bytes = message.to_vec();
        let bytes =
            bytes.map_err(|error| self.api_error(ErrorClass::Invalid, &error.to_string()))?;
        let response = timeout(self.timeout, self.exchange_bytes(&bytes)).await;
        let response = response.map_err(|_| self.api_error(on_loss, "the request timed out"))?;
        let response = response.map_err(|error| self.api_error(on_loss, &error.to_string()))?;
        let invalid =
            |conn: &Self, why: &str| conn.api_error(on_loss, &format!("invalid response: {why}"));
        let parsed = Message::from_vec(&response);
        let parsed = parsed.map_err(|error| invalid(self, &error.to_string()))?;
        if parsed.metadata.id != message.metadata.id
            || parsed.metadata.message_type != MessageType::Response
        {
            return Err(invalid(self, "it belongs to another request"));
        }
        if let Some(error) = parsed
            .signature
            .as_ref()
            .and_then(|signature| signature.data.error)
        {
            return Err(self.api_error(ErrorClass::Auth, tsig_error_text(error)));
        }
        match verifier {
            None => {}
            // A server cannot sign its response with a key that it does not know.
            Some(_)
                if parsed.signature.is_none()
                    && parsed.metadata.response_code != ResponseCode::NoError => {}
            Some(mut verifier) => {
                let verified = verifier.verify(&response);
                verified.map_err(|_| {
                    self.api_error(on_loss, "the response is not signed with the TSIG key")
                })?;
            }
        }
        Ok(parsed)
    }

    async fn exchange_bytes(&mut self, bytes: &[u8]) -> io::Result<Vec<u8>> {
        let length = u16::try_from(bytes.len());
        let length =
            length.map_err(|_| io::Error::other("the update is too large for one message"))?;
        let mut frame = Vec::with_capacity(bytes.len() + 2);
        frame.extend(length.to_be_bytes());
        frame.extend(bytes);
        self.stream.write_all(&frame).await?;
        let mut length = [0; 2];
        self.stream.read_exact(&mut length).await?;
        let mut response = vec![0; usize::from(u16::from_be_bytes(length))];
        self.stream.read_exact(&mut response).await?;
        Ok(response)
    }

    fn api_error(&self, class: ErrorClass, why: &str) -> ApiError {
        ApiError::new(class, format!("{}: {why}", self.server))
    }

    fn response_error(&self, code: ResponseCode) -> ApiError {
        let (class, why) = match code {
            ResponseCode::Refused => (ErrorClass::Auth, "the TSIG key is not allowed to do this"),
            // RFC 2136 uses this code for both causes.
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

/// Describes the TSIG error that the server reported (RFC 8945, section 5.2).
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

/// Returns a random message ID, so that others cannot guess it.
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
