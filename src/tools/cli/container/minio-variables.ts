// Classifies every variable of MinIO that the container has not adopted.
//
// The first matching row decides. The rows cover whole families of names, and an unknown name in a family
// that holds protections counts as a protection. A name that matches no row is logged.

import type { Environment } from '../s3d-flags.ts';
import type { Leftover } from './minio-leftovers.ts';

interface Row {
  /** Matches the name without `MINIO_`. */
  readonly names: RegExp;
  readonly remedy: string;
  /** Present if the variable is a protection. It matches the values that ask for none. */
  readonly essentialUnless?: RegExp;
}

export const MINIO_ON = /^(1|t|true|on|enabled)$/i;
export const MINIO_OFF = /^(0|f|false|off|disabled)$/i;
const EMPTY = /^$/;
/** MinIO fetches the value from this address. */
const REMOTE_VALUE = /^env(\+tls)?:\/\//;
const PREFIX = /^_?MINIO_/;
const NO_EQUIVALENT = 'see docs/reference/minio.md#variables';

const ROWS: readonly Row[] = [
  // Kubernetes sets these for a service whose name begins with "minio".
  { names: /(^|_)(SERVICE_HOST|SERVICE_PORT\w*|PORT|PORT_\d\w*)$/, remedy: NO_EQUIVALENT },
  { names: /^DOMAIN$/, remedy: 'use PREDASTORE_DOMAINS' },
  { names: /^SERVER_URL$/, remedy: 'use PREDASTORE_PUBLIC_ENDPOINT' },
  { names: /^API_CORS_ALLOW_ORIGIN$/, remedy: 'use `predastore config set s3.default_cors_origins`' },
  { names: /^API_SECURE_CIPHERS$/, remedy: 'clients need TLS 1.3, or ECDHE with AES-GCM or ChaCha20' },
  { names: /^API_STALE_UPLOADS_/, remedy: 'lifecycle rules abort uploads (docs/guide/lifecycle.md)' },
  { names: /^(NOTIFY_|API_SYNC_EVENTS$)/, remedy: 'declare event targets as in docs/guide/events.md' },
  { names: /^API_\w+_(WORKERS|DEADLINE|INTERVAL|PRIORITY|QUORUM)$/, remedy: NO_EQUIVALENT },
  { names: /^API_((DISABLE_)?ODIRECT|GZIP_OBJECTS|SELECT_PARQUET|XFF_HEADER)$/, remedy: NO_EQUIVALENT },
  { names: /^BROWSER_(REDIRECT|REDIRECT_URL|LOGIN_ANIMATION)$/, remedy: 'the console is at /-/console' },
  { names: /^CERT_PASSWD$/, remedy: 'the private key must not be encrypted' },
  { names: /^(STORAGE_CLASS_|ERASURE_)/, remedy: 'add disks and choose a code as in docs/guide/disks.md' },
  {
    names: /^API_ROOT_ACCESS$/,
    remedy: 'the first key always works, so give it a random secret that no application has',
    essentialUnless: MINIO_ON,
  },
  {
    names: /^(API_|OBJECT_MAX_VERSIONS$)/,
    remedy: 'set limits with [ratelimit], quotas and lifecycle rules',
    essentialUnless: MINIO_OFF,
  },
  { names: /^BROWSER$/, remedy: 'set s3.console to false', essentialUnless: MINIO_ON },
  {
    names: /^(BROWSER_|STS_)/,
    remedy: 'the console and sessions have fixed limits, and MINIO_BROWSER=off turns the console off',
    essentialUnless: MINIO_OFF,
  },
  {
    names: /^PROMETHEUS_AUTH_TYPE$/,
    remedy: '/-/metrics needs no token for metrics that name no tenant, unless you set s3.metrics to false',
    essentialUnless: /^public$/i,
  },
  {
    names: /^KMS_/,
    remedy:
      'all objects are encrypted, but with a key on the volume unless you set PREDASTORE_ENCRYPTION_KEY_FILE',
    essentialUnless: MINIO_OFF,
  },
  {
    names: /^(IDENTITY_|POLICY_|IAM_OPA_|ETCD_)/,
    remedy: 'only the users, policies and OIDC providers of docs/reference/iam.md decide about access',
    essentialUnless: MINIO_OFF,
  },
  { names: /^AUDIT_/, remedy: 'record requests with [access_log]', essentialUnless: MINIO_OFF },
  { names: /^LAMBDA_/, remedy: 'no function changes what a client reads', essentialUnless: MINIO_OFF },
  { names: /^WORM$/, remedy: 'use Object Lock (docs/guide/versioning.md)', essentialUnless: MINIO_OFF },
  { names: /^NTP_SERVER$/, remedy: 'locks follow the clock of the machine', essentialUnless: EMPTY },
  { names: /^INTERFACE$/, remedy: 'put an address into PREDASTORE_HOST', essentialUnless: EMPTY },
  { names: /^GROUPNAME$/, remedy: "choose the container's user with --user", essentialUnless: EMPTY },
  {
    names: /^(VOLUMES|ARGS|ENDPOINTS)$/,
    remedy: 'name one directory in the command, and further disks in PREDASTORE_DISKS',
    essentialUnless: EMPTY,
  },
  {
    names: /^CONFIG(_ENV_FILE)?$/,
    remedy: 'put the settings of that file into variables',
    essentialUnless: EMPTY,
  },
];

/** `adopted` has the names of the variables that have taken effect. */
export function leftoverVariables(
  environment: Environment,
  adopted: readonly (string | undefined)[],
): readonly Leftover[] {
  return Object.keys(environment)
    .filter((name) => PREFIX.test(name))
    .flatMap((what) => {
      const value = environment[what]?.trim() ?? '';
      if (REMOTE_VALUE.test(value))
        return { what, remedy: 'the container does not fetch values from a server', isEssential: true };
      if (adopted.includes(what)) return [];
      const row = ROWS.find(({ names }) => names.test(what.replace(PREFIX, '')));
      const isEssential = value !== '' && row?.essentialUnless?.test(value) === false;
      return { what, remedy: row?.remedy ?? NO_EQUIVALENT, isEssential };
    });
}
