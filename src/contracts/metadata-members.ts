// Declares the part of the cluster record that steers changes of the metadata members. The members themselves
// are the machines of the record that have a NATS server.

import { count, fields, flag, list, text, type TypeOf } from './stored-fields.ts';

const changeFields = fields(
  {
    /** Members whose servers may not have joined JetStream yet. */
    adding: list(count),
    /** Members that lose their servers, one after the other. */
    removing: list(count),
    /** ISO 8601. */
    since: text,
  },
  {
    /** The metadata of the single server has not been carried over into the cluster yet. */
    forming: flag,
    /** Stopped members are removed without waiting for their replacements. */
    force: flag,
    /** The removal of this member from JetStream has begun, and cannot be cancelled. */
    evicting: count,
  },
);

export const memberStateFields = fields(
  {
    /** Machines that an operator has taken the role from. They are not promoted automatically. */
    excluded: list(count),
    /** Counts the members that have left. It is the incarnation of the servers that are added next. */
    departures: count,
  },
  {
    /** A machine has joined by token, so the members follow the cluster as they do after `init`. */
    automatic: flag,
    /** Present until every stream has up-to-date replicas on the new members. */
    change: changeFields,
    /** The node that was the only member, and the identity of its stream. */
    carriedFrom: fields({ node: count, stream: text }, {}),
  },
);

export type MemberState = TypeOf<typeof memberStateFields>;
export type MemberChange = TypeOf<typeof changeFields>;

/** Ends the reason of a change that waits for a stream without a leader. */
export const NO_LEADER_REMEDY =
  'Start the metadata members that are down, and repair their disks. If all of them run, restart one after another';
