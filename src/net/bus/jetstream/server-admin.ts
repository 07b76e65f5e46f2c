// Inspects and changes the set of servers of a JetStream cluster, through the system account.
//
// JetStream keeps a Raft group of all its servers, the meta group, which assigns streams to them. A new
// server joins that group by itself. A server that stops counts for its quorum until it is removed here.

import { createHash } from 'node:crypto';
import { PredastoreError } from '../../../base/core/errors.ts';
import { METADATA_REQUEST_TIMEOUT_MS } from '../../../base/core/limits.ts';
import type { BusConnection } from '../connection.ts';

const PEER_ID_LENGTH = 8;
const PEER_ID_DIGITS = '0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';
/** The leader sends a heartbeat every second. */
const SILENT_MAX_NS = 5_000_000_000;

/** What the leader of the meta group knows of a server. `absent`: it is not in the group. */
export type ServerStanding = 'leader' | 'following' | 'silent' | 'absent';

interface MetaPeer {
  readonly peer?: string;
  readonly offline?: boolean;
  /** Nanoseconds since the leader heard from it; 0: never. */
  readonly active?: number;
}

interface ApiReply<Data> {
  readonly error?: { readonly description?: string };
  readonly data?: Data;
}

/** Indexes in the log of a Raft group, as one server has them. */
interface GroupProgress {
  readonly committed: number;
  readonly applied: number;
}

type GroupReports = Readonly<
  Record<string, Readonly<Record<string, GroupProgress & { readonly state: string }>> | undefined>
>;

interface Standings {
  readonly meta_cluster?: { readonly leader?: string; readonly replicas?: readonly MetaPeer[] };
}

interface HealthReport {
  readonly errors?: readonly { readonly error?: string }[];
}

export class ServerAdmin {
  readonly #system: BusConnection;

  constructor(system: BusConnection) {
    this.#system = system;
  }

  /** Asks the leader of the meta group. The returned function looks a server up by its name. */
  async standings(): Promise<(server: string) => ServerStanding> {
    const { data } = await this.#ask<Standings>('$SYS.REQ.SERVER.PING.JSZ', { leader_only: true });
    const { leader = '', replicas = [] } = data?.meta_cluster ?? {};
    if (leader === '') throw new PredastoreError('metadata-unavailable', 'JetStream has no leader');
    return (server) => {
      if (server === leader) return 'leader';
      const found = replicas.find(({ peer }) => peer === peerIdOf(server));
      if (found === undefined) return 'absent';
      const { offline = false, active = 0 } = found;
      return offline || active === 0 || active > SILENT_MAX_NS ? 'silent' : 'following';
    };
  }

  /** How far `server` is in a Raft group; undefined if it does not run that group. */
  async progress(server: string, account: string, group: string): Promise<GroupProgress | undefined> {
    const report = (await this.#askServer<GroupReports>(server, 'RAFTZ', { account, group }))?.[account]?.[
      group
    ];
    return report?.state === 'CLOSED' ? undefined : report;
  }

  /** Whether `server` takes part in the meta group. */
  async runsJetStream(server: string): Promise<boolean> {
    return (await this.progress(server, '$SYS', '_meta_')) !== undefined;
  }

  /** What the health check of `server` objects to, in the server's words. */
  async complaints(server: string): Promise<readonly string[]> {
    const report = await this.#askServer<HealthReport>(server, 'HEALTHZ', { details: true });
    return (report?.errors ?? []).flatMap(({ error }) => error ?? []);
  }

  /** Copies the replica on `server` to another server, and then drops it. JetStream does that by itself. */
  async moveStreamOff(server: string, account: string, stream: string): Promise<void> {
    await this.#ask(`$JS.API.ACCOUNT.STREAM.MOVE.${account}.${stream}`, { server });
  }

  /** Makes the leader of the meta group hand over to another server. */
  async stepDown(): Promise<void> {
    await this.#ask('$JS.API.META.LEADER.STEPDOWN', {});
  }

  /** Removes a server from the meta group. JetStream assigns the replicas that it still had to others. */
  async remove(server: string): Promise<void> {
    await this.#ask('$JS.API.SERVER.REMOVE', { peer: server, peer_id: peerIdOf(server) });
  }

  async #askServer<Data>(server: string, report: string, options: object): Promise<Data | undefined> {
    const request = { ...options, server_name: server, exact_match: true };
    return (await this.#ask<Data>(`$SYS.REQ.SERVER.PING.${report}`, request)).data;
  }

  async #ask<Data>(subject: string, request: object): Promise<ApiReply<Data>> {
    const answer = await this.#system.ask(subject, JSON.stringify(request), METADATA_REQUEST_TIMEOUT_MS);
    const reply = JSON.parse(answer.toString('utf8')) as ApiReply<Data>;
    if (reply.error === undefined) return reply;
    throw new PredastoreError('metadata-unavailable', `${subject}: ${reply.error.description ?? 'refused'}`);
  }
}

/** The Raft id that NATS derives from a name. Servers forget the name of a dead peer when they restart. */
function peerIdOf(server: string): string {
  const digest = createHash('sha256').update(server).digest().subarray(0, PEER_ID_LENGTH);
  return [...digest].map((byte) => PEER_ID_DIGITS.charAt(byte % PEER_ID_DIGITS.length)).join('');
}
