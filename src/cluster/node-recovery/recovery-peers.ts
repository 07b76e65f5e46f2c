// Lets recovered nodes report to each other on `s3.recover.<node id>`, and passes the files of a rebuild to
// the node that performs it. A node that was not recovered answers only on `s3.stored.<node id>`.

import { open } from 'node:fs/promises';
import type { BusConnection } from '../../net/bus/connection.ts';
import { readBackupHeader } from '../../objects/recovery/backup-format.ts';
import { latestFirst } from '../../metadata/recovery/history-order.ts';
import { json, PeerEndpoint, plainText, rawBytes } from '../../net/bus/peer-endpoint.ts';
import { StreamAdmin } from '../../net/bus/jetstream/stream-admin.ts';
import { StreamClient } from '../../net/bus/jetstream/stream-client.ts';
import {
  checked,
  count,
  fields,
  flag,
  is,
  list,
  text,
  type Check,
  type TypeOf,
} from '../../contracts/stored-fields.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { METADATA_REQUEST_TIMEOUT_MS, VIEW_CHUNK_BYTES } from '../../base/core/limits.ts';
import type { DataDirectory } from '../../storage/data-directory/data-directory.ts';
import { decodeSuccession, decodeTruncation } from '../../metadata/records/record-codec.ts';
import { answerPeers, askPeer } from '../../metadata/recovery/peer-views.ts';
import { METADATA_STREAM, SUCCESSION_SUBJECT, TRUNCATION_SUBJECT } from '../../metadata/subjects.ts';
import { PRIVATE_MODE } from '../../base/platform/atomic-file.ts';
import { backupFields, positionFields, recoveryFile } from './recovery-request.ts';
import { RECOVERING, type NodeReport, type StreamFacts } from './recovery-rules.ts';

const CHUNK_TIMEOUT_MS = 20_000;

/** The place of a backup or a disk in the history. Earlier releases send only the time of the backup. */
const historyState = fields({ stream: text, applied: count, takenMs: count }, { supersedes: list(text) });

const offerFields = fields(
  {
    stream: text,
    applied: count,
    holdsShards: flag,
    isDamaged: flag,
    isFenced: flag,
    isRestored: flag,
    isRebuild: flag,
    completesUploads: flag,
    /** It has exported the records of its shards. */
    hasRecords: flag,
  },
  {
    backup: backupFields,
    appliedMs: count,
    described: positionFields,
    foreignUntilMs: count,
    continues: text,
    backupState: historyState,
    diskStates: list(historyState),
    /** The time of a sync on its metadata disk. */
    syncMs: count,
    /** It has decided to give up the stream. */
    isDiscarding: flag,
  },
);

type SharedFile = 'backup' | 'records';
const sharedFile: Check<SharedFile> = is((value) => value === 'backup' || value === 'records');
const chunkFields = fields({ file: sharedFile, offset: count }, {});

export type Offer = TypeOf<typeof offerFields>;
export type PeerReport = NodeReport & Partial<Offer>;

export interface OfferParts {
  readonly connection: BusConnection;
  readonly self: NodeId;
  readonly directory: DataDirectory;
}

/** An empty request asks for the offer, and any other for a chunk of a file. */
const RECOVER = { subject: 's3.recover', request: plainText };
const OFFER = new PeerEndpoint({
  ...RECOVER,
  reply: json(offerFields),
  timeoutMs: METADATA_REQUEST_TIMEOUT_MS,
});
const FILES = new PeerEndpoint({ ...RECOVER, reply: rawBytes, timeoutMs: CHUNK_TIMEOUT_MS });

/** Answers until the returned function is called. `onSent`: a peer has fetched a file to its end. */
export function serveOffer(
  { connection, self, directory }: OfferParts,
  offer: () => Offer,
  onSent: (file: SharedFile) => Promise<void>,
): () => void {
  const answer = async (request: string): Promise<Buffer> => {
    if (request === '') return Buffer.from(JSON.stringify(offer()));
    const { file, offset } = checked(chunkFields, JSON.parse(request), 'request');
    const handle = await open(recoveryFile(directory, file));
    try {
      const { buffer, bytesRead } = await handle.read(Buffer.alloc(VIEW_CHUNK_BYTES), { position: offset });
      if (bytesRead === 0) await onSent(file);
      return buffer.subarray(0, bytesRead);
    } finally {
      await handle.close();
    }
  };
  const subscriptions = [
    answerPeers(connection, self, () => ({ ...offer(), state: RECOVERING, isRecovered: true })),
    FILES.at(self).serve(connection, answer),
  ];
  return () => subscriptions.forEach((subscription) => subscription.unsubscribe());
}

/** Undefined if the node does not answer. */
export async function askReport(connection: BusConnection, id: NodeId): Promise<PeerReport | undefined> {
  const stored = await askPeer(connection, id);
  if (stored === undefined) return undefined;
  // A node without a rollback check reports no state. It serves if its view follows the stream.
  const { state = 'serving' } = stored;
  if (state !== RECOVERING) return { ...stored, id, state, isFenced: state === 'fenced' };
  const offer = await OFFER.at(id).askIfReachable(connection, '');
  return offer && { ...offer, id, state };
}

/** The part of an offer that places the backup which `recover` has kept for a rebuild. */
export async function offeredBackupState(directory: DataDirectory): Promise<Pick<Offer, 'backupState'>> {
  const header = await readBackupHeader(recoveryFile(directory, 'backup'));
  if (header === undefined) return {};
  const { stream, applied, takenMs, supersedes = [] } = header;
  return { backupState: { stream, applied, takenMs, supersedes } };
}

/** The node with the backup that the operator has chosen, or else with the newest one. */
export function backupHolder(reports: readonly PeerReport[], nowMs: number): PeerReport | undefined {
  const holders = latestFirst(
    reports.filter(({ backup }) => backup !== undefined),
    (report) => report.backupState ?? { stream: '', applied: 0, ...report.backup },
    nowMs,
    reports.flatMap(({ diskStates = [] }) => diskStates),
  );
  return holders.find(({ backup }) => backup?.isChosen === true) ?? holders[0];
}

/** Undefined if there is no stream, or an empty one. Rejects if JetStream cannot tell. */
export async function askStream(connection: BusConnection): Promise<StreamFacts | undefined> {
  const state = await (await StreamAdmin.open(connection)).state(METADATA_STREAM);
  if (state === undefined) return undefined;
  const client = new StreamClient(connection, METADATA_STREAM);
  const read = async <T>(subject: string, decode: (payload: Buffer) => T): Promise<T | undefined> => {
    const note = await client.last(subject, METADATA_REQUEST_TIMEOUT_MS);
    if (note.kind === 'unanswered') throw new PredastoreError('metadata-unavailable', note.reason);
    return note.kind === 'none' || note.message.payload.length === 0
      ? undefined
      : decode(note.message.payload);
  };
  const { created, lastSequence, startSequence, messages } = state;
  // A restore that was interrupted may have written its truncation note.
  if (messages === 0 || lastSequence <= (startSequence ?? 0)) return undefined;
  const truncatedTo = (await read(TRUNCATION_SUBJECT, decodeTruncation)) ?? 0;
  const continues = (await read(SUCCESSION_SUBJECT, decodeSuccession))?.from;
  // It may also have written the notes of a provisional recovery and of the new history.
  if (continues === undefined && startSequence !== undefined && lastSequence <= startSequence + 2)
    return undefined;
  return { created, lastSequence, startSequence, continues, truncatedTo };
}

/** Both formats have checksums, which their readers verify. */
export async function fetchFile(
  connection: BusConnection,
  from: NodeId,
  file: SharedFile,
  path: string,
): Promise<void> {
  const handle = await open(path, 'w', PRIVATE_MODE);
  try {
    for (let offset = 0; ;) {
      const chunk = await FILES.at(from).ask(connection, JSON.stringify({ file, offset }));
      if (chunk.length === 0) return;
      await handle.writeFile(chunk);
      offset += chunk.length;
    }
  } finally {
    await handle.close();
  }
}
