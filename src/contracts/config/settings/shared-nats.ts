// Declares `[shared_nats]`. shared-nats-settings.ts combines it with `s3d --shared-nats` and `[iam]`.

import { choice, each, flag, list, table, text } from '../schema.ts';
import { LOGIN, NATS_URLS, resolveConnection, SUBJECT_TOKEN, TLS } from './nats.ts';

export const SHARED_NATS = table(
  "If this table is present, nodes also serve S3 operations on another NATS system, such as Spinifex's (docs/guide/spinifex.md).",
  {
    urls: list('Its servers. Without them, nodes use the server, token and CA of `[iam]`.', {
      default: [],
      check: NATS_URLS,
    }),
    ...LOGIN,
    ...TLS,
    trust: choice('Authentication of requests there.', ['header', 'signed'], {
      defaultText: '[nats] trust',
    }),
    events: flag('Publish the bucket events of all accounts there.', {
      defaultText: 'true unless trust is "signed"',
    }),
    reply_prefixes: list('Nodes reply only to subjects that begin with one of these.', {
      // A server replaces the reply subject with `_R_.…` when a request comes from another NATS account.
      default: ['_INBOX', '_R_.'],
      check: each(/^[^\s.*>$][^\s*>]*$/, 'the start of a subject', 'Write it like "_INBOX.", without "*".'),
    }),
    queue_group: text('Queue group that distributes requests among nodes.', {
      defaultText: '[nats] queue_group',
      check: SUBJECT_TOKEN,
    }),
  },
  resolveConnection,
);
