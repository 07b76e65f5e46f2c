// Declares the cluster record: the machines of a cluster, their addresses and roles, the erasure code of new
// objects, and the settings for all nodes. It is stored in the metadata, and each node keeps a copy in its
// data directory.
//
// The record is absent until the first command changes the layout. Until then the configuration file rules.

import { NODE_ID_MAX, type NodeId } from '../base/core/ids.ts';
import { SHARDS_MAX } from '../base/core/limits.ts';
import { memberStateFields } from './metadata-members.ts';
import { classDefinitions } from './storage-classes.ts';
import {
  anyFields,
  count,
  fields,
  flag,
  is,
  list,
  text,
  that,
  type Check,
  type TypeOf,
} from './stored-fields.ts';

export const CLUSTER_ID_PATTERN = /^[0-9a-f]{32}$/;

const isBetween = (value: unknown, min: number, max: number): boolean =>
  Number.isInteger(value) && Number(value) >= min && Number(value) <= max;
const id: Check<NodeId> = is((value) => isBetween(value, 1, NODE_ID_MAX));
const port: Check<number> = is((value) => isBetween(value, 1, 65_535));
const host = that(text, ({ length }) => length > 0);

export const machineFields = fields(
  {
    id,
    /** The address that other nodes connect to. */
    host,
  },
  {
    /** Absent: the machine stores no shards. */
    shardPort: port,
    /** Absent: the machine serves no S3. */
    s3Port: port,
    /** Present on a metadata member. `host` is set only if it differs from that of the machine. */
    nats: fields({ port, clusterPort: port }, { host, incarnation: count }),
    /** The node whose process runs this one as well. */
    runBy: id,
    /**
     * The entry was seeded from configuration files, and its address has not changed since. A file may then
     * name another address at which its own node reaches this one, as it can without a record.
     */
    seeded: flag,
  },
);

const erasureFields = that(
  fields({ dataShards: count, parityShards: count, writeFloor: count, degradedWrites: flag }, {}),
  ({ dataShards, parityShards, writeFloor, degradedWrites }) => {
    const all = dataShards + parityShards;
    return (
      dataShards >= 1 && all <= SHARDS_MAX && isBetween(writeFloor, degradedWrites ? dataShards : all, all)
    );
  },
);

export const clusterFields = that(
  fields(
    {
      /** Random, and the same for the life of the cluster. */
      id: that(text, (value) => CLUSTER_ID_PATTERN.test(value)),
      /** Counts the changes of this record. The ring has its own epoch. */
      epoch: count,
      /** ISO 8601 with milliseconds. It never decreases from one epoch to the next. */
      changed: text,
      /** In the order of their ids. */
      machines: list(machineFields),
      /** The ids of removed machines, which are never used again. */
      removed: list(id),
      erasure: erasureFields,
    },
    {
      /** The cluster was created without a file, so its weights follow capacity from the beginning. */
      capacityWeights: flag,
      /** The cluster was created with MinIO's command, so every new bucket gets the setting of this name. */
      abortsUploads: flag,
      /**
       * The `[rs]` of each node's file still applies, and `erasure` is that of the last node to write this.
       */
      erasureFromFiles: flag,
      /**
       * `started` is present since a code was set: objects that have another code than `erasure` are
       * re-encoded. It can be absent only with `storageClasses`, whose moves the other fields control as
       * well. `automatic` equals `started` if the cluster has set the code itself. It is no flag, because the
       * `rs set` of release 0.9.0 keeps it. `rebuilt` comes from releases that paused the moves after a
       * rebuild of the metadata, and is only kept.
       */
      reencoding: fields(
        {},
        { started: text, automatic: text, paused: flag, bytesPerSecond: count, rebuilt: text },
      ),
      /** A disk or a machine was added with parity in view, so the cluster sets it whenever it fits. */
      wantsParity: flag,
      /** Absent: every class is stored with `erasure`, on disks of every kind. */
      storageClasses: classDefinitions,
      /** Absent until the metadata members change for the first time. */
      metadata: memberStateFields,
      /**
       * The values of `predastore config set` by dotted key, as a file would have them. A later release may
       * have added keys, so each node validates them when it applies them (config/stored-settings.ts).
       */
      settings: anyFields,
    },
  ),
  ({ machines, removed }) =>
    machines.length > 0 &&
    new Set([...machines.map((machine) => machine.id), ...removed]).size === machines.length + removed.length,
);

export type StoredSettings = Readonly<Record<string, unknown>>;
export type Machine = TypeOf<typeof machineFields>;
export type ClusterRecord = { readonly v: 1 } & TypeOf<typeof clusterFields>;
