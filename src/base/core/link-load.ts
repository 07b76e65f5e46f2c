// Sums up the connections that this node has dialled, for admission: how many bytes they have moved, and how
// many long messages wait for their peers.

export type Direction = 'send' | 'receive';

interface Connection {
  readonly progress: { readonly acknowledgedBytes: number; readonly receivedBytes: number };
  waitingStreams(direction: Direction): number;
}

export interface LoadSample {
  /** Since the node started. */
  readonly movedBytes: number;
  readonly waitingStreams: number;
}

export class LinkLoad {
  /**
   * Whether shards may cross a link. A storage node sets it, because its first transfers precede any dial.
   */
  exist = (): boolean => false;
  readonly #connections = new Set<Connection>();
  readonly #closedBytes = { send: 0, receive: 0 };

  add(connection: Connection): void {
    this.#connections.add(connection);
  }

  remove(connection: Connection): void {
    this.#connections.delete(connection);
    this.#closedBytes.send += connection.progress.acknowledgedBytes;
    this.#closedBytes.receive += connection.progress.receivedBytes;
  }

  sample(direction: Direction): LoadSample {
    const sum = { movedBytes: this.#closedBytes[direction], waitingStreams: 0 };
    for (const connection of this.#connections) {
      sum.movedBytes += connection.progress[direction === 'send' ? 'acknowledgedBytes' : 'receivedBytes'];
      sum.waitingStreams += connection.waitingStreams(direction);
    }
    return sum;
  }
}
