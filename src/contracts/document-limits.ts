// Computes the size limits of a request document, in XML or JSON. The limits derive from the operation's
// schema, so rejecting an oversized document costs no more than parsing a valid one.

import { DOCUMENT_BYTES_MAX, KIB } from '../base/core/limits.ts';
import { getOrCreate } from '../base/core/maps.ts';
import { operations, type OperationName } from './operations.ts';
import type { AnyShape } from './shape.ts';

export interface DocumentLimits {
  readonly bytes: number;
  /** Elements or values in the whole document. */
  readonly nodes: number;
  /** The direct children of one element or value. */
  readonly children: number;
}

/** Requests nest eight deep at most. */
export const DOCUMENT_DEPTH_MAX = 10;
/** `&quot;` in XML and `\u0026` in JSON. */
const ESCAPED_CHARACTER_BYTES = 6;
/** Names, indentation, and the value of a number. */
const NODE_BYTES = 128;
/** Room in each object for members that we ignore or refuse by name. */
const SPARE_MEMBERS = 4;
/** A document that is slightly too large still reaches the checks that give S3's own error for it. */
const SPARE: DocumentLimits = { bytes: 64 * KIB, nodes: 256, children: 64 };
/**
 * Nested lists multiply in a schema, but all settings of a bucket must fit into BUCKET_SETTINGS_BYTES_MAX.
 */
const USUAL_MAX = { bytes: 2048 * KIB, nodes: 50_000 };
const LARGER_MAX: Partial<Record<OperationName, typeof USUAL_MAX>> = {
  CompleteMultipartUpload: { bytes: DOCUMENT_BYTES_MAX / 2, nodes: 150_000 },
  DeleteObjects: { ...USUAL_MAX, bytes: DOCUMENT_BYTES_MAX },
};

const known = new Map<OperationName, DocumentLimits>();

export function documentLimitsOf(name: OperationName): DocumentLimits {
  return getOrCreate(known, name, () => {
    const largest = largestOf(operations[name].request);
    const { bytes, nodes } = LARGER_MAX[name] ?? USUAL_MAX;
    return {
      bytes: Math.min(largest.bytes + SPARE.bytes, bytes),
      nodes: Math.min(largest.nodes + SPARE.nodes, nodes),
      children: largest.children + SPARE.children,
    };
  });
}

/** The size of the largest value that fits a shape. */
function largestOf({ schema, parts }: AnyShape): DocumentLimits {
  const { items, members } = parts;
  if (members !== undefined) return largestObject(Object.values(members));
  const count = Number(schema['maxItems'] ?? schema['maxProperties'] ?? 0);
  if (items !== undefined) {
    const { bytes, nodes, children } = largestOf(items);
    return {
      bytes: NODE_BYTES + count * bytes,
      nodes: 1 + count * nodes,
      children: Math.max(count, children),
    };
  }
  // A dictionary has no shape for its entries; USUAL_MAX bounds their bytes.
  if (count > 0) return { bytes: Infinity, nodes: 1 + count, children: count };
  const characters = Number(schema['maxLength'] ?? 0);
  return { bytes: NODE_BYTES + characters * ESCAPED_CHARACTER_BYTES, nodes: 1, children: 0 };
}

function largestObject(members: readonly AnyShape[]): DocumentLimits {
  const total = { bytes: NODE_BYTES, nodes: 1 + SPARE_MEMBERS, children: 0 };
  // In XML the items of a list stand beside the other members.
  let siblings = 0;
  for (const member of members) {
    const { bytes, nodes, children } = largestOf(member);
    total.bytes += bytes;
    total.nodes += nodes;
    total.children = Math.max(total.children, children);
    siblings += Number(member.schema['maxItems'] ?? 1);
  }
  return { ...total, children: Math.max(total.children, siblings) };
}

/** JSON of this size parses in well under a millisecond, whatever it contains. */
const HARMLESS_BYTES = 4 * KIB;
const [QUOTE, BACKSLASH, COMMA] = [0x22, 0x5c, 0x2c];
/** `[` and `]` become these when bit 5 is set. */
const [OPENING, CLOSING] = [0x7b, 0x7d];

/** Which limit a JSON text exceeds, found without parsing it. Its syntax is left to the parser. */
export function jsonExcessOf(json: Uint8Array, limits: DocumentLimits): string | undefined {
  if (json.length <= HARMLESS_BYTES) return undefined;
  if (json.length > limits.bytes) return `exceeds ${limits.bytes} bytes`;
  return structuralExcessOf(json, limits);
}

function structuralExcessOf(json: Uint8Array, limits: DocumentLimits): string | undefined {
  const outer: number[] = [];
  let [nodes, children] = [0, 0];
  for (let at = 0; at < json.length; at += 1) {
    const byte = json[at] ?? 0;
    if (byte === QUOTE) at = endOfString(json, at);
    else if ((byte | 0x20) === CLOSING) children = outer.pop() ?? 0;
    else if ((byte | 0x20) === OPENING) {
      if (outer.push(children) > DOCUMENT_DEPTH_MAX) return 'is nested too deeply';
      children = 1;
      nodes += 1;
    } else if (byte === COMMA) {
      children += 1;
      nodes += 1;
    }
    if (children > limits.children || nodes > limits.nodes) return 'has too many values';
  }
  return undefined;
}

/** For JSON whose length is bounded already, such as a policy. */
export function isNestedTooDeeply(json: string): boolean {
  const unlimited = { bytes: Infinity, nodes: Infinity, children: Infinity };
  return jsonExcessOf(Buffer.from(json), unlimited) !== undefined;
}

function endOfString(json: Uint8Array, start: number): number {
  let at = start + 1;
  while (at < json.length && json[at] !== QUOTE) at += json[at] === BACKSLASH ? 2 : 1;
  return at;
}
