// JetStream on one server: it runs the replicas that the meta group assigns to this server, and stops when
// the disk is full or the server is removed from its cluster.

import { dirname, join } from 'node:path';
import { fileErrorOf, syncDirectory } from './journal.ts';
import { notImplemented } from './message.ts';
import { serveMetaApi } from './meta-api.ts';
import { MetaGroup, type Assignment, type Decision } from './meta-group.ts';
import type { Raft } from './raft.ts';
import type { NatsServer } from './server.ts';
import {
  groupsAmong,
  logDirectoryOf,
  logFileOf,
  META_GROUP,
  metaLogFileOf,
  streamsDirectoryOf,
} from './store-layout.ts';
import { serveStreamApi } from './stream-api.ts';
import { StreamReplica } from './stream-replica.ts';

/** The default of `sync_interval`. */
const SYNC_INTERVAL_MS = 120_000;
/** The first host of a new stream waits this long for the others to create their replicas. */
const FIRST_CAMPAIGN_MS = 50;

export class JetStream {
  readonly server: NatsServer;
  readonly meta: MetaGroup;
  readonly replicas = new Map<string, StreamReplica>();
  /** The Raft groups of the streams that could not be opened, by stream. Only a new start tries again. */
  readonly unrecovered = new Map<string, string>();
  /** The functions that end the subscriptions of the API. */
  readonly subscriptions: (() => void)[] = [];
  #mayHaveOrphans = true;
  #syncedMs: number;

  constructor(server: NatsServer) {
    this.server = server;
    this.meta = new MetaGroup(server, this);
    this.#syncedMs = server.nowMs;
  }

  get storedBytes(): number {
    let bytes = 0;
    for (const { copy } of this.replicas.values()) bytes += copy.bytes;
    return bytes;
  }

  /** Throws the errors of the file system that prevent the server's start. */
  start(): void {
    const { fs, conf } = this.server;
    const probe = join(conf.store, 'jetstream', '_test_');
    fs.mkdirSync(dirname(probe), { recursive: true });
    fs.closeSync(fs.openSync(probe, 'w'));
    fs.rmSync(probe);
    serveMetaApi(this);
    serveStreamApi(this);
    const { raft } = this.meta;
    if (raft === undefined)
      for (const stream of this.#list(streamsDirectoryOf(conf.store))) this.#recover(stream);
    raft?.open();
    if (raft?.log.lastIndex === 0) raft.campaignAfter();
    this.follow([]);
  }

  raftOf(group: string): Raft<unknown, unknown> | undefined {
    if (group === META_GROUP) return this.meta.raft;
    for (const { raft } of this.replicas.values()) if (raft.group === group) return raft;
    return undefined;
  }

  /** Call it for a subject without subscribers. */
  requireImplemented(subject: string): void {
    if (subject.startsWith('$JS.API.') && !subject.startsWith('$JS.API.CONSUMER.MSG.NEXT.'))
      notImplemented(subject);
  }

  tick(): void {
    this.meta.tick();
    for (const replica of this.replicas.values()) replica.tick();
    if (this.server.nowMs - this.#syncedMs < SYNC_INTERVAL_MS) return;
    this.#syncedMs = this.server.nowMs;
    for (const raft of this.#groups()) raft.log.journal.sync();
  }

  /** Starts and removes replicas according to the assignments, and passes on the requests of `decisions`. */
  follow(decisions: readonly Decision[]): void {
    const isOwn = (assignment: Assignment | undefined): assignment is Assignment =>
      assignment?.hosts.includes(this.server.name) === true;
    for (const [stream, replica] of this.replicas) {
      const assignment = this.meta.assignments.get(stream);
      if (isOwn(assignment) && assignment.group === replica.raft.group) continue;
      this.replicas.delete(stream);
      replica.close('Consumer Deleted');
      this.#mayHaveOrphans = true;
    }
    if (this.#mayHaveOrphans && this.meta.isCurrent) this.#removeOrphans();
    for (const assignment of this.meta.assignments.values()) if (isOwn(assignment)) this.#host(assignment);
    for (const decision of decisions) this.#pass(decision);
    for (const replica of this.replicas.values()) replica.changed();
  }

  noteWriteError(error: NodeJS.ErrnoException): void {
    this.server.log('ERR', `Critical write error: ${error.message}`);
    if (error.code !== 'ENOSPC') return;
    this.server.log('ERR', 'JetStream out of resources, will be DISABLED');
    this.stop();
  }

  leaveCluster(): void {
    this.server.log('ERR', 'JetStream being DISABLED, our server was removed from the cluster');
    this.stop();
    this.#delete(dirname(dirname(metaLogFileOf(this.server.conf.store))));
  }

  stop(): void {
    this.server.jetStream = undefined;
    for (const end of this.subscriptions) end();
    for (const raft of this.#groups()) raft.log.journal.sync();
    for (const replica of this.replicas.values()) replica.close('Server Shutdown');
    this.meta.raft?.stepDown();
    this.meta.raft?.close();
  }

  #groups(): Raft<unknown, unknown>[] {
    return [this.meta.raft ?? [], ...Array.from(this.replicas.values(), ({ raft }) => raft)].flat();
  }

  /** A server without a cluster learns of its streams from their directories. */
  #recover(stream: string): void {
    const [group] = groupsAmong(this.#list(logDirectoryOf(this.server.conf.store, stream)));
    const replica = group === undefined ? undefined : this.#open(stream, group);
    const settings = replica?.copy.settings;
    if (replica === undefined || settings === undefined) return;
    const hosts = [this.server.name];
    if (settings.config.num_replicas > 1) this.unrecovered.set(stream, replica.raft.group);
    else this.meta.assignments.set(stream, { ...settings, group: replica.raft.group, hosts, wanted: hosts });
  }

  #host(assignment: Assignment): void {
    const { config, group, hosts } = assignment;
    if (this.unrecovered.get(config.name) === group) return;
    const running = this.replicas.get(config.name);
    const replica = running ?? this.#open(config.name, group);
    if (replica === undefined) return;
    replica.assignment = assignment;
    if (running === undefined && hosts.length === 1) replica.raft.campaignAfter(0);
  }

  #open(stream: string, group: string): StreamReplica | undefined {
    const { server } = this;
    const replica = new StreamReplica(server, stream, group);
    try {
      replica.raft.open();
    } catch (error) {
      const failure = fileErrorOf(error);
      replica.raft.close();
      this.unrecovered.set(stream, group);
      server.process.after(0, () => server.jetStream?.noteWriteError(failure));
      return undefined;
    }
    this.unrecovered.delete(stream);
    this.replicas.set(stream, replica);
    return replica;
  }

  #pass(decision: Decision): void {
    const { name } = this.server;
    const replica = this.replicas.get(decision.stream);
    if (replica === undefined || decision.request === undefined) return;
    if (decision.kind === 'consumer') {
      const isHost = decision.host === undefined ? replica.isServing : decision.host === name;
      if (isHost) replica.changeConsumer(decision.name, decision.config, decision.request.reply);
    } else if (decision.assignment?.group === replica.raft.group) {
      replica.requests.push(decision.request);
      if (decision.isNew === true) this.#begin(replica, decision.assignment);
    }
  }

  #begin({ raft }: StreamReplica, { hosts }: Assignment): void {
    if (raft.log.lastIndex > 0) return;
    raft.isNew = true;
    if (hosts[0] === this.server.name) raft.campaignAfter(FIRST_CAMPAIGN_MS);
  }

  /** Deletes the streams that are not assigned to this server, also those that it wrote without a cluster. */
  #removeOrphans(): void {
    const { conf, name } = this.server;
    this.#mayHaveOrphans = false;
    for (const stream of this.#list(streamsDirectoryOf(conf.store))) {
      const assignment = this.meta.assignments.get(stream);
      const kept =
        assignment?.hosts.includes(name) === true ? assignment.group : this.unrecovered.get(stream);
      if (kept === undefined) this.#delete(join(streamsDirectoryOf(conf.store), stream));
      for (const group of groupsAmong(this.#list(logDirectoryOf(conf.store, stream))))
        if (group !== kept) this.#delete(logFileOf(conf.store, stream, group));
    }
  }

  #list(directory: string): string[] {
    const { fs } = this.server;
    try {
      return fs.existsSync(directory) ? fs.readdirSync(directory) : [];
    } catch (error) {
      this.server.log('WRN', `Error reading a directory: ${fileErrorOf(error).message}`);
      return [];
    }
  }

  #delete(path: string): void {
    try {
      this.server.fs.rmSync(path, { recursive: true, force: true });
      syncDirectory(this.server.fs, dirname(path));
    } catch (error) {
      this.server.log('WRN', `Error deleting files: ${fileErrorOf(error).message}`);
    }
  }
}
