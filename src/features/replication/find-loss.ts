// Asks another Predastore whether it can read the copy of a version. A HEAD does not tell, because a lost
// version keeps its record.

import { PredastoreError } from '../../base/core/errors.ts';
import {
  ASK_VERSION_HEADER,
  NO_LOSSES,
  VERSION_LOSS_HEADER,
  VERSION_LOSSES,
  type VersionLoss,
} from '../../contracts/replica.ts';
import { NO_BUCKET } from './destination.ts';
import type { SiteRefusal } from './remote-site.ts';
import { ASK_VERSIONING } from './store-reply.ts';
import type { AddressedVersion } from './version-to-copy.ts';

/** Undefined if the store cannot tell, or reports nothing that could concern the version. */
export async function lossOfCopy(version: AddressedVersion): Promise<VersionLoss | SiteRefusal | undefined> {
  const { destination, record, copy } = version;
  const { store, id, losses, refusal } = destination;
  if (record.deleteMarker === true) return losses === undefined ? undefined : 'none';
  // The refusal may hide a loss, and a HEAD would then confirm the copy.
  if (store === 'predastore' && id === undefined && refusal?.reason !== NO_BUCKET.reason) return refusal;
  if (losses === undefined || copy?.version === '' || !isWorthAsking(version)) return undefined;
  return askFor(version);
}

async function askFor({ remote, key, record, copy }: AddressedVersion): Promise<VersionLoss | SiteRefusal> {
  const name = `${copy?.version ?? record.versionId}/${Buffer.from(key).toString('base64url')}`;
  const answer = await remote.send({ ...ASK_VERSIONING, headers: { [ASK_VERSION_HEADER]: name } });
  if (answer.kind === 'refused') return answer;
  const loss = VERSION_LOSSES.find((one) => one === answer.headers[VERSION_LOSS_HEADER]);
  if (loss !== undefined) return loss;
  throw new PredastoreError('shards-unavailable', `${remote.siteName} does not say whether it can read it`);
}

/**
 * An operator may list a version for a refill before the nodes have counted it. A HEAD shows a discard too,
 * but none is sent to the origin of a replica.
 */
function isWorthAsking({ destination, record, isLossCheck, copy }: AddressedVersion): boolean {
  if (isLossCheck === true || copy?.refill !== undefined || destination.losses !== NO_LOSSES) return true;
  return destination.lastDiscard !== undefined && record.replication === 'REPLICA';
}
