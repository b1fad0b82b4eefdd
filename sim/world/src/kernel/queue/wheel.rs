//! A queue for any number of events, ordered by time and then by insertion order.
//!
//! A simulation never schedules events in its past, so this is a radix heap (Ahuja, Mehlhorn, Orlin, Tarjan 1990)
//! instead of a general heap. Digits have six bits, in the layout of a hierarchical timing wheel (Varghese and Lauck
//! 1987), at a resolution of one nanosecond. The *floor* is a lower bound for the times of all events. An event's level
//! is the highest digit in which its time differs from the floor, and that digit's value selects its bucket. The
//! earliest events are in the lowest bucket. When that bucket has many events, the floor rises to its earliest time and
//! its events move to lower levels; each event moves at most once for each digit of its delay.
//!
//! The insertion order needs no sequence number: events with the same time always share a bucket, a bucket is a list in
//! insertion order, and its events move from the front into empty buckets.

/// The bits per digit, chosen so that one 64-bit word shows which buckets of a level have events.
const DIGIT_BITS: u32 = 6;
const DIGITS: usize = 1 << DIGIT_BITS;
/// Enough digits for 64 bits.
const LEVELS: usize = 64_usize.div_ceil(DIGIT_BITS as usize);
/// A bucket with more events than this moves to lower levels instead of being searched.
const SPREAD_ABOVE: u32 = 4;
/// The slot index that marks the end of a list.
const NONE: u32 = u32::MAX;

/// A slot with an event, or a free one.
#[derive(Clone)]
struct QueueSlot<E> {
    at: u64,
    next: u32,
    event: Option<E>,
}

/// A list of slots in insertion order, and the earliest time in it.
#[derive(Clone, Copy)]
struct QueueBucket {
    earliest: u64,
    head: u32,
    tail: u32,
    len: u32,
}

const EMPTY: QueueBucket = QueueBucket {
    earliest: u64::MAX,
    head: NONE,
    tail: NONE,
    len: 0,
};

/// Adding and removing an event take constant time. Memory use depends on the peak number of waiting events.
#[derive(Clone)]
pub(super) struct TimingWheel<E> {
    len: usize,
    /// The time of the next event, or `u64::MAX` if there is none.
    earliest: u64,
    /// A lower bound for the times of all waiting events. It is never later than the clock.
    floor: u64,
    /// One bit for each level that has events.
    level_mask: u16,
    /// One bit for each bucket of a level that has events.
    bucket_masks: [u64; LEVELS],
    buckets: Box<[QueueBucket]>,
    slots: Vec<QueueSlot<E>>,
    /// The list of free slots. The last freed slot comes first, because it is still in the cache.
    free_head: u32,
}

impl<E> Default for TimingWheel<E> {
    fn default() -> Self {
        Self {
            len: 0,
            earliest: u64::MAX,
            floor: 0,
            level_mask: 0,
            bucket_masks: [0; LEVELS],
            buckets: vec![EMPTY; LEVELS * DIGITS].into_boxed_slice(),
            slots: Vec::new(),
            free_head: NONE,
        }
    }
}

impl<E> TimingWheel<E> {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    #[cfg(test)]
    pub(super) fn capacity(&self) -> usize {
        self.slots.len()
    }

    /// The time of the next event, or `u64::MAX` if there is none.
    #[inline]
    pub(super) fn earliest(&self) -> u64 {
        self.earliest
    }

    /// Reserves a slot for an event at `at`, which must not be before `now`.
    #[inline]
    pub(super) fn reserve(&mut self, now: u64, at: u64) -> &mut Option<E> {
        if self.level_mask == 0 {
            self.floor = now;
        }
        let slot = self.occupy(at);
        self.append(slot, at);
        self.len += 1;
        self.earliest = self.earliest.min(at);
        &mut self.slots[slot as usize].event
    }

    /// Removes the next event.
    #[inline(never)]
    pub(super) fn pop(&mut self) -> Option<&E> {
        let (level, digit) = self.lowest()?;
        let slot = self.take(level, digit);
        self.earliest = self.lowest().map_or(u64::MAX, |(level, digit)| {
            self.buckets[level * DIGITS + digit].earliest
        });
        self.vacate(slot)
    }

    /// The level and digit of the bucket with the earliest event.
    #[inline]
    fn lowest(&self) -> Option<(usize, usize)> {
        if self.level_mask == 0 {
            return None;
        }
        let level = self.level_mask.trailing_zeros() as usize;
        Some((level, self.bucket_masks[level].trailing_zeros() as usize))
    }

    /// Removes the first of the earliest events of the lowest bucket, and returns its slot.
    #[inline]
    fn take(&mut self, level: usize, digit: usize) -> u32 {
        let bucket = self.buckets[level * DIGITS + digit];
        let slot = if bucket.len == 1 {
            self.clear(level, digit);
            bucket.head
        } else if level == 0 {
            // All events have the same time: the head is the first.
            self.unlink(level, digit, NONE, bucket.head)
        } else if bucket.len <= SPREAD_ABOVE {
            self.search(level, digit)
        } else {
            self.spread(level, digit)
        };
        self.len -= 1;
        slot
    }

    /// Unlinks the first of the earliest events of a bucket, and updates its earliest time.
    fn search(&mut self, level: usize, digit: usize) -> u32 {
        let bucket = self.buckets[level * DIGITS + digit];
        let (mut previous, mut slot) = (NONE, bucket.head);
        let (mut found, mut found_previous) = (NONE, NONE);
        let mut earliest = u64::MAX;
        while slot != NONE {
            let QueueSlot { at, next, .. } = self.slots[slot as usize];
            if at == bucket.earliest && found == NONE {
                (found, found_previous) = (slot, previous);
            } else {
                earliest = earliest.min(at);
            }
            (previous, slot) = (slot, next);
        }
        assert_ne!(found, NONE, "a bucket does not hold its earliest event");
        let slot = self.unlink(level, digit, found_previous, found);
        self.buckets[level * DIGITS + digit].earliest = earliest;
        slot
    }

    /// Raises the floor to the earliest event of the lowest bucket, removes that event, and moves
    /// the others to lower levels, which are all empty.
    fn spread(&mut self, level: usize, digit: usize) -> u32 {
        let bucket = self.buckets[level * DIGITS + digit];
        self.clear(level, digit);
        self.floor = bucket.earliest;
        let mut first = NONE;
        let mut slot = bucket.head;
        while slot != NONE {
            let QueueSlot { at, next, .. } = self.slots[slot as usize];
            if at == bucket.earliest && first == NONE {
                first = slot;
            } else {
                self.append(slot, at);
            }
            slot = next;
        }
        assert_ne!(first, NONE, "a bucket does not hold its earliest event");
        first
    }

    /// Appends a slot to its bucket.
    #[inline(always)]
    fn append(&mut self, slot: u32, at: u64) {
        let differing = (at ^ self.floor) | 1;
        let level = (differing.ilog2() / DIGIT_BITS) as usize;
        let digit = (at >> (level as u32 * DIGIT_BITS)) as usize % DIGITS;
        self.slots[slot as usize].next = NONE;
        let bucket = &mut self.buckets[level * DIGITS + digit];
        let tail = std::mem::replace(&mut bucket.tail, slot);
        bucket.earliest = bucket.earliest.min(at);
        bucket.len += 1;
        if tail == NONE {
            bucket.head = slot;
            self.bucket_masks[level] |= 1 << digit;
            self.level_mask |= 1 << level;
        } else {
            self.slots[tail as usize].next = slot;
        }
    }

    /// Unlinks `slot`, which follows `previous`, from a bucket that has other slots too.
    #[inline]
    fn unlink(&mut self, level: usize, digit: usize, previous: u32, slot: u32) -> u32 {
        let next = self.slots[slot as usize].next;
        let bucket = &mut self.buckets[level * DIGITS + digit];
        bucket.len -= 1;
        if next == NONE {
            bucket.tail = previous;
        }
        if previous == NONE {
            bucket.head = next;
        } else {
            self.slots[previous as usize].next = next;
        }
        slot
    }

    #[inline]
    fn clear(&mut self, level: usize, digit: usize) {
        self.buckets[level * DIGITS + digit] = EMPTY;
        self.bucket_masks[level] &= !(1 << digit);
        if self.bucket_masks[level] == 0 {
            self.level_mask &= !(1 << level);
        }
    }

    #[inline]
    fn occupy(&mut self, at: u64) -> u32 {
        let slot = self.free_head;
        if slot == NONE {
            return self.grow(at);
        }
        let entry = &mut self.slots[slot as usize];
        self.free_head = entry.next;
        entry.at = at;
        slot
    }

    #[cold]
    fn grow(&mut self, at: u64) -> u32 {
        let slot = u32::try_from(self.slots.len()).expect("fewer than 2^32 events wait");
        assert_ne!(slot, NONE, "fewer than 2^32 - 1 events wait");
        self.slots.push(QueueSlot {
            at,
            next: NONE,
            event: None,
        });
        slot
    }

    #[inline]
    fn vacate(&mut self, slot: u32) -> Option<&E> {
        let entry = &mut self.slots[slot as usize];
        entry.next = self.free_head;
        self.free_head = slot;
        entry.event.as_ref()
    }
}
