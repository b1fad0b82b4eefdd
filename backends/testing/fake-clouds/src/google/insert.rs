//! Creations of all kinds: a request id, a free name, and the operation that follows.

use super::FakeGoogle;
use super::catalog::link;
use super::operations::NewOperation;
use super::refusal::{self, GoogleFields};
use super::store::{GoogleKind, GoogleObject, GoogleOperationError, OperationEnd, path_in};
use crate::account::VendorContext;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use quorate_manifest::time::{Span, Time};
use serde_json::{Value, json};

/// How long the creation of a network, a subnet or a firewall rule takes, and its deletion.
pub(super) const NETWORK_WORK: Span = Span::from_secs(3);

/// What an insertion makes.
pub(super) struct Insertion {
    pub(super) body: Value,
    pub(super) lasts: Span,
    pub(super) end: OperationEnd,
    /// Nothing is made.
    pub(super) error: Option<GoogleOperationError>,
}

/// Lower-case letters, digits and hyphens, with a letter first (RFC 1035).
fn is_name(name: &str) -> bool {
    let inner = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    name.len() <= 63
        && name.bytes().all(inner)
        && name.starts_with(|first: char| first.is_ascii_lowercase())
        && !name.ends_with('-')
}

impl FakeGoogle {
    /// `place` is `/global`, or as `/zones/europe-west3-a`.
    pub(super) fn insert(
        &mut self,
        context: &mut VendorContext<'_>,
        project: &str,
        place: &str,
        kind: GoogleKind,
    ) -> VendorResult<VendorResponse> {
        if let Some(response) = self.repeated(context.request) {
            return Ok(response);
        }
        let fields = GoogleFields::read(&context.request.body)?;
        let name = fields.text("name")?;
        if !is_name(name) {
            return fields.wrong("name", &format!("'{name}'. Must be a match of regex"));
        }
        let path = format!("{place}/{}/{name}", kind.many);
        if self.store.objects.contains_key(&path) {
            let message = format!("The resource '{path}' already exists");
            return Err(VendorRefusal::coded(409, "alreadyExists", message));
        }
        let new = match kind.one {
            "network" => self.network(context),
            "firewall" => self.firewall(context, &fields, project),
            "subnetwork" => self.subnet(context, &fields, project, place),
            "instance" => self.instance(context, &fields, project, place),
            _ => Err(refusal::not_found(&context.request.path)),
        }?;
        let id = self.store.next_id();
        let operation = NewOperation {
            work: "insert",
            target: &path,
            target_id: id,
            lasts: new.lasts,
            end: new.end,
            error: new.error,
        };
        if operation.error.is_none() {
            self.account.count(kind.one, name);
            let mut body = new.body;
            body["kind"] = json!(format!("compute#{}", kind.one));
            body["id"] = json!(id.to_string());
            body["selfLink"] = json!(link(project, &path));
            body["creationTimestamp"] = json!(self.account.calendar.timestamp(context.now));
            let lag = self.account.lag(context, kind.one, name, "listed");
            let object = GoogleObject {
                id,
                kind,
                body,
                listed: context.now + lag,
                busy: context.now,
            };
            self.store.objects.insert(path.clone(), object);
        }
        Ok(self.begin(context, operation))
    }

    /// The link to an object that a request names. It must be complete.
    pub(super) fn referred(&self, now: Time, project: &str, given: &str) -> VendorResult<Value> {
        let path = path_in(given);
        let object = self.store.objects.get(&path);
        let object = object.ok_or_else(|| refusal::not_found(&path))?;
        if object.busy > now {
            Err(refusal::not_ready(&path))
        } else {
            Ok(json!(link(project, &path)))
        }
    }

    /// How long the work on a network takes now.
    pub(super) fn network_work(&self, context: &mut VendorContext<'_>) -> Span {
        context.slowed(NETWORK_WORK)
    }
}

/// The body of a request, which the object keeps.
pub(super) fn body_of(context: &VendorContext<'_>) -> Value {
    serde_json::from_slice(&context.request.body).unwrap_or_default()
}
