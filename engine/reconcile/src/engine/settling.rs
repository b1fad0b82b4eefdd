//! When a service takes a manifest whose file has changed: only after it has stopped changing. The first
//! lines of a manifest are often a valid one.
//!
//! Knows neither where the file is nor what it means.

use quorate_manifest::time::{Span, Time};

/// What was read from one file over time.
#[derive(Debug, Clone)]
pub struct SettlingFile {
    taken: Option<Vec<u8>>,
    /// The last content, and since when every read has had it.
    last: Option<(Vec<u8>, Time)>,
}

impl SettlingFile {
    /// For so long all reads have to agree.
    pub const QUIET: Span = Span::from_secs(15);

    /// A file of which this content is in use.
    #[must_use]
    pub fn new(taken: Option<Vec<u8>>) -> Self {
        Self { taken, last: None }
    }

    /// Notes a read; none if it has failed. Says once for each change that the file is to be taken now.
    pub fn is_settled(&mut self, now: Time, content: Option<Vec<u8>>) -> bool {
        let before = self.last.take();
        let Some(content) = content else { return false };
        let same = before.filter(|(last, _)| *last == content);
        let since = same.map_or(now, |(_, since)| since);
        self.last = Some((content.clone(), since));
        if now.since(since) < Self::QUIET || self.taken.as_ref() == Some(&content) {
            return false;
        }
        self.taken = Some(content);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads each content once a second for so many seconds. Returns when which one was taken.
    fn taken(contents: &[(Option<&str>, usize)]) -> Vec<(u64, String)> {
        let mut file = SettlingFile::new(Some(b"old".to_vec()));
        let reads = contents.iter();
        let reads = reads.flat_map(|(content, seconds)| std::iter::repeat_n(*content, *seconds));
        let taken = (0..).zip(reads).filter_map(|(second, content)| {
            let now = Time::ZERO + Span::from_secs(second);
            let is_settled = file.is_settled(now, content.map(Vec::from));
            is_settled.then(|| (second, content.unwrap().to_owned()))
        });
        taken.collect()
    }

    #[test]
    fn file_is_taken_once_after_it_has_stopped_changing() {
        let (old, half, new) = (Some("old"), Some("ne"), Some("new"));
        assert_eq!(taken(&[(old, 60), (half, 14), (old, 60)]), []);
        assert_eq!(taken(&[(half, 7), (new, 60)]), [(22, "new".to_owned())]);
        let away = [(new, 10), (None, 20), (new, 60)];
        assert_eq!(taken(&away), [(45, "new".to_owned())]);
        let back = [(15, "new".to_owned()), (35, "old".to_owned())];
        assert_eq!(taken(&[(new, 20), (old, 20)]), back);
    }
}
