// Starts the enrollment of a node: the admin operations on tokens, the join endpoint, the removal of old
// tokens, and the node's own entry into the ring after it has joined.

import type { Runtime } from '../../../base/platform/runtime.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import { Task, warnOfFailure } from '../../../base/platform/task.ts';
import type { DataDirectory } from '../../../storage/data-directory/data-directory.ts';
import type { MetadataPlane } from '../../../metadata/metadata-store.ts';
import { openS3Authority, pemOf } from '../../../net/pki/s3-authority.ts';
import type { ServedCertificate } from '../../../net/pki/served-certificate.ts';
import { activate } from '../../layout/activation.ts';
import { declineParityAtStart } from '../../layout/added-space.ts';
import { tokenKeyOf } from '../tokens/join-token.ts';
import { withoutOldTokens } from '../tokens/token-rules.ts';
import type { EnrollmentParts } from './enrollment-parts.ts';
import { JoinEndpoint } from './join-endpoint.ts';
import { createToken, listTokens, revokeToken } from './token-admin.ts';
import type { AdminAnswers } from '../../../s3/service/handler.ts';

const CLEANUP_INTERVAL_MS = 3_600_000;

export interface EnrollmentPlan extends Pick<EnrollmentParts, 'settings' | 'layout' | 'statusOf' | 'time'> {
  readonly metadata: Pick<MetadataPlane, 'members' | 'joinTokens'>;
  readonly directory: DataDirectory;
  readonly clusterKey: Uint8Array;
  /** Undefined if the node has no HTTPS endpoint. */
  readonly certificate: Pick<ServedCertificate, 'current'> | undefined;
}

export interface Enrollment {
  readonly admin: AdminAnswers<'AdminCreateJoinToken' | 'AdminJoinTokens' | 'AdminRevokeJoinToken'>;
  readonly endpoint: JoinEndpoint['answer'] | undefined;
  /** Adds the node to the ring in the background, if it has just joined. Call it once the node serves. */
  enterRing(changeRing: (request: RequestOf<'AdminMembership'>) => Promise<unknown>): void;
  stop(): Promise<void>;
}

export async function startEnrollment(plan: EnrollmentPlan, runtime: Runtime): Promise<Enrollment> {
  const { settings, layout, directory, certificate, clusterKey, statusOf } = plan;
  const { members, joinTokens: tokens } = plan.metadata;
  const { clock, random } = runtime;
  const logger = runtime.logger.child({ part: 'enrollment' });
  const ca = await openS3Authority(clusterKey);
  const secrets = {
    tokenKey: tokenKeyOf(clusterKey),
    authority: { pem: pemOf(ca.certificate), key: ca.key },
  };
  const parts: EnrollmentParts = {
    settings,
    layout,
    members,
    statusOf,
    time: plan.time,
    tokens,
    clock,
    random,
    logger,
    ...secrets,
  };
  const stopping = new AbortController();
  const tasks = [removeOldTokens(parts, stopping.signal)];
  const { self } = layout;
  const isInRing = (): boolean => members.ring?.record.nodes.some(({ id }) => id === self) === true;
  return {
    admin: {
      AdminCreateJoinToken: (request) => createToken(parts, request),
      AdminJoinTokens: () => listTokens(parts),
      AdminRevokeJoinToken: (request) => revokeToken(parts, request),
    },
    endpoint: certificate && new JoinEndpoint(parts, certificate).answer,
    enterRing: (changeRing) => {
      const entry = {
        self,
        directory,
        isInRing,
        changeRing,
        declineParity: () => declineParityAtStart(parts),
      };
      tasks.push(activate(entry, { clock, random, logger }, stopping.signal));
    },
    stop: async () => {
      stopping.abort();
      await Promise.all(tasks);
    },
  };
}

function removeOldTokens(
  { tokens, time, clock, logger }: EnrollmentParts,
  signal: AbortSignal,
): Promise<void> {
  return new Task({
    name: 'removing old join tokens',
    clock,
    signal,
    everyMs: CLEANUP_INTERVAL_MS,
    step: async () => {
      const seen = tokens.peek();
      if (withoutOldTokens(seen, time.latestMs(), time.earliestMs()) !== seen)
        await tokens.change((record) => withoutOldTokens(record, time.latestMs(), time.earliestMs()));
    },
    onFailure: warnOfFailure(logger, 'cannot remove old join tokens; the next attempt is in an hour'),
  }).run();
}
