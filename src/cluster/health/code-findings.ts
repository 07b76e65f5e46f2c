// Says what the automatic erasure code means for the verdict: a change is about to come, or the cluster
// spreads objects without parity and cannot decide that itself.

import { nodeId } from '../../base/core/ids.ts';
import { bytesText } from '../../base/core/amounts.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { codeName } from '../../storage/placement/blob-layout.ts';
import { nextCodeOf, parityOutlookOf, type StoringNode } from '../../storage/placement/code-for-space.ts';
import { declareFindings, general, type Detection } from './findings.ts';
import type { NodeObservation } from './shard-state.ts';

type Membership = ReplyOf<'AdminMembership'> | undefined;

const finding = declareFindings({
  'parity-not-set': {
    severity: 'critical',
    meaning:
      'The cluster has several disks or machines but no parity, so the loss of any of them loses objects.',
    remedy:
      'Choose parity with "predastore rs set 1+1", or with three machines "predastore rs set 2+1". To accept the risk, run "predastore rs set 1+0".',
    check: 'redundancy',
  },
});

/** Commands that wait for the cluster must not end between a join and the change of the code. */
export function comingCodeOf(
  holders: readonly NodeObservation[],
  membership: Membership,
): readonly Detection[] {
  const code = nextCodeOf(storingNodesOf(holders, membership));
  if (code === undefined || code === 'undecided') return [];
  return [general('catching-up', [], `The cluster is about to get the erasure code ${codeName(code)}.`)];
}

export function missingChoiceOf(
  holders: readonly NodeObservation[],
  membership: Membership,
): readonly Detection[] {
  const nodes = storingNodesOf(holders, membership);
  if (nextCodeOf(nodes) !== 'undecided') return [];
  const missing = finding('parity-not-set', []);
  return [{ ...missing, text: `${missing.text} ${causeOf(nodes)}` }];
}

function causeOf(nodes: readonly StoringNode[]): string {
  const choices = nodes.map(({ status }) => status?.code_choice);
  if (choices.includes(undefined)) return 'It sets no parity itself until every node is upgraded.';
  if (choices.includes('unknown'))
    return 'A recovery has lost its erasure code, and stored objects have more parity than it would choose.';
  const { code, storedBytes, bytesWithParity, bytesWithoutParity } = parityOutlookOf(nodes);
  return `It sets none itself, because room is short or the sizes differ: it holds ${bytesText(storedBytes)}, and ${bytesText(bytesWithParity)} would fit with ${codeName(code)} instead of ${bytesText(bytesWithoutParity)}.`;
}

/** Empty if no node could list the members, or none has a release that chooses a code. */
function storingNodesOf(holders: readonly NodeObservation[], membership: Membership): readonly StoringNode[] {
  if (holders.every(({ status }) => status?.code_choice === undefined)) return [];
  return holders.flatMap(({ id, status }) => {
    const member = membership?.nodes.find(({ node }) => node === id);
    if (member === undefined) return [];
    const { address, domain, disks, state } = member;
    const place = { host: address.replace(/:\d+$/, ''), domain: domain === '' ? undefined : domain };
    return { id: nodeId(id), status, disks, isDraining: state === 'draining', ...place };
  });
}
