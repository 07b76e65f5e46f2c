// The ids of nodes, writes, versions, accounts and keys, with the functions that create, validate and compare
// them. NodeId and WriteId are branded types, so the compiler rejects a plain number or string for them.

import { invalidConfig, PredastoreError } from './errors.ts';

declare const brand: unique symbol;
type Branded<T, B extends string> = T & { readonly [brand]: B };

/** A node of the cluster: 1 … 65535, as in the configuration. */
export type NodeId = Branded<number, 'NodeId'>;

/**
 * Identifies one write of one blob, and its shards: 32 lower-case hex digits, time-ordered and never reused.
 */
export type WriteId = Branded<string, 'WriteId'>;

export const NODE_ID_MAX = 65_535;
const WRITE_ID_PATTERN = /^[0-9a-f]{32}$/;
const TIME_MS_MAX = 2 ** 48;

export function nodeId(value: number): NodeId {
  if (!Number.isInteger(value) || value < 1 || value > NODE_ID_MAX) {
    throw invalidConfig(`node id must be a whole number from 1 to ${NODE_ID_MAX}, got ${value}`);
  }
  return value as NodeId;
}

export function parseWriteId(text: string): WriteId {
  if (!isWriteId(text)) throw new PredastoreError('metadata-corrupt', 'malformed write id');
  return text;
}

export function isWriteId(value: unknown): value is WriteId {
  return typeof value === 'string' && WRITE_ID_PATTERN.test(value);
}

/**
 * Composes a write id: 48 bits of milliseconds, 16 bits of node id and 64 random bits. Safety depends only on
 * uniqueness; the time keeps consecutive writes adjacent in the index.
 */
export function composeWriteId(timeMs: number, node: NodeId, chance: Uint8Array): WriteId {
  const bytes = Buffer.alloc(16);
  bytes.writeUIntBE(Math.max(0, Math.floor(timeMs)) % TIME_MS_MAX, 0, 6);
  bytes.writeUInt16BE(node, 6);
  bytes.set(chance.subarray(0, 8), 8);
  return bytes.toString('hex') as WriteId;
}

/** When the write began, by the clock of the node that made it. */
export function writeTimeMs(id: WriteId): number {
  return Number.parseInt(id.slice(0, 12), 16);
}

/** The node that made the write. */
export function writerOf(id: WriteId): NodeId {
  return Number.parseInt(id.slice(12, 16), 16) as NodeId;
}

export function writeIdBytes(id: WriteId): Buffer {
  return Buffer.from(id, 'hex');
}

/** One version of an object: 24 bytes as base64url. Milliseconds (6), a counter (2), random bytes (16). */
const VERSION_ID_PATTERN = /^[A-Za-z0-9_-]{32}$/;
const VERSION_ID_BYTES = 24;
const VERSION_STAMP_BYTES = 8;
const VERSION_COUNTER_BITS = 16n;
const VERSION_STAMP_MAX = 2n ** 64n - 1n;

/** How clients name a version without an id of its own. */
export const NULL_VERSION = 'null';

/** A well-formed version id that is never issued. */
export const UNKNOWN_VERSION = 'A'.repeat(32);
const FOREIGN_VERSION_ID_PATTERN = /^[A-Za-z0-9._-]{24,1024}$/;

/**
 * Whether a text could be a version id of any S3 store. Clients send ids of other stores, and ids that do not
 * exist.
 */
export function looksLikeVersionId(value: string): boolean {
  return FOREIGN_VERSION_ID_PATTERN.test(value);
}

/** Whether a value has the format of the version ids that Predastore issues. */
export function isVersionId(value: unknown): value is string {
  return typeof value === 'string' && VERSION_ID_PATTERN.test(value);
}

/**
 * Composes the id of a version that comes after the version `after`, regardless of the clocks: ids of one key
 * ascend in the order in which its versions became current. `chance` is 16 random bytes.
 */
export function composeVersionId(timeMs: number, chance: Uint8Array, after: string | undefined): string {
  const bytes = Buffer.alloc(VERSION_ID_BYTES);
  const now = BigInt(Math.max(0, Math.floor(timeMs)) % TIME_MS_MAX) << VERSION_COUNTER_BITS;
  const least = after === undefined ? 0n : versionIdBytes(after).readBigUInt64BE() + 1n;
  // No id follows the highest stamp, which only a forged replica can have. The key then continues by the
  // clock.
  bytes.writeBigUInt64BE(now > least || least > VERSION_STAMP_MAX ? now : least);
  bytes.set(chance.subarray(0, VERSION_ID_BYTES - VERSION_STAMP_BYTES), VERSION_STAMP_BYTES);
  return bytes.toString('base64url');
}

/**
 * Composes the id of a version from `timeMs` that comes before the version `before`, regardless of the
 * clocks.
 */
export function composeEarlierVersionId(
  timeMs: number,
  unique: Uint8Array,
  before: string | undefined,
): string {
  const id = composeVersionId(timeMs, unique, undefined);
  if (before === undefined || isLaterVersion(before, id)) return id;
  const bytes = versionIdBytes(id);
  const next = versionIdBytes(before).readBigUInt64BE();
  bytes.writeBigUInt64BE(next === 0n ? next : next - 1n);
  return bytes.toString('base64url');
}

/** The time in a version id, in milliseconds since 1970. */
export function versionIdTimeMs(id: string): number {
  return Number(versionIdBytes(id).readBigUInt64BE() >> VERSION_COUNTER_BITS);
}

/** False only for an id that was composed without random bytes. */
export function hasRandomPart(id: string): boolean {
  return versionIdBytes(id).some((byte, index) => index >= VERSION_STAMP_BYTES && byte !== 0);
}

/** The sort key of a version. A version without an id sorts before all others. */
export function versionIdBytes(id: string | undefined): Buffer {
  return id === undefined ? Buffer.alloc(VERSION_ID_BYTES) : Buffer.from(id, 'base64url');
}

/** Orders the versions that different sites created. Every site gets the same order, even for equal times. */
export function compareVersionIds(one: string, other: string | undefined): number {
  return Buffer.compare(versionIdBytes(one), versionIdBytes(other));
}

/**
 * Whether a version comes after another one in the order of its key: V2 of metadata/tables/version-table.ts.
 */
export function isLaterVersion(id: string, than: string | undefined): boolean {
  const stamp = (version: string | undefined): bigint => versionIdBytes(version).readBigUInt64BE();
  return stamp(id) > stamp(than);
}

export const ACCOUNT_ID_PATTERN = /^[0-9]{12}$/;

const KEY_ID_ALPHABET = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';

/** One character of an access key id for each byte. */
export function keyIdText(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => KEY_ID_ALPHABET[byte % KEY_ID_ALPHABET.length]).join('');
}
