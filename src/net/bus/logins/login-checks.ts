// Lets the process that runs a NATS server, which may have no metadata, ask any storage node whether logins
// are valid. Only nodes may publish or subscribe to the subject.

import { PredastoreError } from '../../../base/core/errors.ts';
import type { Logger } from '../../../base/platform/log.ts';
import { isReplySubject } from '../body/body-stream.ts';
import type { Bus, BusConnection } from '../connection.ts';
import { PeerEndpoint, plainText } from '../peer-endpoint.ts';
import { parseObject } from '../rpc/envelope.ts';
import type { EventGrant } from './login-subjects.ts';

const SUBJECT = 's3.logins.check';
const VERSION = 1;
/** A request contains passwords. The `json` codec would quote a malformed one in the log. */
const CHECK = new PeerEndpoint({
  subject: SUBJECT,
  queueGroup: 'logins',
  request: plainText,
  reply: plainText,
  timeoutMs: 4_000,
});

/** With these limits a request always fits a message. */
export const CHECKS_PER_REQUEST_MAX = 16;
export const EVENT_BUCKETS_MAX = 500;

export interface LoginCheck {
  readonly user: string;
  readonly password: string;
  /** Where the connection comes from. */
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
  const verdicts = parseObject(await CHECK.askQueue(control, clock, request))?.['verdicts'];
  if (Array.isArray(verdicts) && verdicts.length === logins.length) return verdicts as LoginVerdict[];
  throw new PredastoreError('peer-protocol', `the answer on ${SUBJECT} is malformed`);
}

/** A node that cannot decide stays silent, so another is asked. The returned function unsubscribes. */
export function answerLoginChecks(
  connection: BusConnection,
  judge: (logins: readonly LoginCheck[]) => Promise<readonly LoginVerdict[]>,
  logger: Logger,
): () => void {
  const subscription = CHECK.serveInQueue(connection, async (request, { reply }) => {
    const { v, logins } = parseObject(request) ?? {};
    if (!isReplySubject(reply) || v !== VERSION || !Array.isArray(logins)) return undefined;
    try {
      return JSON.stringify({ verdicts: await judge(logins as LoginCheck[]) });
    } catch (error) {
      logger.debug('could not check NATS logins', { error });
      return undefined;
    }
  });
  return () => subscription.unsubscribe();
}
