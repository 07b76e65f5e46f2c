//! QUIC endpoints for JavaScript: orders are carried out, and events come back, in batches (`addon.ts` has the protocol).

mod congestion;
mod datagram_buffers;
mod endpoint;
mod frames;
mod loans;
mod lookups;
mod tls;
mod turns;

use std::net::{SocketAddr, UdpSocket};
use std::os::fd::AsRawFd;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, Bytes};
use napi::bindgen_prelude::{BufferSlice, External};
use napi::Env;
use napi_derive::napi;
use quinn_proto::{
    AckFrequencyConfig, ClientConfig, Endpoint, EndpointConfig, HashedConnectionIdGenerator, ServerConfig,
    StreamId, TransportConfig, VarInt,
};
use quinn_udp::UdpSocketState;

use crate::arguments::{Result, Whole};
use crate::events::{Channel, Listener, Payload, Source, KEEPS_ALIVE};
use crate::home::Home;
use crate::panics::lock;
use endpoint::{length_of, ConnectionId, Driver, Event, Order, Settings, Shared, ACK_DELAY, FIRST_STREAMS};
use turns::Turns;

pub struct QuicEndpoint {
    shared: Arc<Shared>,
    turns: Arc<Turns>,
    port: u16,
    alpn: String,
    dialled: AtomicU32,
}

#[napi(catch_unwind)]
#[allow(clippy::too_many_arguments)]
pub fn quic_open(
    env: Env,
    listener: Listener,
    certificate: BufferSlice,
    key: BufferSlice,
    numbers: BufferSlice,
    ip: String,
    Whole(port): Whole<u16>,
    Whole(role_number): Whole,
    alpn: String,
) -> Result<External<QuicEndpoint>> {
    let numbers: [u8; 32] = numbers[..].try_into().map_err(|_| "eight numbers are expected")?;
    let address = SocketAddr::new(ip.parse()?, port);
    let number = |at: usize| u32::from_be_bytes(numbers[4 * at..4 * at + 4].try_into().expect("4 bytes"));
    let (idle, keep_alive) = (number(0), number(1));
    let (streams, stream_window, window) = (number(2), number(3), number(4));
    let first_window = number(6);
    // Anybody may dial a host, and what visitors bring are bodies.
    let is_member = role_number < 2;
    let Role { client, server, mut config } = role(role_number, certificate.to_vec(), key.to_vec(), &alpn)?;
    let socket = UdpSocket::bind(address)?;
    let state = UdpSocketState::new((&socket).into())?;
    enlarge_buffers(&socket, number(5));
    let port = socket.local_addr()?.port();
    config.max_udp_payload_size(65_527)?;
    let endpoint = Endpoint::new(Arc::new(config), server.clone().map(Arc::new), !state.may_fragment(), None);
    let settings = Settings {
        client,
        server,
        first_window: first_window.into(),
        window: VarInt::from_u32(window),
        streams,
        connections: number(7) as usize,
        transport: Box::new(move || {
            let mut config = TransportConfig::default();
            let mut acks = AckFrequencyConfig::default();
            acks.max_ack_delay(Some(ACK_DELAY));
            config
                .ack_frequency_config(Some(acks))
                .max_concurrent_bidi_streams(VarInt::from_u32(streams.min(FIRST_STREAMS)))
                .max_concurrent_uni_streams(VarInt::from_u32(0))
                .max_idle_timeout(Some(VarInt::from_u32(idle).into()))
                .keep_alive_interval((keep_alive > 0).then(|| Duration::from_millis(keep_alive.into())))
                .stream_receive_window(VarInt::from_u32(stream_window))
                .receive_window(VarInt::from_u32(first_window))
                .datagram_receive_buffer_size(is_member.then_some(lookups::QUEUE_BYTES))
                .datagram_send_buffer_size(lookups::QUEUE_BYTES)
                .congestion_controller_factory(Arc::new(congestion::Congestion));
            config
        }),
    };
    let shared = Arc::new(Shared::new()?);
    let driver = Driver::new(shared.clone(), socket, state, endpoint, settings);
    let mut made = None;
    let channel = Channel::open::<KEEPS_ALIVE>(env, listener, shared.clone(), |notifier| {
        let turns = made.insert(Arc::new(Turns::new(shared.clone(), driver, notifier, is_member)?)).clone();
        Ok(vec![std::thread::Builder::new().name("quic".into()).spawn(move || turns.run())?])
    })?;
    let turns = made.ok_or("no thread")?;
    Home::settle(env, channel, Box::new(turns.clone())).inspect_err(|_| shared.stop())?;
    Ok(QuicEndpoint { shared, turns, port, alpn, dialled: AtomicU32::new(0) }.into())
}

struct Role {
    client: Option<ClientConfig>,
    server: Option<ServerConfig>,
    config: EndpointConfig,
}

/// 0 and 1: a member of the cluster, which others may (1) dial. 2: dials whoever the authorities in `certificate` vouch for.
/// 3: shows a certificate to anybody. PEM for the last two, else DER. Members ignore `alpn`.
fn role(number: u32, certificate: Vec<u8>, key: Vec<u8>, alpn: &str) -> Result<Role> {
    let mut config = EndpointConfig::default();
    if number == 2 {
        let client = ClientConfig::new(Arc::new(tls::visitor(&certificate, alpn)?));
        return Ok(Role { client: Some(client), server: None, config });
    }
    if number == 3 {
        // Clients of the process before this one learn at once that it is gone.
        let secret = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, &key);
        let seed = ring::hmac::sign(&secret, b"connection ids");
        let seed = u64::from_be_bytes(seed.as_ref()[..8].try_into().expect("8 bytes"));
        config.reset_key(Arc::new(secret));
        config.cid_generator(move || Box::new(HashedConnectionIdGenerator::from_key(seed)));
        let server = ServerConfig::with_crypto(Arc::new(tls::host(certificate, key, alpn)?));
        return Ok(Role { client: None, server: Some(server), config });
    }
    let (client, server) = tls::configs(certificate, key)?;
    let server = (number == 1).then(|| ServerConfig::with_crypto(Arc::new(server)));
    Ok(Role { client: Some(ClientConfig::new(Arc::new(client))), server, config })
}

/// What new connections are shown; PEM.
#[napi(catch_unwind)]
pub fn quic_secure(
    endpoint: &External<QuicEndpoint>,
    certificates: BufferSlice,
    key: BufferSlice,
) -> Result<()> {
    let server = tls::host(certificates.to_vec(), key.to_vec(), &endpoint.alpn)?;
    let server = ServerConfig::with_crypto(Arc::new(server));
    endpoint.shared.order(Order::Secure(Box::new(server)));
    endpoint.turns.flush(true);
    Ok(())
}

#[napi(catch_unwind)]
pub fn quic_port(endpoint: &External<QuicEndpoint>) -> u16 {
    endpoint.port
}

/// The number of the connection.
#[napi(catch_unwind)]
pub fn quic_connect(
    endpoint: &External<QuicEndpoint>,
    ip: String,
    Whole(port): Whole<u16>,
    name: String,
) -> Result<u32> {
    let address = SocketAddr::new(ip.parse()?, port);
    // Accepted connections have odd numbers.
    let id = endpoint.dialled.fetch_add(2, Ordering::Relaxed);
    endpoint.shared.order(Order::Connect(id, address, name));
    endpoint.turns.flush(true);
    Ok(id)
}

/// The ticket of a buffer that the order borrows, else 0.
#[napi(catch_unwind)]
pub fn quic_order(
    env: Env,
    endpoint: &External<QuicEndpoint>,
    Whole(order): Whole,
    Whole(connection): Whole,
    Whole(stream): Whole<u64>,
    parts: Vec<BufferSlice>,
) -> Result<u32> {
    let gathered = || Bytes::from(parts.iter().map(AsRef::as_ref).collect::<Vec<&[u8]>>().concat());
    let stream = StreamId::from(VarInt::from_u64(stream)?);
    let shared = &endpoint.shared;
    let order = match order {
        0 => Order::Close,
        1 => Order::Disconnect(connection),
        2 => Order::Open(connection),
        3 => Order::Read(connection, stream),
        4 | 5 => Order::Write(connection, stream, gathered(), order == 5),
        6 => Order::Finish(connection, stream),
        7 => Order::Reset(connection, stream),
        8 => Order::Stop(connection, stream),
        9 => Order::Pause(connection, stream),
        10 => Order::AllowLookups(connection),
        11 => Order::LookUp(connection, stream.into(), gathered()),
        12 => Order::ReadFrames(connection, stream),
        13..=15 => {
            let [part]: [_; 1] = parts.try_into().map_err(|_| "one buffer is expected")?;
            let loan = shared.loans.borrow(part.into_buffer(&env)?);
            let ticket = loan.ticket;
            match order {
                15 => shared.loans.add_to_stock(loan),
                _ => shared.order(Order::WriteFrames(connection, stream, loan, order == 14)),
            }
            return Ok(ticket);
        }
        _ => return Err("there is no such order".into()),
    };
    shared.order(order);
    Ok(0)
}

#[napi(catch_unwind)]
pub fn quic_flush(endpoint: &External<QuicEndpoint>, Whole(heavy): Whole) {
    endpoint.turns.flush(heavy == 1);
}

#[napi(catch_unwind)]
pub fn quic_publish(endpoint: &External<QuicEndpoint>, question: BufferSlice, answer: BufferSlice) {
    endpoint.shared.published.replace(question.to_vec(), answer.to_vec());
}

#[napi(catch_unwind)]
pub fn quic_take(endpoint: &External<QuicEndpoint>, mut into: BufferSlice) -> Result<()> {
    let mut arrived = lock(&endpoint.shared.arrived);
    let mut into = &mut *into;
    while !into.is_empty() {
        let chunk = arrived.front_mut().ok_or("fewer bytes have arrived")?;
        let (part, rest) = into.split_at_mut(chunk.len().min(into.len()));
        chunk.copy_to_slice(part);
        into = rest;
        if chunk.is_empty() {
            arrived.pop_front();
        }
    }
    Ok(())
}

/// As far as this process may: root gets what it wants, others what `net.core.rmem_max` allows.
fn enlarge_buffers(socket: &UdpSocket, bytes: u32) {
    let options = [(libc::SO_RCVBUFFORCE, libc::SO_RCVBUF), (libc::SO_SNDBUFFORCE, libc::SO_SNDBUF)];
    for (forced, usual) in options {
        let set = |option| {
            let value = bytes as libc::c_int;
            let length = size_of::<libc::c_int>() as libc::socklen_t;
            // SAFETY: one number, as `length` says.
            unsafe {
                libc::setsockopt(
                    socket.as_raw_fd(),
                    libc::SOL_SOCKET,
                    option,
                    (&raw const value).cast(),
                    length,
                )
            }
        };
        if set(forced) != 0 {
            set(usual);
        }
    }
}

impl Source for Shared {
    fn stop(&self) {
        self.order(Order::Close);
        self.wake();
    }

    /// Tells `listener(event, connection, stream, payload)`.
    fn deliver(&self, channel: &Channel) -> bool {
        let tell = |event: u32, connection: ConnectionId, stream: StreamId, payload: Payload| {
            channel.tell(event, connection, u64::from(stream) as f64, payload);
        };
        let none = VarInt::from_u32(0).into();
        let tell_bytes = |event: u32, connection: ConnectionId, stream: StreamId, chunks: Vec<Bytes>| {
            let bytes = length_of(&chunks);
            self.taken(bytes);
            *lock(&self.arrived) = chunks.into();
            tell(event, connection, stream, Payload::Number(bytes));
            lock(&self.arrived).clear();
        };
        let tell_returned = || {
            for (ticket, memory) in self.loans.take_returned() {
                drop(memory);
                tell(13, ticket, none, Payload::None);
            }
        };
        tell_returned();
        for event in self.take_events() {
            match event {
                Event::Closed => {
                    self.end_loans();
                    tell_returned();
                    tell(0, 0, none, Payload::None);
                    return true;
                }
                Event::Connected(id, certificate) => tell(1, id, none, Payload::Bytes(&certificate)),
                Event::Lost(id, reason) => tell(2, id, none, Payload::Bytes(reason.as_bytes())),
                Event::Accepted(id, stream) => tell(3, id, stream, Payload::None),
                Event::Opened(id, stream) => tell(4, id, stream, Payload::None),
                Event::Data(id, stream, chunks) => tell_bytes(5, id, stream, chunks),
                Event::Payload(id, stream, chunks) => tell_bytes(11, id, stream, chunks),
                Event::Filled(id, stream, loan, bytes) => {
                    self.taken(bytes);
                    tell(12, loan.end(), none, Payload::None);
                    tell(11, id, stream, Payload::Number(bytes));
                }
                Event::Ended(id, stream) => tell(6, id, stream, Payload::None),
                Event::Failed(id, stream) => tell(7, id, stream, Payload::None),
                Event::Stopped(id, stream) => tell(9, id, stream, Payload::None),
                Event::Written(id, stream) => tell(8, id, stream, Payload::None),
                Event::Answered(id, number, answer) => {
                    channel.tell(10, id, number as f64, Payload::Bytes(&answer))
                }
            }
        }
        false
    }
}
