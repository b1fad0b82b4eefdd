//! Blanks the container logs that `kubectl cluster-info dump` prints between its lists.

const START: &str = "==== START logs for ";
/// This marker starts in the middle of a line if the log does not end with a line break.
const END: &str = "==== END logs for ";
const LAST_LINE: &str = "Cluster info dumped to ";

/// An upper bound for the length of a line with a marker.
const MARKER_BYTES: usize = 512;

#[derive(Default)]
pub(super) struct LogFilter {
    /// The end of the previous chunk, which may contain the start of a marker.
    pub(super) carry_over: String,
    pub(super) is_in_log: bool,
}

impl LogFilter {
    /// Blanks the logs in `text`. Keeps all line breaks, so that line numbers stay correct.
    pub(super) fn apply(&mut self, text: &mut String, is_last: bool) {
        if !is_last {
            let tail = text.floor_char_boundary(text.len().saturating_sub(MARKER_BYTES));
            let line_start = text[tail..].rfind('\n').map_or(tail, |at| tail + at + 1);
            self.carry_over = text.split_off(line_start);
        }
        if !self.is_in_log && !text.contains(START) && !text.contains(LAST_LINE) {
            return;
        }
        let mut filtered = String::new();
        for line in text.split_inclusive('\n') {
            if self.is_in_log || line.starts_with(START) {
                self.is_in_log = !line.contains(END);
            } else if !line.starts_with(LAST_LINE) {
                filtered.push_str(line);
                continue;
            }
            filtered.extend(line.ends_with('\n').then_some('\n'));
        }
        *text = filtered;
    }
}
