// Carries the streams other than the metadata from a single NATS server over into a cluster: events with
// their consumers, the backlog of webhooks, replies to idempotent requests, and the leases with the state of
// replication. Snapshots of them wait in `nats/carried/` between the two servers (single-server-store.ts).
//
// The repair journal is not carried over, because every node sweeps its shards after a start.
//
// Invariants:
//   1. A snapshot counts only once its head file exists.
//   2. The metadata does not move until every stream has. A failure is thrown, and the step is repeated.

import { createReadStream } from 'node:fs';
import { open, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { BusConnection } from '../../net/bus/connection.ts';
import { pathExists } from '../../base/platform/if-exists.ts';
import { StreamAdmin } from '../../net/bus/jetstream/stream-admin.ts';
import { restoreStreamSnapshot, takeStreamSnapshot } from '../../net/bus/jetstream/stream-snapshot.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { anyFields, checked, fields } from '../../contracts/stored-fields.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import { METADATA_STREAM, REPAIR_STREAM } from '../../metadata/subjects.ts';
import { makePrivateDirectory, PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';
import { OWN_STREAMS } from './nats-permissions.ts';

const CARRIED_STREAMS = OWN_STREAMS.filter(
  (stream) => stream !== METADATA_STREAM && stream !== REPAIR_STREAM,
);
/** A server may have died since the metadata stream was created. Nodes add the third replica later. */
const REPLICAS_MIN = 2;
const headFields = fields({ config: anyFields, state: anyFields }, {});

interface Place {
  readonly connection: BusConnection;
  /** The directory of the NATS server. */
  readonly directory: string;
}

export async function saveCarriedStreams(
  { connection, directory }: Place,
  { clock }: Pick<Runtime, 'clock'>,
): Promise<void> {
  await discardCarriedStreams(directory);
  await makePrivateDirectory(snapshotsIn(directory));
  const admin = await StreamAdmin.open(connection);
  for (const stream of CARRIED_STREAMS) {
    if ((await admin.state(stream)) === undefined) continue;
    const path = join(snapshotsIn(directory), stream);
    const file = await open(`${path}.snapshot`, 'w', PRIVATE_MODE);
    try {
      const head = await takeStreamSnapshot({ connection, clock }, stream, (chunk) => file.appendFile(chunk));
      await file.sync();
      await replaceFile(`${path}.json`, JSON.stringify(head), PRIVATE_MODE);
    } catch (error) {
      throw notCarried(`stream ${stream}`, messageOf(error));
    } finally {
      await file.close();
    }
  }
}

/** Call it after the new metadata stream was created, and before any node follows that. */
export async function restoreCarriedStreams(
  { connection, directory }: Place,
  { logger }: Pick<Runtime, 'logger'>,
): Promise<void> {
  const admin = await StreamAdmin.open(connection);
  const restoreWith = async (stream: string, replicas: number): Promise<void> => {
    const path = join(snapshotsIn(directory), stream);
    // An earlier attempt may have left a part of it.
    if ((await admin.state(stream)) !== undefined) await admin.remove(stream);
    const { config, state } = checked(
      headFields,
      JSON.parse(await readFile(`${path}.json`, 'utf8')),
      'snapshot',
    );
    const head = { config: { ...config, num_replicas: replicas }, state };
    await restoreStreamSnapshot(connection, stream, head, createReadStream(`${path}.snapshot`));
    await rm(`${path}.json`);
  };
  const restore = async (stream: string): Promise<Error | undefined> => {
    if (!pathExists(join(snapshotsIn(directory), `${stream}.json`))) return undefined;
    try {
      const replicas = (await admin.state(METADATA_STREAM))?.replicas.configured ?? REPLICAS_MIN;
      await restoreWith(stream, replicas).catch((error: unknown) => {
        if (replicas <= REPLICAS_MIN) throw error;
        logger.warn('a stream was not carried over: trying fewer replicas', {
          stream,
          reason: messageOf(error),
        });
        return restoreWith(stream, REPLICAS_MIN);
      });
      return undefined;
    } catch (error) {
      return notCarried(`stream ${stream}`, messageOf(error));
    }
  };
  // Every restore has ended before the next attempt can begin.
  const failure = (await Promise.all(CARRIED_STREAMS.map(restore))).find((error) => error !== undefined);
  if (failure !== undefined) throw failure;
}

export function notCarried(what: string, cause: string): PredastoreError {
  return new PredastoreError(
    'metadata-unavailable',
    `${what} cannot be carried over to three metadata members: ${cause}. If this persists, see "From one member to three" in docs/guide/cluster.md`,
  );
}

/** Once nodes use the new streams, a snapshot must never replace one. */
export function discardCarriedStreams(directory: string): Promise<void> {
  return rm(snapshotsIn(directory), { recursive: true, force: true });
}

function snapshotsIn(directory: string): string {
  return join(directory, 'carried');
}
