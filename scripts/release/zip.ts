// Writes a small ZIP archive whose bytes depend only on the names and contents of its files.
//
// The files are stored without compression, because its output differs between versions of zlib. The archive has
// no entries for directories, which `git archive` adds and which would change the hash of a Go module.

import { crc32 } from 'node:zlib';

const LOCAL_HEADER = 0x04034b50;
const CENTRAL_HEADER = 0x02014b50;
const END_OF_DIRECTORY = 0x06054b50;
const FORMAT_VERSION = 20;
const NAMES_ARE_UTF8 = 0x0800;
/** 1 January 1980, the earliest date of the format. */
const DATE = 0x0021;

export function zipOf(files: readonly (readonly [name: string, content: Buffer])[]): Buffer {
  const entries: Buffer[] = [];
  const directory: Buffer[] = [];
  let offset = 0;
  for (const [path, content] of files) {
    const name = Buffer.from(path);
    const description = Buffer.concat([
      // The zeros are the compression method and the time of day.
      uint16(FORMAT_VERSION, NAMES_ARE_UTF8, 0, 0, DATE),
      uint32(crc32(content), content.length, content.length),
      uint16(name.length, 0),
    ]);
    const entry = Buffer.concat([uint32(LOCAL_HEADER), description, name, content]);
    entries.push(entry);
    // The zeros are the length of the comment, the disk, and the internal and external attributes.
    const position = Buffer.concat([uint16(0, 0, 0), uint32(0, offset)]);
    directory.push(uint32(CENTRAL_HEADER), uint16(FORMAT_VERSION), description, position, name);
    offset += entry.length;
  }
  const listing = Buffer.concat(directory);
  const counts = uint16(0, 0, files.length, files.length);
  const end = [uint32(END_OF_DIRECTORY), counts, uint32(listing.length, offset), uint16(0)];
  return Buffer.concat([...entries, listing, ...end]);
}

const uint16 = (...values: number[]): Buffer => littleEndian(2, values);
const uint32 = (...values: number[]): Buffer => littleEndian(4, values);

/** Throws for a value that does not fit. */
function littleEndian(width: number, values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(width * values.length);
  for (const [index, value] of values.entries()) bytes.writeUIntLE(value, index * width, width);
  return bytes;
}
