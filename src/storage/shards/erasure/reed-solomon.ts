// The erasure code of the store: systematic Reed–Solomon over GF(2^8), for any K ≥ 1 and M ≥ 0 with K + M ≤
// SHARDS_MAX. There is one instance for each (K, M), with a bounded cache of reconstruction matrices.
// storage/placement/stripes.ts divides objects into stripes and cells.
//
// The code is systematic Vandermonde: `V[r][c] = r^c`, `E = V · inverse(V[0..K-1])`. It is byte-compatible
// with Backblaze JavaReedSolomon and with `New(k, m)` of klauspost/reedsolomon, and it is part of the disk
// format. The parity rows do not depend on M, so M may be raised later.
//
// The arithmetic runs synchronously on the calling thread, because a stripe takes less time than waking
// another thread. For the runs of large bodies, the native core multiplies by the same matrices on other
// threads (core/src/runs).

import { LRUCache } from 'lru-cache';
import { assert, present } from '../../../base/core/assert.ts';
import { SHARDS_MAX } from '../../../base/core/limits.ts';
import { getOrCreate } from '../../../base/core/maps.ts';
import {
  javascriptKernel,
  createWasmKernel,
  prepareMatrix,
  type ErasureKernel,
  type PreparedMatrix,
} from './erasure-kernel.ts';
import { type Matrix, invertMatrix, multiplyMatrices, power } from './galois-field.ts';

/** The number of cached reconstruction matrices per code. A cluster uses only a few at a time. */
const REBUILDS_MAX = 256;

interface Rebuild {
  readonly sources: readonly number[];
  readonly matrix: PreparedMatrix;
}

function fresh(count: number, cellBytes: number): Uint8Array[] {
  return Array.from({ length: count }, () => Buffer.allocUnsafeSlow(cellBytes));
}

function isSameMemory(one: Uint8Array, other: Uint8Array | undefined): boolean {
  return one.buffer === other?.buffer && one.byteOffset === other.byteOffset && one.length === other.length;
}

export class ErasureCode {
  readonly k: number;
  readonly m: number;
  /** The matrix of `encode`, row by row. */
  readonly parityCoefficients: Uint8Array;
  readonly #kernel: ErasureKernel;
  readonly #code: Matrix;
  readonly #parity: PreparedMatrix;
  readonly #rebuilds = new LRUCache<string, Rebuild>({ max: REBUILDS_MAX });

  constructor(k: number, m: number, kernel: ErasureKernel) {
    this.k = k;
    this.m = m;
    this.#kernel = kernel;
    this.#code = codeMatrix(k, m);
    this.#parity = prepareMatrix(this.#code.slice(k));
    this.parityCoefficients = Buffer.concat(this.#parity.rows);
  }

  /**
   * The M parity cells of K data cells. Every cell is read as if zero-padded to `cellBytes` (shorter ones,
   * also empty ones, are allowed); the results are `into`, M buffers of exactly `cellBytes`, or fresh ones.
   * With K = 1 they may be the memory of the data cell, which already is its parity.
   */
  encode(
    data: readonly Uint8Array[],
    cellBytes: number,
    into: readonly Uint8Array[] = fresh(this.m, cellBytes),
  ): readonly Uint8Array[] {
    assert(data.length === this.k, 'encoding takes exactly K cells');
    for (const cell of data) assert(cell.length <= cellBytes, 'a cell is longer than its stripe says');
    assert(into.length === this.m, 'encoding fills exactly M cells');
    const isInPlace = this.k === 1 && into.every((cell) => isSameMemory(cell, data[0]));
    if (this.m > 0 && !isInPlace) this.#kernel.multiply(this.#parity, data, into);
    return into;
  }

  /**
   * Rebuilds the cells named in `wanted` from any K present ones. `cells` has K+M places, `undefined` for the
   * missing; present cells are zero-padded as above. Results are `into`, or fresh buffers, of `cellBytes`, in
   * the order of `wanted`.
   */
  reconstruct(
    cells: readonly (Uint8Array | undefined)[],
    cellBytes: number,
    wanted: readonly number[],
    into = fresh(wanted.length, cellBytes),
  ): Uint8Array[] {
    assert(cells.length === this.k + this.m, 'rebuilding takes K + M places');
    if (wanted.length === 0) return [];
    const { sources, matrix } = this.#rebuildFor(cells, wanted);
    const held = sources.map((index) => {
      const cell = present(cells[index], 'source cell');
      assert(cell.length <= cellBytes, 'a cell is longer than its stripe says');
      return cell;
    });
    this.#kernel.multiply(matrix, held, into);
    return into;
  }

  /** The matrix of `reconstruct`, row by row. Its columns are the first K cells that are not `undefined`. */
  rebuildCoefficients(cells: readonly unknown[], wanted: readonly number[]): Uint8Array {
    return Buffer.concat(this.#rebuildFor(cells, wanted).matrix.rows);
  }

  #rebuildFor(cells: readonly unknown[], wanted: readonly number[]): Rebuild {
    let mask = 0;
    let held = 0;
    for (let index = 0; index < cells.length && held < this.k; index += 1) {
      if (cells[index] === undefined) continue;
      mask |= 1 << index;
      held += 1;
    }
    assert(held === this.k, 'fewer than K cells are present');
    const name = `${mask}:${wanted.join()}`;
    return this.#rebuilds.get(name) ?? this.#remember(name, mask, wanted);
  }

  #remember(name: string, mask: number, wanted: readonly number[]): Rebuild {
    const sources = this.#code.map((_row, index) => index).filter((index) => (mask & (1 << index)) !== 0);
    const rebuild = { sources, matrix: prepareMatrix(rebuildMatrix(this.#code, sources, wanted)) };
    this.#rebuilds.set(name, rebuild);
    return rebuild;
  }
}

let sharedKernel: ErasureKernel | undefined;
const codes = new Map<string, ErasureCode>();

/** The code of K data and M parity shards; the same object for the same numbers. */
export function createErasureCode(k: number, m: number): ErasureCode {
  const name = `${k}+${m}`;
  return getOrCreate(codes, name, () => {
    sharedKernel ??= createWasmKernel() ?? javascriptKernel;
    return createErasureCodeOn(sharedKernel, k, m);
  });
}

/** The same with a kernel of the caller's choice, for tests and benchmarks. */
export function createErasureCodeOn(kernel: ErasureKernel, k: number, m: number): ErasureCode {
  assert(Number.isInteger(k) && Number.isInteger(m), 'K and M are whole numbers');
  assert(k >= 1 && m >= 0 && k + m <= SHARDS_MAX, `K ≥ 1, M ≥ 0, K + M ≤ ${SHARDS_MAX}`);
  return new ErasureCode(k, m, kernel);
}

/** K + M rows of K coefficients; the first K are the identity. */
export function codeMatrix(k: number, m: number): Matrix {
  const vandermonde = Array.from({ length: k + m }, (_row, r) =>
    Uint8Array.from({ length: k }, (_column, c) => power(r, c)),
  );
  return multiplyMatrices(vandermonde, invertMatrix(vandermonde.slice(0, k)));
}

/** The rows that compute the shards `wanted` from the K shards `sources`. */
function rebuildMatrix(code: Matrix, sources: readonly number[], wanted: readonly number[]): Matrix {
  const pick = (index: number): Uint8Array => present(code[index], 'row of the code');
  assert(sources.length === pick(0).length, 'rebuilding takes exactly K shards');
  return multiplyMatrices(wanted.map(pick), invertMatrix(sources.map(pick)));
}
