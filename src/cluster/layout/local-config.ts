// Gives a command the nodes and addresses with which the node on this machine runs.

import type { NodeId } from '../../base/core/ids.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import type { Config } from '../../contracts/config/config.ts';
import type { DataDirectory } from '../../storage/data-directory/data-directory.ts';
import { overlay } from './machines.ts';
import { readMovedPeers, withMovedPeers } from './moved-peers.ts';
import { withOwnAddress } from './own-address.ts';

export function localConfig(
  file: Config,
  record: ClusterRecord,
  self: NodeId,
  directory: DataDirectory,
): Config {
  const own = withOwnAddress(file, record, { mayTakeNew: false });
  return overlay(own, withMovedPeers(record, readMovedPeers(directory)), self);
}
