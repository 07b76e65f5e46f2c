// Reads and sets the versioning of a bucket, and says what it means for a deletion or a replacement.

import { isRefusal, type S3Caller } from '../session.ts';
import { parseXml, textIn, xml, xmlText } from '../xml.ts';

/** `Off`: it was never enabled. `Unknown`: the key may not read the setting. */
export type Versioning = 'Enabled' | 'Suspended' | 'Off' | 'Unknown';

const query = { versioning: '' };

export async function versioningOf(session: S3Caller, bucket: string): Promise<Versioning> {
  try {
    const status = textIn(parseXml((await session.s3({ method: 'GET', bucket, query })).text), 'Status');
    return status === 'Enabled' || status === 'Suspended' ? status : 'Off';
  } catch (error) {
    if (isRefusal(error, 'AccessDenied')) return 'Unknown';
    throw error;
  }
}

export async function setVersioning(
  session: S3Caller,
  bucket: string,
  status: 'Enabled' | 'Suspended',
): Promise<void> {
  const body = xmlText(xml('VersioningConfiguration', [xml('Status', status)]));
  await session.s3({ method: 'PUT', bucket, query, body });
}

export const UNKNOWN_VERSIONING = 'Your key may not read whether this bucket has versioning.';
const SUSPENDED =
  'Versioning is suspended, so a version that was written without versioning is lost permanently. Other versions stay.';

/** `what` is a name or a count of objects. */
export function deletionText(versioning: Versioning, what: string): string {
  return {
    Enabled: `${what} will be marked as deleted. Versioning keeps the data, so you can restore it.`,
    Suspended: `${what} will be deleted. ${SUSPENDED}`,
    Off: `${what} will be permanently deleted, because this bucket has no versioning.`,
    Unknown: `${what} will be permanently deleted, unless versioning is enabled. ${UNKNOWN_VERSIONING}`,
  }[versioning];
}

export function replacementText(versioning: Versioning): string {
  return {
    Enabled: 'Versioning keeps the present object as an older version.',
    Suspended: SUSPENDED,
    Off: 'This bucket has no versioning, so replacing it is permanent.',
    Unknown: `Without versioning, replacing it is permanent. ${UNKNOWN_VERSIONING}`,
  }[versioning];
}
