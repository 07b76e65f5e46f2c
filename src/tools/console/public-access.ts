// Finds out whether a bucket is public, and shows that as a badge.
//
// A bucket is public if its policy or its ACL admits everyone and Block Public Access does not override that.
// The ACLs of single objects are not examined.

import { fill, h } from './dom.ts';
import { isRefusal, Refusal, type S3Caller } from './session.ts';
import { elements, parseXml, textIn, xml, type Xml } from './xml.ts';

export type Exposure = 'public' | 'not public' | 'unknown';

/** The replies of the server. One is undefined if the key may not read it or the request failed. */
export interface AccessDocuments {
  readonly policyStatus: Xml | undefined;
  readonly acl: Xml | undefined;
  readonly block: Xml | undefined;
}

const PUBLIC_GROUP = /\/(AllUsers|AuthenticatedUsers)$/;

export function exposureOf({ policyStatus, acl, block = xml('Unread') }: AccessDocuments): Exposure {
  const byPolicy = policyStatus && textIn(policyStatus, 'IsPublic') === 'true';
  const byAcl =
    acl && elements(acl, 'AccessControlList/Grant/Grantee/URI').some(({ text }) => PUBLIC_GROUP.test(text));
  const ways = [
    textIn(block, 'RestrictPublicBuckets') === 'true' ? false : byPolicy,
    textIn(block, 'IgnorePublicAcls') === 'true' ? false : byAcl,
  ];
  if (ways.includes(true)) return 'public';
  return ways.includes(undefined) ? 'unknown' : 'not public';
}

export async function fetchExposure(session: S3Caller, bucket: string): Promise<Exposure> {
  const read = async (subresource: string): Promise<Xml | undefined> => {
    try {
      return parseXml((await session.s3({ method: 'GET', bucket, query: { [subresource]: '' } })).text);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      return isRefusal(error, 'NoSuchBucketPolicy') ? xml('PolicyStatus') : undefined;
    }
  };
  const [policyStatus, acl] = await Promise.all([read('policyStatus'), read('acl')]);
  if (exposureOf({ policyStatus, acl, block: undefined }) === 'not public') return 'not public';
  return exposureOf({ policyStatus, acl, block: await read('publicAccessBlock') });
}

/** Asks the server when the badge scrolls into view, so that a long list of buckets costs few requests. */
export function publicBadge(session: S3Caller, bucket: string): HTMLElement {
  const place = h('span', { class: 'exposure' });
  const show = (exposure: Exposure): void => {
    if (exposure === 'public')
      fill(
        place,
        h('span', { class: 'state careful', title: 'Its policy or ACL admits everyone.' }, 'Public'),
      );
    if (exposure === 'unknown')
      fill(place, h('small', { title: 'Its policy or ACL could not be read.' }, 'access unknown'));
  };
  const observer = new IntersectionObserver((entries) => {
    if (!entries.some(({ isIntersecting }) => isIntersecting)) return;
    observer.disconnect();
    void fetchExposure(session, bucket).then(show);
  });
  observer.observe(place);
  return place;
}

/** Lets everyone download the objects whose keys begin with the prefix. */
export function publicReadStatement(bucket: string, prefix: string): object {
  return {
    Effect: 'Allow',
    Principal: '*',
    Action: 's3:GetObject',
    Resource: `arn:aws:s3:::${bucket}/${prefix}*`,
  };
}

interface Statement {
  readonly Effect?: unknown;
  readonly Principal?: unknown;
  readonly NotPrincipal?: unknown;
}

/** Whether a statement allows something to everyone, whatever its conditions. Throws for invalid JSON. */
export function allowsEveryone(policy: string): boolean {
  const parsed = JSON.parse(policy) as {
    readonly Statement?: Statement | readonly (Statement | null)[];
  } | null;
  return [parsed?.Statement ?? []].flat().some((statement) => {
    if (statement?.Effect !== 'Allow') return false;
    return statement.NotPrincipal !== undefined || JSON.stringify(statement.Principal ?? '').includes('"*"');
  });
}
