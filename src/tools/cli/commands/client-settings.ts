// Prints an access key with the endpoint, the region and the CA, in the forms that S3 clients read.

import { misuse } from '../command.ts';
import { findCertifiedEndpoint } from './certified-endpoint.ts';
import type { ClusterAccess } from './cluster-access.ts';
import type { NodeCalls } from './node-calls.ts';
import { caNote, findPublicEndpoint, findServiceEndpoint, type PublicEndpoint } from './public-endpoint.ts';
import { awsSetupLines, awsVariables, exportLines, type Variables } from './shell-lines.ts';

interface Key {
  readonly access_key_id: string;
  readonly secret_access_key: string;
  readonly region: string;
}

interface ClientEndpoint extends Omit<PublicEndpoint, 'endpoint'> {
  /** Undefined without the cluster's configuration, or if no node serves S3 over HTTP. */
  readonly endpoint: string | undefined;
}

type ClientSettings = Key & Omit<ClientEndpoint, 'notes'>;

/** An address that never resolves. Without an endpoint, clients would send their requests to AWS. */
const UNKNOWN_ENDPOINT = 'https://set-the-endpoint.invalid';

/** The endpoint for an application: the public one, a Kubernetes Service, or else that of this node. */
export async function clientEndpointOf(access: ClusterAccess, calls: NodeCalls): Promise<ClientEndpoint> {
  const named = (await findPublicEndpoint(access, calls)) ?? (await findServiceEndpoint(access));
  if (named !== undefined) return named;
  const { local, caFile, node } = access;
  const { AWS_ENDPOINT_URL: endpoint, AWS_CA_BUNDLE: bundle = caFile } = local
    ? awsVariables(local, caFile, node?.id)
    : {};
  const certified = await findCertifiedEndpoint(access, endpoint);
  return certified ?? { endpoint, ca_file: bundle, notes: notesOfNode(endpoint, bundle) };
}

export function clientSettingsOf({ endpoint, ca_file }: ClientEndpoint, key: Key): ClientSettings {
  const { access_key_id, secret_access_key, region } = key;
  return { access_key_id, secret_access_key, region, endpoint, ca_file };
}

export const FORMATS = {
  shell: (settings: ClientSettings, ownCaFile?: string) => awsSetupLines(forAws(settings), ownCaFile),
  // rclone 1.60 fails if AWS_CA_BUNDLE is set.
  rclone: (settings: ClientSettings) => [...exportLines(forRclone(settings)), 'unset AWS_CA_BUNDLE'],
  env: (settings: ClientSettings) =>
    Object.entries(forAws(settings)).flatMap(([name, value]) =>
      value === undefined ? [] : `${name}=${value}`,
    ),
};

export function formatOf(text: string): keyof typeof FORMATS {
  if (Object.hasOwn(FORMATS, text)) return text as keyof typeof FORMATS;
  throw misuse(`--format must be one of ${Object.keys(FORMATS).join(', ')}, got "${text}"`);
}

function notesOfNode(endpoint: string | undefined, caFile: string | undefined): readonly string[] {
  if (endpoint === undefined)
    return [`This machine does not know an S3 endpoint. Replace ${UNKNOWN_ENDPOINT} by that of a node.`];
  return endpoint.startsWith('https:') ? [caNote(caFile)] : [];
}

function forAws(settings: ClientSettings): Variables {
  return {
    AWS_ENDPOINT_URL: settings.endpoint ?? UNKNOWN_ENDPOINT,
    AWS_ACCESS_KEY_ID: settings.access_key_id,
    AWS_SECRET_ACCESS_KEY: settings.secret_access_key,
    AWS_REGION: settings.region,
    AWS_DEFAULT_REGION: settings.region,
    AWS_CA_BUNDLE: settings.ca_file,
  };
}

function forRclone(settings: ClientSettings): Variables {
  return {
    RCLONE_CONFIG_PREDASTORE_TYPE: 's3',
    RCLONE_CONFIG_PREDASTORE_PROVIDER: 'Other',
    RCLONE_CONFIG_PREDASTORE_ENDPOINT: settings.endpoint ?? UNKNOWN_ENDPOINT,
    RCLONE_CONFIG_PREDASTORE_REGION: settings.region,
    RCLONE_CONFIG_PREDASTORE_ACCESS_KEY_ID: settings.access_key_id,
    RCLONE_CONFIG_PREDASTORE_SECRET_ACCESS_KEY: settings.secret_access_key,
    // Otherwise rclone creates the bucket with an ACL before an upload, which a user may not do.
    RCLONE_CONFIG_PREDASTORE_NO_CHECK_BUCKET: 'true',
    RCLONE_CA_CERT: settings.ca_file,
  };
}
