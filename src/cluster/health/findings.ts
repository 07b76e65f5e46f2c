// Defines a finding: one thing that is wrong with a cluster. `healthOf` returns them, and `status`, `check`,
// `doctor`, the console and the metric `predastore_cluster_findings` only present its list.
//
// The file that detects a kind of finding also declares it, and `npm run generate` writes the declarations
// into docs/reference/troubleshooting.md. Programs match the codes, so a released code never changes.

import { assert } from '../../base/core/assert.ts';
import { FINDING_TEXT_MAX, FINDINGS_MAX, SEVERITIES } from '../../contracts/findings.ts';
import type { ReplyOf } from '../../contracts/operations.ts';

export type Finding = NonNullable<ReplyOf<'AdminHealth'>['findings']>[number];

interface Kind {
  readonly severity: Finding['severity'];
  /** For the manual. */
  readonly meaning: string;
  /** `ID` stands for the first node of the finding. */
  readonly remedy: string;
  /** The check under which `doctor` lists it. Default: `node`. */
  readonly check?: string;
}

/** A finding before it is formatted. */
export interface Detection extends Kind {
  readonly code: string;
  /** Empty if it concerns the whole cluster. */
  readonly nodes: readonly number[];
  /** The first sentence is the message. Any further ones precede the declared remedy. */
  readonly text: string;
}

const kinds = new Map<string, Kind>();
/** By code. It is complete once verdict.ts has been imported. */
export const FINDING_KINDS: ReadonlyMap<string, Kind> = kinds;

/** Returns the function that makes findings of these kinds. */
export function declareFindings<Code extends string>(
  declared: Readonly<Record<Code, Kind>>,
): (code: Code, nodes: readonly number[], text?: string) => Detection {
  for (const [code, kind] of Object.entries<Kind>(declared)) {
    assert(!kinds.has(code), 'each finding has its own code');
    kinds.set(code, kind);
  }
  return (code, nodes, text = declared[code].meaning) => ({ ...declared[code], code, nodes, text });
}

/** The kinds that several files detect. */
export const general = declareFindings({
  'not-reported': {
    severity: 'unknown',
    meaning:
      'The nodes have not reported their tasks, webhooks or members, so there may be further findings.',
    remedy: 'Correct the other findings, and ask again.',
  },
  'weak-layout': {
    severity: 'advice',
    meaning: 'One failure can cost more than the erasure code is meant to allow.',
    remedy: 'Spread the data over more separate disks or failure domains.',
    check: 'redundancy',
  },
  'catching-up': {
    severity: 'info',
    meaning: 'Shards or copies of the metadata are being rebuilt or moved.',
    remedy: 'Wait before you stop a node.',
  },
  unchecked: {
    severity: 'info',
    meaning: 'Shards, ports or metadata replicas have not been checked yet.',
    remedy: 'Wait before you stop a node.',
  },
  layout: {
    severity: 'info',
    meaning:
      'The machines, disks, ports or storage classes limit which failures the cluster survives, for example because one node holds several shards of an object.',
    remedy: '',
  },
});

/** Drops the entries of a list whose condition does not hold. */
export function detected(...entries: readonly (Detection | false | undefined)[]): readonly Detection[] {
  return entries.filter((entry) => entry !== false && entry !== undefined);
}

/** Worst first. Findings of one severity keep their order, which puts causes before effects. */
export function findingsOf(detections: readonly Detection[]): Finding[] {
  const sorted = SEVERITIES.flatMap((worst) => detections.filter(({ severity }) => severity === worst));
  return sorted.slice(0, FINDINGS_MAX).map((one) => {
    const [message = '', ...details] = sentencesOf(one.text).split(/(?<=\.) /);
    const remedy = [...details, remedyOf(one)].join(' ').trim();
    const { code, severity, nodes } = one;
    return { code, severity, nodes: [...nodes], message: limited(message), remedy: limited(remedy) };
  });
}

/** Commands print the first reason while they wait for a node or for repair, where a remedy would mislead. */
export function reasonsOf(detections: readonly Detection[]): string[] {
  return detections.slice(0, FINDINGS_MAX).map((one) => {
    const isAwaited = one.severity === 'info' || ['node-down', 'node-not-ready'].includes(one.code);
    return limited(isAwaited ? sentencesOf(one.text) : `${sentencesOf(one.text)} ${remedyOf(one)}`);
  });
}

function remedyOf({ remedy, nodes: [first] }: Detection): string {
  return remedy.replaceAll(/\bID\b/g, String(first ?? 'ID'));
}

/** The texts that nodes report may lack the full stop. */
function sentencesOf(text: string): string {
  return text.trim().replace(/\.?$/, '.');
}

function limited(text: string): string {
  return text.slice(0, FINDING_TEXT_MAX);
}
