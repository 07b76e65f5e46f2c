// The state and navigation that all views of the console share.

import type { ClusterWatch } from './cluster/cluster-watch.ts';
import type { Session } from './session.ts';
import type { UploadTray } from './objects/upload-tray.ts';

export interface App {
  readonly session: Session;
  readonly uploads: UploadTray;
  /** Absent: the key does not operate the cluster. */
  readonly cluster: ClusterWatch | undefined;
  /** The choices of the object browser that last from folder to folder. */
  readonly browsing: { showsDeleted: boolean };
}

/** Builds the address of a view: the part of the URL after `#`. */
export function addressOf(...parts: readonly string[]): string {
  return `#${parts.map(encodeURIComponent).join('/')}`;
}

export function partsOf(address: string): readonly string[] {
  return address.replace(/^#/, '').split('/').map(decodedPart);
}

/** Users may type the address, so a lone `%` is kept literally. */
function decodedPart(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}
