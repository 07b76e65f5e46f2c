// Reports whether the native core is loaded, and its panics, to the log and the metrics.

import { nativeCore, nativeCoreAbsence, PANIC_SITES, type NativeCore } from '../native/addon.ts';
import type { Logger } from './log.ts';
import type { Metrics } from './metrics.ts';

type PanicListener = (site: string, message: string) => void;

/** `loaded`, or the reason why the core is not. */
export const nativeCoreState = nativeCoreAbsence?.reason ?? 'loaded';
/** The cause and the remedy; undefined if the core is loaded. */
export const nativeCoreProblem = nativeCoreAbsence?.detail;

/** The core has one watcher, however many nodes run in this process. */
let listeners: Set<PanicListener> | undefined;

/** Reports the state now, and every panic until the returned function is called. */
export function reportNativeCore(logger: Logger, metrics: Metrics): () => void {
  metrics
    .gauge(
      'predastore_native_core_loaded',
      '1 if the native core is loaded, else 0; the state is loaded, disabled, missing, damaged or incompatible',
      ['state'],
    )
    .set(nativeCore === null ? 0 : 1, { state: nativeCoreState });
  const panics = metrics.counter(
    'predastore_native_core_panics_total',
    'Panics that the native core recovered from, by where they happened',
    ['place'],
  );
  if (nativeCore === null) {
    const message =
      'the native core is not loaded: this node is slower, and reaches other sites without QUIC';
    logger[nativeCoreState === 'disabled' ? 'info' : 'warn'](message, {
      state: nativeCoreState,
      problem: nativeCoreProblem,
    });
    return () => undefined;
  }
  logger.info('the native core is loaded');
  const listener: PanicListener = (site, message) => {
    panics.add(1, { place: site });
    logger.error('the native core recovered from a panic; please report this bug', { site, panic: message });
  };
  const all = (listeners ??= watchPanics(nativeCore)).add(listener);
  return () => void all.delete(listener);
}

function watchPanics(core: NativeCore): Set<PanicListener> {
  const all = new Set<PanicListener>();
  core.watchPanics((site, _unused, _alsoUnused, message) => {
    for (const listener of all) listener(PANIC_SITES[site] ?? 'unknown', message.toString());
  });
  return all;
}
