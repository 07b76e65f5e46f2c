// Carries the streams other than the metadata from a single NATS server over into a cluster: events with
// their consumers, the backlog of webhooks, replies to idempotent requests, and the leases with the state of
// replication. Snapshots of them wait in `nats/carried/` between the two servers (single-server-store.ts).
//
// The repair journal is not carried over, because every node sweeps its shards after a start.
//
// Invariants:
//   1. A snapshot counts only once its head file exists.
//   2. A stream that cannot be carried over is reported, and does not keep the metadata from serving. It is
//      still in the old store, which is set aside.

import { createReadStream, existsSync } from 'node:fs';
import { mkdir, open, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { BusConnection } from '../bus/connection.ts';
import { StreamAdmin } from '../bus/jetstream/stream-admin.ts';
import { restoreSnapshot, takeSnapshot } from '../bus/jetstream/stream-snapshot.ts';
import type { Runtime } from '../config/node-settings.ts';
import { anyFields, checked, fields } from '../contracts/stored-fields.ts';
import { messageOf } from '../core/errors.ts';
import { METADATA_STREAM } from '../metadata/subjects.ts';
import { PRIVATE_MODE, replaceFile } from '../platform/atomic-file.ts';

const CARRIED_STREAMS = ['S3_EVENTS', 'S3_WEBHOOKS', 'KV_s3_answers', 'KV_s3_events'];
const DIRECTORY_MODE = 0o700;
const headFields = fields({ config: anyFields, state: anyFields }, {});

interface Place {
  readonly connection: BusConnection;
  /** The directory of the NATS server. */
  readonly directory: string;
}

export async function saveCarriedStreams(
  { connection, directory }: Place,
  { clock, log }: Runtime,
): Promise<void> {
  await discardCarriedStreams(directory);
  await mkdir(snapshotsIn(directory), { mode: DIRECTORY_MODE });
  const admin = await StreamAdmin.open(connection);
  for (const stream of CARRIED_STREAMS) {
    if ((await admin.state(stream)) === undefined) continue;
    const path = join(snapshotsIn(directory), stream);
    const file = await open(`${path}.snapshot`, 'w', PRIVATE_MODE);
    try {
      const head = await takeSnapshot({ connection, clock }, stream, (chunk) => file.appendFile(chunk));
      await file.sync();
      await replaceFile(`${path}.json`, JSON.stringify(head), PRIVATE_MODE);
    } catch (error) {
      log.error('a stream cannot be carried over into the cluster', { stream, reason: messageOf(error) });
    } finally {
      await file.close();
    }
  }
}

/** Call it after the new metadata stream was created, and before any node follows that. */
export async function restoreCarriedStreams(
  { connection, directory }: Place,
  { log }: Runtime,
): Promise<void> {
  const admin = await StreamAdmin.open(connection);
  const removeIncomplete = async (stream: string): Promise<void> => {
    if ((await admin.state(stream)) !== undefined) await admin.remove(stream);
  };
  const restore = async (stream: string): Promise<void> => {
    const path = join(snapshotsIn(directory), stream);
    if (!existsSync(`${path}.json`)) return;
    const replicas = (await admin.state(METADATA_STREAM))?.replicas.configured;
    await removeIncomplete(stream);
    try {
      const { config, state } = checked(
        headFields,
        JSON.parse(await readFile(`${path}.json`, 'utf8')),
        'snapshot',
      );
      const head = { config: { ...config, num_replicas: replicas }, state };
      await restoreSnapshot(connection, stream, head, createReadStream(`${path}.snapshot`));
    } catch (error) {
      log.error('a stream cannot be carried over into the cluster', { stream, reason: messageOf(error) });
    }
    await rm(`${path}.json`);
  };
  await Promise.all(CARRIED_STREAMS.map(restore));
}

/** Once nodes use the new streams, a snapshot must never replace one. */
export function discardCarriedStreams(directory: string): Promise<void> {
  return rm(snapshotsIn(directory), { recursive: true, force: true });
}

function snapshotsIn(directory: string): string {
  return join(directory, 'carried');
}
