// Lets the search for lost objects, which knows the nodes, check a record for the object store.

import type { NodeId } from '../base/core/ids.ts';
import type { ObjectRecord } from '../contracts/records.ts';

/** `partly-lost`: some bytes can be read. `unavailable`: a node or a disk may still have the others. */
export type RecordFault = 'lost' | 'partly-lost' | 'unavailable';

export class RecordProbe {
  /** Set before the node serves requests. Resolves with undefined if the record is readable. */
  faultOf: (record: ObjectRecord) => Promise<RecordFault | undefined> = () => Promise.resolve(undefined);
  /** Whether the node is known to lack shards, or has not checked them yet. It answers from memory. */
  mayLackShards: (node: NodeId) => boolean = () => false;
}
