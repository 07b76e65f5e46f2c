// Declares the admin operation that lists and changes the metadata members.

import { namedActions } from '../admin-actions.ts';
import { operation } from '../declaration.ts';
import { flag, integer, list, object, oneOf, text } from '../shape.ts';

const node = (about: string) => integer([1, 65_535], about);
const nodes = (about: string) => list(65_535, node('Its id.'), about);

export const adminMetadata = operation('AdminMetadata', {
  kind: 'change',
  about:
    'Lists or changes the metadata members, which are the nodes that run a NATS server. A change continues in the background.',
  subject: 's3.admin.metadata',
  errors: ['InsufficientStorage', 'InvalidRequest', 'ServiceUnavailable'],
  actions: namedActions({ add: 'change', move: 'change', remove: 'change' }),
  request: {
    action: oneOf(
      ['add', 'move', 'remove'],
      '`add`: grows to three or five members. `move`: hands the role to another node. `remove`: hands the role to a node that the cluster chooses, or shrinks from five members to three. Absent: only report.',
    ).optional(),
    node: node('The node to add, or the member to move or remove.').optional(),
    to: node(
      'With `move`: the new member. With `add`: the second one, which the cluster chooses by default.',
    ).optional(),
    force: flag('With `move` and `remove`: the member is permanently lost. Default false.').optional(),
  },
  reply: {
    epoch: integer(
      Number.MAX_SAFE_INTEGER,
      'Epoch of the cluster record that the reply shows; 0 if there is none.',
    ),
    automatic: flag('The cluster adds members by itself as machines join.'),
    members: list(
      65_535,
      object({
        node: node('Its id.'),
        server: text(255, 'Name of its NATS server.'),
        address: text(300, 'Address of that server for clients.'),
        domain: text(255, 'Failure domain; empty: the node is its own domain.'),
        role: oneOf(['member', 'joining', 'leaving'], 'Its part in the change in progress.'),
        running: flag('The node answered just now.'),
        replica: oneOf(
          ['leader', 'current', 'behind', 'none', 'unknown'],
          'Its copy of the metadata according to the stream leader. `unknown`: no leader answered.',
        ),
      }),
      'In the order of their ids.',
    ),
    change: object(
      {
        adding: nodes('Nodes that become members.'),
        removing: nodes('Members that have yet to leave.'),
        since: text(64, 'When it began. ISO 8601.'),
      },
      'The change in progress; absent if there is none.',
    ).optional(),
    waiting: text(1024, 'What the current or the next change waits for; absent if nothing.').optional(),
  },
});
