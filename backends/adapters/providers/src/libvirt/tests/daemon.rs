//! An in-memory fake libvirt daemon on a real socket, which supports what the mock driver supports. It closes the
//! connection at a point that the test chooses.

use super::{LibvirtAdapter, instance};
use crate::libvirt::message::{HEADER_BYTES, LibvirtError, MessageStatus, MessageType, RpcMessage};
use crate::libvirt::xdr::{XdrDecoder, XdrEncoder};
use crate::libvirt::xml::XmlElement;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{UnixListener, UnixStream};

/// When the connection closes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ConnectionCut {
    /// Before the request is executed.
    Before,
    /// After the request is executed, but before its reply.
    After,
}

#[derive(Debug, Clone, Default)]
pub(super) struct DaemonObject {
    xml: String,
    uuid: [u8; 16],
    pub(super) active: bool,
    pub(super) autostart: bool,
    /// The state and the reason, for a domain that is active but not running.
    pub(super) halted: Option<(i32, i32)>,
}

/// All objects by name, and counters of the requests.
#[derive(Debug, Default)]
pub(super) struct DaemonState {
    pub(super) domains: BTreeMap<String, DaemonObject>,
    pub(super) networks: BTreeMap<String, DaemonObject>,
    /// The number of changes that were requested.
    pub(super) changes: usize,
    /// Close the connection at this change.
    pub(super) cut: Option<(usize, ConnectionCut)>,
    /// How often the start of a domain was requested.
    pub(super) starts: usize,
    /// Accept requests and never reply.
    pub(super) mute: bool,
    /// The number of requests without a reply.
    pub(super) ignored: usize,
    pub(super) connections: usize,
}

pub(super) struct FakeLibvirtDaemon {
    state: Arc<Mutex<DaemonState>>,
    pub(super) socket: PathBuf,
    _dir: tempfile::TempDir,
}

impl FakeLibvirtDaemon {
    pub(super) fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let socket = dir.path().join("sock");
        let state = Arc::new(Mutex::new(DaemonState::default()));
        let listener = UnixListener::bind(&socket).unwrap();
        let shared = Arc::clone(&state);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(stream, Arc::clone(&shared)));
            }
        });
        Self {
            state,
            socket,
            _dir: dir,
        }
    }

    /// Returns an adapter for the cluster `shop`.
    pub(super) fn adapter(&self, uid: u64) -> LibvirtAdapter {
        LibvirtAdapter::new(instance("shop", uid, &self.uri()))
    }

    pub(super) fn state(&self) -> MutexGuard<'_, DaemonState> {
        self.state.lock().unwrap()
    }

    pub(super) fn uri(&self) -> String {
        format!("test:///default?socket={}", Path::display(&self.socket))
    }
}

async fn serve(mut stream: UnixStream, state: Arc<Mutex<DaemonState>>) {
    state.lock().unwrap().connections += 1;
    loop {
        let mut first = [0; 4];
        if stream.read_exact(&mut first).await.is_err() {
            return;
        }
        let length = RpcMessage::length(first).expect("the adapter sends whole messages");
        let mut rest = vec![0; length - 4];
        stream.read_exact(&mut rest).await.unwrap();
        assert!(rest.len() >= HEADER_BYTES - 4);
        let call = RpcMessage::decode(&rest).unwrap().expect("a call");
        assert_eq!(call.kind, MessageType::Call);
        let response = {
            let mut state = state.lock().unwrap();
            if state.mute {
                state.ignored += 1;
                continue;
            }
            let changes = MUTATING_PROCEDURES.contains(&call.procedure);
            let now = state.changes;
            state.changes += usize::from(changes);
            let cut = state.cut.filter(|(at, _)| changes && *at == now);
            match cut.map(|(_, cut)| cut) {
                Some(ConnectionCut::Before) => return,
                Some(ConnectionCut::After) => {
                    let _lost = state.execute(&call);
                    return;
                }
                None => state.execute(&call),
            }
        };
        let (status, payload) = match response {
            Ok(payload) => (MessageStatus::Ok, payload.into_bytes()),
            Err(error) => (MessageStatus::Error, error.encode()),
        };
        let reply = RpcMessage {
            kind: MessageType::Reply,
            status,
            payload,
            ..call
        };
        if stream.write_all(&reply.encode()).await.is_err() {
            return;
        }
    }
}

const MUTATING_PROCEDURES: [i32; 12] = [9, 11, 12, 28, 29, 39, 41, 42, 48, 49, 231, 267];

fn error(code: i32, message: &str) -> LibvirtError {
    LibvirtError {
        code,
        domain: 12,
        message: message.to_owned(),
    }
}

fn encode_object(name: &str, object: &DaemonObject, domain: bool) -> XdrEncoder {
    let encoded = XdrEncoder::new().text(name).fixed(&object.uuid);
    if domain {
        encoded.i32(if object.active { 1 } else { -1 })
    } else {
        encoded
    }
}

impl DaemonState {
    fn execute(&mut self, call: &RpcMessage) -> Result<XdrEncoder, LibvirtError> {
        let mut from = XdrDecoder::new(&call.payload);
        let empty = XdrEncoder::new;
        let domain = matches!(call.procedure, 9..=29 | 212 | 231 | 267 | 273);
        match call.procedure {
            66 => return Ok(empty().u32(1).i32(0)),
            1 => return Ok(empty()),
            // The only storage pool is `images`, and it has no volumes.
            84 if from.text().unwrap() == "images" => {
                return Ok(empty().text("images").fixed(&[0; 16]));
            }
            84 => return Err(error(49, "no such pool")),
            95 | 97 => return Err(error(50, "no such volume")),
            286 => return Err(error(3, "this function is not supported")),
            11 | 41 => return self.define(&from.text().unwrap(), domain),
            273 | 283 => {
                let all = self.objects(domain);
                let listed = empty().u32(all.len() as u32);
                let shown = all
                    .iter()
                    .map(|(name, object)| encode_object(name, object, domain).into_bytes());
                return Ok(shown.fold(listed, |list, one| list.fixed(&one)));
            }
            _ => {}
        }
        let name = from.text().unwrap();
        let missing_code = if domain { 42 } else { 43 };
        self.starts += usize::from(call.procedure == 9);
        let all = self.objects(domain);
        let object = all
            .get_mut(&name)
            .ok_or_else(|| error(missing_code, "not found"))?;
        match call.procedure {
            23 | 46 => return Ok(encode_object(&name, object, domain)),
            14 | 43 => return Ok(empty().text(&object.xml)),
            15 => return Ok(empty().i32(i32::from(object.autostart))),
            152 => return Ok(empty().i32(i32::from(object.active))),
            212 => {
                // Booted, or destroyed.
                let plain = if object.active { (1, 1) } else { (5, 2) };
                let (state, reason) = object.halted.unwrap_or(plain);
                return Ok(empty().i32(state).i32(reason));
            }
            28 if matches!(object.halted, Some((3, _))) => object.halted = None,
            267 if matches!(object.halted, Some((7, _))) => object.halted = None,
            28 | 267 => return Err(error(55, "it is in another state")),
            9 | 39 if object.active => return Err(error(55, "it is running already")),
            9 | 39 => object.active = true,
            12 | 42 if !object.active => return Err(error(55, "it is not running")),
            12 | 42 => (object.active, object.halted) = (false, None),
            29 | 48 => {
                let _uuid: [u8; 16] = from.fixed().unwrap();
                if domain {
                    from.i32().unwrap();
                }
                object.autostart = from.i32().unwrap() != 0;
            }
            49 | 231 => drop(all.remove(&name)),
            other => panic!("procedure {other} is not expected"),
        }
        Ok(empty())
    }

    fn objects(&mut self, domain: bool) -> &mut BTreeMap<String, DaemonObject> {
        if domain {
            &mut self.domains
        } else {
            &mut self.networks
        }
    }

    fn define(&mut self, xml: &str, domain: bool) -> Result<XdrEncoder, LibvirtError> {
        let read = XmlElement::parse(xml).expect("the adapter writes XML");
        let name = read.at("name").unwrap().text.clone();
        let digits: String = read.at("uuid").unwrap().text.replace('-', "");
        let uuid = u128::from_str_radix(&digits, 16).unwrap().to_be_bytes();
        let all = self.objects(domain);
        let object = all.entry(name.clone()).or_insert_with(|| DaemonObject {
            uuid,
            ..DaemonObject::default()
        });
        if object.uuid != uuid {
            return Err(error(9, "it already exists with another uuid"));
        }
        xml.clone_into(&mut object.xml);
        Ok(encode_object(&name, object, domain))
    }
}
