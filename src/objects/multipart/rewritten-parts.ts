// Applies the rule of commit/rewrite-source.ts to an upload whose parts were copied from its own key.
//
// Any node may complete the upload, so each such part stores the fingerprint of its source. The part has it
// in front of the request id in `request`. Every release keeps that text and none interprets it, so a node
// may write it during a rolling upgrade.

import type { ObjectRecord, PartRecord } from '../../contracts/records.ts';
import { fingerprintOf } from '../commit/rewrite-source.ts';

const REWRITTEN = /^rewrite-([0-9a-f]{32})-/;

/** The `request` of a part. */
export function partRequestOf(requestId: string, fingerprint: string | undefined): string {
  return fingerprint === undefined ? requestId : `rewrite-${fingerprint}-${requestId}`;
}

/** The fingerprints of the objects of the upload's own key from which these parts were copied. */
export function rewrittenBy(parts: readonly PartRecord[]): readonly string[] {
  return [...new Set(parts.flatMap(({ request }) => REWRITTEN.exec(request)?.[1] ?? []))];
}

export function areAllOf(fingerprints: readonly string[], current: ObjectRecord | undefined): boolean {
  return fingerprints.every((one) => current !== undefined && one === fingerprintOf(current));
}
