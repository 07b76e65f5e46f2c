//! TLS in front of the gateway: takes connections of clients, ends TLS on threads of its own, and hands JavaScript a plain socket for each.
//!
//! JavaScript reads that socket as any other. What it writes comes by `frontWrite`, which spares two copies through the kernel.

mod connection;
mod line;
mod worker;

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr, TcpListener};
use std::os::fd::{AsRawFd, IntoRawFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, RwLock, Weak};

use rustls::crypto::ring::{self, cipher_suite};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ProtocolVersion, ServerConfig, SupportedProtocolVersion};

use crate::bridge::{Bridge, Notifier, Payload, Source, Teller};
use crate::home::Home;
use crate::node::{Answer, Call, Handle, Lent, Refusal};
use line::{Line, Written};
use worker::{Mailbox, Worker, FIRST_THREAD, HOME};

/// As Node.js has it.
const BACKLOG: libc::c_int = 511;
/// Of the socket to JavaScript: one write of a window finds room.
static SOCKET_BYTES: libc::c_int = 512 * 1024;

pub struct Front {
    shared: Arc<Shared>,
    port: u16,
}

impl Front {
    fn of<'a>(call: &Call, at: usize) -> Result<&'a Front, Refusal> {
        match call.handle(at)? {
            Handle::Front(front) => Ok(front),
            _ => Err("the handle of a front is expected".into()),
        }
    }
}

/// `frontOpen(listener, certificates, key, ip, port, numbers, refusal)`; numbers: oldest version (12 or 13), connections, threads.
pub fn open(call: &mut Call) -> Answer {
    let numbers = call.copy::<12>(5)?;
    let number = |at: usize| u32::from_be_bytes(numbers[4 * at..4 * at + 4].try_into().expect("4 bytes"));
    let config = config(call.memory(1)?.to_vec(), call.memory(2)?.to_vec(), number(0))?;
    let ip: IpAddr = call.text(3)?.parse().map_err(|_| "an IP address is expected")?;
    let refusal = call.memory(6)?.to_vec();
    let listener = listen(SocketAddr::new(ip, call.number(4)? as u16)).map_err(|error| error.to_string())?;
    let port = listener.local_addr().map_err(|error| error.to_string())?.port();
    let mailboxes =
        (0..FIRST_THREAD + number(2).max(1) as usize).map(|_| Mailbox::new()).collect::<io::Result<Vec<_>>>();
    let shared = Arc::new(Shared {
        config: RwLock::new(config),
        refusal,
        open: AtomicUsize::new(0),
        open_max: number(1) as usize,
        running: AtomicUsize::new(0),
        is_closing: AtomicBool::new(false),
        is_stopping: AtomicBool::new(false),
        mailboxes: mailboxes.map_err(|error| error.to_string())?,
        events: Mutex::default(),
        lines: Mutex::default(),
        numbered: AtomicU32::new(0),
    });
    let source = shared.clone();
    let mut home = None;
    let at_home = &mut home;
    Bridge::build(call, shared.clone(), move |notifier| {
        let gate = Gate { shared: source.clone(), notifier };
        let mut listener = Some(listener);
        *at_home = Some(Worker::new(gate.clone(), HOME, None)?);
        source.running.store(source.mailboxes.len(), Ordering::SeqCst);
        let start = |at| {
            let worker = Worker::new(gate.clone(), at, listener.take())?;
            std::thread::Builder::new().name("tls".into()).spawn(move || worker.run())
        };
        (FIRST_THREAD..source.mailboxes.len()).map(start).collect()
    })?;
    Home::settle(call, Box::new(home.ok_or("no worker")?))?;
    call.wrap(Handle::Front(Front { shared, port }))
}

/// `frontPort(front)`
pub fn port(call: &mut Call) -> Answer {
    call.answer(Front::of(call, 0)?.port.into())
}

/// `frontSecure(front, certificates, key, version)`: what new connections are shown.
pub fn secure(call: &mut Call) -> Answer {
    let config = config(call.memory(1)?.to_vec(), call.memory(2)?.to_vec(), call.number(3)?)?;
    *Front::of(call, 0)?.shared.config.write().expect("no thread panics with it") = config;
    call.answer(0.0)
}

/// `frontWrite(front, line, head, body)`: see `addon.ts`.
pub fn write(call: &mut Call) -> Answer {
    let (shared, number) = (&Front::of(call, 0)?.shared, call.number(1)?);
    if call.memory(2)?.len() + call.memory(3)?.len() > connection::REPLY_MAX {
        return Err("a write is too long".into());
    }
    let head = call.memory(2)?.to_vec();
    let line = shared.lines.lock().expect("no thread panics with it").get(&number).and_then(Weak::upgrade);
    let written = line.map_or(Ok(Written::Gone), |line| line.write(call, head, 3))?;
    call.answer(f64::from(written as u8))
}

/// `frontEnd(front, now)`: takes no more connections; those that are open end with their sockets, or now.
pub fn end(call: &mut Call) -> Answer {
    let shared = &Front::of(call, 0)?.shared;
    shared.is_closing.store(true, Ordering::SeqCst);
    if call.number(1)? == 1 {
        shared.is_stopping.store(true, Ordering::SeqCst);
    }
    shared.ring();
    call.answer(0.0)
}

/// AES-128 first, as between nodes: strong enough, and the fastest where the processor has AES.
// Warns that it lacks post-quantum key exchange, which ring does not have.
#[allow(deprecated)]
pub fn config(certificates: Vec<u8>, key: Vec<u8>, oldest: u32) -> Result<Arc<ServerConfig>, Refusal> {
    let mut suites = vec![cipher_suite::TLS13_AES_128_GCM_SHA256];
    suites.extend(
        ring::ALL_CIPHER_SUITES.iter().filter(|suite| **suite != suites[0]).copied().collect::<Vec<_>>(),
    );
    let provider = Arc::new(CryptoProvider { cipher_suites: suites, ..ring::default_provider() });
    let both: &[&SupportedProtocolVersion] = &[&rustls::version::TLS13, &rustls::version::TLS12];
    let chain = CertificateDer::pem_slice_iter(&certificates).collect::<Result<Vec<_>, _>>();
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(if oldest == 12 { both } else { &both[..1] })
        .map_err(|error| error.to_string())?
        .with_no_client_auth()
        .with_single_cert(
            chain.map_err(|error| error.to_string())?,
            PrivateKeyDer::from_pem_slice(&key).map_err(|error| error.to_string())?,
        )
        .map_err(|error| error.to_string())?;
    config.ignore_client_order = true;
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    config.send_tls13_tickets = 1;
    config.ticketer = ring::Ticketer::new().map_err(|error| error.to_string())?;
    Ok(Arc::new(config))
}

fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let listener = TcpListener::bind(address)?;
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
        reason: String,
    },
    /// What JavaScript lent is its own again.
    Written {
        line: u32,
        body: Option<Lent>,
        is_sent: bool,
    },
    /// The last one: the threads have ended.
    Closed,
}

/// What all threads see.
pub struct Shared {
    config: RwLock<Arc<ServerConfig>>,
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

    fn deliver(&self, teller: &Teller) -> bool {
        let events = std::mem::take(&mut *self.events.lock().expect("no thread panics with it"));
        let mut is_closed = false;
        for event in events {
            match event {
                Event::Arrived { line, socket, peer, version } => {
                    let peer = format!("{} {} {version}", peer.ip(), peer.port());
                    // From here on it is JavaScript that closes it.
                    teller.tell(1, line, socket.into_raw_fd().into(), Payload::Bytes(peer.as_bytes()));
                }
                Event::Refused { peer, reason } => {
                    teller.tell(2, 0, 0.0, Payload::Bytes(format!("{} {reason}", peer.ip()).as_bytes()));
                }
                Event::Written { line, body, is_sent } => {
                    if let Some(body) = body {
                        body.release(teller);
                    }
                    teller.tell(3, line, is_sent.into(), Payload::None);
                }
                Event::Closed => is_closed = true,
            }
        }
        if is_closed {
            teller.tell(0, 0, 0.0, Payload::None);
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
        enlarge(&ours);
        let version = if version == Some(ProtocolVersion::TLSv1_2) { 12 } else { 13 };
        self.tell(Event::Arrived { line, socket: theirs.into(), peer, version });
        Ok(ours)
    }

    fn refuse(&self, peer: SocketAddr, reason: String) {
        self.tell(Event::Refused { peer, reason });
    }

    /// A thread has ended.
    fn leave(&self) {
        if self.shared.running.fetch_sub(1, Ordering::SeqCst) == 1 {
            self.tell(Event::Closed);
        }
    }

    fn tell(&self, event: Event) {
        let mut events = self.shared.events.lock().expect("no thread panics with it");
        events.push(event);
        let is_first = events.len() == 1;
        drop(events);
        if is_first {
            self.notifier.notify();
        }
    }
}

/// As far as this process may: root gets what it wants, others what `net.core.wmem_max` allows.
fn enlarge(socket: &UnixStream) {
    for option in [libc::SO_SNDBUF, libc::SO_SNDBUFFORCE] {
        let length = size_of::<libc::c_int>() as libc::socklen_t;
        let value = (&raw const SOCKET_BYTES).cast();
        // SAFETY: one number, as `length` says. A refusal leaves the size as it was.
        unsafe { libc::setsockopt(socket.as_raw_fd(), libc::SOL_SOCKET, option, value, length) };
    }
}
