//! TLS in front of the gateway: takes connections of clients, ends TLS on threads of its own, and hands JavaScript a plain socket for each.
//!
//! JavaScript reads that socket as any other. What it writes comes by `frontWrite`, which spares two copies through the kernel.
//! Large request bodies take the same short way (inbox.rs).
//! Clients and certificates that only OpenSSL supports are served by Node.js, which gets the TCP socket itself.

pub mod assistants;
mod buffers;
mod connection;
mod failure;
mod inbox;
mod line;
mod time_limit;
mod worker;

use std::collections::HashMap;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::os::fd::{AsRawFd, FromRawFd, IntoRawFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, Weak};

use napi::bindgen_prelude::{Buffer, BufferSlice, External};
use napi::Env;
use napi_derive::napi;
use rustls::crypto::ring::{self, cipher_suite};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::ResolvesServerCertUsingSni;
use rustls::{ProtocolVersion, ServerConfig, SupportedProtocolVersion};

use crate::arguments::{Result, Whole};
use crate::events::{Channel, Listener, Notifier, Payload, Source, KEEPS_ALIVE};
use crate::home::Home;
use crate::panics::lock;
use failure::Failure;
use inbox::Filled;
use line::{Line, Written};
use worker::{Mailbox, Worker, FIRST_THREAD, HOME};

/// Thousands of clients may connect at once. The kernel caps it at `net.core.somaxconn`.
const BACKLOG: libc::c_int = 4096;
/// The limit of unsent bytes for sockets that Node.js writes to, whose throughput the core does not see.
const NODE_UNSENT_BYTES: usize = 128 * 1024;
/// Failed handshakes are not reported while this many events wait for JavaScript.
const EVENTS_MAX: usize = 65_536;
/// The answer about the input of a connection that has ended.
const GONE: f64 = -1.0;

pub struct Front {
    shared: Arc<Shared>,
    port: u16,
    descriptor: Option<RawFd>,
}

impl Front {
    /// The connection, unless it is gone.
    fn line(&self, number: u32) -> Option<Arc<Line>> {
        lock(&self.shared.lines).get(&number).and_then(Weak::upgrade)
    }
}

/// Has no certificate until `frontSecure`.
/// With an empty `ip` it listens nowhere, and gets its connections after `frontAssist`.
#[napi(catch_unwind)]
#[allow(clippy::too_many_arguments)]
pub fn front_open(
    env: Env,
    listener: Listener,
    ip: String,
    Whole(port): Whole<u16>,
    Whole(connections): Whole,
    Whole(threads): Whole,
    refusal: BufferSlice,
    inherited: Option<Whole<RawFd>>,
) -> Result<External<Front>> {
    let config = config(Vec::new(), Vec::new(), 12)?;
    let mut socket = match inherited {
        Some(Whole(descriptor)) => Some(listen(duplicate(descriptor)?)?),
        None if ip.is_empty() => None,
        None => Some(listen(TcpListener::bind(SocketAddr::new(ip.parse()?, port))?)?),
    };
    let descriptor = socket.as_ref().map(AsRawFd::as_raw_fd);
    let address = socket.as_ref().map(TcpListener::local_addr).transpose()?;
    let port = address.map_or(0, |address| address.port());
    let mailboxes =
        (0..FIRST_THREAD + threads.max(1) as usize).map(|_| Mailbox::new()).collect::<io::Result<Vec<_>>>();
    let shared = Arc::new(Shared {
        config: Mutex::new(config),
        refusal: refusal.to_vec(),
        open: AtomicUsize::new(0),
        open_max: connections as usize,
        running: AtomicUsize::new(0),
        is_closing: AtomicBool::new(false),
        is_stopping: AtomicBool::new(false),
        mailboxes: mailboxes?,
        events: Mutex::default(),
        lines: Mutex::default(),
        numbered: AtomicU32::new(0),
        assistants: Mutex::default(),
    });
    if let Some(address) = address {
        assistants::register(address, &shared);
    }
    let source = shared.clone();
    let mut home = None;
    let at_home = &mut home;
    let channel = Channel::open::<KEEPS_ALIVE>(env, listener, shared.clone(), move |notifier| {
        let gate = Gate { shared: source.clone(), notifier };
        *at_home = Some(Worker::new(gate.clone(), HOME, None)?);
        source.running.store(source.mailboxes.len(), Ordering::SeqCst);
        let start = |at| {
            let worker = Worker::new(gate.clone(), at, socket.take())?;
            std::thread::Builder::new().name("tls".into()).spawn(move || worker.run())
        };
        (FIRST_THREAD..source.mailboxes.len()).map(start).collect()
    })?;
    Home::settle(env, channel, Box::new(home.ok_or("no worker")?))?;
    Ok(Front { shared, port, descriptor }.into())
}

#[napi(catch_unwind)]
pub fn front_port(front: &External<Front>) -> u16 {
    front.port
}

#[napi(catch_unwind)]
pub fn front_descriptor(front: &External<Front>) -> Option<RawFd> {
    front.descriptor
}

/// What new connections are shown.
#[napi(catch_unwind)]
pub fn front_secure(
    front: &External<Front>,
    certificates: BufferSlice,
    key: BufferSlice,
    Whole(version): Whole,
) -> Result<()> {
    let config = config(certificates.to_vec(), key.to_vec(), version)?;
    *lock(&front.shared.config) = config;
    Ok(())
}

#[napi(catch_unwind)]
pub fn front_write(
    env: Env,
    front: &External<Front>,
    Whole(line): Whole,
    head: BufferSlice,
    body: Vec<BufferSlice>,
) -> Result<u8> {
    Ok(front.line(line).map_or(Ok(Written::Gone), |line| line.write(&env, &head, body))? as u8)
}

#[napi(catch_unwind)]
pub fn front_divert(front: &External<Front>, Whole(line): Whole) -> f64 {
    front.line(line).map_or(GONE, |line| line.inbox().divert() as f64)
}

#[napi(catch_unwind)]
pub fn front_lend(front: &External<Front>, Whole(line): Whole, buffer: Buffer) -> Result<f64> {
    let Some(line) = front.line(line) else {
        return Ok(GONE);
    };
    let mut inbox = line.inbox();
    if !inbox.takes_buffer() || buffer.is_empty() {
        return Err("a diverted connection takes one buffer at a time, which is not empty".into());
    }
    Ok(inbox.lend(buffer).into())
}

#[napi(catch_unwind)]
pub fn front_recall(front: &External<Front>, Whole(line): Whole) {
    if let Some(line) = front.line(line) {
        line.recall();
    }
}

#[napi(catch_unwind)]
pub fn front_restore(front: &External<Front>, Whole(line): Whole) -> Result<u8> {
    let wakes = front.line(line).map_or(Some(false), |line| line.inbox().restore());
    Ok(wakes.ok_or("a buffer is still lent")?.into())
}

/// A connection that was handed over to Node.js has closed.
#[napi(catch_unwind)]
pub fn front_release(front: &External<Front>) {
    front.shared.open.fetch_sub(1, Ordering::SeqCst);
}

#[napi(catch_unwind)]
pub fn limit_unsent(Whole(descriptor): Whole<i32>) {
    buffers::limit_unsent(descriptor, NODE_UNSENT_BYTES);
}

/// Takes no more connections; those that are open end with their sockets, or now.
#[napi(catch_unwind)]
pub fn front_end(front: &External<Front>, Whole(now): Whole) {
    let shared = &front.shared;
    shared.is_closing.store(true, Ordering::SeqCst);
    if now == 1 {
        shared.is_stopping.store(true, Ordering::SeqCst);
    }
    shared.ring();
}

/// AES-128 first, as between nodes: strong enough, and the fastest where the processor has AES.
/// With empty `certificates`, rustls rejects every ClientHello.
// Warns that it lacks post-quantum key exchange, which ring does not have.
#[allow(deprecated)]
pub fn config(certificates: Vec<u8>, key: Vec<u8>, oldest: u32) -> Result<Arc<ServerConfig>> {
    let mut suites = vec![cipher_suite::TLS13_AES_128_GCM_SHA256];
    suites.extend(
        ring::ALL_CIPHER_SUITES.iter().filter(|suite| **suite != suites[0]).copied().collect::<Vec<_>>(),
    );
    let provider = Arc::new(CryptoProvider { cipher_suites: suites, ..ring::default_provider() });
    let both: &[&SupportedProtocolVersion] = &[&rustls::version::TLS13, &rustls::version::TLS12];
    let chain = CertificateDer::pem_slice_iter(&certificates).collect::<Result<Vec<_>, _>>();
    let builder = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(if oldest == 12 { both } else { &both[..1] })?
        .with_no_client_auth();
    let mut config = if certificates.is_empty() {
        builder.with_cert_resolver(Arc::new(ResolvesServerCertUsingSni::new()))
    } else {
        let key = PrivateKeyDer::from_pem_slice(&key)?;
        let chain = chain?;
        builder.with_single_cert(chain, key)?
    };
    config.ignore_client_order = true;
    config.alpn_protocols = vec![b"http/1.1".to_vec(), b"http/1.0".to_vec()];
    config.send_tls13_tickets = 1;
    config.ticketer = ring::Ticketer::new()?;
    Ok(Arc::new(config))
}

fn duplicate(descriptor: RawFd) -> io::Result<TcpListener> {
    // SAFETY: the call only fails for an invalid descriptor, and its result has no other owner.
    unsafe {
        match libc::fcntl(descriptor, libc::F_DUPFD_CLOEXEC, 0) {
            -1 => Err(io::Error::last_os_error()),
            copy => Ok(TcpListener::from_raw_fd(copy)),
        }
    }
}

fn listen(listener: TcpListener) -> io::Result<TcpListener> {
    listener.set_nonblocking(true)?;
    // SAFETY: a socket of ours that listens already: only its backlog changes.
    match unsafe { libc::listen(listener.as_raw_fd(), BACKLOG) } {
        0 => Ok(listener),
        _ => Err(io::Error::last_os_error()),
    }
}

enum Event {
    /// A client has shaken hands.
    Arrived {
        line: u32,
        socket: OwnedFd,
        peer: SocketAddr,
        version: u32,
    },
    Refused {
        peer: SocketAddr,
        failure: Failure,
    },
    /// Node.js has to do this handshake. `hello` is all that was read from the socket.
    HandedOver {
        socket: OwnedFd,
        hello: Vec<u8>,
    },
    /// `accept` fails, usually for lack of descriptors.
    AcceptFailed(io::Error),
    /// What JavaScript lent is its own again.
    Written {
        line: u32,
        body: Vec<Buffer>,
        is_sent: bool,
    },
    /// So is a buffer for the input.
    Received {
        line: u32,
        filled: Filled,
        is_last: bool,
    },
    /// A slow client has taken a further part of a long write.
    Progressed {
        line: u32,
    },
    /// The last one: the threads have ended.
    Closed,
}

/// What all threads see.
pub struct Shared {
    config: Mutex<Arc<ServerConfig>>,
    /// What a client is told that speaks HTTP without TLS.
    refusal: Vec<u8>,
    open: AtomicUsize,
    open_max: usize,
    running: AtomicUsize,
    is_closing: AtomicBool,
    is_stopping: AtomicBool,
    mailboxes: Vec<Mailbox>,
    events: Mutex<Vec<Event>>,
    /// By the number that JavaScript knows them by.
    lines: Mutex<HashMap<u32, Weak<Line>>>,
    numbered: AtomicU32,
    /// The fronts of other JavaScript threads that take the connections of this one.
    assistants: Mutex<Vec<Weak<Shared>>>,
}

impl Shared {
    fn ring(&self) {
        self.mailboxes.iter().for_each(Mailbox::ring);
    }
}

impl Source for Shared {
    fn stop(&self) {
        self.is_closing.store(true, Ordering::SeqCst);
        self.is_stopping.store(true, Ordering::SeqCst);
        self.ring();
    }

    fn deliver(&self, channel: &Channel) -> bool {
        let events = std::mem::take(&mut *lock(&self.events));
        let mut is_closed = false;
        for event in events {
            match event {
                Event::Arrived { line, socket, peer, version } => {
                    let peer = format!("{} {} {version}", peer.ip(), peer.port());
                    // From here on it is JavaScript that closes it.
                    channel.tell(1, line, socket.into_raw_fd().into(), Payload::Bytes(peer.as_bytes()));
                }
                Event::Refused { peer, failure } => {
                    let text = format!("{} {}", peer.ip(), failure.detail);
                    channel.tell(2, 0, f64::from(failure.reason as u8), Payload::Bytes(text.as_bytes()));
                }
                Event::HandedOver { socket, hello } => {
                    channel.tell(4, 0, socket.into_raw_fd().into(), Payload::Bytes(&hello));
                }
                Event::AcceptFailed(error) => {
                    channel.tell(5, 0, 0.0, Payload::Bytes(error.to_string().as_bytes()))
                }
                Event::Written { line, body, is_sent } => {
                    drop(body);
                    channel.tell(3, line, is_sent.into(), Payload::None);
                }
                Event::Received { line, filled, is_last } => {
                    drop(filled.buffer);
                    channel.tell(if is_last { 7 } else { 6 }, line, filled.count as f64, Payload::None);
                }
                Event::Progressed { line } => channel.tell(8, line, 0.0, Payload::None),
                Event::Closed => is_closed = true,
            }
        }
        if is_closed {
            channel.tell(0, 0, 0.0, Payload::None);
        }
        is_closed
    }
}

/// The way to JavaScript.
#[derive(Clone)]
pub struct Gate {
    shared: Arc<Shared>,
    notifier: Notifier,
}

impl Gate {
    /// A socket to JavaScript for a client that has shaken hands.
    fn admit(&self, line: u32, peer: SocketAddr, version: Option<ProtocolVersion>) -> io::Result<UnixStream> {
        let (ours, theirs) = UnixStream::pair()?;
        ours.set_nonblocking(true)?;
        let version = if version == Some(ProtocolVersion::TLSv1_2) { 12 } else { 13 };
        self.tell(Event::Arrived { line, socket: theirs.into(), peer, version });
        Ok(ours)
    }

    fn refuse(&self, peer: SocketAddr, failure: Failure) {
        if lock(&self.shared.events).len() < EVENTS_MAX {
            self.tell(Event::Refused { peer, failure });
        }
    }

    /// The connection counts as open until `frontRelease`.
    fn hand_over(&self, socket: OwnedFd, hello: Vec<u8>) {
        buffers::limit_unsent(socket.as_raw_fd(), NODE_UNSENT_BYTES);
        self.shared.open.fetch_add(1, Ordering::SeqCst);
        self.tell(Event::HandedOver { socket, hello });
    }

    /// A thread has ended.
    fn leave(&self) {
        if self.shared.running.fetch_sub(1, Ordering::SeqCst) == 1 {
            self.tell(Event::Closed);
        }
    }

    fn tell(&self, event: Event) {
        let mut events = lock(&self.shared.events);
        events.push(event);
        let is_first = events.len() == 1;
        drop(events);
        if is_first {
            self.notifier.notify();
        }
    }
}
