// Keeps a user signed in across a reload of the tab.
//
// Invariants:
//   1. The secret key is never stored. Signature Version 4 derives a signing key for each day, and only the
//      keys for the next twelve hours are saved. Nodes refuse them on any other day.
//   2. The tab's `sessionStorage` has them only in encrypted form. The key for that is in IndexedDB, where
//      scripts cannot export it. Signing out deletes it, which also makes every copy useless: that of a
//      duplicated tab, and the one that the browser keeps to restore a closed tab.
//
// Objects share the console's origin, but their sandbox denies them both kinds of storage. Browsers withhold
// Web Crypto from pages on plain HTTP, so nothing is saved there.

import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js';
import type { Login, Session } from '../session.ts';
import { withDayKeys } from '../sign.ts';

const LIFE_MS = 12 * 3_600_000;
/** The name of the storage item, the database, its object store and the channel between tabs. */
const NAME = 'predastore-login';
const IV_BYTES = 12;

interface Saved {
  /** The id of the encryption key. It begins with the time when the login ends. */
  readonly id: [number, string];
  readonly iv: string;
  readonly ciphertext: string;
}

export function canSaveLogin(): boolean {
  return (crypto as Partial<Crypto>).subtle !== undefined;
}

export async function saveLogin({ keys, role, nowMs, expiresMs }: Session): Promise<void> {
  if (!canSaveLogin()) return;
  const endsMs = Math.min(expiresMs, nowMs + LIFE_MS);
  const login: Login = { keys: withDayKeys(keys, nowMs, endsMs), endsMs, ...(role && { role }) };
  const key = await crypto.subtle.generateKey({ name: 'AES-GCM', length: 256 }, false, [
    'encrypt',
    'decrypt',
  ]);
  const iv = crypto.getRandomValues(new Uint8Array(IV_BYTES));
  const plain = new TextEncoder().encode(JSON.stringify(login));
  const encrypted = new Uint8Array(await crypto.subtle.encrypt({ name: 'AES-GCM', iv }, key, plain));
  const saved: Saved = {
    id: [endsMs, crypto.randomUUID()],
    iv: bytesToHex(iv),
    ciphertext: bytesToHex(encrypted),
  };
  await withKeyStore((store) => {
    // Tabs that were closed without signing out have left their keys behind.
    store.delete(IDBKeyRange.upperBound([nowMs]));
    return store.put(key, saved.id);
  });
  sessionStorage.setItem(NAME, JSON.stringify(saved));
}

/** Undefined if this tab has no login, or the user has signed out of it in another tab. */
export async function savedLogin(): Promise<Login | undefined> {
  const saved = savedInTab();
  if (saved === undefined) return undefined;
  const key: unknown = await withKeyStore((store) => store.get(saved.id));
  if (!(key instanceof CryptoKey)) return undefined;
  const cipher = { name: 'AES-GCM', iv: hexToBytes(saved.iv) };
  const plain = await crypto.subtle.decrypt(cipher, key, hexToBytes(saved.ciphertext));
  return JSON.parse(new TextDecoder().decode(plain)) as Login;
}

/** Also ends the login in duplicates of this tab. */
export async function forgetLogin(): Promise<void> {
  const saved = savedInTab();
  if (saved === undefined) return;
  sessionStorage.removeItem(NAME);
  const channel = new BroadcastChannel(NAME);
  channel.postMessage(saved.id[1]);
  channel.close();
  await withKeyStore((store) => store.delete(saved.id));
}

/** Calls `onEnd` when a duplicate of this tab forgets the login. Returns a function that stops watching. */
export function watchLogin(onEnd: () => void): () => void {
  const channel = new BroadcastChannel(NAME);
  channel.onmessage = ({ data }) => {
    if (data === savedInTab()?.id[1]) onEnd();
  };
  return () => channel.close();
}

function savedInTab(): Saved | undefined {
  let text: string | null;
  try {
    text = sessionStorage.getItem(NAME);
  } catch (error) {
    // The user has blocked storage for this site. `saveLogin` reports that.
    if (error instanceof DOMException && error.name === 'SecurityError') return undefined;
    throw error;
  }
  return text === null ? undefined : (JSON.parse(text) as Saved);
}

/** Resolves with the result of the request once its transaction is committed. */
function withKeyStore<Result>(work: (store: IDBObjectStore) => IDBRequest<Result>): Promise<Result> {
  return new Promise((resolve, reject) => {
    const fail = (cause: DOMException | null): void => reject(cause ?? new Error('IndexedDB has failed.'));
    const opening = indexedDB.open(NAME);
    opening.onupgradeneeded = () => opening.result.createObjectStore(NAME);
    opening.onerror = () => fail(opening.error);
    opening.onsuccess = () => {
      const transaction = opening.result.transaction(NAME, 'readwrite');
      transaction.onabort = () => fail(transaction.error);
      try {
        const request = work(transaction.objectStore(NAME));
        transaction.oncomplete = () => resolve(request.result);
      } catch (error) {
        reject(error instanceof Error ? error : new Error(String(error)));
      }
      // The connection stays open until the transaction has ended.
      opening.result.close();
    };
  });
}
