// Divides a V8 profile of a node's main thread among the parts of the node.
//
// A sample belongs to the innermost frame that a rule names. So a hash counts for the part that asked for it,
// and a write to a socket counts for the sockets.

interface ProfileNode {
  readonly id: number;
  readonly callFrame: { readonly functionName: string; readonly url: string };
  readonly children?: readonly number[];
}

export interface CpuProfile {
  readonly nodes: readonly ProfileNode[];
  readonly samples: readonly number[];
}

/** Work without a JavaScript frame: the event loop, socket reads, TLS decryption and the HTTP parser. */
const NATIVE = 'event loop, native reads';
const OTHER = 'other';
/** The thread waits, or starts the profiler. */
const NO_WORK = / \(idle\)$|^node:inspector/;

/** The first match counts. The text is the file of a frame, a space and its function. */
const RULES: readonly (readonly [part: string, frame: RegExp])[] = [
  ['garbage collection', / \(garbage collector\)$/],
  [NATIVE, / \(program\)$/],
  ['NATS client', /@nats-io|\/src\/(\w+\/)?(client|bus\/(?!rpc\/(direct-call|operation-)))/],
  ['socket writes, TLS', /\/src\/(\w+\/)?platform\/(secured-socket|tls-)/],
  ['HTTP, Express', /^node:_http_|node_modules\/(express|router|parseurl)\//],
  ['signature', /\/src\/(\w+\/)?auth\/(sig|canonical-request|chunked-body)/],
  [
    'metrics, logs',
    /prom-client|prometheus|\/src\/(\w+\/)?(access-log|observability|gateway\/(access-record|running-|traffic-))/,
  ],
  ['gateway', /\/src\/(\w+\/)?gateway\//],
  ['channel to workers', /\/src\/(\w+\/)?gateway-workers\//],
  ['admission', /\/src\/(\w+\/)?(admission|rate-limits)\//],
  ['service, authorization', /\/src\/(\w+\/)?(service|auth|buckets|bus\/rpc)\//],
  ['view, commits', /\/src\/metadata\//],
  ['objects', /\/src\/objects\//],
  ['shards', /\/src\/(\w+\/)?(shards|segments|storage|disks|transport)\//],
];

/** The share of each part in the time that the thread was busy. */
export function partsOf({ nodes, samples }: CpuProfile): ReadonlyMap<string, number> {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const partById = new Map<number, string>();
  const visit = (id: number, outer: string): void => {
    const node = byId.get(id);
    if (node === undefined) return;
    const frame = `${node.callFrame.url} ${node.callFrame.functionName}`;
    if (NO_WORK.test(frame)) return;
    const part = RULES.find(([, pattern]) => pattern.test(frame))?.[0] ?? outer;
    partById.set(id, part);
    for (const child of node.children ?? []) visit(child, part);
  };
  visit(nodes[0]?.id ?? 0, OTHER);
  const busy = samples.flatMap((id) => partById.get(id) ?? []);
  const shares = new Map([...RULES.map(([part]) => part), OTHER].map((part) => [part, 0]));
  for (const part of busy) shares.set(part, (shares.get(part) ?? 0) + 1 / busy.length);
  return shares;
}
