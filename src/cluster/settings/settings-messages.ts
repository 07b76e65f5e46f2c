// Declares the request with which one node asks another for its settings. Every node that is connected to
// NATS answers, also a gateway without storage. Nodes of earlier releases do not subscribe to it.

import { clusterFields } from '../../contracts/cluster-record.ts';
import { anyFields, fields, list, mapOf, text, type TypeOf } from '../../contracts/stored-fields.ts';
import { json, PeerEndpoint } from '../../net/bus/peer-endpoint.ts';
import { settingStateFields } from '../layout/applied-settings.ts';

const questionFields = fields(
  {},
  {
    /** The node takes this record first, if it is newer than its own. */
    record: clusterFields,
    /** Settings that the cluster is about to store. */
    proposed: anyFields,
  },
);

const reportFields = fields(
  {
    settings: list(settingStateFields),
    conflicts: list(text),
    notices: list(text),
    /** Why the node could not use the proposed settings. */
    objections: list(text),
  },
  {
    /** From a node without storage, which cannot compare its file with those of the members itself. */
    file: mapOf(text),
  },
);

export const NODE_SETTINGS = new PeerEndpoint({
  subject: 's3.settings',
  request: json(questionFields),
  reply: json(reportFields),
  timeoutMs: 3_000,
});

export type SettingsQuestion = TypeOf<typeof questionFields>;
export type SettingsReport = TypeOf<typeof reportFields>;
