// Connects the parts that implement read leases on one node (docs/decisions/0033-read-leases.md).

import type { MemberTable } from '../tables/member-table.ts';
import type { TableParts } from '../tables/table-parts.ts';
import { Acknowledgements, type AcknowledgementParts } from './acknowledgements.ts';
import { ChangeHolds, type ChangeHoldsParts } from './change-holds.ts';
import { clusterLease, type ClusterLease } from '../tables/cluster-lease.ts';
import { LeasedRecords, type LeasedRecordsParts } from './leased-records.ts';

type LeaseParts = Omit<AcknowledgementParts, 'startedAt'> &
  Omit<ChangeHoldsParts & LeasedRecordsParts, 'acknowledgements'> & {
    readonly tables: TableParts;
    readonly members: Pick<MemberTable, 'ownStartedAt' | 'onChange'>;
  };

export interface Leases {
  readonly records: LeasedRecords;
  readonly holds: ChangeHolds;
  readonly cluster: ClusterLease;
  close(): void;
}

export function openLeases(parts: LeaseParts): Leases {
  const { tables, members } = parts;
  const acknowledgements = new Acknowledgements({ ...parts, startedAt: members.ownStartedAt });
  const records = new LeasedRecords({ ...parts, acknowledgements });
  const holds = new ChangeHolds({ ...parts, acknowledgements });
  members.onChange(() => records.noteMemberChange());
  const close = (): void => {
    records.close();
    acknowledgements.close();
  };
  return { records, holds, cluster: clusterLease(tables, holds), close };
}
