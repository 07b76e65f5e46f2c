// Reads named entries of a small ZIP archive in memory. It trusts no size or offset in the archive, and
// decompresses nothing but the entries that are asked for.
//
// Format: https://pkware.cachefly.net/webdocs/casestudies/APPNOTE.TXT, without ZIP64 and encryption.

import { crc32, inflateRawSync } from 'node:zlib';

const END = { signature: Buffer.from('PK\x05\x06', 'latin1'), bytes: 22 };
const DIRECTORY_ENTRY = { signature: 0x02014b50, bytes: 46 };
const LOCAL_HEADER = { signature: 0x04034b50, bytes: 30 };
const METHOD = { stored: 0, deflated: 8 };
const ENCRYPTED_FLAG = 1;
const ENTRIES_MAX = 100;

/** The message is a clause about the archive, and quotes none of its contents but names. */
export class ArchiveProblem extends Error {
  override readonly name = 'ArchiveProblem';
}

interface Entry {
  readonly flags: number;
  readonly method: number;
  readonly checksum: number;
  readonly storedBytes: number;
  readonly bytes: number;
  readonly headerAt: number;
}

/** Returns a function that reads an entry; undefined if there is none. Both throw ArchiveProblem. */
export function openZip(archive: Buffer, entryBytesMax: number): (name: string) => Buffer | undefined {
  const entries = directoryOf(archive);
  return (name) => {
    const entry = entries.get(name);
    if (entry === undefined) return undefined;
    if ((entry.flags & ENCRYPTED_FLAG) !== 0) throw new ArchiveProblem(`${name} is encrypted`);
    if (entry.bytes > entryBytesMax)
      throw new ArchiveProblem(`${name} is larger than ${entryBytesMax} bytes`);
    const content = contentOf(archive, entry, name);
    if (content.length === entry.bytes && crc32(content) === entry.checksum) return content;
    throw new ArchiveProblem(`${name} does not match its checksum`);
  };
}

function directoryOf(archive: Buffer): ReadonlyMap<string, Entry> {
  const endAt = archive.lastIndexOf(END.signature);
  if (endAt < 0) throw new ArchiveProblem('it is not a ZIP archive, or its end is missing');
  const end = slice(archive, endAt, END.bytes);
  const count = end.readUInt16LE(10);
  if (count > ENTRIES_MAX) throw new ArchiveProblem(`it has more than ${ENTRIES_MAX} entries`);
  const entries = new Map<string, Entry>();
  let at = end.readUInt32LE(16);
  while (entries.size < count) {
    const header = headerAt(archive, at, DIRECTORY_ENTRY);
    const nameBytes = header.readUInt16LE(28);
    const name = slice(archive, at + header.length, nameBytes).toString('latin1');
    if (entries.has(name)) throw new ArchiveProblem('two of its entries have the same name');
    entries.set(name, {
      flags: header.readUInt16LE(8),
      method: header.readUInt16LE(10),
      checksum: header.readUInt32LE(16),
      storedBytes: header.readUInt32LE(20),
      bytes: header.readUInt32LE(24),
      headerAt: header.readUInt32LE(42),
    });
    at += header.length + nameBytes + header.readUInt16LE(30) + header.readUInt16LE(32);
  }
  if (at !== endAt) throw damaged();
  return entries;
}

function contentOf(archive: Buffer, entry: Entry, name: string): Buffer {
  const header = headerAt(archive, entry.headerAt, LOCAL_HEADER);
  const at = entry.headerAt + header.length + header.readUInt16LE(26) + header.readUInt16LE(28);
  const stored = slice(archive, at, entry.storedBytes);
  if (entry.method === METHOD.stored) return stored;
  if (entry.method !== METHOD.deflated) throw new ArchiveProblem(`${name} has an unknown compression`);
  try {
    return inflateRawSync(stored, { maxOutputLength: Math.max(1, entry.bytes) });
  } catch (error) {
    throw new ArchiveProblem(`${name} is damaged, or larger than the archive says`, { cause: error });
  }
}

function headerAt(archive: Buffer, at: number, { signature, bytes }: typeof LOCAL_HEADER): Buffer {
  const header = slice(archive, at, bytes);
  if (header.readUInt32LE(0) !== signature) throw damaged();
  return header;
}

function slice(archive: Buffer, at: number, bytes: number): Buffer {
  if (at + bytes > archive.length) throw damaged();
  return archive.subarray(at, at + bytes);
}

function damaged(): ArchiveProblem {
  return new ArchiveProblem('the ZIP archive is damaged or incomplete');
}
