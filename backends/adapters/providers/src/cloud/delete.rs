//! Deletes resources. A resource in use is kept, and a missing one counts as deleted. A network's extras (auxiliary
//! objects such as SSH keys) are deleted before the network, so that no unlisted object remains.

use super::{ApiCollection, CloudAdapter, CloudObject, ObjectFilter, VendorApi, collection_of};
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply};
use quorate_model::resource::Kind;
use quorate_vendor_http::http::unless_missing;

impl<V: VendorApi> CloudAdapter<V> {
    pub(super) async fn delete(&self, call: &Call) -> CallResult {
        let (id, kind) = (&call.target, call.kind);
        if kind == Kind::Machine {
            return self.delete_machine(call).await;
        }
        let collection = collection_of::<V>(kind);
        let found = self.find(kind, id).await?;
        // A firewall has extras only in a region with existing subnets.
        let extras = self.extras(ObjectFilter::Id(id)).await?;
        // The extras of a deleted network may still be in use.
        let first_extra = extras.first().map(|(_, extra)| extra);
        if let Some(object) = found.as_ref().or(first_extra)
            && V::in_use(self, &collection, object).await?
        {
            let detail = format!("{id} still has {}", V::MACHINES.plural);
            return Err(ApiError::new(ErrorClass::Busy, detail));
        }
        for (collection, extra) in extras {
            self.remove(&collection, &extra).await?;
        }
        if kind == Kind::Firewall {
            self.remove_role_firewalls(id).await?;
        }
        let Some(object) = found else {
            return Ok(Reply::Done);
        };
        match kind {
            Kind::Firewall => self.remove_firewall(&object).await?,
            _ => self.remove(&collection, &object).await?,
        }
        Ok(Reply::Done)
    }

    /// Deletes a machine. Its disks are deleted last, so a machine that the vendor refuses to delete keeps its data.
    async fn delete_machine(&self, call: &Call) -> CallResult {
        if let Some(object) = self.find(Kind::Machine, &call.target).await?
            && !V::machine(&object).is_ok_and(|machine| machine.deleting)
        {
            V::mark_disks(self, &object, call).await?;
            self.remove(&V::MACHINES, &object).await?;
        }
        V::delete_disks(self, call).await?;
        Ok(Reply::Done)
    }

    /// Detaches a firewall from all machines, and deletes it.
    pub(super) async fn remove_firewall(&self, object: &CloudObject) -> Result<(), ApiError> {
        for change in V::detach_firewall(object)? {
            // The missing object may be a machine rather than the firewall, so continue.
            unless_missing(self.send_change(&change).await)?;
        }
        self.remove(&V::FIREWALLS, object).await
    }

    /// Deletes one object by the vendor's id. A missing object counts as deleted.
    async fn remove(
        &self,
        collection: &ApiCollection,
        object: &CloudObject,
    ) -> Result<(), ApiError> {
        match unless_missing(V::delete_object(self, collection, object).await)? {
            Some(response) => self.check_actions(&response),
            None => Ok(()),
        }
    }
}
