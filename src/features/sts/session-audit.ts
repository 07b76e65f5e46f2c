// Logs and counts the sessions that a node issues and the requests for one that it refuses.
//
// Invariants:
//   1. No line has a token, a secret key or a text that an anonymous caller chose freely.
//   2. A flood of refusals does not flood the log. The metric counts all of them, and the next line says how
//      many were left out.

import type { Runtime } from '../../base/platform/runtime.ts';
import { callerAddressOf, type OperationCall } from '../../net/bus/rpc/operation.ts';
import type { OpenedSession } from '../../auth/sessions/session-tokens.ts';
import { parseRoleArn } from '../../contracts/roles.ts';
import { s3ErrorOf } from '../../contracts/s3-error-of.ts';
import type { LogFields, Logger } from '../../base/platform/log.ts';
import type { CounterMetric } from '../../base/platform/metrics.ts';
import { TokenBucket } from '../../base/platform/token-bucket.ts';

const LOGGED_REFUSALS = { rate: 10, burst: 200 };

type AuditedCall = Pick<OperationCall, 'operation' | 'context' | 'parameters'>;

/** The cause of an AccessDenied error, for the operator. The caller does not get it. */
export class DenialReason extends Error {
  override readonly name = 'DenialReason';
}

export class SessionAudit {
  readonly #logger: Logger;
  readonly #requests: CounterMetric;
  readonly #refusalLines: TokenBucket;
  #omitted = 0;

  constructor({ clock, logger, metrics }: Pick<Runtime, 'clock' | 'logger' | 'metrics'>) {
    this.#logger = logger;
    this.#refusalLines = new TokenBucket(LOGGED_REFUSALS, clock);
    this.#requests = metrics.counter(
      'predastore_session_requests_total',
      'Requests for temporary credentials, by operation and outcome (issued, or the error code)',
      ['operation', 'outcome'],
    );
  }

  issued(call: AuditedCall, { claims, credential }: OpenedSession): void {
    this.#requests.add(1, { operation: call.operation, outcome: 'issued' });
    this.#logger.info('issued a session', {
      ...fieldsOf(call),
      session: claims.id,
      principal: credential.principalArn,
      provider: claims.role?.webIdentity?.provider,
      subject: claims.role?.webIdentity?.subject,
      sourceIdentity: claims.role?.sourceIdentity,
      federatedUser: claims.key?.federatedUser?.name,
      expires: new Date(claims.expiresMs).toISOString(),
    });
  }

  refused(call: AuditedCall, error: unknown): void {
    const { code, message, cause } = s3ErrorOf(error);
    this.#requests.add(1, { operation: call.operation, outcome: code });
    if (this.#refusalLines.waitMs(1) > 0) {
      this.#omitted += 1;
      return;
    }
    this.#refusalLines.take(1);
    // The problem of a policy quotes the policy.
    const reason =
      code === 'MalformedPolicyDocument'
        ? undefined
        : cause instanceof DenialReason
          ? cause.message
          : message;
    const omitted = this.#omitted > 0 ? this.#omitted : undefined;
    this.#omitted = 0;
    this.#logger.info('refused a session', { ...fieldsOf(call), code, reason, omitted });
  }
}

function fieldsOf({ operation, context, parameters: { RoleArn: arn } }: AuditedCall): LogFields {
  return {
    operation,
    requestId: context.requestId,
    from: callerAddressOf(context),
    caller: context.principalArn ?? context.accountId,
    role: typeof arn === 'string' && parseRoleArn(arn) !== undefined ? arn : undefined,
  };
}
