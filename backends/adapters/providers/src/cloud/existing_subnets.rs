//! Subnets that Quorate uses but did not create.

use super::{CloudAdapter, ExistingSubnet, VendorApi, invalid};
use quorate_adapter_contract::PreflightProblem;
use quorate_manifest::units::Cidr;
use quorate_model::call::ApiError;

impl ExistingSubnet {
    /// Returns a problem for each range of the cluster that the subnet overlaps with.
    pub(super) fn overlaps(&self, ranges: &[(&str, Cidr)]) -> Vec<PreflightProblem> {
        let Self { id, cidr, .. } = self;
        let mut ranges = ranges.to_vec();
        ranges.retain(|(_, Cidr(range))| range.contains(cidr) || cidr.contains(range));
        let problem = |(field, Cidr(range)): (&str, Cidr)| PreflightProblem {
            what: format!("the subnet {id} ({cidr}) overlaps with `{field}` ({range})"),
            fix: format!(
                "use another subnet or, for a new cluster, set `{field}` to a range that the network does not use"
            ),
        };
        ranges.into_iter().map(problem).collect()
    }
}

impl<V: VendorApi> CloudAdapter<V> {
    /// Reads all existing subnets of a region. The result is empty if Quorate creates the network there.
    pub(crate) async fn existing_subnets(
        &self,
        region: &str,
    ) -> Result<Vec<ExistingSubnet>, ApiError> {
        let ids = self.provider().regions.get(region).into_iter();
        let ids: Vec<_> = ids.flat_map(|it| it.all_subnets()).cloned().collect();
        self.read_subnets(region, &ids).await
    }

    /// Reads the existing subnets that a new machine may use.
    pub(super) async fn subnets_for(
        &self,
        region: &str,
        has_public_address: bool,
    ) -> Result<Vec<ExistingSubnet>, ApiError> {
        let settings = self.provider().regions.get(region);
        let ids = settings.map_or(&[][..], |it| it.subnets_for(has_public_address));
        // Without a subnet, the vendor would choose one from its default network.
        if ids.is_empty() && self.provider().uses_existing_subnets(region) {
            return Err(invalid(format!(
                "{region} has no subnet for machines without a public address: set \
                 `regions.{region}.subnets` of provider {}",
                self.provider().name
            )));
        }
        self.read_subnets(region, ids).await
    }

    async fn read_subnets(
        &self,
        region: &str,
        ids: &[String],
    ) -> Result<Vec<ExistingSubnet>, ApiError> {
        let mut subnets = Vec::<ExistingSubnet>::new();
        for id in ids {
            let Some(subnet) = V::read_subnet(self, region, id).await? else {
                return Err(invalid(format!(
                    "the subnet {id} does not exist in {region}, or is not shared with this account: \
                     correct `regions.{region}` of provider {}",
                    self.provider().name
                )));
            };
            if let Some(first) = subnets.first().filter(|it| it.network != subnet.network) {
                return Err(invalid(format!(
                    "the subnets {} and {id} are in different networks: list subnets of one network in \
                     `regions.{region}` of provider {}",
                    first.id,
                    self.provider().name
                )));
            }
            subnets.push(subnet);
        }
        Ok(subnets)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlaps_names_each_field_whose_range_contains_the_subnet_or_lies_within_it() {
        let subnet = ExistingSubnet {
            id: "subnet-1".to_owned(),
            network: "vpc-1".to_owned(),
            zone: None,
            cidr: "10.96.0.0/20".parse().unwrap(),
        };
        let ranges = [
            ("larger", "10.96.0.0/12"),
            ("adjacent", "10.96.16.0/20"),
            ("smaller", "10.96.3.0/24"),
        ];
        let found = subnet.overlaps(&ranges.map(|(field, it)| (field, it.parse().unwrap())));
        let fields = found.iter().filter_map(|it| it.what.split('`').nth(1));
        assert_eq!(fields.collect::<Vec<_>>(), ["larger", "smaller"]);
    }
}
