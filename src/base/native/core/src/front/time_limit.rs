//! A time limit for a client that does not count the time in which its worker was paused or stalled, because
//! the client's bytes may have arrived and be waiting unread. `lagFree` in `clock.ts` does the same for JavaScript.

use std::time::{Duration, Instant};

/// The most that the time between two checks counts for. A worker that runs checks at least this often.
const STEP_MAX: Duration = Duration::from_secs(2);

pub struct TimeLimit {
    left: Duration,
    checked: Instant,
}

impl TimeLimit {
    pub fn new(limit: Duration, now: Instant) -> TimeLimit {
        TimeLimit { left: limit, checked: now }
    }

    /// Counts the time since the previous call.
    pub fn has_expired(&mut self, now: Instant) -> bool {
        let step = now.saturating_duration_since(std::mem::replace(&mut self.checked, now));
        self.left = self.left.saturating_sub(step.min(STEP_MAX));
        self.left.is_zero()
    }
}
