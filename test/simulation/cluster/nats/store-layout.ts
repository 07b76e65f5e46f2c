// Where a simulated server keeps its files, and what they hold. The directories are those of the real server.

import { join } from 'node:path';
import { parseJournal } from './journal.ts';
import { LogContent, type LogRecord } from './raft-log.ts';
import { StreamCopy, type Operation, type StreamState } from './stream-copy.ts';

export const META_GROUP = '_meta_';

export function streamsDirectoryOf(store: string): string {
  return join(store, 'jetstream', '$G', 'streams');
}

export function logDirectoryOf(store: string, stream: string): string {
  return join(streamsDirectoryOf(store), stream, 'msgs');
}

/** A stream that is deleted and created again has another Raft group. */
export function logFileOf(store: string, stream: string, group: string): string {
  return join(logDirectoryOf(store, stream), `${group}.blk`);
}

export function groupsAmong(files: readonly string[]): string[] {
  return files.filter((file) => file.endsWith('.blk')).map((file) => file.slice(0, -'.blk'.length));
}

export function metaLogFileOf(store: string): string {
  return join(store, 'jetstream', '$SYS', '_js_', META_GROUP, 'msgs', '1.blk');
}

/** Both return undefined if the path is missing or unreadable. */
export interface DiskAccess {
  read(path: string): Buffer | undefined;
  list(path: string): readonly string[] | undefined;
}

export interface StoredStream {
  /** The creation time as the server reports it. It identifies the stream. */
  readonly created: string;
  readonly lastSequence: number;
  readonly messages: readonly {
    readonly subject: string;
    readonly sequence: number;
    readonly storedMs: number;
    /** The header block as it is on the wire; empty if there is none. */
    readonly headers: string;
    readonly payload: Buffer;
  }[];
}

/**
 * The copy of `stream` in the directory `store` (the `store_dir` of nats.conf); undefined if there is none. It
 * includes the last entries of the Raft log, although a quorum may not have them.
 */
export function storedStreamOf(disk: DiskAccess, store: string, stream: string): StoredStream | undefined {
  const copies = groupsAmong(disk.list(logDirectoryOf(store, stream)) ?? []).flatMap((group) => {
    const bytes = disk.read(logFileOf(store, stream, group)) ?? Buffer.alloc(0);
    const { records, isDamaged } = parseJournal<LogRecord<Operation, StreamState>>(bytes);
    const log = new LogContent<Operation, StreamState>();
    for (const record of records) log.take(record);
    const copy = new StreamCopy(log.snapshot.state);
    for (const { operation } of log.entries) if (operation !== undefined) copy.apply(operation);
    return copy.settings === undefined || (isDamaged && log.voters.length > 1) ? [] : [copy];
  });
  const copy = copies
    .sort((a, b) => Date.parse(a.settings!.created) - Date.parse(b.settings!.created))
    .at(-1);
  if (copy === undefined) return undefined;
  const messages = Array.from(copy.messages.values(), (message) => ({
    ...message,
    payload: Buffer.from(message.payload, 'latin1'),
  }));
  return { created: copy.settings!.created, lastSequence: copy.lastSequence, messages };
}
