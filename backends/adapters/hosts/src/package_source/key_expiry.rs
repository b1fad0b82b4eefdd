//! Reads when an OpenPGP key expires (RFC 4880). It verifies no signature: the machines' package tools do that.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_manifest::units::Date;

// Packet tags.
const SIGNATURE: u8 = 2;
const PUBLIC_SUBKEY: u8 = 14;
// Types of signature subpackets.
const CREATION_TIME: u8 = 2;
const KEY_LIFETIME: u8 = 9;

/// Returns the expiry of the primary key, from its newest signature with a lifetime, or `None` if there is none.
pub(super) fn key_expiry(armored: &str) -> Option<Date> {
    let is_data = |line: &&str| !line.starts_with(['-', '=']) && !line.contains(':');
    let data: String = armored.lines().map(str::trim).filter(is_data).collect();
    let bytes = STANDARD.decode(data).ok()?;
    let mut input = bytes.as_slice();
    let created = big_endian(take_packet(&mut input)?.1.get(1..5)?);
    let packets = std::iter::from_fn(|| take_packet(&mut input));
    let primary_packets = packets.take_while(|(tag, _)| *tag != PUBLIC_SUBKEY);
    let signatures = primary_packets.filter(|(tag, _)| *tag == SIGNATURE);
    let lifetime = |(_, body)| {
        Some((
            subpacket(body, CREATION_TIME)?,
            subpacket(body, KEY_LIFETIME)?,
        ))
    };
    let (_, lifetime) = signatures.filter_map(lifetime).max()?;
    (lifetime != 0).then_some(Date(created + lifetime))
}

fn big_endian(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |sum, it| sum << 8 | u64::from(*it))
}

fn take<'a>(input: &mut &'a [u8], count: u64) -> Option<&'a [u8]> {
    input.split_off(..usize::try_from(count).ok()?)
}

/// Takes a length-prefixed body, in the length encoding of new-format packets and of subpackets.
fn take_sized<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = match big_endian(take(input, 1)?) {
        short @ ..192 => short,
        255 => big_endian(take(input, 4)?),
        high => ((high - 192) << 8) + big_endian(take(input, 1)?) + 192,
    };
    take(input, length)
}

/// Takes the next packet, and returns its tag and its body.
fn take_packet<'a>(input: &mut &'a [u8]) -> Option<(u8, &'a [u8])> {
    let header = *input.split_off_first()?;
    if header & 0x40 != 0 {
        return Some((header & 0x3f, take_sized(input)?));
    }
    let length = big_endian(take(input, 1 << (header & 3))?);
    Some((header >> 2 & 0xf, take(input, length)?))
}

/// Returns the number in the hashed subpacket of this kind, in a version 4 signature.
fn subpacket(signature: &[u8], kind: u8) -> Option<u64> {
    let mut input = signature.strip_prefix(&[4])?.get(3..)?;
    let length = big_endian(take(&mut input, 2)?);
    let mut hashed = take(&mut input, length)?;
    let mut all = std::iter::from_fn(|| take_sized(&mut hashed)?.split_first());
    let (_, value) = all.find(|(it, value)| **it & 0x7f == kind && value.len() == 4)?;
    Some(big_endian(value))
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Created by `gpg --quick-gen-key`, which prints 2025-01-01 as its expiry.
    pub(crate) const EXPIRED: &str = "\
-----BEGIN PGP PUBLIC KEY BLOCK-----
Version: GnuPG

mDMEZZIAgBYJKwYBBAHaRw8BAQdAPfiIEFE+NcBJOO2G/6+PVmnOai7/z8rFUuyk
wcGI4f20BXNob3J0iJYEExYIAD4WIQSfoUsmO/Uj0n5jwLA25JzgKYm0uAUCZZIA
gAIbAwUJAeMtwAULCQgHAgYVCgkICwIEFgIDAQIeAQIXgAAKCRA25JzgKYm0uIZx
AP9nAI9Z19rxIlFcehkgpNP6XsME+I5CPWDNdJ+bDXrOfwD+JK7Lm4to/82SD7dk
Nr8e8hU4s3zDfSwYPLc40XBCYAQ=
=JCHs
-----END PGP PUBLIC KEY BLOCK-----
";
    /// The same key after `gpg --quick-set-expire`, until 2027-01-01.
    pub(crate) const PROLONGED: &str = "\
-----BEGIN PGP PUBLIC KEY BLOCK-----

mDMEZZIAgBYJKwYBBAHaRw8BAQdAPfiIEFE+NcBJOO2G/6+PVmnOai7/z8rFUuyk
wcGI4f20BXNob3J0iJYEExYIAD4CGwMFCwkIBwIGFQoJCAsCBBYCAwECHgECF4AW
IQSfoUsmO/Uj0n5jwLA25JzgKYm0uAUCZ0unAAUJBaWUwAAKCRA25JzgKYm0uErH
AP9LdVK12Xocqngo5bRsqrK6RRMsJjxh4i5oTOp8Bu/CqwD/Y53tUZyCc017kDNw
Y87K5iIZBUJ2DtOxYPqEkT1ZmAs=
=SEg9
-----END PGP PUBLIC KEY BLOCK-----
";

    #[test]
    fn expiry_of_a_key_is_the_one_that_gpg_prints() {
        let expiry = |text: &str| key_expiry(text).map(|it| it.to_string());
        assert_eq!(expiry(EXPIRED).unwrap(), "2025-01-01T12:00Z");
        assert_eq!(
            expiry(&PROLONGED.replace('\n', "\r\n")).unwrap(),
            "2027-01-01T12:00Z"
        );
        assert_eq!(expiry("<html>Not found</html>"), None);
        for length in 0..PROLONGED.len() - 70 {
            assert_eq!(expiry(&PROLONGED[..length]), None, "{length}");
        }
    }
}
