//! The addresses in a DNS answer.

use crate::ids::EndpointId;

/// The maximum number of addresses in one answer. A DNS message of 512 bytes holds 28; manifest validation rejects a
/// host name with more addresses than this constant.
pub const MAX_ADDRESSES: usize = 32;

/// The addresses of a DNS answer, in the order of the zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct AddressList {
    count: u8,
    machines: [EndpointId; MAX_ADDRESSES],
}

impl AddressList {
    /// An answer with these addresses.
    ///
    /// # Panics
    /// If there are more than [`MAX_ADDRESSES`].
    #[must_use]
    pub fn of(machines: impl IntoIterator<Item = EndpointId>) -> Self {
        let mut answer = Self::default();
        for machine in machines {
            assert!(answer.len() < MAX_ADDRESSES, "too many addresses in a name");
            answer.machines[answer.len()] = machine;
            answer.count += 1;
        }
        answer
    }

    /// The number of addresses.
    #[must_use]
    pub fn len(&self) -> usize {
        usize::from(self.count)
    }

    /// Whether there are no addresses.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The addresses.
    #[must_use]
    pub fn machines(&self) -> &[EndpointId] {
        &self.machines[..self.len()]
    }
}
