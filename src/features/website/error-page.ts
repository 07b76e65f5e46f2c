// Errors of a website as HTML, laid out as AWS's website endpoints do.

import { STATUS_CODES } from 'node:http';
import type { S3Error } from '../../contracts/s3-errors.ts';
import { bodyOf } from '../../base/core/body.ts';
import { sendableText } from '../../s3/gateway/header-text.ts';
import type { GatewayReply } from '../../s3/gateway/operation.ts';
import { escapeXml } from '../../s3/gateway/xml.ts';

const NOT_MODIFIED = 304;

/** `ofDocument`: why the bucket's own error document could not be shown instead. */
export function errorPage(error: S3Error, requestId: string, ofDocument?: S3Error): GatewayReply {
  const { status, code } = error;
  const headers = Object.fromEntries(
    Object.entries(error.headers).map(([name, value]) => [name, sendableText(value)]),
  );
  if (status === NOT_MODIFIED) return { status, headers };
  const title = `${status} ${STATUS_CODES[status] ?? code}`;
  const lines = [
    `<html>\n<head><title>${title}</title></head>\n<body>\n<h1>${title}</h1>`,
    listOf(error, { RequestId: requestId }),
    ...(ofDocument === undefined
      ? []
      : [
          '<h3>An Error Occurred While Attempting to Retrieve a Custom Error Document</h3>',
          listOf(ofDocument),
        ]),
    '<hr/>\n</body>\n</html>\n',
  ];
  const page = Buffer.from(lines.join('\n'));
  const content = { 'Content-Type': 'text/html; charset=utf-8', 'Content-Length': String(page.length) };
  return { status, headers: { ...headers, ...content, ...errorHeadersOf(error) }, stream: bodyOf(page) };
}

/** A reply to HEAD and a custom error document say nothing else about the error. */
export function errorHeadersOf({ code, message, fields }: S3Error): Readonly<Record<string, string>> {
  const details = Object.entries(fields)
    .filter(([, value]) => value !== '')
    .map(([name, value]): [string, string] => [`x-amz-error-detail-${name}`, sendableText(value)]);
  return {
    'x-amz-error-code': code,
    'x-amz-error-message': sendableText(message),
    ...Object.fromEntries(details),
  };
}

function listOf({ code, message, fields }: S3Error, more: Readonly<Record<string, string>> = {}): string {
  const items = Object.entries({ Code: code, Message: message, ...fields, ...more })
    .filter(([, value]) => value !== '')
    .map(([name, value]) => `<li>${name}: ${escapeXml(value)}</li>\n`);
  return `<ul>\n${items.join('')}</ul>`;
}
