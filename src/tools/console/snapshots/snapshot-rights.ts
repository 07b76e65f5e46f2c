// Decides which snapshot actions are offered. Operators act through the admin API, which no policy limits.

import type { App } from '../app.ts';
import { Rights } from '../rights.ts';

export type Offer = (control: HTMLElement, ...actions: readonly string[]) => HTMLElement;

export function snapshotOffer({ session, cluster }: App, bucket?: string): Offer {
  if (cluster !== undefined) return (control) => control;
  const rights = new Rights(session, bucket === undefined ? {} : { bucket });
  return (control, ...actions) => rights.offer(control, ...actions);
}
