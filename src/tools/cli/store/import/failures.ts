// Decides what a failure means for an import: try again, list the object and go on, or stop with one message.

import { PredastoreError, isPredastoreError, messageOf } from '../../../../base/core/errors.ts';
import { systemClock } from '../../../../base/platform/clock.ts';
import { backoffMs, systemRandom } from '../../../../base/platform/random.ts';
import { isS3Error, type S3Error } from '../../../../contracts/s3-errors.ts';
import { CommandError, EXIT } from '../../command.ts';

const ATTEMPTS = 4;
const RETRY_BASE_MS = 500;
const RETRY_MAX_MS = 10_000;
const RESUME = 'Then run the command again: it keeps what it has copied.';

export class SourceError extends PredastoreError {
  readonly status: number;
  /** The S3 error code, or the status if the response has none. */
  readonly sourceCode: string;

  constructor(status: number, sourceCode: string, message: string) {
    const isTransient = (status >= 500 && status !== 501) || status === 429;
    super(isTransient ? 'peer-unreachable' : 'peer-rejected', message);
    this.status = status;
    this.sourceCode = sourceCode;
  }
}

/** The source sent no response. */
export class SourceUnreachableError extends PredastoreError {
  constructor(cause: unknown) {
    super('peer-unreachable', messageOf(cause), cause);
  }
}

/** Whether trying again may help. */
export function isTransientFailure(error: unknown): boolean {
  if (!isS3Error(error)) return isPredastoreError(error) && error.retryable;
  return error.code === 'ConditionalRequestConflict' || (error.status >= 500 && !isFull(error));
}

export async function retrying<T>(work: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await work();
    } catch (error) {
      if (!isTransientFailure(error) || attempt === ATTEMPTS) throw error;
      await systemClock.sleep(backoffMs(systemRandom, attempt, RETRY_BASE_MS, RETRY_MAX_MS));
    }
  }
}

/** Throws the error that ends the command, with cause and remedy, if all other objects would fail too. */
export function stopIfFatal(error: unknown): void {
  if (error instanceof CommandError) throw error;
  const advice = isS3Error(error) ? adviceForCluster(error) : adviceForSource(error);
  if (advice !== undefined) throw new CommandError(advice[0], `${advice[1]} ${RESUME}`, error);
}

type Advice = readonly [exitCode: number, text: string];

/** Garage reports a wrong key as AccessDenied, with one of these messages. */
const WRONG_KEY =
  /InvalidAccessKeyId|SignatureDoesNotMatch|ExpiredToken|InvalidToken|Forbidden: (No such key|Invalid signature)/;

function adviceForSource(error: unknown): Advice | undefined {
  if (error instanceof SourceUnreachableError) {
    const remedy = /certificate/i.test(error.message)
      ? 'Pass its CA certificate with --from-ca, and use a name in its certificate in --from.'
      : 'Check that it is running, and that --from has the protocol, address and port of its S3 API.';
    return [EXIT.unavailable, `cannot reach the source (${error.message}). ${remedy}`];
  }
  if (!(error instanceof SourceError)) return undefined;
  const { message, sourceCode } = error;
  if (sourceCode === 'AuthorizationHeaderMalformed')
    return [EXIT.denied, `${message}. Pass the region of the source with --region.`];
  if (sourceCode === 'RequestTimeTooSkewed')
    return [EXIT.denied, `${message}. Correct the clock of this machine or of the source.`];
  if (!WRONG_KEY.test(message)) return undefined;
  return [EXIT.denied, `${message}. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to a key of the source.`];
}

function adviceForCluster(error: S3Error): Advice | undefined {
  const said = `${error.code}: ${error.message}`;
  const otherwise = 'or pass --objects-only to copy without versions, times and settings.';
  if (error.code === 'QuotaExceeded')
    return [
      EXIT.failed,
      `a quota of this cluster is used up (${said}). Raise it with \`predastore bucket quota\`.`,
    ];
  if (isFull(error))
    return [EXIT.failed, `this cluster is full (${said}). Add a disk or a node, or delete objects.`];
  if (error.code === 'ServiceUnavailable')
    return [EXIT.unavailable, `this cluster is unavailable (${said}). Check \`predastore status\`.`];
  if (lacksReplicaPermission(error))
    return [
      EXIT.denied,
      `this key may not set the time and ETag of an object. ${said} Do that, ${otherwise}`,
    ];
  if (error.status === 400 && error.message.includes('ImportedAs'))
    return [EXIT.failed, `a node of this cluster runs an earlier release. Upgrade every node, ${otherwise}`];
  return undefined;
}

/** The source refuses to send an SSE-C object without its key. */
export function needsCustomerKey(error: unknown): boolean {
  return (
    error instanceof SourceError && error.status === 400 && /Server.Side.Encryption/i.test(error.message)
  );
}

export function lacksReplicaPermission(error: S3Error | undefined): boolean {
  return error?.status === 403 && error.message.includes('s3:Replicate');
}

function isFull({ code }: S3Error): boolean {
  return code === 'InsufficientStorage' || code === 'QuotaExceeded';
}

/** For `catch`: a 404 of this cluster means that there is nothing. */
export function absent(error: unknown): undefined {
  if (isS3Error(error) && error.status === 404) return undefined;
  throw error;
}
