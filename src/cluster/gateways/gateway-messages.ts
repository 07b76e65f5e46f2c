// Declares the report that a gateway without storage sends every second, and the reply of a storage node.
// Only nodes may publish on its subject. Nodes of earlier releases do not subscribe to it.

import { json, PeerEndpoint } from '../../net/bus/peer-endpoint.ts';
import { clusterFields, machineFields } from '../../contracts/cluster-record.ts';
import { count, fields, flag, list, mapOf, text, type TypeOf } from '../../contracts/stored-fields.ts';

export const REPORT_INTERVAL_MS = 1_000;

const reportFields = fields(
  {
    machine: machineFields,
    peerId: text,
    version: text,
    /** The cluster record is to list `machine` with this address. */
    announces: flag,
  },
  {
    commit: text,
    /** Identifies the gateway's copy of the cluster record. */
    copy: fields({ id: text, epoch: count, changed: text }, {}),
    /** The settings of its file, and why it does not run with those of the cluster. */
    settings: fields({ file: mapOf(text), problems: list(text) }, {}),
    accessLogProblem: text,
  },
);

const reportReplyFields = fields(
  {},
  {
    /** Present if it differs from the gateway's copy. */
    record: clusterFields,
    /** Why the cluster does not accept the gateway, with the remedy. */
    problem: text,
  },
);

export const GATEWAY_REPORT = new PeerEndpoint({
  subject: 's3.gateways.report',
  request: json(reportFields),
  reply: json(reportReplyFields),
  timeoutMs: 2_000,
});

export type GatewayReport = TypeOf<typeof reportFields>;
export type ReportReply = TypeOf<typeof reportReplyFields>;
