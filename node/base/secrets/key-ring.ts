/**
 * This node's copies of the cluster keys, stored oldest first in `DATA-DIR/cluster-key`. The file holds older keys
 * that still encrypt a secret, the current key, and possibly a new key that the master is about to activate.
 */
import { readFile } from 'node:fs/promises';
import Type from 'typebox';
import { check } from '../../../protocols/schema/check.ts';
import { KEY_BYTES, type KeyId } from '../../../protocols/schema/secret.ts';
import { Mutex } from '../lib/mutex.ts';
import { orNull } from '../lib/or-null.ts';
import { writeDurably } from '../os/durable-file.ts';
import { keyIdOf } from './sealing.ts';

/** The file format. A new format must increment `format` and keep reading this one. */
const KeyFile = Type.Object({
  format: Type.Literal(1),
  keys: Type.Array(Type.String({ pattern: `^[0-9a-f]{${2 * KEY_BYTES}}$` })),
});

export const RESTORE_KEY =
  'copy a saved cluster-key into the data directory as cluster-key.saved and restart the node';

export class KeyRingError extends Error {
  override readonly name = 'KeyRingError';
  readonly code = 'DAMAGED';
}

type Keys = ReadonlyMap<KeyId, Uint8Array>;

export class KeyRing {
  readonly #file: string;
  #keys: Keys;
  /** Serializes changes, because each change builds on the result of the previous one. */
  readonly #changes = new Mutex();

  private constructor(file: string, keys: Keys) {
    this.#file = file;
    this.#keys = keys;
  }

  /**
   * Also reads the keys that an operator has put beside the file, so that restoring them overwrites no newer key.
   * @throws KeyRingError, or the system's error
   */
  static async open(file: string): Promise<KeyRing> {
    const own = await read(file);
    const saved = [...(await read(`${file}.saved`))].filter(([id]) => !own.has(id));
    return new KeyRing(file, new Map([...saved, ...own]));
  }

  /** Returns the key ids, oldest first. */
  ids(): readonly KeyId[] {
    return [...this.#keys.keys()];
  }

  key(id: KeyId): Uint8Array | null {
    return this.#keys.get(id) ?? null;
  }

  /**
   * Stores a key and resolves once it is on disk.
   * @param isOld stores the key as the oldest, so that it can be pruned
   */
  add(key: Uint8Array, { isOld = false } = {}): Promise<void> {
    const id = keyIdOf(key);
    return this.#change((keys) => {
      if (keys.has(id)) return keys;
      return new Map(isOld ? [[id, key], ...keys] : [...keys, [id, key]]);
    });
  }

  /** Deletes unused keys that are older than the current one. Newer keys are kept, since they are not active yet. */
  forgetOld(current: KeyId, inUse: ReadonlySet<KeyId>): Promise<void> {
    return this.#change((keys) => {
      const at = [...keys.keys()].indexOf(current);
      if (at < 0) return keys;
      const kept = [...keys].filter(([id], index) => index >= at || inUse.has(id));
      return kept.length === keys.size ? keys : new Map(kept);
    });
  }

  /** Deletes all keys, after this node was removed from its cluster. */
  forgetAll(): Promise<void> {
    return this.#change((keys) => (keys.size === 0 ? keys : new Map()));
  }

  #change(next: (keys: Keys) => Keys): Promise<void> {
    return this.#changes.take(async () => {
      const keys = next(this.#keys);
      if (keys === this.#keys) return;
      const hex = [...keys.values()].map((key) => Buffer.from(key).toString('hex'));
      await writeDurably(this.#file, `${JSON.stringify({ format: 1, keys: hex })}\n`);
      this.#keys = keys;
    });
  }
}

async function read(file: string): Promise<Keys> {
  const text = await readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw error;
  });
  if (text === null) return new Map();
  // The check below rejects the file. The parse error is dropped, because its message would contain parts of keys.
  const found: unknown = orNull(() => JSON.parse(text));
  const known = check(KeyFile, found);
  if (!known.ok) {
    throw new KeyRingError(
      `the keys of the cluster in ${file} can't be read (damaged, or of a newer version): remove the file, and this node gets them from other members; if it is the only member, submit the secrets again`,
    );
  }
  const keys = known.value.keys.map((hex) => Uint8Array.from(Buffer.from(hex, 'hex')));
  return new Map(keys.map((key) => [keyIdOf(key), key]));
}
