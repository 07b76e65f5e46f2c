// Matches an event against the notification configurations of its bucket that name NATS or a webhook.

import { unescape } from 'node:querystring';
import type { BucketSettings, NotificationFilter } from '../../contracts/bucket-settings.ts';
import {
  coversEvent,
  queuesAndTopicsOf,
  receivesEvents,
  type NotificationTarget,
} from '../../contracts/event-types.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import type { EventName } from './event-document.ts';

/** Whether a bucket has any target that we deliver to. */
export function isNotified(settings: BucketSettings | undefined): boolean {
  return targetsOf(settings).length > 0;
}

/** A configuration that matches an event, and the event name that it receives. */
interface Delivery {
  readonly id: string;
  readonly name: EventName;
  /** Undefined: the target is NATS. */
  readonly webhook: string | undefined;
}

/**
 * Returns the configurations that match this event and key. Earlier versions published a form upload as
 * `Put`, so a subscriber to `Put` still gets it unless some configuration asks for `Post`.
 */
export function deliveriesOf(settings: BucketSettings | undefined, name: EventName, key: string): Delivery[] {
  const deliveries = targetsOf(settings)
    .filter(({ Events, Filter }) => Events.some((wanted) => coversEvent(wanted, name)) && passes(Filter, key))
    .map(({ Id, webhook }) => ({ id: Id, name, webhook }));
  const fallsBack = deliveries.length === 0 && name === 'ObjectCreated:Post';
  return fallsBack ? deliveriesOf(settings, 'ObjectCreated:Put', key) : deliveries;
}

function targetsOf(settings: BucketSettings | undefined): readonly NotificationTarget[] {
  return queuesAndTopicsOf(settings?.notification).filter(receivesEvents);
}

/** AWS wants the value of a rule URL-encoded, and other stores take it literally. Both spellings match. */
function passes(filter: NotificationFilter | undefined, key: string): boolean {
  const rules = filter?.Key?.FilterRules ?? [];
  return rules.every(({ Name, Value }) =>
    [Value, unescape(Value.replaceAll('+', ' '))].some((text) =>
      Name.toLowerCase() === 'prefix' ? key.startsWith(text) : key.endsWith(text),
    ),
  );
}

// The buckets with notifications, by id. They are updated from the metadata stream itself, so a change
// applies from its position in the stream.

export class NotifiedBuckets {
  readonly #byId = new Map<string, BucketRecord>();
  readonly #idByName = new Map<string, string>();

  constructor(records: readonly BucketRecord[] = []) {
    for (const record of records) this.changed(record.name, record);
  }

  get size(): number {
    return this.#byId.size;
  }

  copy(): NotifiedBuckets {
    return new NotifiedBuckets([...this.#byId.values()]);
  }

  find(id: string): BucketRecord | undefined {
    return this.#byId.get(id);
  }

  /** Records that a bucket was created, changed, or (without a record) removed. */
  changed(name: string, record: BucketRecord | undefined): void {
    const earlier = this.#idByName.get(name);
    if (earlier !== undefined) this.#byId.delete(earlier);
    this.#idByName.delete(name);
    if (record === undefined || !isNotified(record.settings)) return;
    this.#byId.set(record.id, record);
    this.#idByName.set(name, record.id);
  }
}
