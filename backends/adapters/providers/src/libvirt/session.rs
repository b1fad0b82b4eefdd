//! The libvirt procedures that Quorate uses, with their arguments and results.
//!
//! The types are from `remote_protocol.x` of libvirt and never change. Does not know the content of
//! the XML documents.

mod domains;
mod networks;
mod procedure;
mod volumes;

pub(super) use domains::DomainPower;

use super::error_class::code;
use super::rpc::{RpcConnection, RpcError};
use super::transport;
use super::uri::{HypervisorDriver, LibvirtUri};
use super::xdr::{XdrDecoder, XdrEncoder, XdrError};
use super::xml::XmlElement;
use procedure::Procedure;
use std::time::Instant;
use tracing::debug;

/// `VIR_NETWORK_XML_INACTIVE`.
const NETWORK_INACTIVE: u32 = 1;

/// A domain, network, filter or pool, as the protocol refers to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LibvirtObject {
    pub(super) name: String,
    pub(super) uuid: [u8; 16],
    /// A domain's runtime ID while it is running. Unused for other objects.
    runtime_id: i32,
}

fn decode_domain(decoder: &mut XdrDecoder<'_>) -> Result<LibvirtObject, XdrError> {
    let mut object = decode_object(decoder)?;
    object.runtime_id = decoder.i32()?;
    Ok(object)
}

fn decode_object(decoder: &mut XdrDecoder<'_>) -> Result<LibvirtObject, XdrError> {
    Ok(LibvirtObject {
        name: decoder.text()?,
        uuid: decoder.fixed()?,
        runtime_id: -1,
    })
}

impl LibvirtObject {
    fn encode_domain(&self) -> XdrEncoder {
        self.encode().i32(self.runtime_id)
    }

    fn encode(&self) -> XdrEncoder {
        XdrEncoder::new().text(&self.name).fixed(&self.uuid)
    }
}

fn decode<'a, T>(
    payload: &'a [u8],
    decode_value: impl FnOnce(&mut XdrDecoder<'a>) -> Result<T, XdrError>,
) -> Result<T, RpcError> {
    Ok(decode_value(&mut XdrDecoder::new(payload))?)
}

/// Returns the name of a call's object, for the log. That name is the first argument of most procedures.
fn object_name_in(arguments: &[u8]) -> Option<String> {
    let name = XdrDecoder::new(arguments).text().ok()?;
    let is_visible = |c: char| !c.is_control() && !c.is_whitespace();
    (!name.is_empty() && name.len() <= 255 && name.chars().all(is_visible)).then_some(name)
}

fn log(procedure: Procedure, object: Option<&str>, started: Instant, error: Option<&RpcError>) {
    let ms = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
    match error {
        None => debug!(?procedure, object, ms, "libvirt responded"),
        Some(error) => debug!(?procedure, object, ms, %error, "libvirt call failed"),
    }
}

/// Returns `None` if libvirt reports `missing_code`, which means that the object does not exist.
fn unless_missing<T>(
    result: Result<T, RpcError>,
    missing_code: i32,
) -> Result<Option<T>, RpcError> {
    match result {
        Ok(found) => Ok(Some(found)),
        Err(RpcError::Remote(error)) if error.code == missing_code => Ok(None),
        Err(error) => Err(error),
    }
}

pub(super) struct HypervisorSession {
    connection: RpcConnection,
    /// The flags for reading a network's XML. The mock driver accepts none.
    network_flags: u32,
}

/// This advice also applies to connections through SSH, which end at the daemon's local socket.
const SASL_FIX: &str =
    "set `auth_unix_rw = \"polkit\"` in the daemon's configuration file, and restart it";

impl HypervisorSession {
    /// Connects and opens the hypervisor.
    pub(super) async fn open(target: &LibvirtUri, ssh: &str) -> Result<Self, RpcError> {
        let connection = transport::connect(target, ssh).await?;
        let session = Self {
            connection: RpcConnection::new(connection),
            network_flags: match target.driver {
                HypervisorDriver::Lxc | HypervisorDriver::Qemu => NETWORK_INACTIVE,
                HypervisorDriver::Test => 0,
            },
        };
        session.authenticate().await?;
        let arguments = XdrEncoder::new().some_text(&target.uri).u32(0);
        session.read(Procedure::Open, arguments).await?;
        Ok(session)
    }

    /// Authenticates if the daemon requires it. In `remote_auth_type`, 0 is none, 1 SASL, 2 polkit. If all users can
    /// open the socket, the daemon asks polkit about this process.
    async fn authenticate(&self) -> Result<(), RpcError> {
        let list = self.read(Procedure::AuthList, XdrEncoder::new()).await?;
        let auth_types = decode(&list, |from| from.list(XdrDecoder::i32))?;
        if auth_types.contains(&0) || auth_types.is_empty() {
            return Ok(());
        }
        if !auth_types.contains(&2) {
            let message =
                "libvirt asks for a user and a password (SASL), which Quorate does not support";
            return Err(RpcError::Connect(transport::LibvirtConnectError {
                message: message.to_owned(),
                fix: SASL_FIX.to_owned(),
                denied: true,
            }));
        }
        self.read(Procedure::AuthPolkit, XdrEncoder::new()).await?;
        Ok(())
    }

    pub(super) fn must_reconnect(&self) -> bool {
        self.connection.must_reconnect()
    }

    /// Makes a call that changes nothing, so it can be repeated if its reply is lost.
    async fn read(&self, procedure: Procedure, arguments: XdrEncoder) -> Result<Vec<u8>, RpcError> {
        match self.call(procedure, arguments).await {
            Err(RpcError::Lost(why)) => Err(RpcError::Unsent(format!(
                "the connection to libvirt ended: {why}"
            ))),
            response => response,
        }
    }

    /// Makes a call that changes something, so its outcome is unknown if its reply is lost.
    async fn change(&self, procedure: Procedure, arguments: XdrEncoder) -> Result<(), RpcError> {
        self.call(procedure, arguments).await.map(drop)
    }

    /// Makes a call, logs it, and returns the payload of its reply.
    async fn call(&self, procedure: Procedure, arguments: XdrEncoder) -> Result<Vec<u8>, RpcError> {
        let (arguments, started) = (arguments.into_bytes(), Instant::now());
        let object = object_name_in(&arguments);
        let result = self.connection.call(procedure as i32, arguments).await;
        log(procedure, object.as_deref(), started, result.as_ref().err());
        result
    }

    async fn read_text(
        &self,
        procedure: Procedure,
        arguments: XdrEncoder,
    ) -> Result<String, RpcError> {
        decode(&self.read(procedure, arguments).await?, XdrDecoder::text)
    }

    /// Reads the XML of an object. Returns `None` if libvirt reports `missing_code`, or if the XML is malformed.
    async fn read_xml(
        &self,
        procedure: Procedure,
        arguments: XdrEncoder,
        missing_code: i32,
    ) -> Result<Option<XmlElement>, RpcError> {
        let text = unless_missing(self.read_text(procedure, arguments).await, missing_code)?;
        Ok(text.as_deref().and_then(XmlElement::parse))
    }

    async fn lookup(
        &self,
        procedure: Procedure,
        name: &str,
        missing_code: i32,
    ) -> Result<Option<LibvirtObject>, RpcError> {
        let result = self.read(procedure, XdrEncoder::new().text(name)).await;
        let Some(payload) = unless_missing(result, missing_code)? else {
            return Ok(None);
        };
        match procedure {
            Procedure::DomainLookupByName => decode(&payload, decode_domain).map(Some),
            _ => decode(&payload, decode_object).map(Some),
        }
    }

    async fn list<T>(
        &self,
        procedure: Procedure,
        arguments: XdrEncoder,
        decode_item: impl FnMut(&mut XdrDecoder<'_>) -> Result<T, XdrError>,
    ) -> Result<Vec<T>, RpcError> {
        let payload = self.read(procedure, arguments.i32(1).u32(0)).await?;
        decode(&payload, |from| from.list(decode_item))
    }

    pub(super) async fn capabilities(&self) -> Result<String, RpcError> {
        self.read_text(Procedure::Capabilities, XdrEncoder::new())
            .await
    }
}
