// Limits what a policy grants to anonymous callers under `[s3] minio_dialect`. Applications set policies
// that were written for MinIO, where a Deny of s3:GetObject also covers `?versionId=null`, for example.
//
// Invariant: the verdict is never more permissive than AWS's.

import { evaluate, type Policy, type PolicyVerdict } from './document.ts';
import type { PolicyRequest } from './statement.ts';

const VERSION_ACTION = /^(s3:\w+object)version(tagging)?$/;
/** MinIO has no actions for these settings. Where it serves them, the action for the policy decides. */
const SETTING_ACTION =
  /^s3:get\w+acl$|website|logging|payment|publicaccess|accelerate|analytics|inventory|metrics|tiering/;
const EMPTY_IF_ABSENT: ReadonlySet<string> = new Set(['aws:referer', 'aws:useragent']);

/** The stricter one of AWS's and MinIO's verdicts. */
export function evaluateForMinio(policy: Policy, request: PolicyRequest): PolicyVerdict {
  const verdict = evaluate(policy, request);
  if (verdict === 'deny') return verdict;
  const atMinio = evaluate(policy, asAtMinio(request));
  if (atMinio !== 'allow') return atMinio;
  // MinIO lets no anonymous caller change a retention.
  return request.action === 's3:putobjectretention' ? 'none' : verdict;
}

function asAtMinio({ action, resource, caller, values: given }: PolicyRequest): PolicyRequest {
  const values: typeof given = (key) => given(key) ?? (EMPTY_IF_ABSENT.has(key) ? '' : undefined);
  if (!SETTING_ACTION.test(action))
    return { action: action.replace(VERSION_ACTION, '$1$2'), resource, caller, values };
  const ofPolicy = action.startsWith('s3:get') ? 's3:getbucketpolicy' : 's3:putbucketpolicy';
  return { action: ofPolicy, resource: resource.replace(/\/.*/s, ''), caller, values };
}
