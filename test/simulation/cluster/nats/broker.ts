// Core NATS for one account of one server: subscriptions, queue groups and delivery at most once.
//
// A server sees the subscriptions of every server to which it has a route, without delay. Those of a server
// that is paused, cut off or without power therefore attract messages until the route is dropped.

import type { Message } from './message.ts';
import type { Account } from './server-conf.ts';
import type { NatsServer } from './server.ts';
import { SubjectTree } from './subjects.ts';

interface Subscription {
  readonly server: NatsServer;
  readonly queue: string | undefined;
  readonly deliver: (message: Message) => void;
  isActive: boolean;
}

export class Broker {
  readonly #server: NatsServer;
  readonly #account: Account;
  readonly #subscriptions = new SubjectTree<Subscription>();

  constructor(server: NatsServer, account: Account) {
    this.#server = server;
    this.#account = account;
  }

  /** Returns the function that ends the subscription. */
  subscribe(filter: string, deliver: Subscription['deliver'], queue?: string): () => void {
    const subscription = { server: this.#server, queue, deliver, isActive: true };
    const tokens = filter.split('.');
    this.#subscriptions.add(tokens, subscription);
    return () => {
      subscription.isActive = false;
      this.#subscriptions.delete(tokens, subscription);
    };
  }

  hasInterest(subject: string): boolean {
    return this.#find(subject).length > 0;
  }

  /** Returns false if there is no subscriber. A consumer sends stored messages `to` an inbox. */
  publish(message: Message, to = message.subject): boolean {
    const found = this.#find(to);
    const { process } = this.#server;
    for (const queue of new Set(found.map(({ queue }) => queue))) {
      const members = found.filter((subscription) => subscription.queue === queue);
      for (const subscription of queue === undefined ? members : [process.chance.pick(members)])
        this.#forward(subscription, message);
    }
    return found.length > 0;
  }

  answer(subject: string, body: object): void {
    if (subject !== '') this.publish({ subject, reply: '', headers: '', payload: JSON.stringify(body) });
  }

  #forward(subscription: Subscription, message: Message): void {
    const deliver = (): void => {
      if (subscription.isActive) subscription.deliver(message);
    };
    const bytes = message.headers.length + message.payload.length;
    if (subscription.server === this.#server) deliver();
    else this.#server.routes.send(subscription.server.name, deliver, bytes, this.#account);
  }

  #find(subject: string): Subscription[] {
    const tokens = subject.split('.');
    const found = this.#subscriptions.find(tokens);
    for (const { brokers } of this.#server.routes.servers)
      brokers[this.#account].#subscriptions.find(tokens, found);
    return found;
  }
}
