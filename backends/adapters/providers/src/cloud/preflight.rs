//! Reads the account's inventory and the vendor's offers, so that `account_check.rs` can find problems before anything
//! is created.
//!
//! This module changes nothing. Some vendors report quotas only when a request exceeds them.

use super::account_check::{AccountInventory, problem};
use super::choices::with_fallback_types;
use super::{CloudAdapter, CloudObject, ImageOffer, MachineTypeOffer, ObjectFilter, VendorApi};
use quorate_adapter_contract::{PreflightProblem, PreflightReport, labels};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::{Kind, Resource, ResourceSpec};
use std::collections::{BTreeMap, BTreeSet};
use std::marker::PhantomData;
use std::sync::Arc;

impl<V: VendorApi> CloudAdapter<V> {
    pub(super) async fn preflight_report(&self, desired: &[Arc<Resource>]) -> PreflightReport {
        match self.find_problems(desired).await {
            Ok(found) => found,
            Err(error) => self.unreadable_account_report(&error),
        }
    }

    fn unreadable_account_report(&self, error: &ApiError) -> PreflightReport {
        let mut report = PreflightReport::default();
        let fix = match error.class {
            ErrorClass::Auth => V::DIALECT.token_fix,
            ErrorClass::Policy => PreflightProblem::POLICY_FIX,
            ErrorClass::Retryable | ErrorClass::Unknown | ErrorClass::Busy => {
                report.is_retryable = true;
                PreflightProblem::NO_RESPONSE_FIX
            }
            ErrorClass::Exists
            | ErrorClass::Capacity
            | ErrorClass::Quota
            | ErrorClass::Invalid
            | ErrorClass::NotFound
            | ErrorClass::Refused => V::ENDPOINT_FIX,
        };
        let name = &self.instance.provider.name;
        let what = format!("provider {name}: {}", error.detail);
        report.problems.push(problem(what, fix));
        report
    }

    async fn find_problems(&self, desired: &[Arc<Resource>]) -> Result<PreflightReport, ApiError> {
        let mut report = PreflightReport::default();
        // Send this request first and alone, so that a wrong token is reported only once.
        let regions = V::list_objects(self, &V::REGIONS, &[]).await?;
        let regions = regions.iter().map(V::region).collect::<Result<Vec<_>, _>>();
        let regions = regions.map_err(|error| self.api().unreadable(V::REGIONS.path, error))?;
        // An unknown region offers nothing, and is reported separately.
        let mut machines = desired.to_vec();
        machines.retain(|resource| match &resource.spec {
            ResourceSpec::Machine { region, .. } => regions.contains(region),
            _ => false,
        });
        let all_types = with_fallback_types(&machines);
        let account = self.read_account(regions, &all_types, &mut report).await?;
        machines.retain(|machine| !account.owns(machine));
        let mut found = account.network_size_problems(desired);
        found.extend(desired.iter().flat_map(|it| account.problems_of(it)));
        let unusable = machines.iter().flat_map(|it| self.unusable_zones(it));
        found.extend(unusable.map(|zone| {
            let what = format!("zone {zone}: it offers none of the machine types of its pool");
            problem(
                what,
                "remove it from `zones`, or add a type to `machineTypes`",
            )
        }));
        let kind = self.instance.provider.kind;
        found.extend(self.offered_zones().problems(kind, &machines));
        if !machines.is_empty()
            && let Err(error) = V::check_quotas(self, &machines, &mut report).await
        {
            report.note_unchecked("the quotas", &error.detail);
        }
        let subnet_problems = self.subnet_problems(&account, desired).await?;
        let mut to_create = desired.to_vec();
        to_create.retain(|it| it.spec.kind().at_provider() && !account.owns(it));
        // A dry run of an invalid request would only repeat these problems.
        if found.is_empty()
            && subnet_problems.is_empty()
            && !to_create.is_empty()
            && let Err(error) = V::check_policies(self, &to_create, &mut report).await
        {
            report.note_unchecked("the account's policies", &error.detail);
        }
        found.extend(subnet_problems);
        found.append(&mut report.problems);
        let all_types = with_fallback_types(&machines);
        found.extend(self.image_problems(&account, &all_types).await?);
        // Remove duplicates, because the machines of a pool have the same problems.
        let found = found.into_iter().map(|it| (it.what, it.fix));
        let found: BTreeMap<_, _> = found.collect();
        let found = found.into_iter().map(|(what, fix)| problem(what, fix));
        report.problems.extend(found);
        Ok(report)
    }

    /// Returns the problems with existing subnets in the regions of these resources.
    async fn subnet_problems(
        &self,
        account: &AccountInventory<V>,
        desired: &[Arc<Resource>],
    ) -> Result<Vec<PreflightProblem>, ApiError> {
        let regions = desired.iter().filter_map(|it| match &it.spec {
            ResourceSpec::Machine { region, .. } | ResourceSpec::Firewall { region, .. } => {
                Some(region.clone())
            }
            _ => None,
        });
        let regions: BTreeSet<_> = regions.filter(|it| account.regions.contains(it)).collect();
        let mut problems = Vec::new();
        for region in regions {
            match self.existing_subnets(&region).await {
                Err(error) if error.class == ErrorClass::Invalid => {
                    let fix = "ask the network's administrators for the IDs of the subnets";
                    problems.push(problem(error.detail, fix));
                }
                subnets => {
                    let ranges = &self.instance.cluster_ranges;
                    problems.extend(subnets?.iter().flat_map(|it| it.overlaps(ranges)));
                }
            }
        }
        Ok(problems)
    }

    /// Reads the offered machine types. Returns `None` if the account lacks the permission to list them, and creating a
    /// machine does not require that permission.
    async fn read_types(
        &self,
        desired: &[Arc<Resource>],
        report: &mut PreflightReport,
    ) -> Result<Option<Vec<MachineTypeOffer>>, ApiError> {
        match V::machine_types(self, desired).await {
            Err(error)
                if matches!(error.class, ErrorClass::Auth | ErrorClass::Policy)
                    && !V::CREATION_READS_TYPES =>
            {
                report.note_unchecked("the machine types", &error.detail);
                Ok(None)
            }
            types => types.map(Some),
        }
    }

    async fn read_account(
        &self,
        regions: Vec<String>,
        desired: &[Arc<Resource>],
        report: &mut PreflightReport,
    ) -> Result<AccountInventory<V>, ApiError> {
        let (types, machines, networks, firewalls) = tokio::try_join!(
            self.read_types(desired, report),
            self.search(&V::MACHINES, ObjectFilter::All),
            self.search(&V::NETWORKS, ObjectFilter::All),
            self.search(&V::FIREWALLS, ObjectFilter::All),
        )?;
        let mut names = BTreeMap::new();
        self.record_names(&mut names, Kind::Machine, &machines);
        self.record_names(&mut names, Kind::Network, &networks);
        self.record_names(&mut names, Kind::Firewall, &firewalls);
        let networks = networks.into_iter();
        let ours = machines.iter().filter_map(|machine| {
            let region = V::machine(machine).ok()?.region?;
            Some((self.our_labels(machine)?.id.clone(), region))
        });
        Ok(AccountInventory {
            regions,
            types,
            names,
            machine_regions: ours.collect(),
            networks: networks
                .filter_map(|network| Some((network.name.clone(), V::network_cidr(&network).ok()?)))
                .collect(),
            vendor: PhantomData,
        })
    }

    fn record_names(
        &self,
        names: &mut BTreeMap<(Kind, String), bool>,
        kind: Kind,
        objects: &[CloudObject],
    ) {
        for object in objects {
            let ours = self.our_labels(object);
            let ours = ours.is_some_and(|labels| labels::object_name(&labels.id) == object.name);
            // If two objects have the same name, it counts as ours only if both are ours.
            let is_ours = names.entry((kind, object.name.clone())).or_insert(true);
            *is_ours &= ours;
        }
    }

    async fn image_problems(
        &self,
        account: &AccountInventory<V>,
        machines: &[Arc<Resource>],
    ) -> Result<Vec<PreflightProblem>, ApiError> {
        let mut images = BTreeMap::<_, BTreeSet<String>>::new();
        for resource in machines {
            if let ResourceSpec::Machine { image, region, .. } = &resource.spec {
                let image = (image.as_str(), account.architecture(resource));
                images.entry(image).or_default().insert(region.clone());
            }
        }
        let mut problems = Vec::new();
        for ((image, architecture), regions) in images {
            let architecture = architecture.as_deref();
            problems.extend(self.image_problem(image, &regions, architecture).await?);
        }
        Ok(problems)
    }

    /// Checks that an image exists and is available for the architecture. `image` is a name or an ID.
    async fn image_problem(
        &self,
        image: &str,
        regions: &BTreeSet<String>,
        architecture: Option<&str>,
    ) -> Result<Option<PreflightProblem>, ApiError> {
        let offers = V::images(self, image, regions).await?;
        let prefix = format!("image {image}");
        if offers.is_empty() {
            let what = format!("{prefix}: {} has no such image", V::DIALECT.vendor);
            return Ok(Some(problem(what, V::IMAGE_FIX)));
        }
        let fits = |image: &ImageOffer| match (image.architecture.as_deref(), architecture) {
            (Some(actual), Some(required)) => actual == required,
            _ => true,
        };
        let missing = if offers.iter().filter(|image| image.ready).any(fits) {
            return Ok(None);
        } else {
            architecture.unwrap_or("any")
        };
        let what =
            format!("{prefix}: not available for the architecture of the machine type, {missing}");
        Ok(Some(problem(what, V::IMAGE_FIX)))
    }
}
