// Packs text files into a gzip-compressed tar archive in the POSIX ustar format.

import { gzipSync } from 'node:zlib';
import { assert } from '../../../base/core/assert.ts';

const BLOCK_BYTES = 512;
const NAME_BYTES_MAX = 100;
/** The offsets of the fields in a header. */
const AT = { mode: 100, uid: 108, gid: 116, size: 124, time: 136, checksum: 148, type: 156, magic: 257 };

export function tarArchive(files: ReadonlyMap<string, string>, nowMs: number): Buffer {
  const blocks = [...files].flatMap(([name, text]) => {
    const content = Buffer.from(text);
    const padding = Buffer.alloc((BLOCK_BYTES - (content.length % BLOCK_BYTES)) % BLOCK_BYTES);
    return [headerOf(name, content.length, nowMs), content, padding];
  });
  return gzipSync(Buffer.concat([...blocks, Buffer.alloc(2 * BLOCK_BYTES)]));
}

function headerOf(name: string, sizeBytes: number, nowMs: number): Buffer {
  assert(Buffer.byteLength(name) <= NAME_BYTES_MAX, 'the name of a file fits a tar header');
  const header = Buffer.alloc(BLOCK_BYTES);
  const writeOctal = (value: number, at: number, digits: number): number =>
    header.write(`${value.toString(8).padStart(digits, '0')}\0`, at);
  header.write(name);
  writeOctal(0o600, AT.mode, 7);
  writeOctal(0, AT.uid, 7);
  writeOctal(0, AT.gid, 7);
  writeOctal(sizeBytes, AT.size, 11);
  writeOctal(Math.floor(nowMs / 1000), AT.time, 11);
  header.write('0', AT.type);
  header.write('ustar\u000000', AT.magic);
  // The checksum counts its own field as spaces.
  header.fill(' ', AT.checksum, AT.type);
  const checksum = header.reduce((sum, byte) => sum + byte, 0);
  writeOctal(checksum, AT.checksum, 6);
  return header;
}
