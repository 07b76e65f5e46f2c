// Lets the process that runs a NATS server, which may have no metadata, ask any storage node whether logins
// are valid. Only nodes may publish or subscribe to the subject.

import { PredastoreError } from '../../../base/core/errors.ts';
import type { Logger } from '../../../base/platform/log.ts';
import { supervise } from '../../../base/platform/task.ts';
import { isReplySubject } from '../body/body-stream.ts';
import type { Bus, BusConnection } from '../connection.ts';
import { hedged } from '../hedged.ts';
import { parseObject, textOf } from '../rpc/envelope.ts';
import type { EventGrant } from './login-subjects.ts';

const SUBJECT = 's3.logins.check';
const QUEUE_GROUP = 'logins';
const VERSION = 1;
const TIMEOUT_MS = 4_000;

/** With these limits a request always fits a message. */
export const CHECKS_PER_REQUEST_MAX = 16;
export const EVENT_BUCKETS_MAX = 500;

export interface LoginCheck {
  readonly user: string;
  readonly password: string;
  /** Where the connection comes from. Release 0.3.0 neither sends nor reads it. */
  readonly address?: string | undefined;
  /** What a connected login has been granted. It is refused if it may no longer have all of that. */
  readonly events?: EventGrant;
}

export interface AcceptedLogin {
  readonly account: string;
  readonly expiresMs?: number;
  readonly events: EventGrant;
}

/** A refusal is written to logs, so it contains nothing that the client sent. */
export type LoginVerdict = AcceptedLogin | { readonly refusal: string };

/** One verdict for each check. Rejects if no node answers. */
export async function askNodes(
  { control, clock }: Pick<Bus, 'control' | 'clock'>,
  logins: readonly LoginCheck[],
): Promise<readonly LoginVerdict[]> {
  const request = JSON.stringify({ v: VERSION, logins });
  const reply = await hedged(clock, () => control.ask(SUBJECT, request, TIMEOUT_MS));
  const verdicts = parseObject(textOf(reply))?.['verdicts'];
  if (Array.isArray(verdicts) && verdicts.length === logins.length) return verdicts as LoginVerdict[];
  throw new PredastoreError('peer-protocol', `the answer on ${SUBJECT} is malformed`);
}

/** A node that cannot decide stays silent, so another is asked. The returned function unsubscribes. */
export function answerLoginChecks(
  connection: BusConnection,
  judge: (logins: readonly LoginCheck[]) => Promise<readonly LoginVerdict[]>,
  logger: Logger,
): () => void {
  const subscription = connection.subscribe(SUBJECT, {
    queue: QUEUE_GROUP,
    onMessage: ({ reply, data }) => {
      const { v, logins } = parseObject(textOf(data)) ?? {};
      if (!isReplySubject(reply) || v !== VERSION || !Array.isArray(logins)) return;
      const answering = judge(logins as LoginCheck[]).then(
        (verdicts) => connection.publish(reply, JSON.stringify({ verdicts })),
        (error: unknown) => logger.debug('could not check NATS logins', { error }),
      );
      supervise(answering, logger, 'checking NATS logins');
    },
  });
  return () => subscription.unsubscribe();
}
