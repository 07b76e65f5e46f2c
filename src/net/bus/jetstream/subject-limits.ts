// Defines the settings of a key-value stream that keeps every message of every subject.
//
// The sequence from which the stream has done so is stored in its `metadata` setting. JetStream replaces all
// settings in one update, so an update from an outdated copy reverts that sequence together with the limits.
// The same holds for the cluster version.

import type { StreamConfig } from '@nats-io/jetstream';

/** Go KV clients refuse a bucket whose `max_msgs_per_subject` is below 1, so -1 cannot be used. */
export const NEVER_REACHED = Number.MAX_SAFE_INTEGER;
/** Release 0.3.0 does not know the cluster version, but it refuses a stream with this `max_msgs`. */
export const FINALIZED_MESSAGES_MAX = NEVER_REACHED - 1;
const VERSION = 'predastore.cluster_version';
const COMPLETE_FROM = 'predastore.history_complete_from';

type SubjectLimits = Pick<StreamConfig, 'max_msgs_per_subject' | 'max_msgs' | 'metadata'>;

/**
 * Earlier releases refuse a stream with a positive `max_msgs`. `completeFrom` is undefined while the limit is
 * being lifted, because the sequence is known only afterwards.
 */
export function unlimitedSubjects(
  completeFrom: number | undefined,
  metadata: SubjectLimits['metadata'] = {},
): SubjectLimits {
  const { [COMPLETE_FROM]: _outdated, ...others } = metadata;
  return {
    max_msgs_per_subject: NEVER_REACHED,
    max_msgs: VERSION in others ? FINALIZED_MESSAGES_MAX : NEVER_REACHED,
    metadata: { ...others, ...(completeFrom !== undefined && { [COMPLETE_FROM]: String(completeFrom) }) },
  };
}

export function hasUnlimitedSubjects(config: SubjectLimits): boolean {
  return config.max_msgs_per_subject >= NEVER_REACHED && config.max_msgs >= FINALIZED_MESSAGES_MAX;
}

/** The settings that make releases before `version` refuse the stream. */
export function withClusterVersion(
  version: number,
  metadata: SubjectLimits['metadata'] = {},
): Pick<SubjectLimits, 'max_msgs' | 'metadata'> {
  return { max_msgs: FINALIZED_MESSAGES_MAX, metadata: { ...metadata, [VERSION]: String(version) } };
}

/** Undefined if the settings do not keep earlier releases out. */
export function clusterVersionOf(config: SubjectLimits): number | undefined {
  const version = Number(config.metadata?.[VERSION]);
  return config.max_msgs === FINALIZED_MESSAGES_MAX && Number.isSafeInteger(version) ? version : undefined;
}

/** Undefined if the stream may drop the older messages of a subject, or has only just stopped doing so. */
export function completeFromOf(config: SubjectLimits): number | undefined {
  const sequence = Number(config.metadata?.[COMPLETE_FROM]);
  return hasUnlimitedSubjects(config) && Number.isSafeInteger(sequence) ? sequence : undefined;
}
