//! One thread with its share of the connections: waits for sockets and lets connections move what they can.
//!
//! The first worker is the thread of JavaScript (../home.rs). Connections live there while they carry little: waking another thread takes longer than
//! what there is to do. Handshakes and large bodies are the work of the others.

use std::collections::HashMap;
use std::io;
use std::net::{TcpListener, TcpStream};
use std::os::fd::{AsRawFd, RawFd};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rustls::server::UnbufferedServerConnection;

use super::connection::{guarded, Connection, Memory, Turn};
use super::line::Line;
use super::Gate;
use crate::home::Resident;
use crate::poll::{Bell, Poll};

const BELL: u64 = 0;
const LISTENER: u64 = 1;
const EVENTS_AT_ONCE: usize = 256;
/// How often connections are looked at that may have run out of time.
const SWEEP: Duration = Duration::from_secs(1);
/// Before it is tried again to accept, when there are no descriptors left.
const PAUSE: Duration = Duration::from_millis(50);

pub const HOME: usize = 0;
/// It accepts for all.
pub const FIRST_THREAD: usize = 1;

/// Connections on their way to a thread.
pub struct Mailbox {
    post: Mutex<Post>,
    bell: Bell,
}

#[derive(Default)]
struct Post {
    arrived: Vec<Arrival>,
    /// Nobody will look here any more.
    is_closed: bool,
}

enum Arrival {
    Client(TcpStream),
    Moved(Arc<Line>),
}

impl Mailbox {
    pub fn new() -> io::Result<Mailbox> {
        Ok(Mailbox { post: Mutex::default(), bell: Bell::new()? })
    }

    pub fn ring(&self) {
        self.bell.ring();
    }

    /// Hands something over; it comes back where nobody is left to take it.
    fn post(&self, arrival: Arrival) -> Option<Arrival> {
        let mut post = self.post.lock().expect("no thread panics with it");
        if post.is_closed {
            return Some(arrival);
        }
        post.arrived.push(arrival);
        drop(post);
        self.ring();
        None
    }

    /// Ends it, unless something has arrived.
    fn close(&self) -> bool {
        let mut post = self.post.lock().expect("no thread panics with it");
        post.is_closed |= post.arrived.is_empty();
        post.is_closed
    }
}

pub struct Worker {
    gate: Gate,
    at: usize,
    listener: Option<TcpListener>,
    poll: Poll,
    connections: HashMap<u64, Arc<Line>>,
    accepted: usize,
    adopted: u64,
    /// Connections with something to do.
    busy: Vec<u64>,
    memory: Memory,
    swept: Instant,
}

impl Worker {
    pub fn new(gate: Gate, at: usize, listener: Option<TcpListener>) -> io::Result<Worker> {
        let poll = Poll::new()?;
        poll.watch(gate.shared.mailboxes[at].bell.descriptor(), BELL, libc::EPOLLIN)?;
        if let Some(listener) = &listener {
            poll.watch(listener.as_raw_fd(), LISTENER, libc::EPOLLIN)?;
        }
        Ok(Worker {
            gate,
            at,
            listener,
            poll,
            connections: HashMap::new(),
            accepted: 0,
            adopted: 0,
            busy: Vec::new(),
            memory: Memory::default(),
            swept: Instant::now(),
        })
    }

    /// Works until the front was told to end and no connection is left.
    pub fn run(mut self) {
        while !self.is_done() {
            let patience =
                match (self.busy.is_empty(), self.at == FIRST_THREAD || !self.connections.is_empty()) {
                    (false, _) => 0,
                    (true, true) => SWEEP.as_millis() as libc::c_int,
                    (true, false) => -1,
                };
            self.wait(patience);
            let now = Instant::now();
            for id in std::mem::take(&mut self.busy) {
                self.attend(id, now);
            }
            self.sweep(now);
        }
        self.leave();
    }

    fn is_done(&mut self) -> bool {
        let shared = &self.gate.shared;
        if !shared.is_closing.load(Ordering::SeqCst) {
            return false;
        }
        self.listener = None;
        // Nobody waits for clients that have everything and do not hang up.
        let done = self.connections.iter().filter(|(_, line)| line.connection().has_parted());
        for id in done.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.forget(id);
        }
        let shared = &self.gate.shared;
        if shared.is_stopping.load(Ordering::SeqCst) {
            self.connections.clear();
        }
        self.connections.is_empty() && shared.mailboxes[self.at].close()
    }

    fn wait(&mut self, patience: libc::c_int) {
        let mut events = [libc::epoll_event { events: 0, u64: 0 }; EVENTS_AT_ONCE];
        let room = EVENTS_AT_ONCE as libc::c_int;
        // SAFETY: room for as many events as said.
        let count = unsafe { libc::epoll_wait(self.poll.descriptor(), events.as_mut_ptr(), room, patience) };
        for event in &events[..count.max(0) as usize] {
            match event.u64 {
                BELL => self.collect(),
                LISTENER => self.accept(),
                token => {
                    let (id, is_node) = (token >> 1, token & 1 == 1);
                    if let Some(line) = self.connections.get(&id) {
                        line.connection().hear(is_node, event.events);
                        if self.busy.last() != Some(&id) {
                            self.busy.push(id);
                        }
                    }
                }
            }
        }
    }

    fn collect(&mut self) {
        let mailbox = &self.gate.shared.mailboxes[self.at];
        mailbox.bell.hush();
        let arrived = std::mem::take(&mut mailbox.post.lock().expect("no thread panics with it").arrived);
        for arrival in arrived {
            match arrival {
                Arrival::Client(socket) => self.greet(socket),
                Arrival::Moved(line) => self.adopt(line),
            }
        }
    }

    fn accept(&mut self) {
        while let Some(listener) = &self.listener {
            let socket = match listener.accept() {
                Ok((socket, _)) => socket,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
                // The client has given up already.
                Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => continue,
                Err(_) => return std::thread::sleep(PAUSE),
            };
            let shared = self.gate.shared.clone();
            if shared.open.fetch_add(1, Ordering::SeqCst) >= shared.open_max {
                shared.open.fetch_sub(1, Ordering::SeqCst);
                continue;
            }
            self.accepted += 1;
            let arrival = Arrival::Client(socket);
            if let Some(Arrival::Client(socket)) =
                shared.mailboxes[self.thread_for(self.accepted)].post(arrival)
            {
                self.greet(socket);
            }
        }
    }

    /// Any thread but that of JavaScript.
    fn thread_for(&self, number: usize) -> usize {
        FIRST_THREAD + number % (self.gate.shared.mailboxes.len() - FIRST_THREAD)
    }

    fn greet(&mut self, socket: TcpStream) {
        let config = self.gate.shared.config.read().expect("no thread panics with it").clone();
        let connection = UnbufferedServerConnection::new(config)
            .map_err(io::Error::other)
            .and_then(|tls| Connection::new(socket, tls, Instant::now()));
        match connection {
            Ok(connection) => self.adopt(Line::new(connection, self.gate.clone())),
            // It has gone, or there is nothing left to serve it with.
            Err(_) => drop(self.gate.shared.open.fetch_sub(1, Ordering::SeqCst)),
        }
    }

    fn adopt(&mut self, line: Arc<Line>) {
        let mut connection = line.connection();
        connection.forget_poll();
        // Twice an id is above the tokens that have a meaning of their own.
        self.adopted += 1;
        let id = self.adopted;
        let node = connection.node().map_or(Ok(()), |node| self.poll.watch(node, id << 1 | 1, BYTES));
        if node.and_then(|()| self.poll.watch(connection.client(), id << 1, BYTES)).is_err() {
            self.gate.shared.open.fetch_sub(1, Ordering::SeqCst);
            return;
        }
        drop(connection);
        self.connections.insert(id, line);
        self.busy.push(id);
    }

    /// Large bodies leave the thread of JavaScript, and what carries little comes to it.
    fn settle(&mut self, id: u64) {
        let Some(line) = self.connections.get(&id).cloned() else {
            return;
        };
        let connection = line.connection();
        let is_home = self.at == HOME;
        if connection.node().is_none() || connection.is_heavy() != is_home {
            return;
        }
        self.connections.remove(&id);
        for socket in [Some(connection.client()), connection.node()].into_iter().flatten() {
            // It is gone when the client has hung up meanwhile.
            let _ = self.poll.forget(socket);
        }
        drop(connection);
        let whose = if is_home { self.thread_for(id as usize) } else { HOME };
        if let Some(Arrival::Moved(line)) = self.gate.shared.mailboxes[whose].post(Arrival::Moved(line)) {
            self.adopt(line);
        }
    }

    fn attend(&mut self, id: u64, now: Instant) {
        let Some(line) = self.connections.get(&id).cloned() else {
            return;
        };
        let mut connection = line.connection();
        let had_node = connection.node().is_some();
        let turn = guarded(|| connection.pump(&mut self.memory, &line, now));
        if let (false, Some(socket)) = (had_node, connection.node()) {
            if self.poll.watch(socket, id << 1 | 1, BYTES).is_err() {
                return self.forget(id);
            }
        }
        for (socket, is_node, awaits_room) in connection.changes() {
            let events = if awaits_room { BYTES | libc::EPOLLOUT } else { BYTES };
            let token = id << 1 | u64::from(is_node);
            // A socket that is gone tells so itself.
            let _ = self.poll.change(socket, token, events);
        }
        drop(connection);
        match turn {
            Ok(turn) if !matches!(turn, Turn::Over) => {
                if let Turn::Busy = turn {
                    self.busy.push(id);
                }
                if !self.gate.shared.is_closing.load(Ordering::SeqCst) {
                    self.settle(id);
                }
            }
            Ok(_) => self.forget(id),
            Err(reason) => {
                if !had_node {
                    self.gate.refuse(line.connection().peer, reason);
                }
                self.forget(id);
            }
        }
    }

    fn forget(&mut self, id: u64) {
        if self.connections.remove(&id).is_some() {
            self.gate.shared.open.fetch_sub(1, Ordering::SeqCst);
        }
    }

    /// Forgets connections that have run out of time, now and then.
    fn sweep(&mut self, now: Instant) {
        if now.duration_since(self.swept) < SWEEP {
            return;
        }
        self.swept = now;
        if self.at == FIRST_THREAD {
            // That of JavaScript has no clock of its own.
            self.gate.shared.mailboxes[HOME].ring();
        }
        let late = self.connections.iter().filter(|(_, line)| line.connection().is_late(now));
        for id in late.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.forget(id);
        }
    }
}

impl Resident for Worker {
    fn turn(&mut self) -> bool {
        self.wait(0);
        let now = Instant::now();
        while let Some(id) = self.busy.pop() {
            self.attend(id, now);
        }
        self.sweep(now);
        self.is_done()
    }

    fn poll(&self) -> RawFd {
        self.poll.descriptor()
    }

    fn leave(&mut self) {
        let left = self.connections.len();
        self.connections.clear();
        self.gate.shared.open.fetch_sub(left, Ordering::SeqCst);
        self.gate.leave();
    }
}

const BYTES: libc::c_int = libc::EPOLLIN | libc::EPOLLRDHUP | libc::EPOLLET;
