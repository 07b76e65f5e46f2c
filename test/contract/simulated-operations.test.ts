// The clients of the simulation draw their operations from the declarations. A new operation that may change
// data must get a model in test/simulation/cluster/workload/models.ts, or a line that says why it needs none.

import { describe, expect, test } from '@jest/globals';
import { operation } from '../../src/contracts/declaration.ts';
import { operations } from '../../src/contracts/operations.ts';
import { loadExamples } from '../simulation/cluster/workload/load-examples.ts';
import { EXAMPLE_OPERATIONS, MODELS, useOf, WITHOUT_MODEL } from '../simulation/cluster/workload/models.ts';

const declared = Object.values(operations);

describe('the operations of the simulated clients', () => {
  test('every operation that changes something has a model, or is listed as needing none', () => {
    expect(declared.filter((one) => useOf(one) === undefined).map(({ name }) => name)).toEqual([]);
  });

  test('a new operation is drawn if it only reads, and otherwise needs a model', () => {
    const fields = {
      about: '',
      http: 'POST object?new',
      action: 's3:New',
      errors: [],
      request: {},
      reply: {},
    };
    expect(useOf(operation('New', { ...fields, kind: 'read' }))).toBe('example');
    expect(useOf(operation('New', { ...fields, kind: 'change' }))).toBeUndefined();
    expect(useOf(operation('New', { ...fields, kind: 'upload' }))).toBeUndefined();
  });

  test('an operation that changes an object or stores a body cannot do without a model', () => {
    const ofObjects = declared.filter(
      ({ readOnly, takesBody, request }) => !readOnly && (takesBody || 'Key' in request.parts.members),
    );
    expect(ofObjects.map(({ name }) => name)).toContain('RenameObject');
    expect(ofObjects.filter((one) => useOf(one) !== 'model').map(({ name }) => name)).toEqual([]);
  });

  test('the tables name only declared operations, and each of them once', () => {
    const named = [...Object.keys(MODELS), ...Object.values(WITHOUT_MODEL).flat()];
    expect(named.filter((name, index) => !(name in operations) || named.indexOf(name) !== index)).toEqual([]);
  });

  test('every operation that is drawn from its example has one', () => {
    const examples = loadExamples();
    expect(EXAMPLE_OPERATIONS.filter(({ name }) => examples[name] === undefined)).toEqual([]);
  });
});
