//! One client: what it sends is decrypted and passed to its socket at JavaScript, what JavaScript replies (line.rs) is encrypted and sent.
//!
//! Invariants:
//!   1. Neither side is read while something of it waits for the other side: a slow reader slows its sender, and memory is bounded.
//!   2. The end of one side is passed on after everything that came before it.

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::net::UnixStream;
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::time::{Duration, Instant};

use rustls::server::UnbufferedServerConnection;
use rustls::unbuffered::{ConnectionState, UnbufferedStatus, WriteTraffic};

use super::line::Line;

/// What is read at once.
const WINDOW: usize = 256 * 1024;
/// The longest handshake message with its records is shorter.
const PARTIAL_MAX: usize = 80 * 1024;
/// Of one write of JavaScript: a window of a reply, and headers.
pub const REPLY_MAX: usize = (512 + 64) * 1024;
/// Records of 16 KiB have 29 bytes more at most.
pub const SEALED_MAX: usize = REPLY_MAX + REPLY_MAX / 256 + PARTIAL_MAX;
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
    has_ended: bool,
}

impl Side {
    fn hear(&mut self, events: u32) {
        let events = events as libc::c_int;
        let is_over = events & (libc::EPOLLRDHUP | libc::EPOLLHUP | libc::EPOLLERR) != 0;
        self.hangs_up |= is_over;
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
    has_begun: bool,
    /// The client was told that nothing more comes.
    has_parted: bool,
    /// So was JavaScript.
    has_passed_end: bool,
    deadline: Option<Instant>,
    /// Bytes since the client began its last request.
    exchange: usize,
    has_replied: bool,
    /// Exchanges since the last heavy one.
    light: u32,
}

impl Connection {
    pub fn new(tcp: TcpStream, tls: UnbufferedServerConnection, now: Instant) -> io::Result<Connection> {
        tcp.set_nonblocking(true)?;
        tcp.set_nodelay(true)?;
        Ok(Connection {
            peer: tcp.peer_addr()?,
            tcp,
            tls,
            socket: None,
            client: Side { can_write: true, ..Side::default() },
            node: Side { can_read: true, can_write: true, ..Side::default() },
            partial: Vec::new(),
            to_client: Backlog::default(),
            to_node: Backlog::default(),
            has_begun: false,
            has_parted: false,
            has_passed_end: false,
            deadline: Some(now + HANDSHAKE_TIME),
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

    pub fn is_late(&self, now: Instant) -> bool {
        self.deadline.is_some_and(|deadline| deadline < now)
    }

    /// Moves what can be moved, for a while. Err: the client is gone, or speaks no TLS that we know.
    pub fn pump(&mut self, memory: &mut Memory, line: &Line, now: Instant) -> Result<Turn, String> {
        for _ in 0..ROUNDS_AT_ONCE {
            // In this order: who has heard of the end of JavaScript finds what it lent before.
            let mut has_moved = self.flush()? | self.hear_node() | self.reply(memory, line)?;
            if has_moved && self.node.has_ended && !self.has_parted {
                self.deadline = Some(now + FLUSH_TIME);
            }
            if self.client.can_read && !self.client.has_ended && self.to_node.is_empty() {
                has_moved |= self.receive(memory, line)?;
            }
            self.pass_ends(memory, now)?;
            if self.is_over() {
                return Ok(Turn::Over);
            }
            if !has_moved {
                return Ok(Turn::Idle);
            }
        }
        Ok(Turn::Busy)
    }

    fn flush(&mut self) -> Result<bool, String> {
        let mut has_moved = false;
        if !self.to_client.is_empty() {
            has_moved |= self.to_client.flush(&mut self.tcp, &mut self.client).map_err(text)?;
        }
        if let (false, Some(socket)) = (self.to_node.is_empty(), &mut self.socket) {
            match self.to_node.flush(socket, &mut self.node) {
                Ok(moved) => has_moved |= moved,
                // JavaScript has closed it, and wants nothing more.
                Err(_) => self.to_node.clear(),
            }
        }
        Ok(has_moved)
    }

    /// From the client towards JavaScript.
    fn receive(&mut self, memory: &mut Memory, line: &Line) -> Result<bool, String> {
        let kept = self.partial.len();
        memory.wire[..kept].copy_from_slice(&self.partial);
        let room = &mut memory.wire[kept..kept + WINDOW];
        let Some(count) = self.client.read(&mut self.tcp, room).map_err(text)? else {
            return Ok(false);
        };
        if count == 0 || self.node.has_ended {
            return Ok(true);
        }
        self.weigh(count, false);
        if !std::mem::replace(&mut self.has_begun, true) && memory.wire[0] != HANDSHAKE_RECORD {
            self.to_client.push(&line.gate.shared.refusal);
            self.node.has_ended = true;
            return Ok(true);
        }
        let was_shaking = self.tls.is_handshaking();
        let used = self.decrypt(memory, kept + count)?;
        self.partial.clear();
        self.partial.extend_from_slice(&memory.wire[used..kept + count]);
        if self.partial.len() > PARTIAL_MAX {
            return Err("a record is too long".into());
        }
        if was_shaking && !self.tls.is_handshaking() {
            self.socket =
                Some(line.gate.admit(line.number, self.peer, self.tls.protocol_version()).map_err(text)?);
            self.deadline = None;
        }
        if let Some(socket) = &mut self.socket {
            // Otherwise JavaScript has closed it, and wants nothing more.
            let _ = self.to_node.pass(&memory.request, socket, &mut self.node);
        }
        Ok(true)
    }

    /// Decrypts whole records into `memory.request`; how far it got.
    fn decrypt(&mut self, memory: &mut Memory, filled: usize) -> Result<usize, String> {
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
                        let record = record.map_err(text)?;
                        used += record.discard;
                        request.extend_from_slice(record.payload);
                    }
                }
                Ok(ConnectionState::EncodeTlsData(mut data)) => {
                    let count = data.encode(sealed).map_err(text)?;
                    self.to_client.pass(&sealed[..count], &mut self.tcp, &mut self.client).map_err(text)?;
                }
                Ok(ConnectionState::TransmitTlsData(data)) => data.done(),
                Ok(ConnectionState::PeerClosed) => self.client.has_ended = true,
                Ok(_) => return failure.map_or(Ok(at + used), Err),
                Err(error) if failure.is_some() => return Err(text(error)),
                Err(error) => failure = Some(text(error)),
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
    fn reply(&mut self, memory: &mut Memory, line: &Line) -> Result<bool, String> {
        let Some(reply) = self.has_sent_all().then(|| line.take_reply()).flatten() else {
            return Ok(false);
        };
        let body = reply.body.as_ref().map_or(&[][..], |body| body.bytes());
        let sent = guarded(|| self.send(&[&reply.head, body], &mut memory.sealed));
        line.give_back(reply, sent.is_ok());
        sent.map(|()| true)
    }

    pub fn has_sent_all(&self) -> bool {
        self.to_client.is_empty()
    }

    /// Whether sending costs JavaScript less than handing over does.
    pub fn sends_at_once(&self, parts: &[&[u8]]) -> bool {
        let bytes: usize = parts.iter().map(|part| part.len()).sum();
        self.has_sent_all() && (bytes <= SHORT_REPLY || (!self.is_heavy() && self.exchange + bytes < HEAVY))
    }

    /// Encrypts at most `REPLY_MAX` bytes, and sends what the client has room for.
    pub fn send(&mut self, parts: &[&[u8]], sealed: &mut [u8]) -> Result<(), String> {
        let bytes = parts.iter().map(|part| part.len()).sum();
        self.weigh(bytes, true);
        self.write(sealed, |mut traffic, sealed| {
            // One record: clients that leave a small body unread count on having got it with the headers.
            if (1..=SHORT_REPLY).contains(&bytes) {
                return traffic.encrypt(&parts.concat(), sealed).map_err(text);
            }
            let mut parts = parts.iter().filter(|part| !part.is_empty());
            parts.try_fold(0, |at, part| Ok(at + traffic.encrypt(part, &mut sealed[at..]).map_err(text)?))
        })
    }

    /// Sends what `encrypt` puts into `sealed`.
    fn write(
        &mut self,
        sealed: &mut [u8],
        encrypt: impl FnOnce(
            WriteTraffic<'_, rustls::server::ServerConnectionData>,
            &mut [u8],
        ) -> Result<usize, String>,
    ) -> Result<(), String> {
        let mut encrypt = Some(encrypt);
        while let Some(work) = encrypt.take() {
            let UnbufferedStatus { discard, state, .. } = self.tls.process_tls_records(&mut self.partial);
            let count = match state {
                Ok(ConnectionState::WriteTraffic(traffic)) => work(traffic, sealed)?,
                Ok(ConnectionState::Closed) => return Err("TLS has ended".into()),
                Err(error) => return Err(text(error)),
                Ok(other) => {
                    encrypt = Some(work);
                    match other {
                        ConnectionState::EncodeTlsData(mut data) => data.encode(sealed).map_err(text)?,
                        ConnectionState::TransmitTlsData(data) => {
                            data.done();
                            0
                        }
                        ConnectionState::PeerClosed => {
                            self.client.has_ended = true;
                            0
                        }
                        _ => return Err("TLS is in an impossible state".into()),
                    }
                }
            };
            self.partial.drain(..discard);
            self.to_client.pass(&sealed[..count], &mut self.tcp, &mut self.client).map_err(text)?;
        }
        Ok(())
    }

    fn pass_ends(&mut self, memory: &mut Memory, now: Instant) -> Result<(), String> {
        if self.client.has_ended && self.to_node.is_empty() && !self.has_passed_end {
            self.has_passed_end = true;
            if let Some(socket) = &self.socket {
                // JavaScript may have closed it already.
                let _ = socket.shutdown(Shutdown::Write);
            }
        }
        if self.node.has_ended && self.to_client.is_empty() && !self.has_parted {
            if self.socket.is_some() {
                self.write(&mut memory.sealed, |mut traffic, sealed| {
                    traffic.queue_close_notify(sealed).map_err(text)
                })?;
            }
            self.has_parted = true;
            self.deadline = Some(now + LINGER_TIME);
            self.tcp.shutdown(Shutdown::Write).map_err(text)?;
        }
        Ok(())
    }

    fn is_over(&self) -> bool {
        self.client.has_ended && (self.has_parted || self.socket.is_none())
    }
}

/// Bytes that rustls stumbles over cost their connection, not the thread with all others.
pub fn guarded<T>(work: impl FnOnce() -> Result<T, String>) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|_| Err("the TLS library failed".into()))
}

fn text(error: impl ToString) -> String {
    error.to_string()
}
