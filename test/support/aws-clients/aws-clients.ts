// The AWS CLI, boto3 and the JavaScript SDK behind one signature, each in a process of its own.
//
// `call({ service, operation, request, environment })` resolves with the reply. If the client has parsed an
// error of the service, it rejects with that `code`. The operation `Presign` returns the `Url` of a GET.
// Credentials come only from the environment, as for an unmodified application. The CLI and boto3 also get
// its endpoint as an argument.

import { spawn } from 'node:child_process';
import { mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { TEST_REGION } from '../cluster.ts';
import { caFileOf } from '../tenants/callers.ts';
import { PYTHON, runAws } from './pinned-clients.ts';

const fileOf = (name) => fileURLToPath(new URL(name, import.meta.url));

/** The variables that send every service to one node. jest.config.js closes all other routes. */
export function environmentAt(cluster, node) {
  const endpoint = cluster.endpoint(node);
  const { hostname } = new URL(endpoint);
  return {
    AWS_ENDPOINT_URL: endpoint,
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_REGION: TEST_REGION,
    AWS_DEFAULT_REGION: TEST_REGION,
    AWS_CA_BUNDLE: caFileOf(cluster),
    AWS_MAX_ATTEMPTS: '1',
    NO_PROXY: hostname,
    no_proxy: hostname,
  };
}

export function awsCli(cluster) {
  const call = async ({ service, operation, request, environment }) => {
    // The CLI caches sessions in its home directory.
    const HOME = await mkdtemp(join(cluster.directory, 'aws-cli-'));
    const aws = (...args) =>
      runAws(environment.AWS_ENDPOINT_URL, args, { ...environment, HOME }).catch((error) => {
        const code = /An error occurred \((\w+)\)/.exec(error.stderr)?.[1];
        throw Object.assign(new Error(error.stderr), { code });
      });
    const [object, file] = [`s3://${request.Bucket}/${request.Key}`, join(HOME, 'file')];
    if (operation === 'Presign') return { Url: (await aws('s3', 'presign', object)).trim() };
    if (operation === 'GetObject') {
      await aws('s3api', 'get-object', '--bucket', request.Bucket, '--key', request.Key, file);
      return { Body: await readFile(file, 'utf8') };
    }
    await writeFile(file, request.Body ?? JSON.stringify(request));
    if (operation === 'PutObject') return { Output: await aws('s3', 'cp', file, object) };
    const command = operation.replace(/\B[A-Z]/g, '-$&').toLowerCase();
    return JSON.parse((await aws(service, command, '--cli-input-json', `file://${file}`)) || '{}');
  };
  return { call, close: () => undefined };
}

export const boto3 = () => lineClient([PYTHON, '-I', fileOf('boto3-calls.py')], {});

export const javaScriptSdk = (cluster) =>
  lineClient([process.execPath, '--no-warnings', fileOf('sdk-calls.js')], {
    NODE_EXTRA_CA_CERTS: caFileOf(cluster),
  });

/** A process that answers each line of its input with one line, in order. */
function lineClient([command, ...args], extra) {
  const child = spawn(command, args, {
    env: { ...process.env, ...extra },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const call = async (request) => {
    child.stdin.write(`${JSON.stringify(request)}\n`);
    const { done, value } = await lines.next();
    if (done) throw new Error(`${command} has ended`);
    const { reply, code, message } = JSON.parse(value);
    if (reply === undefined) throw Object.assign(new Error(message), { code: code ?? undefined });
    return reply;
  };
  return { call, close: () => child.kill() };
}
