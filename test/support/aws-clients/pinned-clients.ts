// The AWS CLI and boto3 in the versions of requirements.txt, which `make test-tools` installs in .cache.
// Tests never use those of the system, which may lack operations or ignore AWS_ENDPOINT_URL.

import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { runClient } from '../outside-client.ts';

const DIRECTORY = fileURLToPath(new URL('../../../.cache/aws-clients', import.meta.url));
const MISSING = 'the AWS CLI and boto3 of the tests are not installed: run `make test-tools`';

/** The Python that has boto3 and minio-py. */
export const PYTHON = `${DIRECTORY}/bin/python`;

/** The installation ends by copying requirements.txt. */
export const hasAwsClients = existsSync(`${DIRECTORY}/requirements.txt`);
if (!hasAwsClients) {
  if (process.env['CI']) throw new Error(MISSING);
  process.stderr.write(`SKIPPED: ${MISSING}\n`);
}

/** Runs bin/aws against `endpoint`, and resolves with its output. */
export function runAws(endpoint: string, args: readonly string[], extra: NodeJS.ProcessEnv): Promise<string> {
  return runClient(endpoint, ['aws', ...args], { ...extra, AWS_ENDPOINT_URL: endpoint });
}
