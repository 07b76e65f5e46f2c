// Starts the re-encoding of stored objects, and provides its answers to admin operations.

import type { ClusterRing } from '../cluster-ring.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { ObjectContext } from '../../objects/object-context.ts';
import type { Census } from '../../objects/survey/census.ts';
import type { Survey } from '../../objects/survey/survey.ts';
import type { StatusCache } from '../health/status-cache.ts';
import type { Scheduler } from '../../base/scheduler/scheduler.ts';
import { BucketConverter } from './bucket-conversion.ts';
import type { Observation } from './cluster-checks.ts';
import { answerErasure, bytesPerSecondOf, jobOf } from './erasure-admin.ts';
import type { BlobLayout } from '../../storage/placement/blob-layout.ts';
import { codeChoiceOf, mayLackParity, startAutomaticCode } from './automatic-code.ts';
import { Reencoder } from './reencoder.ts';
import type { DeletionGate } from '../../objects/deletion-gate.ts';

/** The background work may use the reports that another caller has just asked for. */
const REPORT_AGE_MS_MAX = 1_000;

export interface ReencodingPlan {
  readonly layout: ClusterLayout;
  readonly statuses: StatusCache;
  readonly metadata: MetadataPlane;
  readonly objects: ObjectContext;
  readonly ring: ClusterRing;
  readonly survey: Survey;
  readonly gate: DeletionGate;
  readonly scheduler: Scheduler;
  /** The code to set once the cluster has enough machines, unless one was set before. */
  readonly firstCode?: BlobLayout | undefined;
}

export interface Reencoding {
  readonly answer: (request: RequestOf<'AdminErasure'>) => Promise<ReplyOf<'AdminErasure'>>;
  readonly convert: BucketConverter['answer'];
  /** Its fields of `s3.admin.status`. */
  readonly status: () => Pick<ReplyOf<'AdminStatus'>, 'reencoding' | 'code_choice'>;
  /** The same progress, after every change that was acknowledged before the call. */
  readonly progress: () => Promise<ReplyOf<'AdminStatus'>['reencoding']>;
  /** Undefined while the records are being counted. */
  readonly census: () => Promise<Census | undefined>;
  /** False only if new and stored objects are known to have parity. */
  readonly mayLackParity: () => boolean;
  readonly mayHaveBlobsOn: Reencoder['mayHaveBlobsOn'];
  /** Asks every node for its status. */
  readonly observe: () => Promise<Observation>;
  stop(): Promise<void>;
}

export function startReencoding(plan: ReencodingPlan, { clock, logger: root, metrics }: Runtime): Reencoding {
  const { layout, metadata, ring, survey, scheduler } = plan;
  const logger = root.child({ part: 'reencoding' });
  const observe = async (ageMsMax = 0): Promise<Observation> => {
    const ids = new Set([...ring.members.keys(), ...metadata.members.list().map(({ id }) => id)]);
    return {
      ring,
      reports: await plan.statuses.ofAll(
        [...ids].sort((a, b) => a - b),
        ageMsMax,
      ),
      watermark: layout.config.watermark,
    };
  };
  const reencoder = new Reencoder({
    objects: { ...plan.objects, logger },
    metadata,
    job: () => jobOf(layout),
    observe: () => observe(REPORT_AGE_MS_MAX),
    gate: plan.gate,
    survey,
    scheduler,
    clock,
    metrics,
  });
  const unsubscribe = layout.onChange(() => reencoder.wake());
  const bytesPerSecond = (): number => bytesPerSecondOf(layout);
  const converter = new BucketConverter({
    objects: plan.objects,
    metadata,
    scheduler,
    observe,
    bytesPerSecond,
  });
  const admin = { layout, reencoder, survey, metadata, ring, observe, clock, logger };
  const answer: Reencoding['answer'] = (request) => answerErasure(admin, request);
  const statusOf = (id: NodeId) => plan.statuses.of(id);
  const choice = { ...plan, members: metadata.members, statusOf, set: answer };
  const automatic = startAutomaticCode(choice, { clock, logger });
  return {
    convert: (request) => converter.answer(request),
    answer,
    status: () => ({ ...reencoder.status(), code_choice: codeChoiceOf(choice) }),
    progress: async () => {
      await metadata.blobs.catchUp();
      await reencoder.refresh();
      return reencoder.progress;
    },
    census: async () => {
      const census = await survey.recent('decision');
      return census?.isComplete === true ? census : undefined;
    },
    mayLackParity: () => mayLackParity(choice),
    mayHaveBlobsOn: (disks) => reencoder.mayHaveBlobsOn(disks),
    observe,
    stop: async () => {
      unsubscribe();
      await Promise.all([reencoder.stop(), converter.stop(), automatic.stop()]);
    },
  };
}
