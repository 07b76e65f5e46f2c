//! What threads wait with: a set of descriptors (epoll), a bell that other threads ring (eventfd), and an alarm (timerfd).

use std::io;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::time::{Duration, Instant};

/// Readable from a ring until it is hushed.
pub struct Bell(OwnedFd);

impl Bell {
    pub fn new() -> io::Result<Bell> {
        // SAFETY: the descriptor is new and has no other owner.
        unsafe { owned(libc::eventfd(0, libc::EFD_CLOEXEC | libc::EFD_NONBLOCK)).map(Bell) }
    }

    pub fn descriptor(&self) -> RawFd {
        self.0.as_raw_fd()
    }

    pub fn ring(&self) {
        let one = 1u64;
        // SAFETY: eight bytes of our own.
        unsafe { libc::write(self.descriptor(), (&raw const one).cast(), 8) };
    }

    pub fn hush(&self) {
        let mut count = 0u64;
        // SAFETY: eight bytes of our own.
        unsafe { libc::read(self.descriptor(), (&raw mut count).cast(), 8) };
    }
}

/// An alarm that would ring too early is postponed only when it is this near, because that takes a system call.
const POSTPONED_WITHIN: Duration = Duration::from_micros(1_500);

/// Readable from its time on, until it is set to another. Setting it does not wake the thread that waits for it.
pub struct Alarm {
    timer: OwnedFd,
    at: Option<Instant>,
}

impl Alarm {
    pub fn new() -> io::Result<Alarm> {
        // SAFETY: the descriptor is new and has no other owner.
        let timer = unsafe { owned(libc::timerfd_create(libc::CLOCK_MONOTONIC, libc::TFD_CLOEXEC))? };
        Ok(Alarm { timer, at: None })
    }

    pub fn descriptor(&self) -> RawFd {
        self.timer.as_raw_fd()
    }

    /// Has it ring at `deadline` or earlier. `None`: it need not ring.
    pub fn ring_by(&mut self, deadline: Option<Instant>) {
        let now = Instant::now();
        let is_early = |at| at > now + POSTPONED_WITHIN && deadline.is_none_or(|deadline| at < deadline);
        if self.at == deadline || self.at.is_some_and(is_early) {
            return;
        }
        self.at = deadline;
        // A time of zero turns the timer off.
        let wait = deadline.map(|at| at.saturating_duration_since(now).max(Duration::from_nanos(1)));
        let spec = |time: Duration| libc::timespec {
            tv_sec: time.as_secs() as _,
            tv_nsec: time.subsec_nanos() as _,
        };
        let times =
            libc::itimerspec { it_interval: spec(Duration::ZERO), it_value: spec(wait.unwrap_or_default()) };
        // SAFETY: the times are copied. The call fails only for an invalid descriptor or time.
        unsafe { libc::timerfd_settime(self.descriptor(), 0, &times, std::ptr::null_mut()) };
    }
}

/// Readable while one of its descriptors has what it is watched for.
pub struct Poll(OwnedFd);

impl Poll {
    pub fn new() -> io::Result<Poll> {
        // SAFETY: the descriptor is new and has no other owner.
        unsafe { owned(libc::epoll_create1(libc::EPOLL_CLOEXEC)).map(Poll) }
    }

    pub fn descriptor(&self) -> RawFd {
        self.0.as_raw_fd()
    }

    pub fn watch(&self, descriptor: RawFd, token: u64, events: libc::c_int) -> io::Result<()> {
        self.control(libc::EPOLL_CTL_ADD, descriptor, token, events)
    }

    pub fn change(&self, descriptor: RawFd, token: u64, events: libc::c_int) -> io::Result<()> {
        self.control(libc::EPOLL_CTL_MOD, descriptor, token, events)
    }

    pub fn forget(&self, descriptor: RawFd) -> io::Result<()> {
        self.control(libc::EPOLL_CTL_DEL, descriptor, 0, 0)
    }

    fn control(
        &self,
        how: libc::c_int,
        descriptor: RawFd,
        token: u64,
        events: libc::c_int,
    ) -> io::Result<()> {
        let mut event = libc::epoll_event { events: events as u32, u64: token };
        // SAFETY: one event, which is copied.
        match unsafe { libc::epoll_ctl(self.descriptor(), how, descriptor, &mut event) } {
            0 => Ok(()),
            _ => Err(io::Error::last_os_error()),
        }
    }
}

/// # Safety
/// Nobody else owns the descriptor.
unsafe fn owned(descriptor: RawFd) -> io::Result<OwnedFd> {
    if descriptor < 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: as the caller says.
    Ok(unsafe { OwnedFd::from_raw_fd(descriptor) })
}
