//! Which thread drives an endpoint.
//!
//! A small request costs less than waking another thread for it. So while an endpoint carries little, the thread of JavaScript sends and
//! receives by itself ("at home"). Bodies, handshakes and floods are the work of the endpoint's own thread.
//!
//! Invariants:
//!   1. Timers are always kept by the endpoint's own thread, which reads the socket first: connections outlive a JavaScript that stands still.
//!   2. At home a turn is bounded; what it leaves undone goes to the other thread.

use std::io;
use std::os::fd::RawFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use super::endpoint::{Driver, Shared, Turn};
use crate::events::Notifier;
use crate::home::Resident;
use crate::panics::{contain, lock, Site, RESTART_DELAY};
use crate::poll::{Alarm, Bell, Poll};

/// After the last heavy work the endpoint stays with its own thread for so long.
const AWAY: Duration = Duration::from_millis(50);

pub struct Turns {
    shared: Arc<Shared>,
    notifier: Notifier,
    may_come_home: bool,
    /// Absent once the endpoint is closed.
    seat: Mutex<Option<Seat>>,
    /// Changes only under the lock of the seat.
    is_home: AtomicBool,
    is_closed: AtomicBool,
    /// What the event loop watches: `closed`, and at home the socket.
    home: Poll,
    closed: Bell,
}

struct Seat {
    driver: Driver,
    away_until: Instant,
    /// Wakes the endpoint's thread for the next timer. Turns at home postpone it, so small requests do not wake it.
    alarm: Alarm,
}

impl Turns {
    pub fn new(
        shared: Arc<Shared>,
        driver: Driver,
        notifier: Notifier,
        may_come_home: bool,
    ) -> io::Result<Turns> {
        let (home, closed) = (Poll::new()?, Bell::new()?);
        home.watch(closed.descriptor(), 0, libc::EPOLLIN)?;
        let seat = Mutex::new(Some(Seat { driver, away_until: Instant::now(), alarm: Alarm::new()? }));
        let (is_home, is_closed) = Default::default();
        Ok(Turns { shared, notifier, may_come_home, seat, is_home, is_closed, home, closed })
    }

    /// The endpoint's own thread: works until it is told to close.
    pub fn run(&self) {
        loop {
            let mut guard = self.seat();
            let seat = guard.as_mut().expect("only this thread empties the seat");
            let Some(has_more) = self.drive(seat, Turn::Receive) else {
                drop(guard);
                std::thread::sleep(RESTART_DELAY);
                continue;
            };
            if seat.driver.is_closing() {
                self.settle(seat, false);
                guard.take().expect("it was there").driver.close(&self.notifier);
                self.is_closed.store(true, Ordering::SeqCst);
                return self.closed.ring();
            }
            if has_more || !seat.driver.falls_asleep() {
                continue;
            }
            let is_home = self.is_home.load(Ordering::SeqCst);
            let room = if seat.driver.awaits_room() { libc::POLLOUT } else { 0 };
            // A negative descriptor is passed over.
            let socket = if is_home { -1 } else { seat.driver.socket() };
            seat.alarm.ring_by(seat.driver.next_timeout());
            let alarm = seat.alarm.descriptor();
            drop(guard);
            self.shared.sleep(socket, libc::POLLIN | room, alarm);
        }
    }

    /// On the thread of JavaScript: has the orders carried out.
    pub fn flush(&self, is_heavy: bool) {
        if is_heavy {
            self.shared.is_heavy.store(true, Ordering::SeqCst);
        }
        if is_heavy || !self.drive_at_home(Turn::Send) {
            self.shared.wake();
        }
    }

    /// False when the endpoint is not there.
    fn drive_at_home(&self, turn: Turn) -> bool {
        if !self.is_home.load(Ordering::SeqCst) {
            return false;
        }
        let mut guard = self.seat();
        let Some(seat) = guard.as_mut() else {
            return false;
        };
        let has_more = self.drive(seat, turn).unwrap_or(true);
        seat.alarm.ring_by(seat.driver.next_timeout());
        let is_needed = has_more || seat.driver.is_closing();
        drop(guard);
        if is_needed || !self.is_home.load(Ordering::SeqCst) {
            self.shared.wake();
        }
        true
    }

    /// One turn, and whose the next one is. True when there is more to do at once; `None` after a panic outside of any connection.
    fn drive(&self, seat: &mut Seat, turn: Turn) -> Option<bool> {
        let now = Instant::now();
        let has_more = contain(Site::QuicThread, || seat.driver.turn(now, turn, &self.notifier));
        if has_more.is_none() {
            contain(Site::QuicThread, || seat.driver.restart(&self.notifier));
        }
        if self.shared.is_heavy.swap(false, Ordering::SeqCst) || seat.driver.awaits_room() {
            seat.away_until = now + AWAY;
        }
        self.settle(seat, self.may_come_home && now >= seat.away_until);
        has_more
    }

    fn settle(&self, seat: &Seat, at_home: bool) {
        if at_home == self.is_home.load(Ordering::SeqCst) {
            return;
        }
        let socket = seat.driver.socket();
        let moved =
            if at_home { self.home.watch(socket, 0, libc::EPOLLIN) } else { self.home.forget(socket) };
        // Where the event loop cannot watch the socket, the other thread goes on with it.
        self.is_home.store(at_home && moved.is_ok(), Ordering::SeqCst);
    }

    fn seat(&self) -> MutexGuard<'_, Option<Seat>> {
        lock(&self.seat)
    }
}

impl Resident for Arc<Turns> {
    fn poll(&self) -> RawFd {
        self.home.descriptor()
    }

    fn turn(&mut self) -> bool {
        self.drive_at_home(Turn::ReceiveAtHome);
        self.is_closed.load(Ordering::SeqCst)
    }

    fn after_events(&mut self) {
        if self.seat().as_ref().is_some_and(|seat| seat.driver.has_postponed()) {
            self.flush(false);
        }
    }
}
