// Says who chooses the erasure code of a cluster, and writes a choice into the cluster record. The code is
// automatic until `rs set`, `--no-parity`, a storage class or the `[rs]` of a node's file has chosen one.

import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import type { MemberTable } from '../../metadata/tables/member-table.ts';
import { ERASURE } from './file-differences.ts';

export type Members = Pick<MemberTable, 'cluster' | 'list'>;

export function hasAutomaticCode(members: Members, record = members.cluster?.record): boolean {
  if (record === undefined || record.erasureFromFiles === true || record.storageClasses !== undefined)
    return false;
  const { started, automatic } = record.reencoding ?? {};
  const isUnchosen = started === undefined ? record.erasure.parityShards === 0 : started === automatic;
  return isUnchosen && members.list().every(({ settings }) => settings?.[ERASURE] === undefined);
}

/** The record with a code that stored objects get too. `started` is the time in ISO 8601. */
export function withCode(
  { wantsParity: _, ...record }: ClusterRecord,
  erasure: ClusterRecord['erasure'],
  started: string,
  chooser: 'operator' | 'cluster',
): ClusterRecord {
  const { automatic: __, ...job } = record.reencoding ?? {};
  const reencoding = { ...job, started, ...(chooser === 'cluster' && { automatic: started }) };
  return { ...record, erasure, reencoding };
}
