// predastore replication verify --refill: sends a site the versions that it has lost, or shows what a refill
// of whole buckets would change there.

import { createReadStream } from 'node:fs';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { collect } from '../../../base/core/body.ts';
import { messageOf } from '../../../base/core/errors.ts';
import { NULL_VERSION } from '../../../base/core/ids.ts';
import { REFILLED_VERSIONS_MAX } from '../../../base/core/limits.ts';
import { counted } from '../../../cluster/health/phrases.ts';
import type { REPLICATION } from '../declarations/replication.ts';
import type { Input } from '../input.ts';
import { EXIT, misuse, say } from '../command.ts';
import { printMessage } from '../terminal.ts';
import { confirm } from './confirm.ts';
import type { NodeCalls } from './node-calls.ts';

/** About half a million objects. */
const LIST_BYTES_MAX = 128 * 1024 * 1024;
/** The lost data that is no version of its bucket, by `held_by`. Sending it would undo a deletion. */
const NO_VERSION: ReadonlyMap<string, string> = new Map([
  ['snapshot', 'only a snapshot held it'],
  ['upload', 'it is a part of an open upload'],
]);

type Flags = Input<typeof REPLICATION>['flags'];
type Listed = ReplyOf<'AdminListLost'>['objects'][number];
type Version = NonNullable<RequestOf<'AdminReplicationRetry'>['lost']>[number];
type AskPage = (query: RequestOf<'AdminReplicationList'>) => Promise<ReplyOf<'AdminReplicationList'>>;

interface Entry {
  readonly version: Version;
  /** Why it must not be sent. */
  readonly reason: string | undefined;
}

/** Resolves with the exit code. Standard output is left to the status. */
export async function refillLost(calls: NodeCalls, site: string, file: string): Promise<number> {
  const listed = await readLost(file);
  const versions = listed.filter(({ reason }) => reason === undefined).map(({ version }) => version);
  // A version that a snapshot holds too is listed twice.
  const names = new Set(versions.map(nameOf));
  const unsent = listed.flatMap(({ version, reason }) =>
    reason === undefined || names.has(nameOf(version)) ? [] : [{ ...version, reason }],
  );
  let pending = 0;
  // An empty list takes one request too, which checks the name of the site.
  for (let at = 0; at === 0 || at < versions.length; at += REFILLED_VERSIONS_MAX) {
    const lost = versions.slice(at, at + REFILLED_VERSIONS_MAX);
    const reply = await calls.askAny('AdminReplicationRetry', { site, lost });
    pending += reply.retried;
    unsent.push(...(reply.unsent ?? []));
  }
  for (const version of unsent) printMessage(`not sent  ${nameOf(version)}  ${version.reason}`);
  printMessage(`Queued ${counted(pending, 'version')} for ${site}; ${unsent.length} cannot be sent.`);
  return unsent.length === 0 ? EXIT.ok : EXIT.failed;
}

async function readLost(file: string): Promise<readonly Entry[]> {
  try {
    const bytes = await collect(file === '-' ? process.stdin : createReadStream(file), LIST_BYTES_MAX);
    const { objects } = JSON.parse(bytes.toString()) as { readonly objects?: readonly Listed[] };
    if (objects === undefined) throw new Error('it has no "objects"');
    return objects.map(({ bucket, key, held_by, version_id: name = NULL_VERSION, replica_id: id = name }) => {
      if ([bucket, key, held_by, id].some((field) => typeof field !== 'string'))
        throw new Error('an entry is incomplete');
      return { version: { bucket, key, version_id: id }, reason: NO_VERSION.get(held_by) };
    });
  } catch (error) {
    const expected = `the output of "predastore lost list --json", of at most ${LIST_BYTES_MAX >> 20} MiB`;
    throw misuse(`${file} cannot be read (${messageOf(error)}). --lost takes ${expected}.`, error);
  }
}

/**
 * Shows the changes, and rejects if the person at the terminal declines. Scripts go on even without a
 * preview, because earlier releases made none.
 */
export async function reviewRefill(ask: AskPage, site: string, flags: Flags): Promise<void> {
  const query = { site, ...(flags.bucket !== undefined && { bucket: flags.bucket }) };
  if (flags['dry-run'] === true) return preview(ask, query, flags.json === true ? printMessage : say);
  await preview(ask, query, printMessage).catch((error: unknown) =>
    printMessage(`Cannot show all that the refill changes at ${site}: ${messageOf(error)}`),
  );
  if (flags.yes !== true && process.stdin.isTTY && process.stderr.isTTY)
    await confirm(`Send ${site} every version that it lacks, even those deleted there on purpose?`);
}

async function preview(
  ask: AskPage,
  query: { readonly site: string },
  print: (line: string) => void,
): Promise<void> {
  let [count, after] = [0, ''];
  do {
    const { changes = [], next } = await ask({ ...query, refill: true, after });
    for (const one of changes) print(`${one.change.padEnd(8)}  ${nameOf(one)}`);
    count += changes.length;
    after = next;
  } while (after !== '');
  print(`A refill would change ${counted(count, 'current object')} at ${query.site}.`);
}

function nameOf({ bucket, key, version_id: id }: Version): string {
  return `${JSON.stringify(`${bucket}/${key}`)}  ${id}`;
}
