// Declares the admin operations that report and change the settings of the cluster.

import { operation } from '../declaration.ts';
import { flag, integer, list, object, oneOf, text } from '../shape.ts';

const NODES_MAX = 65_535;
/** A value may come from a configuration file, which has this limit. */
const VALUE_CHARACTERS_MAX = 1024 * 1024;

const key = text([1, 255], 'The table and the name of a setting, such as `s3.domains`.');
const node = integer([1, NODES_MAX], 'A node id.');
const value = (about: string) => text(VALUE_CHARACTERS_MAX, about);

const overview = {
  settings: list(
    65_535,
    object({
      key,
      settable: flag('The cluster can store it. Otherwise only the files set it.'),
      stored: value('What the cluster stores; absent if it stores nothing.').optional(),
      values: list(
        NODES_MAX,
        object({
          value: value('The value in force: a string as it is, anything else as JSON. Empty: it has none.'),
          source: oneOf(['default', 'file', 'cluster'], 'Where that value comes from.'),
          after_restart: value('The value after a restart; absent if it stays the same.').optional(),
          nodes: list(NODES_MAX, node, 'The nodes that report this.'),
        }),
        'What the nodes report. A node whose role does not read the setting is in no entry.',
      ),
    }),
    'The settings, without addresses, ports, paths and secrets.',
  ),
  nodes: list(
    NODES_MAX,
    object({
      node,
      answers: flag('False for a node that is down or runs an earlier release.'),
      without_storage: flag('It has answered as a gateway without storage.').optional(),
      conflicts: list(100, text(1024), 'Differences from other nodes, and pending restarts.'),
      notices: list(
        100,
        text(1024),
        'Warnings about stored settings, and values of its file that they replace.',
      ),
    }),
    'The storage nodes and gateways.',
  ),
};

export const adminSettings = operation('AdminSettings', {
  kind: 'read',
  about: 'Reports the settings that each node runs with. Any node answers, and asks the others.',
  subject: 's3.admin.settings',
  errors: ['InvalidRequest', 'ServiceUnavailable'],
  request: { key: key.optional() },
  reply: overview,
});

export const adminChangeSetting = operation('AdminChangeSetting', {
  kind: 'change',
  grantsAccess: true,
  about:
    'Stores a setting for all nodes, or removes it, after the nodes have validated the change. It can be repeated.',
  subject: 's3.admin.changesetting',
  errors: ['InvalidRequest', 'ServiceUnavailable'],
  request: {
    key,
    value: text(
      8192,
      'JSON, a bare string, or the items of a list with commas between them. Absent: the file or the default applies again.',
    ).optional(),
  },
  reply: {
    changed: flag('The cluster stored something else before.'),
    stored_layout: flag(
      'The change also stored the list of machines, which the files had until now.',
    ).optional(),
    ...overview,
  },
});
