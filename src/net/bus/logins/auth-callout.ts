// Speaks the auth callout protocol of NATS (ADR-26) with the one server that a system connection is attached
// to, lists and closes that server's connections, and lists the routes between servers.

import { sign } from 'node:crypto';
import type { AuthorizationRequest, ClaimsData, KeyPair } from '@nats-io/jwt';
import { fromCurveSeed } from '@nats-io/nkeys';
import { PredastoreError } from '../../../base/core/errors.ts';
import type { BusConnection } from '../connection.ts';
import { parseObject, textOf } from '../rpc/envelope.ts';
import type { CalloutKeys } from './callout-keys.ts';
import type { LoginPermissions } from './login-subjects.ts';

const CALLOUT_SUBJECT = '$SYS.REQ.USER.AUTH';
const XKEY_HEADER = 'Nats-Server-Xkey';
/** The default account, which has the nodes and their streams. */
const ACCOUNT = '$G';
const REQUEST_TIMEOUT_MS = 2_000;
/** NATS's limit of connections. */
const LISTED_MAX = 64 * 1024;
/** A server counts a message's subjects in a backlog, but not in the bytes of its sender. */
const SUBJECT_BYTES = 256;
/** The end of the name that `OperationServer` gives to its connection for logins. */
const TENANTS = ' tenants';

/** A server numbers its connections from 1 at every start, and has a new id then. */
export interface ConnectionId {
  readonly server: string;
  readonly cid: number;
}

/** Byte counts are those of the client, since it connected. */
export interface ConnectionState {
  readonly subscriptions: number;
  readonly sent: number;
  readonly received: number;
  /** What the server holds because the client has not read it. */
  readonly unread: number;
}

/** A connection from one server to another. */
export interface Route {
  readonly id: string;
  /** The id of the other server. */
  readonly to: string;
  readonly pendingBytes: number;
  readonly receivedBytes: number;
}

type Counters<Name extends string> = Readonly<Record<Name, number>>;
type ListedConnection = Counters<
  'cid' | 'subscriptions' | 'in_bytes' | 'in_msgs' | 'out_bytes' | 'pending_bytes'
> & { readonly name?: string };
type ListedRoute = Counters<'rid' | 'pending_size' | 'in_bytes'> & {
  readonly remote_id: string;
  /** Set if the route is dedicated to one account. */
  readonly account?: string;
};

/** A client that waits to be admitted. */
export interface LoginAttempt {
  readonly connection: ConnectionId;
  readonly user: string | undefined;
  readonly password: string | undefined;
  readonly isEncrypted: boolean;
  readonly address: string | undefined;
  accept(permissions: LoginPermissions, expiresMs: number | undefined): Promise<void>;
  /** The server logs the reason, and does not tell it to the client. */
  refuse(reason: string): Promise<void>;
}

export class AuthCallout {
  readonly #system: BusConnection;
  readonly #xkey: KeyPair;
  readonly #issuer: KeyPair;
  readonly #nodeKey: string;

  constructor(system: BusConnection, { issuer, xkey, nodeKey }: CalloutKeys) {
    this.#nodeKey = nodeKey;
    this.#system = system;
    this.#xkey = fromCurveSeed(xkey.seed);
    // `encode` needs only these two methods. The library's own take a hundred times as long.
    const signer: Pick<KeyPair, 'getPublicKey' | 'sign'> = {
      getPublicKey: () => issuer.publicKey,
      sign: (bytes) => sign(undefined, bytes, issuer.privateKey),
    };
    this.#issuer = signer as KeyPair;
  }

  /** `open` decrypts the request, which is the expensive step. Requests of other servers are ignored. */
  async listen(onAttempt: (open: () => LoginAttempt) => void): Promise<void> {
    this.#system.subscribe(CALLOUT_SUBJECT, {
      onMessage: ({ headers, reply, data }) => {
        const sender = headers?.get(XKEY_HEADER);
        const own = this.#system.nats.info as { readonly xkey?: string } | undefined;
        if (sender === undefined || sender !== own?.xkey || reply === undefined) return;
        onAttempt(() => this.#attemptOf(this.#decrypt(data, sender), reply));
      },
    });
    await this.#system.nats.flush();
  }

  get id(): string {
    return this.#system.nats.info?.server_id ?? '';
  }

  /** Returns a lookup of a connection's state, which is undefined if it is closed. */
  async listConnections(): Promise<(connection: ConnectionId) => ConnectionState | undefined> {
    const own = this.id;
    const { connections } = (await this.#ask(own, 'CONNZ', { limit: LISTED_MAX })) as {
      readonly connections: readonly ListedConnection[];
    };
    const states = new Map(
      connections.map((one) => [
        one.cid,
        {
          subscriptions: one.subscriptions,
          sent: one.in_bytes + SUBJECT_BYTES * one.in_msgs,
          received: one.out_bytes,
          unread: one.pending_bytes,
        },
      ]),
    );
    return ({ server, cid }) => (server === own ? states.get(cid) : undefined);
  }

  /** The connections on which nodes receive the requests of logins from this server, as routes. */
  async listNodeConnections(): Promise<readonly Route[]> {
    const { connections } = (await this.#ask(this.id, 'CONNZ', { user: this.#nodeKey })) as {
      readonly connections: readonly ListedConnection[];
    };
    return connections
      .filter(({ name = '' }) => name.endsWith(TENANTS))
      .map(({ cid, pending_bytes }) => ({
        id: `${cid}`,
        to: '',
        pendingBytes: pending_bytes,
        receivedBytes: 0,
      }));
  }

  /** The routes of `server` that can carry the messages of logins. */
  async listRoutes(server: string): Promise<readonly Route[]> {
    const { routes } = (await this.#ask(server, 'ROUTEZ', {})) as { readonly routes: readonly ListedRoute[] };
    return routes
      .filter(({ account }) => account === undefined)
      .map((route) => ({
        id: `${server} ${route.rid}`,
        to: route.remote_id,
        pendingBytes: route.pending_size,
        receivedBytes: route.in_bytes,
      }));
  }

  /** The next `listConnections` shows whether it has worked. */
  disconnect({ server, cid }: ConnectionId): void {
    if (!this.#system.connected) return;
    // The server ignores a request without a reply subject.
    const reply = `${this.#system.inboxPrefix}.unused`;
    this.#system.nats.publish(`$SYS.REQ.SERVER.${server}.KICK`, JSON.stringify({ cid }), { reply });
  }

  async #ask(server: string, verb: string, request: object): Promise<unknown> {
    const subject = `$SYS.REQ.SERVER.${server}.${verb}`;
    const reply = await this.#system.ask(subject, JSON.stringify(request), REQUEST_TIMEOUT_MS);
    const data = parseObject(textOf(reply))?.['data'];
    if (data === undefined) throw new PredastoreError('peer-protocol', `NATS refused ${subject}`);
    return data;
  }

  /** The encryption authenticates the server, so the signature of its JWT is not verified as well. */
  #decrypt(sealed: Uint8Array, sender: string): AuthorizationRequest {
    const [, claims = ''] = textOf(this.#xkey.open(sealed, sender) ?? new Uint8Array(0)).split('.');
    const request = parseObject(Buffer.from(claims, 'base64url').toString())?.['nats'];
    if (request === undefined)
      throw new PredastoreError('peer-protocol', 'an auth callout request cannot be decrypted');
    return request as AuthorizationRequest;
  }

  #attemptOf(request: AuthorizationRequest, reply: string): LoginAttempt {
    const { server_id: server, user_nkey: sub, client_info: client, connect_opts: options } = request;
    const respond = async (outcome: object): Promise<void> => {
      const nats = { type: 'authorization_response', ...outcome };
      this.#system.publish(reply, await this.#encode({ sub, aud: server.id, nats }));
    };
    return {
      connection: { server: server.id, cid: client.id ?? 0 },
      user: options.user,
      password: options.pass,
      address: client.host,
      isEncrypted: request.client_tls !== undefined,
      accept: async (permissions, expiresMs) => {
        const exp = expiresMs === undefined ? undefined : Math.floor(expiresMs / 1000);
        // From nats-server 2.15.3 on, an absent limit is 0. With -1, those of the server apply.
        const nats = { type: 'user', subs: -1, data: -1, payload: -1, ...permissions };
        await respond({ jwt: await this.#encode({ sub, aud: ACCOUNT, name: options.user, exp, nats }) });
      },
      refuse: (error) => respond({ error }),
    };
  }

  async #encode(claims: object): Promise<string> {
    const { encode, Algorithms } = await import('@nats-io/jwt');
    return encode(Algorithms.v2, claims as ClaimsData<unknown>, this.#issuer);
  }
}
