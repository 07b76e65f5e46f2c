// The TLS 1.3 transport between nodes: a bounded pool of sockets to each peer, each of which carries one
// stream at a time. channel.ts does the framing.
//
// Peers are authenticated by key pinning, without a CA. The handshake proves possession of the ed25519 key in
// the certificate, and the transport checks that key against the membership before it reads any data.

import 'reflect-metadata';
import type { AddressInfo, Socket } from 'node:net';
import {
  connect as tlsConnect,
  createServer,
  type Server,
  type TLSSocket,
  type CommonConnectionOptions,
  type SecureContextOptions,
} from 'node:tls';
import { webcrypto } from 'node:crypto';
import * as x509 from '@peculiar/x509';
import { assert } from '../../../base/core/assert.ts';
import { messageOf, PredastoreError, wrapError } from '../../../base/core/errors.ts';
import { PEER_OPEN_TIMEOUT_MS, TRANSPORT_SOCKETS_MAX } from '../../../base/core/limits.ts';
import { lagFree } from '../../../base/platform/clock.ts';
import { limitHandshakes } from '../../../base/platform/handshake-timeout.ts';
import { isLoopback } from '../../../base/core/ip-range.ts';
import { REFUSAL } from '../framing/frame.ts';
import { ChannelAcceptor, listenerClosed } from '../framing/channel-acceptor.ts';
import { ChannelPool } from '../framing/channel-pool.ts';
import { listenAtHost, OpenEndpoints, requireExpected, type AdapterOptions } from '../adapter.ts';
import type {
  PeerAddress,
  PeerId,
  StreamHandler,
  Transport,
  TransportConnection,
  TransportListener,
} from '../transport.ts';
import type { RawPipe, RawSink } from '../framing/raw-pipe.ts';
import { ED25519_SPKI_PREFIX, certificateFieldsOf, peerIdOf, type NodeKey } from '../node-key.ts';
import { PassingCondition } from '../../../base/core/passing-condition.ts';
import { joinHostPort } from '../../../base/core/host-port.ts';

const ALPN = 'predastore-shard/1';
/**
 * AES-128 first: it is strong enough and the fastest where the CPU has AES; ChaCha20 for where it has not.
 */
const CIPHERS = 'TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256';
/** Sockets from known and unknown peers together. */
const INCOMING_SOCKETS_MAX = 16_384;
/**
 * Concurrent handshakes with one peer. More would only delay each other, and a channel may become free
 * meanwhile.
 */
const HANDSHAKES_MAX = 8;

type SharedTlsOptions = SecureContextOptions & CommonConnectionOptions;

export class TlsTransport implements Transport {
  readonly self: PeerId;
  readonly #options: AdapterOptions;
  readonly #open = new OpenEndpoints();
  #material: Promise<TlsMaterial> | undefined;

  constructor(options: AdapterOptions) {
    this.self = options.nodeKey.peerId;
    this.#options = options;
  }

  listen(address: PeerAddress, onStream: StreamHandler): Promise<TransportListener> {
    return listenAtHost(address, this.#options, (resolved) => this.#listenAt(resolved, onStream));
  }

  async #listenAt(address: PeerAddress, onStream: StreamHandler): Promise<TransportListener> {
    const server = createServer(await this.#tlsOptions());
    limitHandshakes(server, this.#options.clock);
    server.maxConnections = INCOMING_SOCKETS_MAX;
    await listening(server, address);
    const acceptor = new ChannelAcceptor({ ...this.#options, onStream });
    const listener = new TlsListener(server, acceptor, this.#options);
    this.#open.listeners.add(listener);
    return listener;
  }

  async connect(address: PeerAddress, expected: PeerId): Promise<TransportConnection> {
    const openPipe = (): Promise<TlsPipe> => this.#dial(address, expected);
    const first = await openPipe();
    const connection = new ChannelPool({
      peer: expected,
      clock: this.#options.clock,
      channelsMax: TRANSPORT_SOCKETS_MAX,
      openingMax: HANDSHAKES_MAX,
      openPipe,
      isLoopback: isLoopback(address.host),
      links: this.#options.links,
      pipesAreSockets: true,
      release: () => this.#open.connections.delete(connection),
    });
    this.#open.connections.add(connection);
    await connection.greet(first);
    return connection;
  }

  close(): Promise<void> {
    return this.#open.close();
  }

  async #tlsOptions(): Promise<SharedTlsOptions> {
    this.#material ??= certify(this.#options.nodeKey);
    const { key, cert } = await this.#material;
    return {
      key,
      cert,
      ALPNProtocols: [ALPN],
      minVersion: 'TLSv1.3',
      maxVersion: 'TLSv1.3',
      ciphers: CIPHERS,
      requestCert: true,
      // No authority signs node keys; `authenticatedPeer` and the membership decide instead.
      rejectUnauthorized: false,
    };
  }

  async #dial(address: PeerAddress, expected: PeerId): Promise<TlsPipe> {
    const options = { ...(await this.#tlsOptions()), host: address.host, port: address.port };
    const socket = await this.#handshake(options, joinHostPort(address));
    try {
      if (socket.alpnProtocol !== ALPN)
        throw new PredastoreError('peer-protocol', `the peer does not speak ${ALPN}`);
      requireExpected(authenticatedPeer(socket), expected, this.#options.membership);
    } catch (error) {
      socket.destroy();
      throw error;
    }
    return new TlsPipe(socket);
  }

  #handshake(options: SharedTlsOptions & PeerAddress, where: string): Promise<TLSSocket> {
    return new Promise((resolve, reject) => {
      const socket = tlsConnect(options);
      const timer = lagFree(this.#options.clock).after(PEER_OPEN_TIMEOUT_MS, () =>
        socket.destroy(new PredastoreError('peer-unreachable', `no answer from ${where}`)),
      );
      const failed = (error?: unknown): void => {
        timer.cancel();
        reject(
          wrapError('peer-unreachable', `cannot connect to ${where}`, error ?? 'closed during the handshake'),
        );
      };
      socket.on('error', failed);
      socket.once('close', failed);
      socket.once('secureConnect', () => {
        timer.cancel();
        socket.off('close', failed);
        resolve(socket);
      });
    });
  }
}

class TlsListener implements TransportListener {
  readonly port: number;
  readonly #server: Server;
  readonly #acceptor: ChannelAcceptor;
  readonly #options: AdapterOptions;
  /** Every TCP socket, including those that are still in the handshake. */
  readonly #sockets = new Set<Socket>();
  #closing: Promise<void> | undefined;

  constructor(server: Server, acceptor: ChannelAcceptor, options: AdapterOptions) {
    this.#server = server;
    this.#acceptor = acceptor;
    this.#options = options;
    const bound = server.address() as AddressInfo | null;
    assert(bound !== null, 'a listening server has an address');
    this.port = bound.port;
    server.on('connection', (socket: Socket) => this.#track(socket));
    server.on('secureConnection', (socket) => this.#admit(socket));
    server.on('tlsClientError', (error) => options.logger.debug('an incoming handshake failed', { error }));
    server.on('error', (error) => options.logger.error('the TLS listener failed', { error }));
  }

  close(): Promise<void> {
    this.#closing ??= new Promise((resolve) => {
      this.#server.close(() => resolve());
      this.#acceptor.destroyAll(listenerClosed());
      for (const socket of this.#sockets) socket.destroy();
    });
    return this.#closing;
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
  }

  #admit(socket: TLSSocket): void {
    const pipe = new TlsPipe(socket);
    try {
      const peer = authenticatedPeer(socket);
      if (!this.#options.membership(peer))
        throw new PredastoreError('peer-rejected', `${peer} is not a member`);
      this.#acceptor.accept(pipe, peer);
    } catch (error) {
      this.#options.logger.warn('rejected a connection from an unknown peer', { reason: messageOf(error) });
      this.#refuse(socket);
    }
  }

  /** Sends the rejection to an unknown peer and discards its data. */
  #refuse(socket: TLSSocket): void {
    const timer = lagFree(this.#options.clock).after(PEER_OPEN_TIMEOUT_MS, () => socket.destroy());
    socket.once('close', () => timer.cancel());
    socket.end(REFUSAL);
    socket.resume();
  }
}

function listening(server: Server, address: PeerAddress): Promise<void> {
  return new Promise((resolve, reject) => {
    const failed = (error: Error): void => {
      const where = joinHostPort(address);
      reject(new PassingCondition(`cannot listen on TCP ${where}: ${messageOf(error)}`, error));
    };
    server.once('error', failed);
    server.listen({ host: address.host, port: address.port }, () => {
      server.off('error', failed);
      resolve();
    });
  });
}

/** The idle time before the kernel probes a socket. */
const KEEPALIVE_MS = 1_000;

/** Adapts a TLS socket to RawPipe. */
class TlsPipe implements RawPipe {
  readonly #socket: TLSSocket;
  #error: unknown;

  constructor(socket: TLSSocket) {
    this.#socket = socket;
    // Without a listener an error would end the process; it is reported with the 'close' that follows.
    socket.on('error', (error) => {
      this.#error = error;
    });
    socket.setNoDelay(true);
    socket.setKeepAlive(true, KEEPALIVE_MS);
  }

  start(sink: RawSink): void {
    const socket = this.#socket;
    socket.on('data', (bytes: Buffer) => sink.receive(bytes));
    socket.on('end', () => sink.ended());
    socket.on('close', () =>
      sink.failed(this.#error ?? new PredastoreError('peer-unreachable', 'the socket closed')),
    );
    socket.resume();
    if (socket.destroyed) sink.failed(new PredastoreError('peer-unreachable', 'the socket closed early'));
  }

  write(bytes: Uint8Array, done: (error?: unknown) => void): void {
    this.#socket.write(bytes, done);
  }

  end(): void {
    this.#socket.end();
  }

  destroy(): void {
    this.#socket.destroy();
  }
}

interface TlsMaterial {
  readonly key: string | Buffer;
  readonly cert: string;
}

const ALGORITHM = { name: 'Ed25519' };

/** Wraps the node key in a self-signed certificate. TLS requires one, but peers check only the key in it. */
async function certify(nodeKey: NodeKey): Promise<TlsMaterial> {
  const { privateKey, peerId } = nodeKey;
  const pkcs8 = privateKey.export({ type: 'pkcs8', format: 'der' });
  const spki = Buffer.concat([ED25519_SPKI_PREFIX, Buffer.from(peerId, 'hex')]);
  const { subtle } = webcrypto;
  const certificate = await x509.X509CertificateGenerator.createSelfSigned(
    {
      ...certificateFieldsOf(peerId),
      signingAlgorithm: ALGORITHM,
      keys: {
        privateKey: await subtle.importKey('pkcs8', pkcs8, ALGORITHM, false, ['sign']),
        publicKey: await subtle.importKey('spki', spki, ALGORITHM, true, ['verify']),
      },
    },
    webcrypto,
  );
  return { key: privateKey.export({ type: 'pkcs8', format: 'pem' }), cert: certificate.toString('pem') };
}

/**
 * The identity that the other end proved in the handshake; throws `peer-rejected` if it is not an ed25519
 * key.
 */
function authenticatedPeer(socket: TLSSocket): PeerId {
  const key = socket.getPeerX509Certificate()?.publicKey;
  if (key?.asymmetricKeyType !== 'ed25519') {
    throw new PredastoreError('peer-rejected', 'the other end has no ed25519 identity');
  }
  return peerIdOf(key);
}
