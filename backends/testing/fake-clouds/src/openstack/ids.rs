//! Converts between the model's numeric ids and the UUIDs of the API.

/// The UUID for an id.
pub(super) fn uuid(id: u64) -> String {
    format!("05ac1e00-0000-4000-8000-{id:012x}")
}

/// The id in one of our UUIDs.
pub(super) fn of_uuid(uuid: &str) -> Option<u64> {
    let id = u64::from_str_radix(uuid.rsplit('-').next()?, 16).ok()?;
    (self::uuid(id) == uuid).then_some(id)
}
