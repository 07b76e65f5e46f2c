//! One UDP socket with its QUIC connections.
//!
//! A turn takes orders from JavaScript and packets from the socket, lets quinn-proto think, and hands on what came of it: packets in bursts
//! of up to 64 KiB, events all at once. It never waits; turns.rs says which thread takes it.

use std::collections::VecDeque;
use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::fd::{AsRawFd, RawFd};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use quinn_proto::{
    ClientConfig, Connection, ConnectionHandle, DatagramEvent, Dir, Endpoint, EndpointEvent,
    Event as QuicEvent, Incoming, MtuDiscoveryConfig, ServerConfig, StreamEvent, StreamId, Transmit,
    TransportConfig, VarInt,
};
use quinn_udp::{RecvMeta, UdpSocketState};
use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use super::datagram_buffers::{DatagramBuffers, DATAGRAMS_AT_ONCE};
use super::frames::{self, Decoder, Part};
use super::loans::{Loan, Loans};
use super::lookups::{self, Published};
use crate::events::Notifier;
use crate::panics::{contain, lock, Site};
use crate::poll::Bell;

/// The largest datagram there is, and the largest burst.
const BURST_BYTES: usize = 65_507;
/// Larger packets cost no less CPU for each byte, and fill small socket buffers too soon. Four of these are a burst.
const PACKET_BYTES_MAX: u16 = (BURST_BYTES / 4) as u16;
/// A full queue drops large packets, as a path does that has become narrow: quinn falls back to 1200 bytes for either, which costs much more
/// CPU, and would stay there for a minute. A probe that is too large costs nothing but itself.
const PROBE_AFTER_LOSS: Duration = Duration::from_millis(100);
/// Probes are lost in full queues, too. None is sent where packets are as large as the link.
const PROBE_AGAIN: Duration = Duration::from_secs(10);
/// The thread of JavaScript first asks for only so many datagrams, because they may be the start of a bulk transfer.
const FIRST_DATAGRAMS_AT_HOME: usize = 4;
const RECEIVES_AT_ONCE: usize = 2;
const BURSTS_AT_ONCE: usize = 32;
const JOINED_AMONG: usize = 64;
/// Received bytes that wait for JavaScript; above that, nothing more is read from any stream.
const BACKLOG_BYTES_MAX: usize = 64 * 1024 * 1024;
/// The longest time that received payload waits for the rest of its piece. Reads take a shard for stalled after 200 ms.
const GATHER_TIME: Duration = Duration::from_millis(40);
/// The longest time that a returned loan waits for an event.
const RETURN_DELAY: Duration = Duration::from_millis(20);

/// With more connections than these, who comes has to prove its address before anything is computed for it.
const UNPROVEN_MAX: usize = 256;
/// So many connections at once may have more under way than the first window.
const WIDE_MAX: usize = 32;

/// The streams that a new connection may open. quinn-proto allocates for each, so the limit rises only with use.
pub const FIRST_STREAMS: u32 = 1024;

/// The last packet of an answer is sent again only after the time that its acknowledgement may be held back: 25 ms otherwise.
pub const ACK_DELAY: Duration = Duration::from_millis(3);
/// The size of full packets until a larger one has been probed.
const PACKET_BYTES_MIN: usize = 1200;

const PANICKED: &str = "the QUIC library failed";

pub type ConnectionId = u32;

pub enum Order {
    /// With the name that the certificate of the other end has to have.
    Connect(ConnectionId, SocketAddr, String),
    Disconnect(ConnectionId),
    /// Open a stream.
    Open(ConnectionId),
    /// Begin to read.
    Read(ConnectionId, StreamId),
    /// The same for a stream of frames, whose bulk payload then comes as `Event::Payload`.
    ReadFrames(ConnectionId, StreamId),
    /// Send as DATA frames; `true`: from a copy, so that the loan ends at once and not with the acknowledgement.
    WriteFrames(ConnectionId, StreamId, Loan, bool),
    /// Send; `true`: tell when all of it, and all before, has been taken.
    Write(ConnectionId, StreamId, Bytes, bool),
    Finish(ConnectionId, StreamId),
    /// Give up both directions.
    Reset(ConnectionId, StreamId),
    /// Give up reading; what was written still arrives.
    Stop(ConnectionId, StreamId),
    /// Read nothing more until told to begin again.
    Pause(ConnectionId, StreamId),
    /// Answer the lookups of this peer from now on (lookups.rs).
    AllowLookups(ConnectionId),
    /// With the number that the answer will have, and the question.
    LookUp(ConnectionId, u64, Bytes),
    /// Show another certificate to who comes from now on.
    Secure(Box<ServerConfig>),
    Close,
}

impl Order {
    /// The existing connection that the order is for.
    fn connection(&self) -> Option<ConnectionId> {
        match self {
            Order::Disconnect(id)
            | Order::Open(id)
            | Order::AllowLookups(id)
            | Order::LookUp(id, ..)
            | Order::Read(id, _)
            | Order::ReadFrames(id, _)
            | Order::Write(id, ..)
            | Order::WriteFrames(id, ..)
            | Order::Finish(id, _)
            | Order::Reset(id, _)
            | Order::Stop(id, _)
            | Order::Pause(id, _) => Some(*id),
            Order::Connect(..) | Order::Secure(_) | Order::Close => None,
        }
    }
}

pub enum Event {
    /// Both ends have proven that they have the key of their certificate: this is the peer's. Where it shows none: its address.
    Connected(ConnectionId, Vec<u8>),
    /// The connection is gone, or never came to be.
    Lost(ConnectionId, String),
    /// The peer opened a stream.
    Accepted(ConnectionId, StreamId),
    /// We did.
    Opened(ConnectionId, StreamId),
    Data(ConnectionId, StreamId, Vec<Bytes>),
    /// The payload of DATA frames, for which the stock had no buffer.
    Payload(ConnectionId, StreamId, Vec<Bytes>),
    /// The same in a buffer of the stock, with its length.
    Filled(ConnectionId, StreamId, Loan, usize),
    Ended(ConnectionId, StreamId),
    /// The peer has reset its direction (RESET_STREAM).
    Failed(ConnectionId, StreamId),
    /// The peer reads no more (STOP_SENDING). Its own direction continues.
    Stopped(ConnectionId, StreamId),
    Written(ConnectionId, StreamId),
    /// The answer to the lookup with this number; empty if the peer has none.
    Answered(ConnectionId, u64, Bytes),
    /// The last one: the thread has ended.
    Closed,
}

/// What both threads see.
pub struct Shared {
    orders: Mutex<Vec<Order>>,
    events: Mutex<Vec<Event>>,
    backlog: AtomicUsize,
    /// The thread waits, or is about to.
    sleeps: AtomicBool,
    bell: Bell,
    /// There is work that JavaScript should not do.
    pub is_heavy: AtomicBool,
    /// The bytes of the event that JavaScript is being told.
    pub arrived: Mutex<VecDeque<Bytes>>,
    pub published: Published,
    pub loans: Loans,
}

impl Shared {
    pub fn new() -> io::Result<Shared> {
        Ok(Shared {
            orders: Mutex::default(),
            events: Mutex::default(),
            backlog: AtomicUsize::new(0),
            sleeps: AtomicBool::new(false),
            bell: Bell::new()?,
            is_heavy: AtomicBool::new(false),
            arrived: Mutex::default(),
            published: Published::default(),
            loans: Loans::default(),
        })
    }

    /// For the next turn.
    pub fn order(&self, order: Order) {
        lock(&self.orders).push(order);
    }

    pub fn wake(&self) {
        if self.sleeps.swap(false, Ordering::SeqCst) {
            self.bell.ring();
        }
    }

    /// After `Driver::falls_asleep`: waits for the socket, the alarm, or to be woken.
    pub fn sleep(&self, socket: RawFd, events: libc::c_short, alarm: RawFd) {
        let mut sources = [
            libc::pollfd { fd: socket, events, revents: 0 },
            libc::pollfd { fd: self.bell.descriptor(), events: libc::POLLIN, revents: 0 },
            libc::pollfd { fd: alarm, events: libc::POLLIN, revents: 0 },
        ];
        // SAFETY: the entries live through the call.
        unsafe { libc::poll(sources.as_mut_ptr(), sources.len() as _, -1) };
        if sources[1].revents != 0 {
            self.bell.hush();
        }
        self.sleeps.store(false, Ordering::SeqCst);
    }

    /// JavaScript is called unless it knows already that there are events.
    fn publish(&self, new: &mut Vec<Event>, notifier: &Notifier) {
        if new.is_empty() {
            return;
        }
        let mut events = lock(&self.events);
        let was_empty = events.is_empty();
        new.drain(..).for_each(|event| join(&mut events, event));
        drop(events);
        if was_empty {
            notifier.notify();
        }
    }

    pub fn take_events(&self) -> Vec<Event> {
        std::mem::take(&mut *lock(&self.events))
    }

    /// After the last turn: ends the loans that no turn will see.
    pub fn end_loans(&self) {
        lock(&self.orders).clear();
        self.loans.clear_stock();
    }

    /// The event for received bytes, which count as backlog until they are `taken`.
    fn event_of(&self, connection: ConnectionId, stream: StreamId, part: Part) -> Event {
        let (Part::Raw(chunks) | Part::Payload(chunks)) = &part;
        let bytes = length_of(chunks);
        self.backlog.fetch_add(bytes, Ordering::SeqCst);
        match part {
            Part::Raw(chunks) => Event::Data(connection, stream, chunks),
            Part::Payload(chunks) => {
                self.is_heavy.store(true, Ordering::SeqCst);
                match self.loans.fill(&chunks, bytes) {
                    Some(loan) => Event::Filled(connection, stream, loan, bytes),
                    None => Event::Payload(connection, stream, chunks),
                }
            }
        }
    }

    /// JavaScript has taken received bytes.
    pub fn taken(&self, bytes: usize) {
        let before = self.backlog.fetch_sub(bytes, Ordering::SeqCst);
        if before > BACKLOG_BYTES_MAX && before - bytes <= BACKLOG_BYTES_MAX {
            self.wake();
        }
    }
}

pub fn length_of(chunks: &[Bytes]) -> usize {
    chunks.iter().map(Bytes::len).sum()
}

/// Streams take turns packet by packet, and JavaScript pays for each event: bytes join those of their stream that wait.
fn join(events: &mut Vec<Event>, mut new: Event) {
    if let Event::Data(connection, stream, chunks) = &mut new {
        // Nothing but more bytes can have been said of that direction since.
        for event in events.iter_mut().rev().take(JOINED_AMONG) {
            match event {
                Event::Data(its, id, earlier) if its == connection && id == stream => {
                    return earlier.append(chunks)
                }
                Event::Payload(its, id, _) | Event::Filled(its, id, ..)
                    if its == connection && id == stream =>
                {
                    break
                }
                _ => {}
            }
        }
    }
    events.push(new);
}

pub struct Settings {
    /// Absent: we dial nobody.
    pub client: Option<ClientConfig>,
    /// Absent: nobody may dial us.
    pub server: Option<ServerConfig>,
    /// Bytes that a connection may have under way until as many have been taken; then it is `window`.
    pub first_window: u64,
    pub window: VarInt,
    /// The most streams that a peer may have open.
    pub streams: u32,
    /// The most connections, including unfinished handshakes. Further ones are refused.
    pub connections: usize,
    pub transport: TransportConfigMaker,
}

pub type TransportConfigMaker = Box<dyn Fn() -> TransportConfig + Send>;

/// What waits for room in a stream.
#[derive(Default)]
struct Outgoing {
    chunks: VecDeque<Bytes>,
    tell: bool,
    finish: bool,
}

struct Peer {
    id: ConnectionId,
    quic: Connection,
    reading: HashSet<StreamId>,
    decoders: HashMap<StreamId, Decoder>,
    outgoing: HashMap<StreamId, Outgoing>,
    /// Streams that JavaScript has asked for and the peer does not allow yet.
    wanted: usize,
    /// Bytes that JavaScript was given, as long as the first window counts.
    taken: u64,
    is_wide: bool,
    is_lost: bool,
    timeout: Option<Instant>,
    may_look_up: bool,
    /// Our lookups that have no answer.
    lookups: u64,
    acks: HeldAcks,
}

/// Decides whether the acknowledgement of a message may wait for the next packet in its direction, such as the reply or the next request.
/// A packet of its own would cost a system call here, and wake the other process.
#[derive(Default)]
struct HeldAcks {
    /// When the acknowledgement is sent at the latest.
    until: Option<Instant>,
    /// An order or a timer may have left something to send.
    is_due: bool,
    /// Roughly the written bytes that congestion control has not let out yet.
    unsent: usize,
    largest_packet: usize,
    /// The last packet was not full, so the peer has sent all that it had, and does not wait for room in its window.
    has_all: bool,
}

impl HeldAcks {
    fn note_packet(&mut self, bytes: usize) {
        self.has_all = bytes < self.largest_packet && bytes != PACKET_BYTES_MIN;
        self.largest_packet = self.largest_packet.max(bytes);
    }

    /// False if the connection has to send now.
    fn hold(&mut self, now: Instant) -> bool {
        self.has_all && !self.is_due && self.unsent == 0 && now < *self.until.get_or_insert(now + ACK_DELAY)
    }
}

/// What a turn does besides carrying out orders.
#[derive(Clone, Copy, PartialEq)]
pub enum Turn {
    Send,
    /// Also reads the socket and runs the timers, in this order: what they wait for may have come.
    Receive,
    /// The same on the thread of JavaScript, which gets the events at once. What it sends then shares a packet with the
    /// acknowledgements and the answers to lookups. Another turn has to follow if `has_postponed`.
    ReceiveAtHome,
}

pub struct Driver {
    shared: Arc<Shared>,
    socket: UdpSocket,
    state: UdpSocketState,
    endpoint: Endpoint,
    settings: Settings,
    peers: HashMap<ConnectionHandle, Peer>,
    handles: HashMap<ConnectionId, ConnectionHandle>,
    accepted: ConnectionId,
    /// Connections with the whole window.
    wide: usize,
    /// Connections with something to do.
    busy: HashSet<ConnectionHandle>,
    /// Streams that could not be read because too much waits for JavaScript.
    held: Vec<(ConnectionHandle, StreamId)>,
    /// Connections whose answers to lookups wait for the next turn.
    postponed: Vec<ConnectionHandle>,
    events: Vec<Event>,
    packet: Vec<u8>,
    buffers: DatagramBuffers,
    /// Streams with an unfinished piece, and when it ends at the latest.
    gathering: HashMap<(ConnectionHandle, StreamId), Instant>,
    buffers_expire: Option<Instant>,
    returns_due: Option<Instant>,
    /// A burst that the socket had no room for, and the connections that wait behind it.
    unsent: Option<(Transmit, Vec<u8>)>,
    stalled: HashSet<ConnectionHandle>,
    closing: bool,
}

impl Driver {
    pub fn new(
        shared: Arc<Shared>,
        socket: UdpSocket,
        state: UdpSocketState,
        endpoint: Endpoint,
        settings: Settings,
    ) -> Driver {
        Driver {
            shared,
            socket,
            state,
            endpoint,
            settings,
            peers: HashMap::default(),
            handles: HashMap::default(),
            accepted: 0,
            wide: 0,
            busy: HashSet::default(),
            held: Vec::new(),
            postponed: Vec::new(),
            events: Vec::new(),
            packet: Vec::with_capacity(BURST_BYTES),
            buffers: DatagramBuffers::new(),
            gathering: HashMap::default(),
            buffers_expire: None,
            returns_due: None,
            unsent: None,
            stalled: HashSet::default(),
            closing: false,
        }
    }

    /// True when there is more to do at once.
    pub fn turn(&mut self, mut now: Instant, turn: Turn, notifier: &Notifier) -> bool {
        for handle in self.postponed.drain(..) {
            if let Some(peer) = self.peers.get_mut(&handle) {
                peer.acks.is_due = true;
                self.busy.insert(handle);
            }
        }
        self.obey(now);
        let mut has_more = false;
        if turn != Turn::Send {
            has_more = self.receive(&mut now, turn);
            self.expire(now);
        }
        self.release_held();
        self.send_unsent();
        for handle in std::mem::take(&mut self.busy) {
            self.guard(Site::QuicConnection, handle, |driver| driver.attend(now, handle, turn));
        }
        self.end_late_pieces(now);
        self.shared.publish(&mut self.events, notifier);
        self.release_buffers(now, notifier);
        self.shared.is_heavy.fetch_or(has_more, Ordering::SeqCst);
        has_more || !self.busy.is_empty()
    }

    /// After a panic that no single connection accounts for. Any of them may have lost bytes, so all are closed.
    /// The socket stays open and peers connect again.
    pub fn restart(&mut self, notifier: &Notifier) {
        self.say_goodbye(PANICKED);
        self.shared.publish(&mut self.events, notifier);
    }

    /// From here on whoever has something for the thread wakes it. False when something came before that.
    pub fn falls_asleep(&self) -> bool {
        self.shared.sleeps.store(true, Ordering::SeqCst);
        lock(&self.shared.orders).is_empty()
            && (self.held.is_empty() || self.shared.backlog.load(Ordering::SeqCst) > BACKLOG_BYTES_MAX)
    }

    pub fn socket(&self) -> RawFd {
        self.socket.as_raw_fd()
    }

    pub fn has_postponed(&self) -> bool {
        !self.postponed.is_empty()
    }

    pub fn awaits_room(&self) -> bool {
        self.unsent.is_some()
    }

    pub fn next_timeout(&self) -> Option<Instant> {
        let timeouts = self.peers.values().filter_map(|peer| peer.timeout);
        timeouts
            .chain(self.gathering.values().copied())
            .chain(self.buffers_expire)
            .chain(self.returns_due)
            .min()
    }

    pub fn is_closing(&self) -> bool {
        self.closing
    }

    pub fn close(mut self, notifier: &Notifier) {
        self.say_goodbye("this end was closed");
        // Who hears of the end may bind the port again.
        drop(self.socket);
        self.events.push(Event::Closed);
        self.shared.publish(&mut self.events, notifier);
    }

    // --- Orders ------------------------------------------------------------------------------------------------------

    fn obey(&mut self, now: Instant) {
        let orders = std::mem::take(&mut *lock(&self.shared.orders));
        for order in orders {
            match order.connection().and_then(|id| self.handles.get(&id)) {
                Some(&handle) => self.guard(Site::QuicOrder, handle, |driver| driver.carry_out(now, order)),
                None => self.carry_out(now, order),
            }
        }
    }

    fn carry_out(&mut self, now: Instant, order: Order) {
        match order {
            Order::Connect(id, address, name) => self.connect(now, id, address, &name),
            Order::Secure(server) => self.settings.server = Some(*server),
            Order::Close => self.closing = true,
            Order::Disconnect(id) => {
                if let Some((_, peer, events)) = self.peer(id) {
                    peer.quic.close(now, VarInt::from_u32(0), Bytes::new());
                    peer.is_lost = true;
                    events.push(Event::Lost(id, "closed by this end".into()));
                }
            }
            Order::Open(id) => {
                if let Some((_, peer, _)) = self.peer(id) {
                    peer.wanted += 1;
                }
            }
            Order::AllowLookups(id) => {
                if let Some((_, peer, _)) = self.peer(id) {
                    peer.may_look_up = true;
                }
            }
            Order::LookUp(id, number, question) => {
                if let Some((_, peer, events)) = self.peer(id) {
                    // Earlier releases and the fallback addon take no datagrams.
                    match peer.quic.datagrams().send(lookups::encode(number, &question), true) {
                        Ok(()) => peer.lookups += 1,
                        Err(_) => events.push(Event::Answered(id, number, Bytes::new())),
                    }
                }
            }
            Order::Read(id, stream) => {
                if let Some((handle, peer, _)) = self.peer(id) {
                    peer.reading.insert(stream);
                    self.read(handle, stream);
                }
            }
            Order::ReadFrames(id, stream) => {
                if let Some((_, peer, _)) = self.peer(id) {
                    peer.decoders.entry(stream).or_default();
                    self.carry_out(now, Order::Read(id, stream));
                }
            }
            Order::WriteFrames(id, stream, loan, is_copied) => {
                if let Some((_, peer, events)) = self.peer(id) {
                    let payload = if is_copied {
                        Bytes::copy_from_slice(loan.as_ref())
                    } else {
                        Bytes::from_owner(loan)
                    };
                    peer.acks.unsent += payload.len();
                    frames::encode(payload, &mut peer.outgoing.entry(stream).or_default().chunks);
                    peer.send(stream, events);
                }
            }
            Order::Write(id, stream, bytes, tell) => {
                if let Some((_, peer, events)) = self.peer(id) {
                    peer.acks.unsent += bytes.len();
                    let outgoing = peer.outgoing.entry(stream).or_default();
                    outgoing.chunks.push_back(bytes);
                    outgoing.tell |= tell;
                    peer.send(stream, events);
                }
            }
            Order::Finish(id, stream) => {
                if let Some((_, peer, events)) = self.peer(id) {
                    peer.outgoing.entry(stream).or_default().finish = true;
                    peer.send(stream, events);
                }
            }
            Order::Reset(id, stream) => {
                if let Some((_, peer, _)) = self.peer(id) {
                    peer.outgoing.remove(&stream);
                    peer.acks.unsent = 0;
                    // It may have ended long ago.
                    let _ = peer.quic.send_stream(stream).reset(VarInt::from_u32(0));
                    peer.stop(stream);
                }
            }
            Order::Stop(id, stream) => {
                if let Some((_, peer, _)) = self.peer(id) {
                    peer.stop(stream);
                }
            }
            Order::Pause(id, stream) => {
                if let Some((_, peer, _)) = self.peer(id) {
                    peer.reading.remove(&stream);
                }
            }
        }
    }

    /// The connection an order is for, unless it is gone; it gets attention afterwards.
    fn peer(&mut self, id: ConnectionId) -> Option<(ConnectionHandle, &mut Peer, &mut Vec<Event>)> {
        let handle = *self.handles.get(&id)?;
        let peer = self.peers.get_mut(&handle).filter(|peer| !peer.is_lost)?;
        peer.acks.is_due = true;
        self.busy.insert(handle);
        Some((handle, peer, &mut self.events))
    }

    fn connect(&mut self, now: Instant, id: ConnectionId, address: SocketAddr, name: &str) {
        let Some(mut config) = self.settings.client.clone() else {
            self.events.push(Event::Lost(id, "this end dials nobody".into()));
            return;
        };
        config.transport_config(self.transport_to(address));
        match contain(Site::QuicOrder, || self.endpoint.connect(now, config, address, name)) {
            Some(Ok((handle, quic))) => self.adopt(id, handle, quic),
            Some(Err(error)) => self.events.push(Event::Lost(id, error.to_string())),
            None => self.events.push(Event::Lost(id, PANICKED.into())),
        }
    }

    fn adopt(&mut self, id: ConnectionId, handle: ConnectionHandle, quic: Connection) {
        let peer = Peer {
            id,
            quic,
            reading: HashSet::default(),
            decoders: HashMap::default(),
            outgoing: HashMap::default(),
            wanted: 0,
            taken: 0,
            is_wide: false,
            is_lost: false,
            timeout: None,
            may_look_up: false,
            lookups: 0,
            acks: HeldAcks::default(),
        };
        self.handles.insert(id, handle);
        self.peers.insert(handle, peer);
        self.busy.insert(handle);
    }

    /// Packets may become as large as the first link on the way takes them; whether the rest does, quinn finds out.
    fn transport_to(&self, address: SocketAddr) -> Arc<TransportConfig> {
        let mut config = (self.settings.transport)();
        let headers = if address.is_ipv4() { 28 } else { 48 };
        let largest = link_mtu(address)
            .map_or(1452, |mtu| mtu.saturating_sub(headers).clamp(1200, PACKET_BYTES_MAX.into()));
        let mut discovery = MtuDiscoveryConfig::default();
        discovery.upper_bound(largest as u16).black_hole_cooldown(PROBE_AFTER_LOSS).interval(PROBE_AGAIN);
        config.mtu_discovery_config(Some(discovery));
        Arc::new(config)
    }

    // --- Packets -----------------------------------------------------------------------------------------------------

    /// True when there may be more.
    fn receive(&mut self, now: &mut Instant, turn: Turn) -> bool {
        let is_home = turn == Turn::ReceiveAtHome;
        let first = is_home.then_some(FIRST_DATAGRAMS_AT_HOME);
        let mut bytes = 0;
        for wanted in first.into_iter().chain([DATAGRAMS_AT_ONCE; RECEIVES_AT_ONCE]) {
            let mut metas = [RecvMeta::default(); DATAGRAMS_AT_ONCE];
            let rooms = &mut self.buffers.rooms()[..wanted];
            let count = match self.state.recv((&self.socket).into(), rooms, &mut metas) {
                Ok(count) => count,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return false,
                // What an earlier packet of ours met on its way.
                Err(_) => continue,
            };
            // The thread may have waited for a processor: by an earlier time the round trip would look shorter than the line is.
            *now = Instant::now();
            for (at, meta) in metas.iter().enumerate().take(count) {
                bytes += meta.len;
                let mut packets = self.buffers.take(at, meta.len, *now);
                while !packets.is_empty() {
                    let packet = packets.split_to(meta.stride.clamp(1, packets.len()));
                    self.handle(*now, meta, packet);
                }
            }
            // The socket is empty. If more has arrived meanwhile, it is reported as readable again.
            if count < wanted {
                return false;
            }
            if is_home && bytes > frames::BULK_BYTES {
                break;
            }
        }
        true
    }

    fn handle(&mut self, now: Instant, meta: &RecvMeta, packet: BytesMut) {
        let mut answer = std::mem::take(&mut self.packet);
        answer.clear();
        let bytes = packet.len();
        let ecn = meta.ecn.and_then(|codepoint| quinn_proto::EcnCodepoint::from_bits(codepoint as u8));
        let event = contain(Site::QuicPacket, || {
            self.endpoint.handle(now, meta.addr, meta.dst_ip, ecn, packet, &mut answer)
        });
        match event.flatten() {
            Some(DatagramEvent::ConnectionEvent(handle, event)) => {
                self.guard(Site::QuicConnection, handle, |driver| {
                    if let Some(peer) = driver.peers.get_mut(&handle) {
                        peer.acks.note_packet(bytes);
                        peer.quic.handle_event(event);
                        driver.busy.insert(handle);
                    }
                })
            }
            Some(DatagramEvent::NewConnection(incoming)) => {
                let mut incoming = Some(incoming);
                contain(Site::QuicAccept, || incoming.take().map(|it| self.accept(now, it, &mut answer)));
                if let Some(incoming) = incoming {
                    self.endpoint.ignore(incoming);
                }
            }
            Some(DatagramEvent::Response(transmit)) => {
                self.send(&transmit, &answer);
            }
            None => {}
        }
        self.packet = answer;
    }

    fn accept(&mut self, now: Instant, incoming: Incoming, answer: &mut Vec<u8>) {
        if self.peers.len() >= self.settings.connections {
            let transmit = self.endpoint.refuse(incoming, answer);
            self.send(&transmit, answer);
            return;
        }
        // Packets with forged source addresses can occupy only half of the connections.
        let unproven_max = UNPROVEN_MAX.min(self.settings.connections / 2);
        if self.peers.len() >= unproven_max && !incoming.remote_address_validated() {
            if let Ok(transmit) = self.endpoint.retry(incoming, answer) {
                self.send(&transmit, answer);
            }
            return;
        }
        self.shared.is_heavy.store(true, Ordering::SeqCst);
        let mut config = self.settings.server.clone().expect("only a listener is dialled");
        config.transport_config(self.transport_to(incoming.remote_address()));
        match self.endpoint.accept(incoming, now, answer, Some(Arc::new(config))) {
            Ok((handle, quic)) => {
                // Dialled connections have even numbers.
                self.accepted = self.accepted.wrapping_add(2);
                self.adopt(self.accepted.wrapping_sub(1), handle, quic);
            }
            Err(error) => {
                if let Some(transmit) = error.response {
                    self.send(&transmit, answer);
                }
            }
        }
    }

    /// False when the socket has no room.
    fn send(&self, transmit: &Transmit, contents: &[u8]) -> bool {
        let transmit = quinn_udp::Transmit {
            destination: transmit.destination,
            ecn: transmit.ecn.and_then(|codepoint| quinn_udp::EcnCodepoint::from_bits(codepoint as u8)),
            contents: &contents[..transmit.size],
            segment_size: transmit.segment_size,
            src_ip: transmit.src_ip,
        };
        self.state.send((&self.socket).into(), &transmit).is_ok()
    }

    // --- Connections -------------------------------------------------------------------------------------------------

    fn expire(&mut self, now: Instant) {
        let mut failed = Vec::new();
        for (handle, peer) in &mut self.peers {
            if peer.timeout.is_some_and(|at| at <= now) {
                if contain(Site::QuicTimer, || peer.quic.handle_timeout(now)).is_none() {
                    failed.push(*handle);
                }
                peer.acks.is_due = true;
                self.busy.insert(*handle);
            }
        }
        for handle in failed {
            self.discard(handle, PANICKED);
        }
    }

    fn release_held(&mut self) {
        if self.held.is_empty() || self.shared.backlog.load(Ordering::SeqCst) > BACKLOG_BYTES_MAX {
            return;
        }
        for (handle, stream) in std::mem::take(&mut self.held) {
            self.guard(Site::QuicConnection, handle, |driver| driver.read(handle, stream));
            self.busy.insert(handle);
        }
    }

    /// A packet that quinn-proto stumbles over costs its connection, not the process.
    fn guard(&mut self, site: Site, handle: ConnectionHandle, work: impl FnOnce(&mut Driver)) {
        if contain(site, || work(self)).is_none() {
            self.discard(handle, PANICKED);
        }
    }

    /// Drops a connection without using its state. The endpoint answers its further packets with a stateless reset.
    fn discard(&mut self, handle: ConnectionHandle, reason: &str) {
        let Some(peer) = self.forget(handle) else {
            return;
        };
        if !peer.is_lost {
            self.events.push(Event::Lost(peer.id, reason.into()));
        }
        contain(Site::QuicConnection, || {
            self.endpoint.handle_event(handle, EndpointEvent::drained());
            drop(peer);
        });
    }

    fn forget(&mut self, handle: ConnectionHandle) -> Option<Peer> {
        let peer = self.peers.remove(&handle)?;
        self.handles.remove(&peer.id);
        self.wide -= usize::from(peer.is_wide);
        Some(peer)
    }

    /// Lets a connection say what it has to say, to us and to the network.
    fn attend(&mut self, now: Instant, handle: ConnectionHandle, turn: Turn) {
        let mut readable = Vec::new();
        let events_before = self.events.len();
        let Some(peer) = self.peers.get_mut(&handle) else {
            return;
        };
        while let Some(event) = peer.quic.poll() {
            peer.hear(event, &mut self.events, &mut readable);
        }
        let has_answered = peer.take_datagrams(&self.shared.published, &mut self.events);
        for stream in readable {
            self.read(handle, stream);
        }
        let Some(peer) = self.peers.get_mut(&handle) else {
            return;
        };
        peer.open_wanted(&mut self.events);
        peer.raise_stream_limit(self.settings.streams.into());
        let is_message = |event: &Event| matches!(event, Event::Data(..) | Event::Answered(..));
        let has_message = self.events[events_before..].iter().any(is_message);
        if turn == Turn::ReceiveAtHome && has_message && peer.acks.hold(now) {
            self.postponed.extend(has_answered.then_some(handle));
        } else {
            (peer.acks.until, peer.acks.is_due) = (None, false);
            self.transmit(now, handle);
        }
        let Some(peer) = self.peers.get_mut(&handle) else {
            return;
        };
        while let Some(event) = peer.quic.poll_endpoint_events() {
            let is_drained = event.is_drained();
            if let Some(answer) = self.endpoint.handle_event(handle, event) {
                peer.quic.handle_event(answer);
                self.busy.insert(handle);
            }
            if is_drained {
                self.forget(handle);
                return;
            }
        }
        peer.timeout = peer.quic.poll_timeout().into_iter().chain(peer.acks.until).min();
    }

    fn send_unsent(&mut self) {
        if self.unsent.as_ref().is_some_and(|(transmit, contents)| self.send(transmit, contents)) {
            self.unsent = None;
            self.busy.extend(self.stalled.drain());
        }
    }

    fn transmit(&mut self, now: Instant, handle: ConnectionHandle) {
        for _ in 0..BURSTS_AT_ONCE {
            if self.unsent.is_some() {
                self.stalled.insert(handle);
                return;
            }
            let Some(peer) = self.peers.get_mut(&handle) else {
                return;
            };
            let most = BURST_BYTES / usize::from(peer.quic.current_mtu());
            let most = most.clamp(1, self.state.max_gso_segments());
            self.packet.clear();
            let Some(transmit) = peer.quic.poll_transmit(now, most, &mut self.packet) else {
                return;
            };
            peer.acks.unsent = peer.acks.unsent.saturating_sub(transmit.size);
            if !self.send(&transmit, &self.packet) {
                self.unsent = Some((transmit, self.packet.clone()));
            }
        }
        self.busy.insert(handle);
    }

    /// Hands on what has arrived on a stream.
    fn read(&mut self, handle: ConnectionHandle, id: StreamId) {
        let Some(peer) = self.peers.get_mut(&handle) else {
            return;
        };
        if !peer.reading.contains(&id) {
            // A reset discards the unread bytes, so it need not wait for the reader.
            if let Ok(Some(_)) = peer.quic.recv_stream(id).received_reset() {
                self.events.push(Event::Failed(peer.id, id));
            }
            return;
        }
        if self.shared.backlog.load(Ordering::SeqCst) > BACKLOG_BYTES_MAX {
            self.held.push((handle, id));
            return;
        }
        let mut stream = peer.quic.recv_stream(id);
        let Ok(mut chunks) = stream.read(true) else {
            return;
        };
        let mut data = Vec::new();
        let end = loop {
            match chunks.next(usize::MAX) {
                Ok(Some(chunk)) => data.push(chunk.bytes),
                Ok(None) => break Some(Event::Ended(peer.id, id)),
                Err(quinn_proto::ReadError::Blocked) => break None,
                Err(quinn_proto::ReadError::Reset(_)) => break Some(Event::Failed(peer.id, id)),
            }
        };
        let _ = chunks.finalize();
        if !peer.is_wide {
            peer.taken += length_of(&data) as u64;
            if peer.taken >= self.settings.first_window && self.wide < WIDE_MAX {
                peer.is_wide = true;
                self.wide += 1;
                peer.quic.set_receive_window(self.settings.window);
            }
        }
        let (mut parts, mut is_gathering) = (Vec::new(), false);
        if let Some(decoder) = peer.decoders.get_mut(&id) {
            parts = decoder.decode(data);
            parts.extend(end.as_ref().and_then(|_| decoder.end_piece()));
            is_gathering = decoder.is_gathering();
        } else if !data.is_empty() {
            parts.push(Part::Raw(data));
        }
        if parts.iter().any(|part| matches!(part, Part::Payload(_))) {
            self.gathering.remove(&(handle, id));
        }
        if is_gathering {
            self.gathering.entry((handle, id)).or_insert_with(|| Instant::now() + GATHER_TIME);
            self.shared.is_heavy.store(true, Ordering::SeqCst);
        }
        self.events.extend(parts.into_iter().map(|part| self.shared.event_of(peer.id, id, part)));
        if let Some(end) = end {
            peer.reading.remove(&id);
            peer.decoders.remove(&id);
            self.events.push(end);
        }
    }

    /// Hands on the pieces whose frames arrive slowly, so that the timeouts of JavaScript see progress.
    fn end_late_pieces(&mut self, now: Instant) {
        self.gathering.retain(|(handle, id), until| {
            if now < *until {
                return true;
            }
            if let Some(peer) = self.peers.get_mut(handle) {
                let piece = peer.decoders.get_mut(id).and_then(Decoder::end_piece);
                self.events.extend(piece.map(|piece| self.shared.event_of(peer.id, *id, piece)));
            }
            false
        });
    }

    /// Lets go of the buffers that are no longer needed. JavaScript takes returned loans with its next events, and is woken
    /// for them only if none come.
    fn release_buffers(&mut self, now: Instant, notifier: &Notifier) {
        let loans = &self.shared.loans;
        self.buffers_expire = loans.expire_stock(now).into_iter().chain(self.buffers.expire(now)).min();
        self.returns_due = loans.has_returned().then(|| self.returns_due.unwrap_or(now + RETURN_DELAY));
        if self.returns_due.take_if(|due| *due <= now).is_some() {
            notifier.notify();
        }
    }

    /// Tells every peer that this end is gone; nobody waits for an answer.
    fn say_goodbye(&mut self, reason: &str) {
        let now = Instant::now();
        for handle in self.peers.keys().copied().collect::<Vec<_>>() {
            contain(Site::QuicConnection, || {
                let quic = &mut self.peers.get_mut(&handle)?.quic;
                quic.close(now, VarInt::from_u32(0), Bytes::new());
                self.packet.clear();
                let transmit = quic.poll_transmit(now, 1, &mut self.packet)?;
                Some(self.send(&transmit, &self.packet))
            });
            self.discard(handle, reason);
        }
    }
}

impl Peer {
    fn hear(&mut self, event: QuicEvent, events: &mut Vec<Event>, readable: &mut Vec<StreamId>) {
        match event {
            QuicEvent::Connected => {
                let chain = self.quic.crypto_session().peer_identity();
                let chain =
                    chain.and_then(|any| any.downcast::<Vec<rustls::pki_types::CertificateDer>>().ok());
                let certificate = chain.and_then(|chain| chain.first().map(|first| first.to_vec()));
                let address = || {
                    let address = self.quic.remote_address();
                    format!("{} {}", address.ip(), address.port()).into_bytes()
                };
                events.push(Event::Connected(self.id, certificate.unwrap_or_else(address)));
            }
            QuicEvent::ConnectionLost { reason } if !self.is_lost => {
                self.is_lost = true;
                events.push(Event::Lost(self.id, reason.to_string()));
            }
            QuicEvent::Stream(StreamEvent::Opened { dir: Dir::Bi }) => {
                while let Some(stream) = self.quic.streams().accept(Dir::Bi) {
                    events.push(Event::Accepted(self.id, stream));
                    // quinn-proto reports no `Readable` for the frame that opens a stream, which may be a reset.
                    readable.push(stream);
                }
            }
            QuicEvent::Stream(StreamEvent::Readable { id }) => readable.push(id),
            QuicEvent::Stream(StreamEvent::Writable { id }) => self.send(id, events),
            QuicEvent::Stream(StreamEvent::Stopped { id, error_code }) => {
                self.outgoing.remove(&id);
                self.acks.unsent = 0;
                // RFC 9000 section 3.5 requires RESET_STREAM; without it the stream is never freed. It may be reset already.
                let _ = self.quic.send_stream(id).reset(error_code);
                events.push(Event::Stopped(self.id, id));
            }
            _ => {}
        }
    }

    /// The end that has dialled gets answers, and the other one questions. True if it has answered one.
    fn take_datagrams(&mut self, published: &Published, events: &mut Vec<Event>) -> bool {
        let mut has_answered = false;
        while let Some(datagram) = self.quic.datagrams().recv() {
            let Some((number, content)) = lookups::decode(datagram) else {
                continue;
            };
            if self.quic.side().is_client() {
                // Only a lookup may add an event, so that a peer cannot fill the queue.
                if self.lookups > 0 {
                    self.lookups -= 1;
                    events.push(Event::Answered(self.id, number, Bytes::copy_from_slice(&content)));
                }
            } else if self.may_look_up {
                has_answered |= self.quic.datagrams().send(published.answer(number, &content), true).is_ok();
            }
        }
        has_answered
    }

    fn stop(&mut self, id: StreamId) {
        self.reading.remove(&id);
        self.decoders.remove(&id);
        // It may have ended long ago.
        let _ = self.quic.recv_stream(id).stop(VarInt::from_u32(0));
    }

    /// Doubles the limit, up to `most`, when the peer uses more than half of it.
    fn raise_stream_limit(&mut self, most: u64) {
        let limit = self.quic.max_concurrent_streams(Dir::Bi);
        if limit < most && 2 * self.quic.streams().remote_open_streams(Dir::Bi) > limit {
            self.quic.set_max_concurrent_streams(Dir::Bi, VarInt::from_u32(most.min(2 * limit) as u32));
        }
    }

    fn open_wanted(&mut self, events: &mut Vec<Event>) {
        while self.wanted > 0 && !self.is_lost {
            let Some(stream) = self.quic.streams().open(Dir::Bi) else {
                return;
            };
            self.wanted -= 1;
            events.push(Event::Opened(self.id, stream));
        }
    }

    /// Gives a stream as much as it takes of what waits for it.
    fn send(&mut self, id: StreamId, events: &mut Vec<Event>) {
        let Some(outgoing) = self.outgoing.get_mut(&id) else {
            return;
        };
        let mut stream = self.quic.send_stream(id);
        // To the end, or until it blocks: only then quinn-proto tells when there is room.
        while !outgoing.chunks.is_empty() {
            let chunks = outgoing.chunks.make_contiguous();
            match stream.write_chunks(chunks) {
                Ok(written) => drop(outgoing.chunks.drain(..written.chunks)),
                Err(quinn_proto::WriteError::Blocked) => return,
                // The peer does not want it: `Stopped` tells, or has told.
                Err(_) => outgoing.chunks.clear(),
            }
        }
        if outgoing.tell {
            events.push(Event::Written(self.id, id));
        }
        if outgoing.finish {
            let _ = stream.finish();
        }
        self.outgoing.remove(&id);
    }
}

/// What the kernel says of the link over which an address is reached; nothing is sent.
fn link_mtu(address: SocketAddr) -> Option<usize> {
    let any: IpAddr = match address {
        SocketAddr::V4(_) => std::net::Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => std::net::Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect(address).ok()?;
    let (level, option) = match address {
        SocketAddr::V4(_) => (libc::IPPROTO_IP, libc::IP_MTU),
        SocketAddr::V6(_) => (libc::IPPROTO_IPV6, libc::IPV6_MTU),
    };
    let mut mtu: libc::c_int = 0;
    let mut length = size_of::<libc::c_int>() as libc::socklen_t;
    // SAFETY: room for one number, as `length` says.
    let status =
        unsafe { libc::getsockopt(socket.as_raw_fd(), level, option, (&raw mut mtu).cast(), &mut length) };
    (status == 0).then_some(mtu as usize)
}
