// The read-only access to a machine that the durability checker needs. real-files.ts implements it for real
// processes, and the simulation for its machines.

export interface FileState {
  /** Tells the file from another one that had the same path. */
  readonly identity: string | number;
  /** Differs after every change of the content. */
  readonly version: string | number;
  /** Counts the changes that did more than add bytes. Only the simulation knows it. */
  readonly rewrites?: number | undefined;
  /** The offsets of the bytes in which the simulation has flipped a bit. */
  readonly flippedAt?: readonly number[] | undefined;
  readonly sizeBytes: number;
  /** The disk, among those of the machine. */
  readonly device: string | number;
}

export interface TableRow {
  readonly key: Buffer;
  readonly value: Buffer;
}

/** The named tables of an LMDB file at one transaction, in key order. Throws if the file is corrupt. */
export type Tables = (name: string) => Iterable<TableRow>;

/** Every call returns undefined for a path that does not exist, or whose disk cannot be read. */
export interface MachineReader {
  list(directory: string): readonly string[] | undefined;
  stat(path: string): FileState | undefined;
  /** The result is shorter than `length` at the end of the file. */
  read(path: string, offset?: number, length?: number): Buffer | undefined;
  tables(path: string): Tables | undefined;
  /** The sequence of the last message that a NATS server has of a stream. `store` is its `store_dir`. */
  lastSequence(store: string, stream: string): number | undefined;
}

/** A storage node, whether it runs or not. */
export interface NodeSource {
  readonly id: number;
  readonly machine: string;
  /** In the simulation, only what a power cut would leave. */
  readonly files: MachineReader;
  /** Also what is not synced, for the view and the stream: a record needs its shards once a node knows it. */
  readonly liveFiles: MachineReader;
  /** `node-<id>` in the data directory. */
  readonly directory: string;
  readonly keyFile: string;
}

/** Differs whenever the file was changed, replaced or removed. */
export function stampOf(state: FileState | undefined): string {
  return state === undefined ? '' : `${state.identity} ${state.version}`;
}

/** Computes a value from a file, and again only after the file has changed. */
export class FileValue<T> {
  #stamp: string | undefined;
  #value: T | undefined;

  get(files: MachineReader, path: string, compute: () => T | undefined): T | undefined {
    const stamp = stampOf(files.stat(path));
    if (stamp !== this.#stamp) this.#value = stamp === '' ? undefined : compute();
    this.#stamp = stamp;
    return this.#value;
  }
}

/** For decoders that throw on damaged bytes. The reason goes to `onDamage`, and the result is undefined. */
export function unlessDamaged<T>(decode: () => T, onDamage: (reason: string) => void): T | undefined {
  try {
    return decode();
  } catch (error) {
    onDamage(String(error));
    return undefined;
  }
}
