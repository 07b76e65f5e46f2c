// Reads, lists and commits the archived (noncurrent) versions of objects.
//
// Invariants:
//   V1. At every sequence of the stream, a version is either current (object-table.ts) or archived, because
//       one atomic batch moves it. A view that has applied half of the batch has it twice and lists it once.
//   V2. The version ids of a key ascend in the order in which the versions became current (composeVersionId).
//       The exception is a forged replica with the highest possible id: it stays first among the archived
//       versions.
//   V3. A key has at most one version named `null`, which has a single subject when it is archived. The batch
//       that writes a new one removes the old one.
//   V4. A listing waits for a read barrier, and returns the newest version first.
//
// The operations write these messages. The first three expect the current record ("head") to be unchanged.
//   a new version or delete marker         old head → `v.<its id>`; new head → `o.`
//   a new `null` version, one archived     old head → `v.<its id>`; new head → `o.`; tombstone on `v.null`
//   the current version deleted            newest archived version → `o.`; tombstone on its `v.`
//   an archived version deleted or tagged  one compare-and-set on its `v.`

import type { ObjectRecord } from '../../contracts/records.ts';
import type { CommitOutcome, Versioned, ViewCondition } from '../records/commits.ts';
import { REVISED, type EventNote } from '../records/event-note.ts';
import { decoded, decodeObject, encodeObject } from '../records/record-codec.ts';
import { isVersionName, versionSubject } from '../subjects.ts';
import { listedFieldsOf, type ListedFields } from '../view/listed-fields.ts';
import {
  newestVersion,
  scanVersions,
  scanVersionsAs,
  type VersionPage,
  type VersionQuery,
} from '../view/version-listing.ts';
import type { ObjectAddress } from './object-table.ts';
import type { TableParts } from './table-parts.ts';

export interface VersionAddress extends ObjectAddress {
  /** An id or `null`. */
  readonly version: string;
}

interface Revision {
  readonly revision: number;
}

export type VersionTable = ReturnType<typeof versionTable>;

export function versionTable({ log, view, read, catchUp, list }: TableParts) {
  return {
    /** An archived version. */
    get: async (address: VersionAddress): Promise<Versioned<ObjectRecord> | undefined> =>
      isVersionName(address.version) ? decoded(await read(subjectOf(address)), decodeObject) : undefined,

    /** The newest archived version of a key, after a barrier. */
    newest: async (bucketId: string, key: string): Promise<Versioned<ObjectRecord> | undefined> => {
      await catchUp();
      return view.read((tables) => newestVersion(tables, bucketId, key));
    },

    /** Changes an archived version. Without `note`, that causes no event. */
    put: (
      address: VersionAddress,
      record: ObjectRecord,
      { revision, note = REVISED }: Revision & { readonly note?: EventNote | undefined },
      condition?: ViewCondition,
    ): Promise<CommitOutcome> =>
      log.commit({
        subject: subjectOf(address),
        record: encodeObject(record),
        expected: { revision },
        note,
        condition,
      }),

    /** Deletes a version permanently. `note` is given if no client requested the deletion. */
    remove: (
      address: VersionAddress,
      { revision }: Revision,
      note: EventNote = { kind: 'removed', version: address.version },
      condition?: ViewCondition,
    ): Promise<CommitOutcome> =>
      log.commit({
        subject: subjectOf(address),
        record: undefined,
        expected: { revision },
        note,
        condition,
      }),

    /** For maintenance. When it resolves, the other tables of the view have every earlier commit too. */
    list: async (query: VersionQuery): Promise<VersionPage> => {
      await catchUp();
      return view.read((tables) => scanVersions(tables, query));
    },

    /** The same page with only the fields that S3 listings show. */
    listBriefly: (query: VersionQuery): Promise<VersionPage<ListedFields>> =>
      list(query, (tables) => scanVersionsAs(listedFieldsOf, tables, query)),
  };
}

function subjectOf({ bucketId, version, key }: VersionAddress): string {
  return versionSubject(bucketId, version, key);
}
