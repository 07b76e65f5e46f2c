//! Congestion control: CUBIC, with a ceiling.
//!
//! Between near nodes the narrowest place is the receiver's socket. CUBIC alone fills it until it runs over, and small requests wait behind
//! all that. So no more is under way than the fastest link of that length could carry.
//!
//! Lines also lose packets for other reasons than that they are full, and one loss in a hundred leaves CUBIC a dozen packets for each round
//! trip. So it hears of losses only where they are many, as when a full queue drops them in crowds, or where round trips show a queue. At most
//! a tenth of what is sent goes out twice, and not the half of it, as behind small queues with quinn's BBR, which fills lines twice over.

use std::any::Any;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quinn_proto::congestion::{Controller, ControllerFactory, ControllerMetrics, Cubic, CubicConfig};
use quinn_proto::RttEstimator;

/// For the time that the receiver waits for a processor.
const CEILING_MIN: u64 = 2 * 1024 * 1024;
/// 25 Gbit/s.
const FASTEST_BYTES_PER_US: u64 = 3_125;
/// One in so many lost bytes is the line's way.
const TOLERATED: u64 = 10;
/// Fewer bytes say little of a line.
const SAMPLE_BYTES: u64 = 150_000;

/// Round trips that are so much longer than those of the empty line have waited in a queue.
const QUEUED: f32 = 1.25;
/// Any switch has room for so much. Below it, round trips that are a little longer say that a processor was busy.
const SMALL_WINDOW: u64 = 128 * 1024;
const BUSY_TIME: Duration = Duration::from_millis(2);
/// How long the shortest round trip is remembered: routes change.
const ROUTE_TIME: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub struct Congestion;

impl ControllerFactory for Congestion {
    fn build(self: Arc<Self>, now: Instant, mtu: u16) -> Box<dyn Controller> {
        let cubic = Cubic::new(Arc::new(CubicConfig::default()), now, mtu);
        Box::new(Window {
            cubic,
            ceiling: CEILING_MIN,
            since: now,
            empty_line: Shortest::new(now),
            of_late: Shortest::new(now),
            arrived: 0,
            lost: 0,
        })
    }
}

#[derive(Debug, Clone)]
struct Window {
    cubic: Cubic,
    ceiling: u64,
    empty_line: Shortest,
    of_late: Shortest,
    /// When the sample began: it has a round trip, and enough bytes.
    since: Instant,
    arrived: u64,
    lost: u64,
}

/// The shortest round trip of this span of time and the one before.
#[derive(Debug, Clone)]
struct Shortest {
    since: Instant,
    spans: [Duration; 2],
}

impl Shortest {
    fn new(since: Instant) -> Shortest {
        Shortest { since, spans: [ROUTE_TIME; 2] }
    }

    fn take(&mut self, now: Instant, round_trip: Duration, span: Duration) {
        if now.duration_since(self.since) > span {
            (self.since, self.spans) = (now, [round_trip, self.spans[0]]);
        }
        self.spans[0] = self.spans[0].min(round_trip);
    }

    fn get(&self) -> Duration {
        self.spans[0].min(self.spans[1])
    }
}

impl Window {
    fn meets_queue(&self) -> bool {
        let slack = if self.cubic.window() < SMALL_WINDOW { BUSY_TIME } else { Duration::ZERO };
        self.of_late.get() > self.empty_line.get().mul_f32(QUEUED) + slack
    }

    fn begin_sample(&mut self, now: Instant) {
        (self.since, self.arrived, self.lost) = (now, 0, 0);
    }
}

impl Controller for Window {
    fn on_sent(&mut self, now: Instant, bytes: u64, last_packet: u64) {
        self.cubic.on_sent(now, bytes, last_packet);
    }

    fn on_ack(&mut self, now: Instant, sent: Instant, bytes: u64, app_limited: bool, rtt: &RttEstimator) {
        self.ceiling = CEILING_MIN.max(rtt.min().as_micros() as u64 * FASTEST_BYTES_PER_US);
        // A window that is not used must not grow: a loss would take nothing from it.
        let is_unused = app_limited || self.cubic.window() >= self.ceiling;
        self.cubic.on_ack(now, sent, bytes, is_unused, rtt);
        // The mean leaves out the time for which the peer held its acknowledgement back.
        let round_trip = now.duration_since(sent).min(rtt.get());
        self.empty_line.take(now, round_trip, ROUTE_TIME);
        self.of_late.take(now, round_trip, rtt.get() / 2);
        self.arrived += bytes;
        if self.arrived + self.lost >= SAMPLE_BYTES && now.duration_since(self.since) >= rtt.get() {
            self.begin_sample(now);
        }
    }

    fn on_end_acks(&mut self, now: Instant, in_flight: u64, app_limited: bool, largest: Option<u64>) {
        self.cubic.on_end_acks(now, in_flight, app_limited, largest);
    }

    fn on_congestion_event(&mut self, now: Instant, sent: Instant, is_persistent: bool, lost_bytes: u64) {
        self.lost += lost_bytes;
        let are_many = self.lost * TOLERATED > (self.arrived + self.lost).max(SAMPLE_BYTES);
        // Without lost bytes a router has said so (ECN).
        let is_queued = lost_bytes == 0 || self.meets_queue();
        if is_persistent || are_many || is_queued {
            self.cubic.on_congestion_event(now, sent, is_persistent, lost_bytes);
            self.begin_sample(now);
        }
    }

    fn on_mtu_update(&mut self, mtu: u16) {
        self.cubic.on_mtu_update(mtu);
    }

    fn window(&self) -> u64 {
        self.cubic.window().min(self.ceiling)
    }

    fn metrics(&self) -> ControllerMetrics {
        self.cubic.metrics()
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(self.clone())
    }

    fn initial_window(&self) -> u64 {
        self.cubic.initial_window()
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}
