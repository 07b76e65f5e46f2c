//! One thread with its share of the connections: waits for sockets and lets connections move what they can.
//!
//! The first worker is the thread of JavaScript (../home.rs). Connections live there while they carry little: waking another thread takes longer than
//! what there is to do. Handshakes and large bodies are the work of the others.

use std::collections::HashMap;
use std::io;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::fd::{AsRawFd, RawFd};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rustls::server::UnbufferedServerConnection;

use super::assistants::least_busy;
use super::connection::{guarded, Connection, Memory, Turn};
use super::failure::{Failure, Reason};
use super::line::Line;
use super::{Event, Gate};
use crate::home::Resident;
use crate::panics::{contain, lock, Site, RESTART_DELAY};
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
    Client(TcpStream, SocketAddr),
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
        let mut post = lock(&self.post);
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
        let mut post = lock(&self.post);
        post.is_closed |= post.arrived.is_empty();
        post.is_closed
    }
}

pub struct Worker {
    gate: Gate,
    at: usize,
    listener: Option<TcpListener>,
    /// The listener is not watched until then, because `accept` has failed.
    paused_until: Option<Instant>,
    /// Whether that has been reported since the queue of the listener was last empty.
    has_reported_pause: bool,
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
            paused_until: None,
            has_reported_pause: false,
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
        loop {
            match self.guarded_turn(Worker::wait_and_work) {
                Some(true) => return self.leave(),
                Some(false) => {}
                None => std::thread::sleep(RESTART_DELAY),
            }
        }
    }

    /// Whether the worker is done; `None` after a panic outside of any connection. Such a panic may have lost
    /// edge-triggered events, so every connection then tries its sockets again.
    fn guarded_turn(&mut self, turn: fn(&mut Worker)) -> Option<bool> {
        let is_done = contain(Site::TlsThread, || {
            turn(self);
            self.is_done()
        });
        if is_done.is_none() {
            self.busy = self.connections.keys().copied().collect();
            for line in self.connections.values() {
                for is_node in [false, true] {
                    line.connection().hear(is_node, (libc::EPOLLIN | libc::EPOLLOUT) as u32);
                }
            }
            self.gate.shared.mailboxes[self.at].ring();
        }
        is_done
    }

    fn wait_and_work(&mut self) {
        let patience = match (self.busy.is_empty(), self.at == FIRST_THREAD || !self.connections.is_empty()) {
            (false, _) => 0,
            _ if self.paused_until.is_some() => PAUSE.as_millis() as libc::c_int,
            (true, true) => SWEEP.as_millis() as libc::c_int,
            (true, false) => -1,
        };
        self.wait(patience);
        let now = Instant::now();
        if self.paused_until.take_if(|until| *until <= now).is_some() {
            self.watch_listener(libc::EPOLLIN);
        }
        for id in std::mem::take(&mut self.busy) {
            self.attend(id, now);
        }
        self.sweep(now);
    }

    /// On the thread of JavaScript, which must not wait.
    fn work(&mut self) {
        self.wait(0);
        let now = Instant::now();
        while let Some(id) = self.busy.pop() {
            self.attend(id, now);
        }
        self.sweep(now);
    }

    fn is_done(&mut self) -> bool {
        let shared = &self.gate.shared;
        if !shared.is_closing.load(Ordering::SeqCst) {
            return false;
        }
        if let Some(listener) = self.listener.take() {
            // Closing does not end the watch while systemd has the socket too. This cannot fail.
            let _ = self.poll.forget(listener.as_raw_fd());
        }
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
        let arrived = std::mem::take(&mut lock(&mailbox.post).arrived);
        for arrival in arrived {
            match arrival {
                Arrival::Client(socket, peer) => self.greet(socket, peer),
                Arrival::Moved(line) => self.adopt(line),
            }
        }
    }

    fn accept(&mut self) {
        while let Some(listener) = &self.listener {
            let (socket, peer) = match listener.accept() {
                Ok(accepted) => accepted,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    self.has_reported_pause = false;
                    return;
                }
                // The client has given up already.
                Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => continue,
                Err(error) => return self.pause_accepting(error),
            };
            let shared = self.gate.shared.clone();
            let (assistant, open_elsewhere) = least_busy(&shared);
            if shared.open.load(Ordering::SeqCst) + open_elsewhere >= shared.open_max {
                let detail = format!("{} connections are open", shared.open_max);
                self.gate.refuse(peer, Failure::new(Reason::ConnectionLimit, detail));
                continue;
            }
            self.accepted += 1;
            let mut arrival = Arrival::Client(socket, peer);
            if let Some(assistant) = assistant {
                assistant.open.fetch_add(1, Ordering::SeqCst);
                // An assistant that has just ended leaves the client to this front.
                match assistant.mailboxes[FIRST_THREAD].post(arrival) {
                    Some(returned) => arrival = returned,
                    None => continue,
                }
            }
            shared.open.fetch_add(1, Ordering::SeqCst);
            if let Some(Arrival::Client(socket, peer)) =
                shared.mailboxes[self.thread_for(self.accepted)].post(arrival)
            {
                self.greet(socket, peer);
            }
        }
    }

    /// New clients wait in the queue of the listener, while this thread goes on serving its connections.
    fn pause_accepting(&mut self, error: io::Error) {
        self.paused_until = Some(Instant::now() + PAUSE);
        self.watch_listener(0);
        if !std::mem::replace(&mut self.has_reported_pause, true) {
            self.gate.tell(Event::AcceptFailed(error));
        }
    }

    fn watch_listener(&self, events: libc::c_int) {
        if let Some(listener) = &self.listener {
            // Changing the events of a watched descriptor allocates nothing and does not fail.
            let _ = self.poll.change(listener.as_raw_fd(), LISTENER, events);
        }
    }

    /// Any thread but that of JavaScript.
    fn thread_for(&self, number: usize) -> usize {
        FIRST_THREAD + number % (self.gate.shared.mailboxes.len() - FIRST_THREAD)
    }

    fn greet(&mut self, socket: TcpStream, peer: SocketAddr) {
        let config = lock(&self.gate.shared.config).clone();
        let connection = contain(Site::TlsAccept, || -> Result<Connection, Failure> {
            Ok(Connection::new(socket, peer, UnbufferedServerConnection::new(config)?, Instant::now())?)
        });
        match connection.unwrap_or_else(|| Err(Failure::internal("the TLS library failed"))) {
            Ok(connection) => self.adopt(Line::new(connection, self.gate.clone())),
            Err(failure) => {
                self.gate.shared.open.fetch_sub(1, Ordering::SeqCst);
                self.gate.refuse(peer, failure);
            }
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
        let turn = guarded(|| connection.pump(&mut self.memory, &*line, now));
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
            Ok(turn @ (Turn::Idle | Turn::Busy)) => {
                if let Turn::Busy = turn {
                    self.busy.push(id);
                }
                if !self.gate.shared.is_closing.load(Ordering::SeqCst) {
                    self.settle(id);
                }
            }
            Ok(Turn::NeedsOpenSsl) => self.hand_over(id, &line),
            Ok(Turn::Over) => self.fail(id, Failure::new(Reason::Closed, "the client closed the connection")),
            Err(failure) => self.fail(id, failure),
        }
    }

    fn hand_over(&mut self, id: u64, line: &Line) {
        let mut connection = line.connection();
        // epoll would keep watching the socket for as long as the second descriptor is open.
        let handed = self.poll.forget(connection.client()).and_then(|()| connection.hand_over());
        drop(connection);
        match handed {
            Ok((socket, hello)) => {
                self.gate.hand_over(socket, hello);
                self.forget(id);
            }
            Err(error) => self.fail(id, error.into()),
        }
    }

    /// Ends a connection, and reports why if it was in its handshake.
    fn fail(&mut self, id: u64, failure: Failure) {
        if let Some(connection) = self.connections.get(&id).map(|line| line.connection()) {
            let is_port_check = connection.is_silent() && matches!(failure.reason, Reason::Closed);
            if connection.is_handshaking() && !is_port_check {
                self.gate.refuse(connection.peer, failure);
            }
        }
        self.forget(id);
    }

    fn forget(&mut self, id: u64) {
        if self.connections.remove(&id).is_some() {
            self.gate.shared.open.fetch_sub(1, Ordering::SeqCst);
        }
    }

    /// Once a second: retries blocked writes, and forgets connections that have run out of time.
    fn sweep(&mut self, now: Instant) {
        if now.duration_since(self.swept) < SWEEP {
            return;
        }
        self.swept = now;
        if self.at == FIRST_THREAD {
            // That of JavaScript has no clock of its own.
            self.gate.shared.mailboxes[HOME].ring();
        }
        let retrying = self.connections.iter().filter(|(_, line)| line.connection().retries_write());
        for id in retrying.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.attend(id, now);
        }
        let late = self.connections.iter().filter(|(_, line)| line.connection().is_late(now));
        for id in late.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.fail(id, Failure::new(Reason::Timeout, "the handshake took too long"));
        }
    }
}

impl Resident for Worker {
    fn turn(&mut self) -> bool {
        self.guarded_turn(Worker::work) == Some(true)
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
