// Builds an uncompressed ZIP archive of less than 4 GiB and 65,535 files.
//
// Source: PKWARE's APPNOTE.TXT, sections 4.3.7, 4.3.12 and 4.3.16.

export interface ZipFile {
  readonly path: string;
  readonly modified: Date;
  readonly data: Blob;
}

const VERSION = 20;
const UTF8_NAMES = 0x800;
const CRC_TABLE = Uint32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0);
  return crc;
});

type Numbers = readonly (readonly [bytes: 2 | 4, value: number])[];

export async function zipOf(files: readonly ZipFile[]): Promise<Blob> {
  const entries: Blob[] = [];
  const directory: Blob[] = [];
  let offset = 0;
  for (const { path, modified, data } of files) {
    const name = new Blob([path]);
    const common: Numbers = [
      [2, VERSION],
      [2, UTF8_NAMES],
      [2, 0],
      [4, dosTime(modified)],
      [4, await crcOf(data)],
      [4, data.size],
      [4, data.size],
      [2, name.size],
      [2, 0],
    ];
    const entry = new Blob([packed([[4, 0x04034b50], ...common]), name, data]);
    // The zeros are the length of the comment, the disk, and the attributes.
    directory.push(
      new Blob([
        packed([[4, 0x02014b50], [2, VERSION], ...common, [2, 0], [2, 0], [2, 0], [4, 0], [4, offset]]),
        name,
      ]),
    );
    entries.push(entry);
    offset += entry.size;
  }
  const list = new Blob(directory);
  const end = packed([
    [4, 0x06054b50],
    [4, 0],
    [2, files.length],
    [2, files.length],
    [4, list.size],
    [4, offset],
    [2, 0],
  ]);
  return new Blob([...entries, list, end]);
}

/** In little-endian order. */
function packed(numbers: Numbers): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(
    numbers.flatMap(([bytes, value]) => Array.from({ length: bytes }, (_, at) => value >>> (8 * at))),
  );
}

/** The local date and time, which the format cannot express before 1980. */
function dosTime(time: Date): number {
  const date = (Math.max(0, time.getFullYear() - 1980) << 9) | ((time.getMonth() + 1) << 5) | time.getDate();
  return (date << 16) | (time.getHours() << 11) | (time.getMinutes() << 5) | (time.getSeconds() >> 1);
}

async function crcOf(data: Blob): Promise<number> {
  const reader = data.stream().getReader();
  let crc = -1;
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read())
    for (const byte of chunk.value) crc = (crc >>> 8) ^ (CRC_TABLE[(crc ^ byte) & 0xff] ?? 0);
  return ~crc;
}
