//! Converts between the model's numeric IDs and the UUIDs of the API.

pub(super) fn uuid(id: u64) -> String {
    format!("05ac1e00-0000-4000-8000-{id:012x}")
}

/// The inverse of [`uuid`].
pub(super) fn id_from_uuid(uuid: &str) -> Option<u64> {
    let id = u64::from_str_radix(uuid.rsplit('-').next()?, 16).ok()?;
    (self::uuid(id) == uuid).then_some(id)
}
