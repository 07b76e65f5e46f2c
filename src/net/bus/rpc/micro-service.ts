// Implements the NATS micro protocol (ADR-32), with which `nats micro ls|info|stats` discovers a node and its
// endpoints. The protocol defines the field names and types. operation-server.ts handles the requests.
//
// The service lists every endpoint, and programs rely on that. For people, `<name>-summary` reports the same
// counts in a few groups. It answers only to its name, so that discovery finds one instance for each node.

import type { Subscription } from '@nats-io/transport-node';
import { isReplySubject } from '../body/body-stream.ts';
import type { Bus } from '../connection.ts';

interface EndpointGroup {
  readonly name: string;
  /** The subject of its only operation, or a wildcard. */
  readonly subject: string;
  /** Matches the names of its operations. */
  readonly operations: RegExp;
}

const OTHER: EndpointGroup = { name: 'Other', subject: 's3.*', operations: /^/ };

/** For the summary service. The `nats` CLI prints 13 lines for each endpoint, and a node has over 150. */
const ENDPOINT_GROUPS: readonly EndpointGroup[] = [
  { name: 'GetObject', subject: 's3.getobject', operations: /^GetObject$/ },
  { name: 'HeadObject', subject: 's3.headobject', operations: /^HeadObject$/ },
  { name: 'PutObject', subject: 's3.putobject', operations: /^PutObject$/ },
  { name: 'Deletions', subject: 's3.*', operations: /^DeleteObjects?$/ },
  { name: 'Listings', subject: 's3.*', operations: /^List(Object|Buckets$)/ },
  { name: 'Multipart', subject: 's3.*', operations: /Multipart|^UploadPart|^ListParts$/ },
  // Its long polls would dominate the times of any other group.
  { name: 'Watch', subject: 's3.watch', operations: /^Watch$/ },
  { name: 'Admin', subject: 's3.admin.*', operations: /^Admin/ },
  OTHER,
];

export interface ServiceIdentity {
  /** Letters, digits, `-` and `_`. */
  readonly name: string;
  /** Semantic version. */
  readonly version: string;
  readonly description: string;
  readonly metadata: Readonly<Record<string, string>>;
}

export interface EndpointIdentity {
  readonly name: string;
  readonly subject: string;
  /** Empty: every instance answers. */
  readonly queueGroup: string;
  readonly metadata: Readonly<Record<string, string>>;
}

const TYPE_PREFIX = 'io.nats.micro.v1';
const NANOSECONDS_PER_MS = 1_000_000;

/** Counts of one endpoint since the start of the service. */
export class EndpointStats {
  readonly identity: EndpointIdentity;
  #requests = 0;
  #errors = 0;
  #lastError = '';
  #busyMs = 0;

  constructor(identity: EndpointIdentity) {
    this.identity = identity;
  }

  record(tookMs: number, errorCode: string | undefined): void {
    this.#requests += 1;
    this.#busyMs += tookMs;
    if (errorCode === undefined) return;
    this.#errors += 1;
    this.#lastError = errorCode;
  }

  /** The last error of the sum is that of the endpoint with the most errors. */
  static sum(identity: EndpointIdentity, endpoints: readonly EndpointStats[]): EndpointStats {
    const sum = new EndpointStats(identity);
    for (const endpoint of endpoints.toSorted((a, b) => a.#errors - b.#errors)) {
      sum.#requests += endpoint.#requests;
      sum.#errors += endpoint.#errors;
      sum.#busyMs += endpoint.#busyMs;
      if (endpoint.#errors > 0) sum.#lastError = `${endpoint.identity.name}: ${endpoint.#lastError}`;
    }
    return sum;
  }

  describe(): object {
    const { name, subject, queueGroup, metadata } = this.identity;
    return { name, subject, queue_group: queueGroup, metadata };
  }

  report(): object {
    const { name, subject, queueGroup } = this.identity;
    const busyNs = Math.round(this.#busyMs * NANOSECONDS_PER_MS);
    return {
      name,
      subject,
      queue_group: queueGroup,
      num_requests: this.#requests,
      num_errors: this.#errors,
      last_error: this.#lastError,
      processing_time: busyNs,
      average_processing_time: this.#requests === 0 ? 0 : Math.round(busyNs / this.#requests),
    };
  }
}

export class MicroService {
  readonly id: string;
  readonly #bus: Bus;
  readonly #identity: ServiceIdentity;
  readonly #endpoints: EndpointStats[] = [];
  readonly #started: string;
  readonly #subscriptions: Subscription[] = [];

  constructor(bus: Bus, identity: ServiceIdentity) {
    this.id = bus.random.bytes(11).toString('hex').toUpperCase();
    this.#bus = bus;
    this.#identity = identity;
    this.#started = new Date(bus.clock.nowMs()).toISOString();
  }

  addEndpoint(identity: EndpointIdentity): EndpointStats {
    const stats = new EndpointStats(identity);
    this.#endpoints.push(stats);
    return stats;
  }

  /** Answers on `$SRV.<verb>`, `$SRV.<verb>.<name>` and `$SRV.<verb>.<name>.<id>`. */
  start(): void {
    const { name, description } = this.#identity;
    const summary = `${name}-summary`;
    const scopesOf = (service: string): readonly string[] => [`.${service}`, `.${service}.${this.id}`];
    this.#serve(['', ...scopesOf(name)], name, `${description}; in brief: ${summary}`, () => this.#endpoints);
    this.#serve(scopesOf(summary), summary, `${description}, in groups`, () => this.#groups());
  }

  stop(): void {
    for (const subscription of this.#subscriptions.splice(0)) subscription.unsubscribe();
  }

  #groups(): readonly EndpointStats[] {
    return ENDPOINT_GROUPS.flatMap((group) => {
      const members = this.#endpoints.filter(({ identity }) => groupOf(identity.name) === group);
      const [first] = members;
      if (first === undefined) return [];
      const { name, subject } = group;
      const metadata = { operations: String(members.length) };
      return EndpointStats.sum({ name, subject, queueGroup: first.identity.queueGroup, metadata }, members);
    });
  }

  #serve(
    scopes: readonly string[],
    name: string,
    description: string,
    endpoints: () => readonly EndpointStats[],
  ): void {
    const { version, metadata } = this.#identity;
    const bodies = {
      PING: (): object => ({}),
      INFO: (): object => ({ description, endpoints: endpoints().map((endpoint) => endpoint.describe()) }),
      STATS: (): object => ({
        started: this.#started,
        endpoints: endpoints().map((endpoint) => endpoint.report()),
      }),
    };
    for (const [verb, body] of Object.entries(bodies)) {
      const head = {
        type: `${TYPE_PREFIX}.${verb.toLowerCase()}_response`,
        name,
        id: this.id,
        version,
        metadata,
      };
      for (const scope of scopes) this.#answer(`$SRV.${verb}${scope}`, () => ({ ...head, ...body() }));
    }
  }

  #answer(subject: string, document: () => object): void {
    const subscription = this.#bus.control.subscribe(subject, {
      onMessage: (msg) => {
        if (isReplySubject(msg.reply)) msg.respond(JSON.stringify(document()));
      },
    });
    this.#subscriptions.push(subscription);
  }
}

function groupOf(operation: string): EndpointGroup {
  return ENDPOINT_GROUPS.find(({ operations }) => operations.test(operation)) ?? OTHER;
}
