// What the console's modules need in order to run without a browser.

import { createHash } from 'node:crypto';
import { Refusal, type S3Caller } from '../../src/tools/console/session.ts';
import { applyEdits, type Section } from '../../src/tools/console/settings/form-model.ts';
import { pathOf, queryText, signedHeaders } from '../../src/tools/console/sign.ts';
import { xml, type Xml } from '../../src/tools/console/xml.ts';
import type { TestGateway } from './test-gateway.ts';
import { ACCESS_KEY, REGION, SECRET_KEY } from './test-signer.ts';

/** Parses well-formed XML whose texts contain no references. */
export function tree(text: string): Xml {
  const open: Xml[][] = [[]];
  for (const [, before, closes, name, isEmpty] of text.matchAll(/([^<>]*)<(\/?)(\w+)[^>]*?(\/?)>/g)) {
    if (closes === '') open.push([]);
    if (closes === '' && isEmpty === '') continue;
    const children = open.pop()!;
    open.at(-1)!.push(xml(name, children.length > 0 ? children : closes && before));
  }
  return open[0][0];
}

/** Changes the fields with these labels, as a user would. */
export function edited(section: Section, element: Xml, values: Record<string, string>): Xml {
  const edits = Object.entries(values).map(([label, value]) => {
    const field = section.fields.find((one) => one.label.startsWith(label));
    if (field === undefined) throw new Error(`the form has no field "${label}"`);
    return [field, value] as const;
  });
  return applyEdits(section, element, new Map(edits));
}

/** Sends the console's calls with its own signatures. */
export function callerOf({ endpoint }: TestGateway): S3Caller {
  const keys = { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY };
  return {
    async s3({ method, bucket, key, query = {}, headers = {}, body }) {
      const path = pathOf(bucket, key);
      const digest = createHash('sha256')
        .update(body ?? '')
        .digest();
      const checksum = body === undefined ? {} : { 'x-amz-checksum-sha256': digest.toString('base64') };
      const request = {
        method,
        path,
        query,
        headers: { ...headers, ...checksum },
        payload: digest.toString('hex'),
      };
      const signer = { keys, region: REGION, host: new URL(endpoint).host, nowMs: Date.now() };
      const options = { method, headers: signedHeaders(request, signer), body };
      const reply = await fetch(`${endpoint}${path}?${queryText(query)}`, options);
      const text = await reply.text();
      if (!reply.ok) throw new Refusal(/<Code>(.*?)</.exec(text)?.[1] ?? '', reply.status, text);
      return { text, header: (name) => reply.headers.get(name) ?? '' };
    },
  };
}
