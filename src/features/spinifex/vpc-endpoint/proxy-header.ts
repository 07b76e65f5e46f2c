// Decodes the PROXY protocol v2 header with which Spinifex's relay describes a guest and its VPC endpoint.
//
// Layout: 12 bytes of signature, the command, the address family and a length of 2 bytes. That many bytes
// follow: two IPv4 addresses, two ports, and fields of type, length and value (TLVs). Numbers are big-endian.
// Source: https://www.haproxy.org/download/3.0/doc/proxy-protocol.txt; the TLV types are Spinifex's.
//
// Invariant: a header with the command PROXY is understood completely or refused. Only TLVs of unknown types
// are skipped. The command LOCAL marks a connection of the relay itself, and the rest is then ignored.

import { isUtf8 } from 'node:buffer';
import { PredastoreError } from '../../../base/core/errors.ts';
import { ACCOUNT_ID_PATTERN } from '../../../base/core/ids.ts';
import type { VpcEndpoint } from '../../../base/core/request-origin.ts';
import { crc32cOf } from '../../../base/platform/digests.ts';

export interface ProxyHeader {
  /** The guest's private IPv4 address. */
  readonly guestAddress: string;
  readonly endpoint: VpcEndpoint;
}

/** The fixed part, which ends with the length of the rest. */
export const PROXY_PREFIX_BYTES = 16;
const SIGNATURE = Buffer.from('\r\n\r\n\0\r\nQUIT\n', 'latin1');
/** Version 2 with the command PROXY, then TCP over IPv4. */
const PROXY_TCP4 = 0x2111;
/** Version 2 with the command LOCAL. */
const LOCAL = 0x20;
const ADDRESS_BYTES = 12;
const PAYLOAD_BYTES_MAX = 32 * 1024;
const POLICY_BYTES_MAX = 20_480;
const TLV_HEAD_BYTES = 3;
const GENERATION_BYTES = 8;
const CRC_BYTES = 4;
const TLV = {
  crc32c: 0x03,
  padding: 0x04,
  version: 0xe0,
  vpc: 0xe1,
  account: 0xe2,
  generation: 0xe3,
  policy: 0xe4,
  aws: 0xea,
} as const;
/** The first byte of AWS's TLV when an endpoint id follows. */
const AWS_ENDPOINT_ID = 1;
const ENDPOINT_ID = /^vpce-[0-9a-f]{8,17}$/;
const VPC_ID = /^vpc-[0-9a-f]{8,17}$/;
/** Unspecified, loopback and multicast addresses. */
const NOT_A_GUEST = /^(0\.0\.0\.0$|127\.|22[4-9]\.|23\d\.)/;

type Fields = ReadonlyMap<number, Buffer>;

/** How many bytes follow the fixed part. Throws `peer-protocol`. */
export function proxyPayloadBytes(prefix: Buffer): number {
  if (prefix.length !== PROXY_PREFIX_BYTES || !prefix.subarray(0, SIGNATURE.length).equals(SIGNATURE))
    refuse('does not begin with the signature of version 2');
  const length = prefix.readUInt16BE(14);
  if (prefix[12] === LOCAL) return length;
  if (prefix.readUInt16BE(12) !== PROXY_TCP4) refuse('is neither LOCAL nor PROXY for TCP over IPv4');
  if (length < ADDRESS_BYTES || length > PAYLOAD_BYTES_MAX)
    refuse(`has a length of ${length} bytes, not ${ADDRESS_BYTES} to ${PAYLOAD_BYTES_MAX}`);
  return length;
}

/** `prefix` has passed `proxyPayloadBytes`. Throws `peer-protocol`. */
export function parseProxyHeader(prefix: Buffer, payload: Buffer): ProxyHeader | 'local' {
  if (prefix[12] === LOCAL) return 'local';
  if (payload.length < ADDRESS_BYTES) refuse('ends inside its addresses');
  const guestAddress = payload.subarray(0, 4).join('.');
  if (NOT_A_GUEST.test(guestAddress)) refuse(`names ${guestAddress} as the guest`);
  if (payload.readUInt16BE(8) === 0 || payload.readUInt16BE(10) === 0) refuse('names port 0');
  const fields = fieldsOf(payload.subarray(ADDRESS_BYTES));
  requireChecksum(prefix, payload, fields.get(TLV.crc32c));
  const policy = policyOf(fields);
  const aws = fields.get(TLV.aws);
  const ids = {
    id: idOf(aws?.[0] === AWS_ENDPOINT_ID ? aws.subarray(1) : undefined, ENDPOINT_ID, 'endpoint'),
    vpcId: idOf(fields.get(TLV.vpc), VPC_ID, 'VPC'),
    accountId: idOf(fields.get(TLV.account), ACCOUNT_ID_PATTERN, 'account'),
  };
  return { guestAddress, endpoint: policy === undefined ? ids : { ...ids, policy } };
}

function fieldsOf(bytes: Buffer): Fields {
  const fields = new Map<number, Buffer>();
  for (let at = 0; at < bytes.length;) {
    const start = at + TLV_HEAD_BYTES;
    const end = start > bytes.length ? Infinity : start + bytes.readUInt16BE(at + 1);
    if (end > bytes.length) refuse('ends inside a TLV');
    const type = bytes.readUInt8(at);
    if (fields.has(type)) refuse(`repeats the TLV 0x${type.toString(16)}`);
    if (type !== TLV.padding) fields.set(type, bytes.subarray(start, end));
    at = end;
  }
  return fields;
}

/** The checksum covers the whole header, with zeros in place of itself. `value` is a view of `payload`. */
function requireChecksum(prefix: Buffer, payload: Buffer, value: Buffer | undefined): void {
  if (value === undefined) return;
  if (value.length !== CRC_BYTES) refuse(`has a CRC32C of ${value.length} bytes`);
  const at = prefix.length + value.byteOffset - payload.byteOffset;
  const covered = Buffer.concat([prefix, payload]).fill(0, at, at + CRC_BYTES);
  if (crc32cOf(covered) !== value.readUInt32BE()) refuse('does not match its CRC32C');
}

function versionOf(fields: Fields): 1 | 2 {
  const first = [...fields].find(([type]) => type !== TLV.crc32c);
  if (first?.[0] !== TLV.version || first[1].length !== 1) refuse('does not begin its TLVs with a version');
  const version = first[1].readUInt8(0);
  if (version !== 1 && version !== 2) refuse(`has contract version ${version}, not 1 or 2`);
  return version;
}

/** Version 1 stands for the default policy, which allows everything. Version 2 always carries a policy. */
function policyOf(fields: Fields): string | undefined {
  if (versionOf(fields) === 1) {
    if (fields.has(TLV.policy) || fields.has(TLV.generation)) refuse('carries a policy in version 1');
    return undefined;
  }
  const generation = fields.get(TLV.generation);
  if (generation?.length !== GENERATION_BYTES || generation.readBigUInt64BE() === 0n)
    refuse('has no valid policy generation');
  const policy = fields.get(TLV.policy);
  if (policy === undefined || policy.length === 0 || policy.length > POLICY_BYTES_MAX || !isUtf8(policy))
    refuse(`has no policy of 1 to ${POLICY_BYTES_MAX} bytes of UTF-8`);
  return policy.toString();
}

function idOf(value: Buffer | undefined, pattern: RegExp, name: string): string {
  const id = value?.toString('latin1') ?? '';
  if (!pattern.test(id)) refuse(`has no valid ${name} id`);
  return id;
}

function refuse(problem: string): never {
  throw new PredastoreError('peer-protocol', `the PROXY header ${problem}`);
}
