// The contract as a whole: subjects, schemas, examples, generated code and handlers belong together.
// `make check` verifies that the generated files are up to date.

import { cp, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import {
  loadDocuments,
  loadSources,
  type ContractSources,
  type JsonObject,
} from '../../../scripts/contracts/sources.ts';
import { operationNames, operations } from '../../../src/contracts/operations.ts';
import { isS3ErrorCode } from '../../../src/contracts/s3-errors.ts';
import { memoryDirectory } from '../../support/memory-directory.ts';
import { validateMessage } from '../../support/validate-message.ts';
import { ServiceBench } from '../../support/service-bench.ts';

const EXAMPLES = path.join('test', 'contract', 'examples');

let sources: ContractSources;
beforeAll(async () => {
  sources = await loadSources('.');
});

async function readJson(...parts: string[]): Promise<unknown> {
  return JSON.parse(await readFile(path.join(...parts), 'utf8')) as unknown;
}

/** Every object inside a document, with its path. */
function* objectsIn(value: unknown, place = '$'): Generator<[string, JsonObject]> {
  if (typeof value !== 'object' || value === null) return;
  if (!Array.isArray(value)) yield [place, value as JsonObject];
  for (const [name, member] of Object.entries(value)) yield* objectsIn(member, `${place}.${name}`);
}

describe('schemas/ and subjects/', () => {
  // Tools show one field at a time, so its neighbour is not there to refer to.
  test('have descriptions that stand alone', async () => {
    const refersBack =
      /^(As|The same|Same|Those|These|They|Their|One of them)\b|\b(likewise|ditto|(as|see) (above|below))\b/i;
    const documents = [...sources.schemas.map(({ schema }) => schema), ...(await loadDocuments('subjects'))];
    const dependent = [...objectsIn(documents)].flatMap(([place, { description }]) =>
      typeof description === 'string' && refersBack.test(description) ? `${place}: ${description}` : [],
    );
    expect(dependent).toEqual([]);
  });
});

describe('examples', () => {
  test('exist for every schema, and only for schemas', async () => {
    const expected = sources.schemas.flatMap(({ id }) => [`${id}.invalid.json`, `${id}.valid.json`]);
    expect((await readdir(EXAMPLES)).sort()).toEqual(expected.sort());
  });

  test('valid ones pass', async () => {
    for (const { id } of sources.schemas) {
      const document = await readJson(EXAMPLES, `${id}.valid.json`);
      expect({ id, problem: validateMessage(id, document) }).toEqual({ id, problem: undefined });
    }
  });

  test('invalid ones fail for the reason they give', async () => {
    for (const { id } of sources.schemas) {
      const cases = (await readJson(EXAMPLES, `${id}.invalid.json`)) as {
        reason: string;
        document: unknown;
      }[];
      expect(cases.length).toBeGreaterThan(0);
      for (const { reason, document } of cases) {
        expect({ id, problem: validateMessage(id, document) }).toEqual({ id, problem: reason });
      }
    }
  });
});

describe('schemas', () => {
  test('name themselves and their subject', () => {
    const subjects = new Map(
      sources.operations.flatMap((operation) => [
        [operation.requestSchema, operation.subject],
        [operation.replySchema, operation.subject],
      ]),
    );
    for (const { id, schema } of sources.schemas) {
      expect(schema['$id']).toBe(`urn:predastore:schema:${id}`);
      expect(schema['$schema']).toBe('https://json-schema.org/draft/2020-12/schema');
      expect(schema['title']).toMatch(/^io\.predastore\.s3\.v1\.[A-Z]\w+$/);
      expect(schema['description']).toContain(`\`${subjects.get(id) ?? 's3.*'}\``);
    }
  });

  test('bound every string, number and list, and refuse unknown fields', () => {
    const bounds = { string: 'maxLength', array: 'maxItems', integer: 'maximum' };
    const isUnbounded = (part) => {
      if (part.type === 'object') return !('additionalProperties' in part);
      const needed = bounds[String(part.type)];
      return needed !== undefined && part.enum === undefined && !(needed in part);
    };
    const unbounded = sources.schemas.flatMap(({ id, schema }) =>
      [...objectsIn(schema, id)].filter(([, part]) => isUnbounded(part)),
    );
    expect(unbounded).toEqual([]);
  });

  test('no reply can be mistaken for an error by a Go caller', () => {
    for (const { id, schema } of sources.schemas.filter((one) => one.id.includes('.reply.'))) {
      expect({ id, fields: Object.keys(schema['properties'] as object) }).not.toEqual({
        id,
        fields: expect.arrayContaining(['Code']),
      });
    }
  });
});

describe('subjects', () => {
  test('every operation has a handler, and every handler an operation', () => {
    const { table } = new ServiceBench();
    expect(Object.keys(table).sort()).toEqual([...operationNames].sort());
  });

  test('no two subjects clash, not even with a node id put in', () => {
    const all = operationNames.flatMap((name) => {
      const { subject, nodeSubject, aliases } = operations[name];
      return [subject, ...aliases, nodeSubject.replace('{nodeId}', '1')];
    });
    expect(new Set(all).size).toBe(all.length);
    for (const subject of all) expect(subject).toMatch(/^s3(\.[a-z0-9]+)+$/);
  });

  test('S3 operations are called by their AWS name in lower case', () => {
    for (const name of operationNames.filter((one) => !one.startsWith('Admin'))) {
      expect(operations[name].subject).toBe(`s3.${name.toLowerCase()}`);
      expect(operations[name].nodeSubject).toBe(`s3.node.{nodeId}.${name.toLowerCase()}`);
      expect(operations[name].queueGroup).toBe('predastore');
    }
  });

  test('only known S3 errors are announced', () => {
    for (const { name, errors } of sources.operations) {
      expect({ name, unknown: errors.filter((code) => !isS3ErrorCode(code)) }).toEqual({ name, unknown: [] });
    }
  });

  test('every reference in the documents resolves', async () => {
    const broken = [];
    for (const document of await loadDocuments('subjects')) {
      for (const [place, part] of objectsIn(document)) {
        const reference = part['$ref'];
        if (typeof reference !== 'string') continue;
        const target = reference.startsWith('#/')
          ? reference
              .slice(2)
              .split('/')
              .reduce<unknown>((at, name) => (at as JsonObject)[name], document)
          : await readJson('subjects', reference);
        if (typeof target !== 'object') broken.push({ place, reference });
      }
    }
    expect(broken).toEqual([]);
  });
});

describe('incoherent sources are refused', () => {
  let folder: string;
  beforeAll(async () => {
    folder = await mkdtemp(path.join(memoryDirectory(), 'contracts-'));
  });
  afterAll(async () => {
    await rm(folder, { recursive: true });
  });

  async function changed(file: string, change: (text: string) => string): Promise<string> {
    await cp('schemas', path.join(folder, 'schemas'), { recursive: true });
    await cp('subjects', path.join(folder, 'subjects'), { recursive: true });
    const whole = path.join(folder, file);
    await writeFile(whole, change(await readFile(whole, 'utf8').catch(() => '')));
    return folder;
  }

  test('a schema that no subject uses', async () => {
    const root = await changed('schemas/unused.request.v1.json', () => '{"title":"x.UnusedRequest"}');
    await expect(loadSources(root)).rejects.toThrow('schemas without a subject: unused.request.v1');
    await rm(path.join(folder, 'schemas', 'unused.request.v1.json'));
  });

  test('two operations on one subject', async () => {
    const root = await changed('subjects/s3-operations.asyncapi.json', (text) =>
      text.replace('"s3.headobject"', '"s3.getobject"'),
    );
    await expect(loadSources(root)).rejects.toThrow('two operations on s3.getobject');
  });

  test('a subject whose schema does not exist', async () => {
    const root = await changed('subjects/s3-operations.asyncapi.json', (text) =>
      text.replace('head-object.request.v1.json', 'head-object.request.v9.json'),
    );
    await expect(loadSources(root)).rejects.toThrow('HeadObject: no schema head-object.request.v9');
  });
});
