// Varies what a client signs, and what a proxy changes afterwards.

import type { Dimension } from './comparison.ts';

export const signatures: Dimension = async (comparison) => {
  const target = `/${await comparison.newBucket()}/file`;
  await comparison.compare('a presigned upload with an unsigned `x-amz-tagging`', async (store) => {
    const request = { method: 'PUT', target, headers: { 'x-amz-tagging': 'a=b' } };
    return (await store.send(request, { expiresSeconds: 60, unsigned: ['x-amz-tagging'] })).outcome;
  });
};
