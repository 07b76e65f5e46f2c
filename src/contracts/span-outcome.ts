// Ends a tracing span with the outcome of its work.

import { isPredastoreError } from '../base/core/errors.ts';
import { isS3Error } from './s3-errors.ts';
import type { Span } from '../base/platform/tracer.ts';

export async function ending<T>(span: Span, work: Promise<T>, attributes = {}): Promise<T> {
  const result = await failing(span, work, attributes);
  span.end(attributes);
  return result;
}

export async function failing<T>(span: Span, work: Promise<T>, attributes = {}): Promise<T> {
  try {
    return await work;
  } catch (error) {
    span.end(attributes, problemOf(error));
    throw error;
  }
}

/** The code alone: messages name keys of users. */
export function problemOf(error: unknown): string {
  return isS3Error(error) || isPredastoreError(error) ? error.code : 'internal';
}
