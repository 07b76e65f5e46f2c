// Tells from the log of a NATS server whether damaged files kept it from loading its store. Only the
// server can judge its files, and a trial start would change them.
//
// Invariants:
//   1. Only the last run counts, and only if the store has not changed since.
//   2. A run that has met a fault of the machine, such as a full disk, is no evidence against the store.
//   3. Damage is matched at the start of a message, because the log also quotes text from clients.

import { existsSync } from 'node:fs';
import { lstat, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '../../base/platform/clock.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { METADATA_STREAM } from '../../metadata/subjects.ts';
import { tailOf } from './log-tail.ts';
import { LOG_FILE_BYTES_MAX, natsStoreOf } from './nats-conf.ts';

const REASON_MAX = 300;
const RUN_START = /^\[\d+\] \S+ \S+ \[INF\] Starting nats-server$/m;
const COMPLAINT = /^\[\d+\] \S+ \S+ \[(?:WRN|ERR|FTL)\] +(.*)$/gm;
const MACHINE_FAULT =
  /no space left|quota exceeded|file too large|out of (?:\w+ )?(?:space|resources)|insufficient|read-only file system|not writable|permission denied|not permitted|input\/output error|structure needs cleaning|stale (?:NFS )?file handle|no such device|endpoint is not connected|mkdir .*: file exists|too many open files|cannot allocate memory|resource temporarily unavailable|resource busy|address already in use/i;
/** A server that "requires" something objects to its configuration. */
const START_FAILED = /^Can't start JetStream: (?!.*requires)/;
const STORE_PANIC = /^(panic: .*)$[^]*server\/(?:filestore|raft|jetstream\w*)\.go/m;
/** A server in a cluster creates such a stream again by itself. */
const STREAM_SKIPPED = /^(?:Missing stream|Stream metafile|Error \w+ (?:stream|metafile))/i;
const REPLICA_FAILED =
  /^(?:(?:Stream|Consumer) create failed .*(?:corrupt|store|directory)|RAFT \[[^\]]+\] (?:Snapshot corrupt|Critical write error))/;
const OF_METADATA = new RegExp(`\\b(?:${METADATA_STREAM}|_meta_)\\b`);

export interface StoreDamage {
  /** In the words of the server. */
  readonly reason: string;
  /** False if the server still runs the metadata stream. */
  readonly stopsMetadata: boolean;
}

/** `directory` is that of the server. Undefined if nothing shows that its store is damaged. */
export async function findStoreDamage(directory: string, clock: Clock): Promise<StoreDamage | undefined> {
  const store = natsStoreOf(directory);
  if (!existsSync(store)) return undefined;
  const files = ['nats.log', 'nats.out'].map((name) => join(directory, name));
  const [log = '', output = ''] = await Promise.all(files.map((file) => tailOf(file, LOG_FILE_BYTES_MAX)));
  const run = log.split(RUN_START).at(-1) ?? '';
  const damage = damageIn(run, output);
  if (damage === undefined) return undefined;
  // A server that was killed has itself written to the store after its last message.
  const hasLoggedExit = output !== '' || /\[FTL\]|\[INF\] Server Exiting/.test(run);
  if (hasLoggedExit && (await isChangedAfter(store, files, clock))) return undefined;
  return { ...damage, reason: damage.reason.slice(0, REASON_MAX) };
}

function damageIn(run: string, output: string): StoreDamage | undefined {
  const complaints = [...run.matchAll(COMPLAINT)].map(([, text = '']) => text);
  if ([...complaints, output].some((text) => MACHINE_FAULT.test(text))) return undefined;
  const panic = run.includes('[INF] Initiating Shutdown') ? undefined : STORE_PANIC.exec(output)?.[1];
  const failure = run.includes('[INF] Starting JetStream cluster') ? REPLICA_FAILED : STREAM_SKIPPED;
  const failures = complaints.filter((text) => failure.test(text));
  const fatal =
    complaints.find((text) => START_FAILED.test(text)) ??
    panic ??
    failures.find((text) => OF_METADATA.test(text));
  const reason = fatal ?? failures[0];
  return reason === undefined ? undefined : { reason, stopsMetadata: fatal !== undefined };
}

/** A time in the future is from a clock that was corrected since, and shows no change. */
async function isChangedAfter(store: string, logs: readonly string[], clock: Clock): Promise<boolean> {
  const changedMsOf = async (path: string): Promise<number> => (await ifExists(lstat(path)))?.ctimeMs ?? 0;
  const loggedMs = Math.max(...(await Promise.all(logs.map(changedMsOf))));
  for (const name of ['', ...((await ifExists(readdir(store, { recursive: true }), ['ENOTDIR'])) ?? [])]) {
    const changedMs = await changedMsOf(join(store, name));
    if (changedMs > loggedMs && Math.floor(changedMs) <= clock.nowMs()) return true;
  }
  return false;
}
