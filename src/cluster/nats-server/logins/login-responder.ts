// Answers the auth callouts of this node's NATS server: every client that presents none of the cluster's
// NKEYs. It runs whenever the server does, so a wrong NKEY is refused at once even while no node serves
// requests. Whether an access key is valid is decided by a storage node (bus/logins/login-checks.ts).
//
// Invariants:
//   1. A client is admitted only on the verdict of a storage node.
//   2. If no node answers, too many clients wait, or the key is locked out, the callout gets no answer. The
//      client times out and tries again, whereas a refusal would tell it that its credentials are wrong.
//   3. At most one callout is decrypted every ATTEMPT_SPACING_MS, which bounds the cost of failed logins.

import { connectBus, type Bus, type BusOptions } from '../../../net/bus/connection.ts';
import { AuthCallout, type LoginAttempt } from '../../../net/bus/logins/auth-callout.ts';
import { deriveCalloutKeys, type CalloutKeys } from '../../../net/bus/logins/callout-keys.ts';
import { onFloodReport, reportFlood } from '../../../net/bus/logins/flood-reports.ts';
import { serveLoginAddresses } from '../../../net/bus/logins/login-addresses.ts';
import { askNodes, type LoginCheck, type LoginVerdict } from '../../../net/bus/logins/login-checks.ts';
import { LOGIN_ID, loginOf, permissionsOf } from '../../../net/bus/logins/login-subjects.ts';
import { isLoopback } from '../../../base/core/ip-range.ts';
import { natsNodes, natsUrlOf, type Config, type NatsNode } from '../../../contracts/config/config.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { messageOf } from '../../../base/core/errors.ts';
import { settledWithin } from '../../../base/platform/clock.ts';
import { Limiter } from '../../../base/platform/limiter.ts';
import { supervise } from '../../../base/platform/task.ts';
import { busOptionsOf } from '../start-bus.ts';
import { ConnectedLogins } from './connected-logins.ts';

const ATTEMPT_SPACING_MS = 10;
/** More would wait longer than clients do. */
const ATTEMPTS_WAITING_MAX = 400;
const CONNECT_RETRY_MS = 250;
const START_WAIT_MS = 2_000;

export interface LoginResponderPlan {
  /** Its nodes are read at every login. */
  readonly config: Config;
  readonly node: NatsNode;
  readonly masterKey: Uint8Array;
}

interface LoginResponderParts {
  readonly config: Config;
  readonly keys: CalloutKeys;
  readonly system: BusOptions;
  readonly node: BusOptions;
}

/** Resolves when the responder listens. With a slow server it resolves earlier, and keeps trying. */
export async function startLoginResponder(
  { config, node, masterKey }: LoginResponderPlan,
  { clock, random, logger }: Pick<Runtime, 'clock' | 'random' | 'logger'>,
): Promise<LoginResponder> {
  const runtime = { clock, random, logger: logger.child({ part: 'nats logins' }) };
  const name = `predastore-${node.id} logins`;
  const plan = { config, masterKey, name, servers: () => [natsUrlOf(node)], connectTimeoutMs: 0 };
  const responder = new LoginResponder({
    config,
    keys: deriveCalloutKeys(masterKey),
    system: await busOptionsOf({ ...plan, role: 'system' }, runtime),
    node: await busOptionsOf({ ...plan, role: 'node' }, runtime),
  });
  await settledWithin(clock, START_WAIT_MS, responder.listening);
  return responder;
}

export class LoginResponder {
  readonly listening: Promise<void>;
  readonly #parts: LoginResponderParts;
  readonly #stopping = new AbortController();
  readonly #pace = new Limiter(1, ATTEMPTS_WAITING_MAX);
  readonly #system: Promise<Bus | undefined>;
  #nodeBus: Promise<Bus | undefined> | undefined;
  #logins: ConnectedLogins | undefined;

  constructor(parts: LoginResponderParts) {
    this.#parts = parts;
    this.#system = this.#connect(parts.system);
    this.listening = this.#listen();
    supervise(this.listening, parts.system.logger, 'listening for NATS logins');
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#logins?.stop();
    await Promise.all([this.#system, this.#nodeBus].map(async (bus) => (await bus)?.close()));
  }

  /** Undefined if the responder is stopped first. */
  async #connect(options: BusOptions): Promise<Bus | undefined> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      try {
        return await connectBus(options);
      } catch (error) {
        options.logger.debug('cannot connect to the local NATS server yet', { reason: messageOf(error) });
        await options.clock.sleep(CONNECT_RETRY_MS, signal);
      }
    }
    return undefined;
  }

  async #listen(): Promise<void> {
    const system = await this.#system;
    if (system === undefined || this.#stopping.signal.aborted) return;
    const { clock, logger } = system;
    const server = new AuthCallout(system.control, this.#parts.keys);
    const logins = new ConnectedLogins({
      server,
      check: (checks) => this.#check(checks),
      report: (flood) => {
        const reporting = this.#openNodeBus().then((bus) => bus && reportFlood(bus.control, flood));
        supervise(reporting, logger, 'reporting a NATS login');
      },
      clock,
      logger,
    });
    this.#logins = logins;
    const serving = this.#openNodeBus().then(
      (bus) => bus && serveLoginAddresses(bus.control, server, logins),
    );
    supervise(serving, logger, 'listing the addresses of NATS logins');
    await server.listen((open) => {
      this.#answer(open, logins).catch((error: unknown) => {
        logger.debug('a NATS login got no answer', { reason: messageOf(error) });
      });
    });
  }

  async #answer(open: () => LoginAttempt, logins: ConnectedLogins): Promise<void> {
    this.#parts.system.clock.after(ATTEMPT_SPACING_MS, await this.#pace.acquire());
    const attempt = open();
    const { user = '', password, address } = attempt;
    if (password === undefined || !LOGIN_ID.test(user))
      return attempt.refuse('the client presented neither an NKEY of this cluster nor an access key');
    const obstacle = obstacleTo(attempt, this.#parts.config);
    if (obstacle !== undefined) return attempt.refuse(`access keys cannot log in, because ${obstacle}`);
    const [verdict] = await this.#check([{ user, password, address }]);
    if (verdict === undefined) return undefined;
    if ('refusal' in verdict) return attempt.refuse(verdict.refusal);
    const { account, events, expiresMs } = verdict;
    if (logins.isLockedOut({ user, account })) return undefined;
    const refusal = logins.add(attempt.connection, account, { user, password, address, events });
    if (refusal !== undefined) return attempt.refuse(refusal);
    return attempt.accept(permissionsOf(loginOf(user), account, events, address), expiresMs);
  }

  /** No verdicts once the responder is stopped. */
  async #check(logins: readonly LoginCheck[]): Promise<readonly LoginVerdict[]> {
    const bus = await this.#openNodeBus();
    return bus === undefined ? [] : askNodes(bus, logins);
  }

  #openNodeBus(): Promise<Bus | undefined> {
    this.#nodeBus ??= this.#connect(this.#parts.node).then((bus) => {
      if (bus !== undefined) onFloodReport(bus.control, (flood) => this.#logins?.lockOut(flood));
      return bus;
    });
    return this.#nodeBus;
  }
}

function obstacleTo({ isEncrypted }: LoginAttempt, config: Config): string | undefined {
  if (!config.nats.logins) return '[nats] logins is false';
  // The password also crosses the routes, so one exposed server is enough.
  const isExposed = natsNodes(config).some(({ natsServer }) => !isLoopback(natsServer.host));
  return isExposed && !isEncrypted ? 'NATS is reachable from the network without TLS' : undefined;
}
