// Prints an access key with the endpoint, the region and the CA, in the forms that S3 clients read.

import { misuse } from '../command.ts';
import type { ClusterAccess } from './cluster-access.ts';
import { AWS_FUNCTION, awsVariables, exportLines, type Variables } from './shell-lines.ts';

interface Key {
  readonly access_key_id: string;
  readonly secret_access_key: string;
  readonly region: string;
}

interface ClientSettings extends Key {
  /** Undefined without the cluster's configuration, or if no node serves S3 over HTTP. */
  readonly endpoint: string | undefined;
  readonly ca_file: string | undefined;
}

/** An address that never resolves. Without an endpoint, clients would send their requests to AWS. */
const UNKNOWN_ENDPOINT = 'https://set-the-endpoint.invalid';

export function clientSettingsOf({ local, caFile, node }: ClusterAccess, key: Key): ClientSettings {
  const { access_key_id, secret_access_key, region } = key;
  const { AWS_ENDPOINT_URL: endpoint, AWS_CA_BUNDLE: bundle } = local
    ? awsVariables(local, caFile, node?.id)
    : {};
  return { access_key_id, secret_access_key, region, endpoint, ca_file: bundle ?? caFile };
}

export const FORMATS = {
  shell: (settings: ClientSettings) => [...exportLines(forAws(settings)), AWS_FUNCTION],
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

/** What the person at the terminal must still do to connect. */
export function connectionNotes({ endpoint, ca_file: caFile }: ClientSettings): readonly string[] {
  if (endpoint === undefined)
    return [`This machine does not know an S3 endpoint. Replace ${UNKNOWN_ENDPOINT} by that of a node.`];
  if (!endpoint.startsWith('https:')) return [];
  return [
    caFile === undefined
      ? 'Unless the nodes have public certificates, clients need the CA certificate: predastore ca > ca.pem'
      : `A client on another machine needs a copy of ${caFile}.`,
  ];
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
