//! Reads existing resources: finds one by its labels, lists all, and lists their owners.

use super::api_object::CloudObject;
use super::{ApiCollection, CloudAdapter, ObjectFilter, VendorApi, collection_of};
use quorate_adapter_contract::Owner;
use quorate_model::call::{ApiError, CallResult, MachineState, ProviderResource, Reply};
use quorate_model::resource::{Kind, ResourceId};
use std::collections::BTreeSet;

impl<V: VendorApi> CloudAdapter<V> {
    /// All objects of a collection that match a query.
    async fn list_collection(
        &self,
        collection: &ApiCollection,
        query: &[(String, String)],
    ) -> Result<Vec<CloudObject>, ApiError> {
        if *collection == ApiCollection::NONE {
            return Ok(Vec::new());
        }
        let found = V::list_objects(self, collection, query).await?;
        let objects = found.into_iter().map(|body| {
            let object = CloudObject::parse::<V>(body)?;
            V::check_listed(collection, &object).map(|()| object)
        });
        let objects = objects.collect::<Result<_, _>>();
        objects.map_err(|error| {
            self.api()
                .unreadable(collection.path, error.within(collection.singular))
        })
    }

    /// Returns the objects of a collection that match a filter.
    ///
    /// # Errors
    /// The list cannot be read.
    pub async fn search(
        &self,
        collection: &ApiCollection,
        filter: ObjectFilter<'_>,
    ) -> Result<Vec<CloudObject>, ApiError> {
        let is_match = |object: &CloudObject| match filter {
            ObjectFilter::Id(id) => self
                .our_labels(object)
                .is_some_and(|labels| labels.id == *id),
            ObjectFilter::Name(name) => object.name == name,
            ObjectFilter::Ours => self.our_labels(object).is_some(),
            ObjectFilter::Owned => object.ownership.is_some(),
            ObjectFilter::All => true,
        };
        let mut found = Vec::new();
        for query in V::queries(collection, &self.instance.owner, filter) {
            found = self.list_collection(collection, &query).await?;
            found.retain(is_match);
            if !found.is_empty() {
                break;
            }
        }
        Ok(found)
    }

    /// Finds our resource by its labels rather than its name, because a renamed resource must still be deleted.
    pub(super) async fn find(
        &self,
        kind: Kind,
        id: &ResourceId,
    ) -> Result<Option<CloudObject>, ApiError> {
        let found = self
            .search(&collection_of::<V>(kind), ObjectFilter::Id(id))
            .await?;
        Ok(found.into_iter().next())
    }

    /// Reads one resource. A network or firewall with fingerprint 0 is incomplete and counts as absent, because the
    /// engine uses this read to decide whether to retry a creation with an unknown outcome. Lists do show an incomplete
    /// resource, so that an update completes it or a deletion removes it.
    pub(super) async fn read(&self, kind: Kind, id: &ResourceId) -> CallResult {
        let found = match kind {
            Kind::Firewall => {
                let mut firewalls = self.list_of(kind).await?.into_iter();
                firewalls.find(|firewall| firewall.id == *id)
            }
            _ => {
                let object = match kind {
                    Kind::Machine => self
                        .read_machine(id)
                        .await?
                        .filter(|it| !V::is_unfinished(it)),
                    _ => self.find(kind, id).await?,
                };
                if let (Kind::Machine, Some(machine)) = (kind, &object)
                    && V::machine(machine).is_ok_and(|it| it.state == MachineState::Running)
                {
                    V::after_start(self, machine).await?;
                }
                object
                    .map(|object| self.to_resource(kind, &object))
                    .transpose()?
            }
        };
        let has_failed = |it: &ProviderResource| it.state == MachineState::Error;
        if kind == Kind::Machine && found.as_ref().is_none_or(has_failed) {
            V::check_launch(self, id).await?;
        }
        let complete = found.filter(|it| kind == Kind::Machine || it.fingerprint != 0);
        Ok(complete.map_or(Reply::Absent, Reply::Exists))
    }

    /// All resources of one kind that belong to this provider instance.
    async fn list_of(&self, kind: Kind) -> Result<Vec<ProviderResource>, ApiError> {
        let objects = self
            .search(&collection_of::<V>(kind), ObjectFilter::Ours)
            .await?;
        if kind == Kind::Firewall {
            return self.merge_by_region(objects);
        }
        let resources = objects.iter().map(|object| self.to_resource(kind, object));
        Ok(resources.collect::<Result<_, _>>()?)
    }

    pub(super) async fn list(&self) -> CallResult {
        let (machines, networks, firewalls, extras) = tokio::try_join!(
            self.list_of(Kind::Machine),
            self.list_of(Kind::Network),
            self.list_of(Kind::Firewall),
            self.extras(ObjectFilter::Ours),
        )?;
        self.reads.set_machine_count(machines.len());
        let existing_ids: BTreeSet<_> = networks
            .iter()
            .chain(&firewalls)
            .map(|observed| observed.id.clone())
            .collect();
        let mut resources = networks;
        resources.extend(self.leftover_placeholders(&extras, existing_ids));
        resources.extend(firewalls);
        resources.extend(machines);
        V::add_disk_fields(&extras, &mut resources)?;
        Ok(Reply::List(resources))
    }

    pub(super) async fn all_owners(&self) -> Result<Vec<Owner>, ApiError> {
        let mut owners = BTreeSet::new();
        let collections = [V::MACHINES, V::NETWORKS, V::FIREWALLS];
        for collection in collections.iter().chain(V::REGION_EXTRAS) {
            let objects = self.search(collection, ObjectFilter::Owned).await?;
            let labels = objects.into_iter().filter_map(|object| object.ownership);
            owners.extend(labels.map(|labels| labels.owner));
        }
        Ok(owners.into_iter().collect())
    }
}
