// Makes the JavaScript SDK calls that aws-clients.ts sends as JSON lines, each with its own environment.
// It is a separate process, so that the SDK finds its endpoint and credentials as it does in an application.

import { createInterface } from 'node:readline';
import { URL, URLSearchParams } from 'node:url';
import { IAM } from '@aws-sdk/client-iam';
import { S3 } from '@aws-sdk/client-s3';
import { STS } from '@aws-sdk/client-sts';

const CLIENTS = { iam: IAM, s3: S3, sts: STS };

/** Does what `@aws-sdk/s3-request-presigner` does, with the client's own signer. */
async function presign(client, { Bucket, Key }) {
  const url = new URL(`/${Bucket}/${Key}`, process.env.AWS_ENDPOINT_URL);
  const headers = { host: url.host, 'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD' };
  const signer = await client.config.signer();
  const { query } = await signer.presign({ method: 'GET', path: url.pathname, headers });
  return `${url}?${new URLSearchParams(query)}`;
}

async function perform({ service, operation, request, environment }) {
  Object.assign(process.env, environment);
  const client = new CLIENTS[service]({});
  try {
    if (operation === 'Presign') return { Url: await presign(client, request) };
    const reply = await client[operation[0].toLowerCase() + operation.slice(1)](request);
    return { ...reply, Body: await reply.Body?.transformToString() };
  } finally {
    client.destroy();
    for (const name of Object.keys(environment)) Reflect.deleteProperty(process.env, name);
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const answer = await perform(JSON.parse(line)).then(
    (reply) => ({ reply }),
    // `Code` is the code on the wire. `name` can be the SDK's own name for it.
    (error) => ({ code: error.Code ?? error.Error?.Code, message: String(error) }),
  );
  process.stdout.write(`${JSON.stringify(answer)}\n`);
}
