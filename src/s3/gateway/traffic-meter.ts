// Counts the traffic of clients for the samples that each node keeps of the last hour.
//
// Bytes are counted as they are transferred, so a ten-minute download does not appear as a peak at its end.

export interface Traffic {
  readonly requests: number;
  /** Requests that were answered with 5xx, except 501, which is no failure of the node. */
  readonly errors: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
  /** The total duration of all requests. */
  readonly busyMs: number;
}

export class TrafficMeter {
  #requests = 0;
  #errors = 0;
  #receivedBytes = 0;
  #sentBytes = 0;
  #busyMs = 0;

  received(bytes: number): void {
    this.#receivedBytes += bytes;
  }

  sent(bytes: number): void {
    this.#sentBytes += bytes;
  }

  finished(status: number, elapsedMs: number): void {
    this.#requests += 1;
    if (status >= 500 && status !== 501) this.#errors += 1;
    this.#busyMs += elapsedMs;
  }

  /** Adds what the meter of another thread has counted. */
  add(traffic: Traffic): void {
    this.#requests += traffic.requests;
    this.#errors += traffic.errors;
    this.#receivedBytes += traffic.receivedBytes;
    this.#sentBytes += traffic.sentBytes;
    this.#busyMs += traffic.busyMs;
  }

  /** What was counted since it was last taken. */
  take(): Traffic {
    const taken = {
      requests: this.#requests,
      errors: this.#errors,
      receivedBytes: this.#receivedBytes,
      sentBytes: this.#sentBytes,
      busyMs: Math.round(this.#busyMs),
    };
    this.#requests = this.#errors = this.#receivedBytes = this.#sentBytes = this.#busyMs = 0;
    return taken;
  }
}
