// Decides to which storage class the lifecycle rules of a bucket move a version.
//
// Invariants:
//   1. A version moves only to a class that comes later in STORAGE_CLASSES. The last due one wins.
//   2. A transition to a class that has no definition, or a pending one, has no effect.
//
// Source: AWS, "Transitioning objects using Amazon S3 Lifecycle"
// (https://docs.aws.amazon.com/AmazonS3/latest/userguide/lifecycle-transition-general-considerations.html).

import type { Deadline, TrustedTime } from '../base/platform/trusted-time.ts';
import type { LifecycleRule } from '../contracts/bucket-settings.ts';
import { STORAGE_CLASSES, type ClassDefinition } from '../contracts/storage-classes.ts';
import {
  currentDeadline,
  isEnabled,
  noncurrentDeadline,
  ruleMatches,
  type Calendar,
  type Candidate,
  type Noncurrent,
} from './expiry.ts';

/** Smaller objects move only by a rule that filters on the size. */
const TRANSITION_BYTES_MIN = 128 * 1024;

/** A current version has `modifiedMs`. */
export type AgedVersion = Noncurrent | (Candidate & { readonly modifiedMs: number });

export interface TransitionContext {
  readonly calendar: Calendar;
  readonly time: TrustedTime;
  /** The result of `transitionTargets`. */
  readonly targets: readonly string[];
}

export interface Transition {
  readonly storageClass: string;
  readonly ruleId: string;
}

/** The classes to which transitions take effect. */
export function transitionTargets(definitions: readonly ClassDefinition[] = []): readonly string[] {
  return definitions.filter(({ pending }) => pending !== true).map(({ name }) => name);
}

/** The classes that the transitions of a rule name. */
export function classesNamedBy(
  rule: Partial<
    Record<'Transitions' | 'NoncurrentVersionTransitions', readonly { readonly StorageClass?: string }[]>
  >,
): readonly string[] {
  const { Transitions = [], NoncurrentVersionTransitions = [] } = rule;
  return [...Transitions, ...NoncurrentVersionTransitions].flatMap(({ StorageClass }) => StorageClass ?? []);
}

export function hasTransitionTo(rule: LifecycleRule, targets: readonly string[]): boolean {
  return isEnabled(rule) && classesNamedBy(rule).some((name) => targets.includes(name));
}

/** `stored` is the class in the record of the version, which is not a delete marker. */
export function dueTransition(
  rules: readonly LifecycleRule[],
  version: AgedVersion,
  stored: string | undefined,
  { calendar, time, targets }: TransitionContext,
): Transition | undefined {
  if (targets.length === 0) return undefined;
  let due: Transition | undefined;
  for (const rule of rules.filter((one) => covers(one, version))) {
    for (const { name, deadline } of scheduleOf(rule, version, calendar)) {
      const isColder = rankOf(name) > rankOf(due?.storageClass ?? stored);
      if (isColder && targets.includes(name) && deadline !== undefined && time.hasPassed(deadline))
        due = { storageClass: name, ruleId: rule.ID };
    }
  }
  return due;
}

function covers(rule: LifecycleRule, version: AgedVersion): boolean {
  if (!isEnabled(rule) || !ruleMatches(rule, version)) return false;
  const { ObjectSizeGreaterThan: above, ObjectSizeLessThan: below } = rule.Filter?.And ?? rule.Filter ?? {};
  return (above ?? below) !== undefined || (version.size ?? 0) >= TRANSITION_BYTES_MIN;
}

function scheduleOf(
  { Transitions = [], NoncurrentVersionTransitions = [] }: LifecycleRule,
  version: AgedVersion,
  calendar: Calendar,
): readonly { readonly name: string; readonly deadline: Deadline | undefined }[] {
  if ('modifiedMs' in version)
    return Transitions.map((action) => ({
      name: action.StorageClass,
      deadline: currentDeadline(action, version.modifiedMs, calendar),
    }));
  return NoncurrentVersionTransitions.map((action) => ({
    name: action.StorageClass,
    deadline: noncurrentDeadline(action, version, calendar),
  }));
}

/** STANDARD is absent in a record, and ranks below every class. */
function rankOf(storageClass: string | undefined): number {
  return STORAGE_CLASSES.findIndex((name) => name === storageClass);
}
