// Connects the parts that implement read leases on one node (docs/internals/decisions/0033-read-leases.md).

import type { MemberTable } from '../tables/member-table.ts';
import type { TableParts } from '../tables/table-parts.ts';
import { Acknowledgements, type AcknowledgementParts } from './acknowledgements.ts';
import { ChangeDelays, type ChangeDelaysParts } from './change-delays.ts';
import { clusterLease } from '../tables/cluster-lease.ts';
import { LeasedRecords, type LeasedRecordsParts } from './leased-records.ts';

type LeaseParts = Omit<AcknowledgementParts, 'startedAt'> &
  Omit<ChangeDelaysParts & LeasedRecordsParts, 'acknowledgements'> & {
    readonly tables: TableParts;
    readonly members: Pick<MemberTable, 'ownStartedAt' | 'onChange'>;
  };

export type Leases = Readonly<ReturnType<typeof openLeases>>;

export function openLeases(parts: LeaseParts) {
  const { tables, members } = parts;
  const acknowledgements = new Acknowledgements({ ...parts, startedAt: members.ownStartedAt });
  const records = new LeasedRecords({ ...parts, acknowledgements });
  const delays = new ChangeDelays({ ...parts, acknowledgements });
  const close = (): void => {
    records.close();
    acknowledgements.close();
  };
  return { records, delays, cluster: clusterLease(tables, delays), close };
}
