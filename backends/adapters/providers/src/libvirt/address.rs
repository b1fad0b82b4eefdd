//! Chooses a machine's address deterministically, from its ID and the addresses that are in use.

use super::domain::gateway;
use ipnet::Ipv4Net;
use quorate_model::resource::ResourceId;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// The advice for a full network. The address range of an existing network cannot change.
pub(super) const FULL_FIX: &str = "use fewer machines, or give the provider a larger `networkCidr` \
    after removing all machines of the region";

/// The number of machines that fit: all addresses except the network's own, the gateway and the
/// broadcast address.
pub(super) fn capacity(cidr: Ipv4Net) -> usize {
    let bits = 32 - u32::from(cidr.prefix_len());
    (1_usize << bits).saturating_sub(3)
}

/// Returns the first free address, starting from the one that `id` hashes to. Returns `None` if all are used.
pub(super) fn choose_address(
    cidr: Ipv4Net,
    id: &ResourceId,
    taken: &BTreeSet<Ipv4Addr>,
) -> Option<Ipv4Addr> {
    let size = u32::try_from(capacity(cidr))
        .ok()
        .filter(|&size| size > 0)?;
    let first = gateway(cidr).to_bits() + 1;
    let start = u32::try_from(id.stable_hash() % u64::from(size)).expect("less than the capacity");
    let probe = |step| Ipv4Addr::from_bits(first + (start + step) % size);
    (0..size)
        .map(probe)
        .find(|address| !taken.contains(address))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(n: usize) -> ResourceId {
        ResourceId::new(format!("shop/w/{n}"))
    }

    #[test]
    fn choose_address_gives_each_machine_its_own() {
        let cidr: Ipv4Net = "10.9.8.0/28".parse().unwrap();
        let mut taken = BTreeSet::new();
        for n in 0..capacity(cidr) {
            let address = choose_address(cidr, &id(n), &taken).unwrap();
            assert!(cidr.contains(&address) && address != gateway(cidr));
            assert!(address != cidr.broadcast() && address != cidr.network());
            assert_eq!(choose_address(cidr, &id(n), &taken), Some(address));
            assert!(taken.insert(address));
        }
        assert_eq!(taken.len(), 13);
        assert_eq!(choose_address(cidr, &id(99), &taken), None);
        // An address that becomes free is used again.
        let back: Ipv4Addr = "10.9.8.7".parse().unwrap();
        taken.remove(&back);
        assert_eq!(choose_address(cidr, &id(99), &taken), Some(back));
    }

    #[test]
    fn choose_address_finds_none_in_a_full_network() {
        for (cidr, count) in [("10.0.0.0/30", 1), ("10.0.0.0/31", 0), ("10.0.0.0/32", 0)] {
            let cidr: Ipv4Net = cidr.parse().unwrap();
            assert_eq!(capacity(cidr), count);
            assert_eq!(
                choose_address(cidr, &id(1), &BTreeSet::new()).is_some(),
                count > 0
            );
        }
    }
}
