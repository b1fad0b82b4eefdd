//! The steps that all creations share: check the request ID and the name, and start the operation.

use super::FakeGoogle;
use super::catalog::link;
use super::operations::NewOperation;
use super::refusal::{self, GoogleFields};
use super::store::{GoogleKind, GoogleObject, GoogleOperationError, OperationEnd, store_path};
use crate::account::VendorContext;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use quorate_manifest::time::{Span, Time};
use serde_json::{Value, json};

/// How long it takes to create or delete a network, a subnet or a firewall rule.
pub(super) const NETWORK_CHANGE_TIME: Span = Span::from_secs(3);

/// The object that an `insert` request creates, and the details of its operation.
pub(super) struct Insertion {
    pub(super) body: Value,
    pub(super) duration: Span,
    pub(super) outcome: OperationEnd,
    /// If set, the operation fails and no object is created.
    pub(super) error: Option<GoogleOperationError>,
}

/// Returns whether a name is an RFC 1035 label: lower-case letters, digits and hyphens, with a letter first.
fn is_valid_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    name.len() <= 63
        && name.bytes().all(is_allowed)
        && name.starts_with(|first: char| first.is_ascii_lowercase())
        && !name.ends_with('-')
}

impl FakeGoogle {
    /// Creates an object. `scope` is `/global`, or a path such as `/zones/europe-west3-a`.
    pub(super) fn insert(
        &mut self,
        context: &mut VendorContext<'_>,
        project: &str,
        scope: &str,
        kind: GoogleKind,
    ) -> VendorResult<VendorResponse> {
        if let Some(response) = self.replay_response(context.request) {
            return Ok(response);
        }
        let fields = GoogleFields::read(&context.request.body)?;
        let name = fields.text("name")?;
        if !is_valid_name(name) {
            return fields.reject("name", &format!("'{name}'. Must be a match of regex"));
        }
        let path = format!("{scope}/{}/{name}", kind.plural);
        if self.store.objects.contains_key(&path) {
            let message = format!("The resource '{path}' already exists");
            return Err(VendorRefusal::coded(409, "alreadyExists", message));
        }
        let insertion = match kind.singular {
            "network" => self.prepare_network(context),
            "firewall" => self.prepare_firewall(context, &fields, project),
            "subnetwork" => self.prepare_subnet(context, &fields, project, scope),
            "instance" => self.prepare_instance(context, &fields, project, scope),
            _ => Err(refusal::not_found(&context.request.path)),
        }?;
        let id = self.store.next_id();
        let operation = NewOperation {
            operation_type: "insert",
            target: &path,
            target_id: id,
            duration: insertion.duration,
            outcome: insertion.outcome,
            error: insertion.error,
        };
        if operation.error.is_none() {
            self.account.count_creation(kind.singular, name);
            let mut body = insertion.body;
            body["kind"] = json!(format!("compute#{}", kind.singular));
            body["id"] = json!(id.to_string());
            body["selfLink"] = json!(link(project, &path));
            body["creationTimestamp"] = json!(self.account.calendar.timestamp(context.now));
            let lag = self.account.lag(context, kind.singular, name, "listed");
            let object = GoogleObject {
                id,
                kind,
                body,
                listed_from: context.now + lag,
                busy_until: context.now,
            };
            self.store.objects.insert(path.clone(), object);
        }
        Ok(self.start_operation(context, operation))
    }

    /// Returns the full link to an object that a request refers to. The object must be ready.
    pub(super) fn resolve_link(
        &self,
        now: Time,
        project: &str,
        reference: &str,
    ) -> VendorResult<Value> {
        let path = store_path(reference);
        let object = self.store.objects.get(&path);
        let object = object.ok_or_else(|| refusal::not_found(&path))?;
        if object.busy_until > now {
            Err(refusal::not_ready(&path))
        } else {
            Ok(json!(link(project, &path)))
        }
    }

    /// Returns how long a network change takes with the active faults.
    pub(super) fn network_change_time(&self, context: &mut VendorContext<'_>) -> Span {
        context.slowed(NETWORK_CHANGE_TIME)
    }
}

/// Returns the request's body, which becomes the body of the object.
pub(super) fn body_of(context: &VendorContext<'_>) -> Value {
    serde_json::from_slice(&context.request.body).unwrap_or_default()
}
