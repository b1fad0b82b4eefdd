//! The checksum of ICMP and TCP (RFC 1071).

/// Computes the checksum. `bytes` must have an even length.
pub(crate) fn internet_checksum(bytes: &[u8]) -> [u8; 2] {
    let words = bytes.chunks(2).map(|it| u16::from_be_bytes([it[0], it[1]]));
    let sum = words.fold(0, |sum: u16, word| {
        let (sum, carry) = sum.overflowing_add(word);
        sum + u16::from(carry)
    });
    (!sum).to_be_bytes()
}
