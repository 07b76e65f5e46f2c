//! One client: what it sends is decrypted and passed to its socket at JavaScript, what JavaScript replies (line.rs) is encrypted and sent.
//!
//! Invariants:
//!   1. Neither side is read while something of it waits for the other side: a slow reader slows its sender, and memory is bounded.
//!   2. The end of one side is passed on after everything that came before it.

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::ops::RangeInclusive;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

use rustls::server::UnbufferedServerConnection;
use rustls::unbuffered::{ConnectionState, UnbufferedStatus, WriteTraffic};
use rustls::ProtocolVersion;

use super::buffers::{limit_unsent, set_send_buffer, BufferSize, Unmerged};
use super::failure::{is_closed, needs_openssl, Failure, Reason};
use super::time_limit::TimeLimit;
use crate::panics::{contain, Site};

/// The most that is read or encrypted at once.
const WINDOW: usize = 256 * 1024;
/// Of replies: what the TCP socket queues unsent, and up to `WINDOW` what is encrypted at once.
const OUTBOUND_BYTES: RangeInclusive<usize> = SHORT_REPLY..=8 * WINDOW;
/// Of requests: what is read at once, and the buffer of the socket to JavaScript.
const INBOUND_BYTES: RangeInclusive<usize> = 32 * 1024..=2 * WINDOW;
/// More than the headers and tags of the records in a `WINDOW`.
const WINDOW_OVERHEAD: usize = 1024;
/// The longest handshake message with its records is shorter.
const PARTIAL_MAX: usize = 80 * 1024;
/// Of one write of JavaScript: a window of a reply, and headers.
pub const REPLY_MAX: usize = 2048 * 1024 + HEAD_MAX;
/// Of the headers in such a write.
pub const HEAD_MAX: usize = 64 * 1024;
/// What `Connection::send` encrypts at once.
const SLICE_MAX: usize = HEAD_MAX + WINDOW;
/// A record has 29 bytes more at most, and each of the up to 4096 parts of a write begins one.
pub const SEALED_MAX: usize = SLICE_MAX + SLICE_MAX / 256 + 4096 * 29 + PARTIAL_MAX;
/// So little is sent by JavaScript itself, whatever else the connection carries.
const SHORT_REPLY: usize = 16 * 1024;
const HANDSHAKE_RECORD: u8 = 22;
const HANDSHAKE_TIME: Duration = Duration::from_secs(10);
/// How long a client may take none of the last bytes, after JavaScript has closed its socket.
const FLUSH_TIME: Duration = Duration::from_secs(30);
/// How long a client may take to hang up after it has everything: who hangs up on it at once may rob it of the last bytes.
const LINGER_TIME: Duration = Duration::from_secs(2);
/// Of a request with its reply: from here on another thread does the work.
const HEAVY: usize = 160 * 1024;
/// So many exchanges that are no longer heavy bring a connection back to JavaScript.
const LIGHT_EXCHANGES: u32 = 3;
/// Then it is the turn of other connections.
const ROUNDS_AT_ONCE: usize = 4;

/// What a connection needs from the `Line` that holds it.
pub trait Owner {
    /// The response for a client that does not use TLS.
    fn refusal(&self) -> &[u8];
    /// Reports a refused client to JavaScript.
    fn refuse(&self, peer: SocketAddr, failure: Failure);
    /// Opens the socket to JavaScript after the handshake.
    fn admit(&self, peer: SocketAddr, version: Option<ProtocolVersion>) -> io::Result<UnixStream>;
    /// What the buffer that JavaScript has lent still takes (inbox.rs).
    fn room(&self) -> usize;
    /// Copies what fits into that buffer, and returns how much.
    fn fill(&self, bytes: &[u8]) -> usize;
    /// Like `fill`, for bytes that wait if they do not fit. `None`: they all go to the socket.
    fn offer(&self, bytes: &[u8]) -> Option<usize>;
    /// The client sends no more. True if the socket may end now.
    fn offer_end(&self) -> bool;
    /// Lets `send` continue the lent reply, and gives it back once `send` returns true. False if there is none.
    fn continue_reply(
        &self,
        send: impl FnOnce(&[u8], &[&[u8]], &mut usize) -> Result<bool, Failure>,
    ) -> Result<bool, Failure>;
}

/// Room to work in, for all connections of a thread.
pub struct Memory {
    /// From the client, encrypted.
    wire: Vec<u8>,
    /// From the client, decrypted.
    request: Vec<u8>,
    /// For the client, encrypted.
    sealed: Vec<u8>,
}

impl Default for Memory {
    fn default() -> Memory {
        Memory {
            wire: vec![0; PARTIAL_MAX + WINDOW],
            request: Vec::with_capacity(WINDOW),
            sealed: vec![0; SEALED_MAX],
        }
    }
}

/// What a side had no room for.
#[derive(Default)]
struct Backlog {
    bytes: Vec<u8>,
    at: usize,
}

impl Backlog {
    fn is_empty(&self) -> bool {
        self.at == self.bytes.len()
    }

    fn push(&mut self, bytes: &[u8]) {
        if self.is_empty() {
            self.clear();
        }
        self.bytes.extend_from_slice(bytes);
    }

    fn clear(&mut self) {
        self.bytes.clear();
        self.at = 0;
    }

    /// True when something was written.
    fn flush(&mut self, to: &mut impl Write, side: &mut Side) -> io::Result<bool> {
        let count = write_some(to, &self.bytes[self.at..], side)?;
        self.at += count;
        if self.is_empty() && self.bytes.capacity() > 0 {
            // Connections are idle most of the time.
            *self = Backlog::default();
        }
        Ok(count > 0)
    }

    /// Writes at once what finds room, in order, and keeps the rest.
    fn pass(&mut self, bytes: &[u8], to: &mut impl Write, side: &mut Side) -> io::Result<()> {
        let count = if self.is_empty() { write_some(to, bytes, side)? } else { 0 };
        if count < bytes.len() {
            self.push(&bytes[count..]);
        }
        Ok(())
    }
}

fn write_some(to: &mut impl Write, bytes: &[u8], side: &mut Side) -> io::Result<usize> {
    let mut at = 0;
    while at < bytes.len() && side.can_write {
        match to.write(&bytes[at..]) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(count) => at += count,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => side.can_write = false,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(at)
}

/// What is known of the socket to a side.
#[derive(Default)]
struct Side {
    can_read: bool,
    can_write: bool,
    /// The poll tells when there is room again: asked only while there is none, because each answer wakes a thread.
    awaits_room: bool,
    /// Its end is on the way: it has to be read.
    hangs_up: bool,
    /// The connection was reset or has timed out.
    is_broken: bool,
    has_ended: bool,
}

impl Side {
    fn hear(&mut self, events: u32) {
        let events = events as libc::c_int;
        let is_over = events & (libc::EPOLLRDHUP | libc::EPOLLHUP | libc::EPOLLERR) != 0;
        self.hangs_up |= is_over;
        self.is_broken |= events & libc::EPOLLERR != 0;
        self.can_read |= is_over || events & libc::EPOLLIN != 0;
        self.can_write |= events & (libc::EPOLLOUT | libc::EPOLLHUP | libc::EPOLLERR) != 0;
    }

    /// Bytes read; `None`: there are none now.
    fn read(&mut self, from: &mut impl Read, room: &mut [u8]) -> io::Result<Option<usize>> {
        match from.read(room) {
            Ok(0) => {
                self.has_ended = true;
                Ok(Some(0))
            }
            Ok(count) => {
                // Less than there was room for: all that there is, and the kernel tells when there is more.
                self.can_read = count == room.len() || self.hangs_up;
                Ok(Some(count))
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                self.can_read = false;
                Ok(None)
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => Ok(None),
            Err(error) => Err(error),
        }
    }
}

pub enum Turn {
    /// Nothing more can be done now.
    Idle,
    /// More can be done at once.
    Busy,
    Over,
    /// Node.js has to do the handshake: see `hand_over`.
    NeedsOpenSsl,
}

pub struct Connection {
    pub peer: SocketAddr,
    tcp: TcpStream,
    tls: UnbufferedServerConnection,
    /// To JavaScript, from the handshake on.
    socket: Option<UnixStream>,
    client: Side,
    node: Side,
    /// The beginning of a record.
    partial: Vec<u8>,
    to_client: Backlog,
    to_node: Backlog,
    /// Decrypted while JavaScript had diverted the input and lent no buffer. It comes after `to_node`.
    diverted: Backlog,
    outbound: BufferSize,
    inbound: BufferSize,
    has_begun: bool,
    /// All that the client has sent, until rustls answers it.
    hello: Option<Vec<u8>>,
    needs_openssl: bool,
    /// close_notify is sent, or waits in `to_client`.
    has_closed_tls: bool,
    /// The client was told that nothing more comes.
    has_parted: bool,
    /// So was JavaScript.
    has_passed_end: bool,
    time_limit: Option<TimeLimit>,
    /// Bytes since the client began its last request.
    exchange: usize,
    has_replied: bool,
    /// Exchanges since the last heavy one.
    light: u32,
}

impl Connection {
    pub fn new(
        tcp: TcpStream,
        peer: SocketAddr,
        tls: UnbufferedServerConnection,
        now: Instant,
    ) -> io::Result<Connection> {
        tcp.set_nonblocking(true)?;
        tcp.set_nodelay(true)?;
        limit_unsent(tcp.as_raw_fd(), *OUTBOUND_BYTES.start());
        Ok(Connection {
            peer,
            tcp,
            tls,
            socket: None,
            client: Side { can_write: true, ..Side::default() },
            node: Side { can_read: true, can_write: true, ..Side::default() },
            partial: Vec::new(),
            to_client: Backlog::default(),
            to_node: Backlog::default(),
            diverted: Backlog::default(),
            outbound: BufferSize::new(OUTBOUND_BYTES, now),
            inbound: BufferSize::new(INBOUND_BYTES, now),
            has_begun: false,
            hello: Some(Vec::new()),
            needs_openssl: false,
            has_closed_tls: false,
            has_parted: false,
            has_passed_end: false,
            time_limit: Some(TimeLimit::new(HANDSHAKE_TIME, now)),
            exchange: 0,
            has_replied: false,
            light: LIGHT_EXCHANGES,
        })
    }

    pub fn client(&self) -> RawFd {
        self.tcp.as_raw_fd()
    }

    pub fn node(&self) -> Option<RawFd> {
        self.socket.as_ref().map(UnixStream::as_raw_fd)
    }

    pub fn hear(&mut self, is_node: bool, events: u32) {
        if is_node { &mut self.node } else { &mut self.client }.hear(events);
    }

    /// Whether it carries large bodies.
    pub fn is_heavy(&self) -> bool {
        self.exchange >= HEAVY || self.light < LIGHT_EXCHANGES
    }

    fn weigh(&mut self, bytes: usize, is_reply: bool) {
        if self.has_replied && !is_reply {
            self.light = if self.exchange >= HEAVY { 0 } else { self.light.saturating_add(1) };
            self.exchange = 0;
        }
        self.has_replied = is_reply;
        self.exchange += bytes;
    }

    /// Whether the client has sent nothing. Load balancers check a port that way.
    pub fn is_silent(&self) -> bool {
        !self.has_begun
    }

    /// Whether the handshake has neither succeeded nor been reported as failed.
    pub fn is_handshaking(&self) -> bool {
        self.socket.is_none() && !self.node.has_ended
    }

    /// A second descriptor of the TCP socket, and the bytes that were read from it.
    pub fn hand_over(&mut self) -> io::Result<(OwnedFd, Vec<u8>)> {
        Ok((self.tcp.try_clone()?.into(), self.hello.take().unwrap_or_default()))
    }

    /// The client has all that it gets.
    pub fn has_parted(&self) -> bool {
        self.has_parted
    }

    /// Sockets of which something else has to be heard from now on than before: whether it is that to JavaScript, and whether room is awaited.
    pub fn changes(&mut self) -> impl Iterator<Item = (RawFd, bool, bool)> {
        let node = self.node().map(|socket| (socket, true));
        let sockets = [Some((self.client(), false)), node];
        let mut changed = Vec::new();
        for (socket, is_node) in sockets.into_iter().flatten() {
            let side = if is_node { &mut self.node } else { &mut self.client };
            if side.awaits_room == side.can_write {
                side.awaits_room = !side.can_write;
                changed.push((socket, is_node, side.awaits_room));
            }
        }
        changed.into_iter()
    }

    /// A new poll asks for neither side's room.
    pub fn forget_poll(&mut self) {
        self.client.awaits_room = false;
        self.node.awaits_room = false;
    }

    /// The kernel reports room only when half of the unsent queue has drained. That takes a client that was fast
    /// and has become slow too long, so such a connection tries to write without being told. True if it should now.
    pub fn retries_write(&mut self) -> bool {
        let retries = !self.to_client.is_empty() && self.outbound.bytes() > WINDOW;
        self.client.can_write |= retries;
        retries
    }

    pub fn is_late(&mut self, now: Instant) -> bool {
        self.time_limit.as_mut().is_some_and(|limit| limit.has_expired(now))
    }

    /// Moves what can be moved, for a while. Err: the client is gone, or speaks no TLS that we know.
    pub fn pump(&mut self, memory: &mut Memory, line: &impl Owner, now: Instant) -> Result<Turn, Failure> {
        for _ in 0..ROUNDS_AT_ONCE {
            // In this order: who has heard of the end of JavaScript finds what it lent before.
            let mut has_moved = self.flush()? | self.hear_node() | self.reply(memory, line)?;
            has_moved |= self.offer_diverted(line)?;
            if has_moved && self.node.has_ended && !self.has_parted {
                self.time_limit = Some(TimeLimit::new(FLUSH_TIME, now));
            }
            if self.client.can_read && !self.client.has_ended && self.has_passed_all() {
                has_moved |= self.receive(memory, line, now)?;
            }
            if self.needs_openssl {
                return Ok(Turn::NeedsOpenSsl);
            }
            // Reading and writing would tell so, too, but a connection that waits for JavaScript does neither.
            if self.client.is_broken && self.socket.is_some() {
                return Ok(Turn::Over);
            }
            self.pass_ends(memory, line, now)?;
            if self.is_over() {
                return Ok(Turn::Over);
            }
            if !has_moved {
                return Ok(Turn::Idle);
            }
        }
        Ok(Turn::Busy)
    }

    fn flush(&mut self) -> Result<bool, Failure> {
        let mut has_moved = false;
        if !self.to_client.is_empty() {
            has_moved |= self.to_client.flush(&mut Unmerged(self.tcp.as_raw_fd()), &mut self.client)?;
        }
        if let (false, Some(socket)) = (self.to_node.is_empty(), &mut self.socket) {
            match self.to_node.flush(socket, &mut self.node) {
                Ok(moved) => has_moved |= moved,
                // JavaScript has closed it, and wants nothing more.
                Err(error) if is_closed(&error) => self.to_node.clear(),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(has_moved)
    }

    fn has_passed_all(&self) -> bool {
        self.to_node.is_empty() && self.diverted.is_empty()
    }

    /// True when something has moved.
    fn offer_diverted(&mut self, line: &impl Owner) -> Result<bool, Failure> {
        if self.diverted.is_empty() {
            return Ok(false);
        }
        let mut waiting = std::mem::take(&mut self.diverted);
        if self.node.has_ended {
            return Ok(true);
        }
        let count = self.pass_on(&waiting.bytes[waiting.at..], line)?;
        waiting.at += count;
        if !waiting.is_empty() {
            self.diverted = waiting;
        }
        Ok(count > 0)
    }

    /// Returns how many of the decrypted bytes have a place.
    fn pass_on(&mut self, bytes: &[u8], line: &impl Owner) -> Result<usize, Failure> {
        let Some(socket) = self.socket.as_mut().filter(|_| !bytes.is_empty()) else {
            return Ok(bytes.len());
        };
        if let Some(count) = line.offer(bytes) {
            return Ok(count);
        }
        // If JavaScript has closed it, it wants nothing more. After any other error the request would have a gap.
        match self.to_node.pass(bytes, socket, &mut self.node) {
            Err(error) if !is_closed(&error) => Err(error.into()),
            _ => Ok(bytes.len()),
        }
    }

    /// Bytes for a lent buffer do not count for the socket's own. That one is kept short, because the start of the
    /// next body fills it before JavaScript has seen the headers.
    fn size_inbound(&mut self, count: usize, is_for_buffer: bool, now: Instant) {
        let before = self.inbound.bytes();
        if is_for_buffer {
            self.inbound = BufferSize::new(INBOUND_BYTES, now);
        } else {
            self.inbound.count(count, now);
        }
        if let Some(socket) = self.socket.as_ref().filter(|_| self.inbound.bytes() != before) {
            set_send_buffer(socket.as_raw_fd(), self.inbound.bytes());
        }
    }

    /// From the client towards JavaScript.
    fn receive(&mut self, memory: &mut Memory, line: &impl Owner, now: Instant) -> Result<bool, Failure> {
        let kept = self.partial.len();
        memory.wire[..kept].copy_from_slice(&self.partial);
        let lent = line.room();
        let wanted = if lent > 0 { lent + WINDOW_OVERHEAD } else { self.inbound.bytes() };
        let room = &mut memory.wire[kept..kept + wanted.clamp(*INBOUND_BYTES.start(), WINDOW)];
        let Some(count) = self.client.read(&mut self.tcp, room)? else {
            return Ok(false);
        };
        if count == 0 {
            return Ok(true);
        }
        // Discarded bytes count too, so that the rest of a refused body leaves the thread of JavaScript.
        self.weigh(count, false);
        if self.node.has_ended {
            return Ok(true);
        }
        if !std::mem::replace(&mut self.has_begun, true) && memory.wire[0] != HANDSHAKE_RECORD {
            self.to_client.push(line.refusal());
            self.node.has_ended = true;
            line.refuse(self.peer, Failure::new(Reason::NotTls, "the client does not use TLS"));
            return Ok(true);
        }
        self.hello.take_if(|hello| hello.len() > PARTIAL_MAX);
        if let Some(hello) = &mut self.hello {
            hello.extend_from_slice(&memory.wire[kept..kept + count]);
        }
        let was_shaking = self.tls.is_handshaking();
        let used = self.decrypt(memory, kept + count, line)?;
        self.partial.clear();
        self.partial.extend_from_slice(&memory.wire[used..kept + count]);
        if self.partial.len() > PARTIAL_MAX {
            return Err(Failure::new(Reason::Other, "a record is too long"));
        }
        if was_shaking && !self.tls.is_handshaking() {
            let socket = line.admit(self.peer, self.tls.protocol_version())?;
            set_send_buffer(socket.as_raw_fd(), self.inbound.bytes());
            self.socket = Some(socket);
            self.time_limit = None;
        }
        if self.socket.is_some() {
            self.size_inbound(count, lent > 0, now);
        }
        let passed = self.pass_on(&memory.request, line)?;
        self.diverted.push(&memory.request[passed..]);
        Ok(true)
    }

    /// Decrypts whole records into the lent buffer, and what does not fit there into `memory.request`; how far it got.
    fn decrypt(&mut self, memory: &mut Memory, filled: usize, line: &impl Owner) -> Result<usize, Failure> {
        let Memory { wire, request, sealed, .. } = memory;
        request.clear();
        let mut at = 0;
        let mut failure = None;
        loop {
            let UnbufferedStatus { discard, state, .. } = self.tls.process_tls_records(&mut wire[at..filled]);
            let mut used = discard;
            match state {
                Ok(ConnectionState::ReadTraffic(mut traffic)) => {
                    while let Some(record) = traffic.next_record() {
                        let record = record?;
                        used += record.discard;
                        // A buffer that has been lent meanwhile must get the earlier bytes first.
                        let count = if request.is_empty() { line.fill(record.payload) } else { 0 };
                        request.extend_from_slice(&record.payload[count..]);
                    }
                }
                Ok(ConnectionState::EncodeTlsData(mut data)) => {
                    self.hello = None;
                    let count = data.encode(sealed).map_err(Failure::internal)?;
                    self.to_client.pass(
                        &sealed[..count],
                        &mut Unmerged(self.tcp.as_raw_fd()),
                        &mut self.client,
                    )?;
                }
                Ok(ConnectionState::TransmitTlsData(data)) => data.done(),
                Ok(ConnectionState::PeerClosed) => self.client.has_ended = true,
                Ok(_) => return failure.map_or(Ok(at + used), Err),
                Err(error) if self.hello.is_some() && needs_openssl(&error) => {
                    self.needs_openssl = true;
                    return Ok(filled);
                }
                Err(error) if failure.is_some() => return Err(failure.unwrap_or_else(|| error.into())),
                Err(error) => failure = Some(error.into()),
            }
            // Only an alert for the client may follow: rustls must not read on.
            if let Some(failure) = failure.take_if(|_| !self.tls.wants_write()) {
                return Err(failure);
            }
            at += used;
        }
    }

    /// What JavaScript writes to its socket only rings; the end of it is the end of its replies.
    fn hear_node(&mut self) -> bool {
        let (true, false, Some(socket)) = (self.node.can_read, self.node.has_ended, &mut self.socket) else {
            return false;
        };
        // An error: JavaScript has destroyed it.
        self.node.has_ended |= self.node.read(socket, &mut [0; 64]).is_err();
        self.node.has_ended || self.node.can_read
    }

    /// From JavaScript towards the client.
    fn reply(&mut self, memory: &mut Memory, line: &impl Owner) -> Result<bool, Failure> {
        if !self.has_sent_all() {
            return Ok(false);
        }
        line.continue_reply(|head, body, done| self.send(head, body, done, &mut memory.sealed))
    }

    pub fn has_sent_all(&self) -> bool {
        self.to_client.is_empty()
    }

    /// Whether sending costs JavaScript less than handing over does.
    pub fn sends_at_once(&self, bytes: usize) -> bool {
        self.has_sent_all() && (bytes <= SHORT_REPLY || (!self.is_heavy() && self.exchange + bytes < HEAVY))
    }

    /// Sends `head` and `body` from `done` on, slice by slice, until the client has no more room. So at most one slice
    /// waits in `to_client`. True when everything is encrypted. At most `REPLY_MAX` bytes.
    pub fn send(
        &mut self,
        head: &[u8],
        body: &[&[u8]],
        done: &mut usize,
        sealed: &mut [u8],
    ) -> Result<bool, Failure> {
        let now = Instant::now();
        let length = head.len() + length_of(body);
        while *done < length {
            if !self.has_sent_all() {
                return Ok(false);
            }
            let mut parts = vec![head.get(*done..).unwrap_or_default()];
            let (mut skipped, mut room) =
                (done.saturating_sub(head.len()), self.outbound.bytes().min(WINDOW));
            for part in body {
                let rest = part.get(skipped..).unwrap_or_default();
                let piece = &rest[..rest.len().min(room)];
                skipped = skipped.saturating_sub(part.len());
                room -= piece.len();
                parts.push(piece);
            }
            let bytes = length_of(&parts);
            self.send_slice(&parts, bytes, sealed)?;
            *done += bytes;
            if let Some(bytes) = self.outbound.count(bytes, now) {
                limit_unsent(self.client(), bytes);
            }
        }
        Ok(true)
    }

    fn send_slice(&mut self, parts: &[&[u8]], bytes: usize, sealed: &mut [u8]) -> Result<(), Failure> {
        self.weigh(bytes, true);
        self.write(sealed, |mut traffic, sealed| {
            // One record: clients that leave a small body unread count on having got it with the headers.
            if bytes <= SHORT_REPLY && !parts[0].is_empty() {
                return traffic.encrypt(&parts.concat(), sealed).map_err(Failure::internal);
            }
            let mut parts = parts.iter().filter(|part| !part.is_empty());
            parts.try_fold(0, |at, part| {
                Ok(at + traffic.encrypt(part, &mut sealed[at..]).map_err(Failure::internal)?)
            })
        })
    }

    /// Sends what `encrypt` puts into `sealed`.
    fn write(
        &mut self,
        sealed: &mut [u8],
        encrypt: impl FnOnce(
            WriteTraffic<'_, rustls::server::ServerConnectionData>,
            &mut [u8],
        ) -> Result<usize, Failure>,
    ) -> Result<(), Failure> {
        let mut encrypt = Some(encrypt);
        while let Some(work) = encrypt.take() {
            let UnbufferedStatus { discard, state, .. } = self.tls.process_tls_records(&mut self.partial);
            let count = match state {
                Ok(ConnectionState::WriteTraffic(traffic)) => work(traffic, sealed)?,
                Ok(ConnectionState::Closed) => return Err(Failure::new(Reason::Closed, "TLS has ended")),
                Err(error) => return Err(error.into()),
                Ok(other) => {
                    encrypt = Some(work);
                    match other {
                        ConnectionState::EncodeTlsData(mut data) => {
                            data.encode(sealed).map_err(Failure::internal)?
                        }
                        ConnectionState::TransmitTlsData(data) => {
                            data.done();
                            0
                        }
                        ConnectionState::PeerClosed => {
                            self.client.has_ended = true;
                            0
                        }
                        _ => return Err(Failure::internal("TLS is in an impossible state")),
                    }
                }
            };
            self.partial.drain(..discard);
            self.to_client.pass(&sealed[..count], &mut Unmerged(self.tcp.as_raw_fd()), &mut self.client)?;
        }
        Ok(())
    }

    fn pass_ends(&mut self, memory: &mut Memory, line: &impl Owner, now: Instant) -> Result<(), Failure> {
        let is_end_due = self.client.has_ended && self.has_passed_all() && !self.has_passed_end;
        if is_end_due && (self.node.has_ended || line.offer_end()) {
            self.has_passed_end = true;
            if let Some(socket) = &self.socket {
                // JavaScript may have closed it already.
                let _ = socket.shutdown(Shutdown::Write);
            }
        }
        if self.node.has_ended && self.to_client.is_empty() && !self.has_closed_tls {
            self.has_closed_tls = true;
            if self.socket.is_some() {
                self.write(&mut memory.sealed, |mut traffic, sealed| {
                    traffic.queue_close_notify(sealed).map_err(Failure::internal)
                })?;
            }
            self.time_limit = Some(TimeLimit::new(FLUSH_TIME, now));
        }
        if self.has_closed_tls && self.to_client.is_empty() && !self.has_parted {
            self.has_parted = true;
            self.time_limit = Some(TimeLimit::new(LINGER_TIME, now));
            self.tcp.shutdown(Shutdown::Write)?;
        }
        Ok(())
    }

    fn is_over(&self) -> bool {
        self.client.has_ended && (self.has_parted || self.socket.is_none())
    }
}

pub fn length_of(parts: &[&[u8]]) -> usize {
    parts.iter().map(|part| part.len()).sum()
}

/// Bytes that rustls stumbles over cost their connection, not the thread with all others.
pub fn guarded<T>(work: impl FnOnce() -> Result<T, Failure>) -> Result<T, Failure> {
    contain(Site::TlsConnection, work).unwrap_or_else(|| Err(Failure::internal("the TLS library failed")))
}
