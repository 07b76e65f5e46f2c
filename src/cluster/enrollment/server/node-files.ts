// Collects what a joining machine needs from this node: the settings, the files that they refer to, the keys
// and the CA certificate.
//
// The keys are read from their files for each request, because the node does not keep them in memory and the
// encryption key may have been rotated since the start.
//
// Invariant: the cluster key that is handed out is the one with which the cluster runs.

import { timingSafeEqual } from 'node:crypto';
import { invalidRequest } from '../../../contracts/s3-errors.ts';
import { sharedSettingsOf, type SharedSettings } from '../../../contracts/config/node-config-file.ts';
import { isPredastoreError } from '../../../base/core/errors.ts';
import { loadClusterKey } from '../../../storage/data-directory/node-keys.ts';
import { loadMasterKey } from '../../../base/platform/master-key.ts';
import { openTextFile } from '../../../base/platform/text-file.ts';
import { NODE_FILES } from '../installed-node.ts';
import { JOIN_FILES_BYTES_MAX, type JoinReply } from '../join-protocol.ts';
import { tokenKeyOf } from '../tokens/join-token.ts';
import type { EnrollmentParts } from './enrollment-parts.ts';

/** Leaves room for the configuration itself. */
const REFERRED_BYTES_MAX = JOIN_FILES_BYTES_MAX / 2;

type EncodedFile = JoinReply['files'][number];

export interface NodeFiles {
  readonly shared: SharedSettings;
  /** Everything but the configuration file. */
  readonly files: readonly EncodedFile[];
}

/** Throws `InvalidRequest` if a file of this node cannot be used. */
export async function collectNodeFiles(parts: EnrollmentParts, hasStorage = true): Promise<NodeFiles> {
  try {
    const shared = sharedSettingsOf(parts.layout.file.file, Object.values(NODE_FILES), { hasStorage });
    const ca = encodedFile(NODE_FILES.ca, parts.authority.pem);
    return { shared, files: [...referredFiles(shared), ...(await keyFiles(parts)), ca] };
  } catch (error) {
    if (!isPredastoreError(error)) throw error;
    throw invalidRequest(`node ${parts.layout.self} cannot pass on its configuration: ${error.message}`);
  }
}

export function encodedFile(name: string, content: string | Buffer): EncodedFile {
  return { name, content: (typeof content === 'string' ? Buffer.from(content) : content).toString('base64') };
}

function referredFiles({ files }: SharedSettings): readonly EncodedFile[] {
  let limitBytes = REFERRED_BYTES_MAX;
  return [...files].map(([name, path]) => {
    const { bytes } = openTextFile(path, { what: 'file', limitBytes });
    limitBytes -= bytes.length;
    return encodedFile(name, bytes);
  });
}

async function keyFiles({ settings, layout, tokenKey }: EnrollmentParts): Promise<readonly EncodedFile[]> {
  const { encryptionKeyFile, clusterKeyFile = encryptionKeyFile } = settings;
  const encryptionKey = await loadMasterKey(encryptionKeyFile);
  const clusterKey = await loadClusterKey(layout.file, clusterKeyFile);
  try {
    if (!timingSafeEqual(tokenKeyOf(clusterKey), tokenKey)) {
      const remedy =
        'Put the earlier key into cluster.key, set PREDASTORE_CLUSTER_KEY_FILE and restart the node';
      throw invalidRequest(
        `${clusterKeyFile} of node ${layout.self} no longer holds the cluster key. ${remedy}.`,
      );
    }
    const separate = clusterKey.equals(encryptionKey) ? [] : [encodedFile(NODE_FILES.clusterKey, clusterKey)];
    return [encodedFile(NODE_FILES.encryptionKey, encryptionKey), ...separate];
  } finally {
    encryptionKey.fill(0);
    clusterKey.fill(0);
  }
}
