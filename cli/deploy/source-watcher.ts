/**
 * Detects changes to the files that `deploy` would upload. It watches directories instead of files, because many
 * editors save by renaming a new file over the old one. An event is only a hint to compare the files again.
 */
import { type FSWatcher, lstatSync, readdirSync, statSync, watch } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { orNull } from '../../node/base/lib/or-null.ts';
import { ignoreRules } from '../../node/code/bundle/pack.ts';

/** The file writes of one editor save, or of one checkout, are assumed to be at most this far apart. */
const QUIET_MS = 30;
/** Network and container mounts send no events, so the files are also compared periodically. */
const POLL = { minMs: 1000, maxShare: 0.05 };

/** Swap, lock and backup files of Vim, Emacs, JetBrains IDEs, GNOME editors and Kate, and Python's bytecode cache. */
const SCRATCH =
  /^(\..*\.sw[a-x]|4913|.*~|\.#.*|#.*#|.*___jb_(tmp|old)___|\.goutputstream-.*|.*\.kate-swp|__pycache__)$/;

export const isScratch = (path: string): boolean => SCRATCH.test(basename(path));

export class SourceWatcher implements Disposable {
  readonly #path: string;
  readonly #watchers = new Map<string, FSWatcher>();
  #event = new AbortController();
  #seen: string;
  #scanMs = 0;

  constructor(path: string) {
    this.#path = path;
    this.#seen = this.#scan();
  }

  /** Resolves once the files differ from what they were at the previous call, and have stopped changing. */
  async changed(): Promise<void> {
    let current = this.#scan();
    while (current === this.#seen) {
      const waitMs = Math.max(POLL.minMs, this.#scanMs / POLL.maxShare);
      await delay(waitMs, undefined, { signal: this.#event.signal }).catch(() => delay(this.#scanMs));
      current = this.#scan();
    }
    const before = this.#seen;
    do {
      this.#seen = current;
      await delay(QUIET_MS);
      current = this.#scan();
    } while (current !== this.#seen);
    if (current === before) await this.changed();
  }

  [Symbol.dispose](): void {
    this.#watchOnly(new Map());
  }

  /** Returns a fingerprint of the files, and watches the directories that exist now. */
  #scan(): string {
    const startedMs = performance.now();
    this.#event = new AbortController();
    const directories = new Map<string, string>();
    const files: string[] = [];
    const stamp = (path: string, read = lstatSync): void => {
      const stats = orNull(() => read(path));
      files.push(`${path} ${stats?.ino} ${stats?.size} ${stats?.mtimeMs} ${stats?.mode}`);
    };
    // The key includes the inode, because a directory that was deleted and created again needs a new watcher.
    const enter = (path: string) => directories.set(`${path} ${orNull(() => statSync(path).ino)}`, path);
    const isIgnored = ignoreRules(this.#path);
    const walk = (parent: string): void => {
      const directory = join(this.#path, parent);
      enter(directory);
      for (const entry of orNull(() => readdirSync(directory, { withFileTypes: true })) ?? []) {
        const path = parent + entry.name;
        if (isScratch(path) || orNull(() => isIgnored(path, entry.isDirectory()))) continue;
        if (entry.isDirectory()) walk(`${path}/`);
        else stamp(join(this.#path, path));
      }
    };
    if (orNull(() => statSync(this.#path).isDirectory())) walk('');
    else {
      enter(dirname(this.#path));
      stamp(this.#path, statSync);
    }
    this.#watchOnly(directories);
    this.#scanMs = performance.now() - startedMs;
    return files.sort().join('\n');
  }

  #watchOnly(directories: ReadonlyMap<string, string>): void {
    for (const [key, watcher] of this.#watchers) {
      if (directories.has(key)) continue;
      watcher.close();
      this.#watchers.delete(key);
    }
    const hint = (): void => this.#event.abort();
    for (const [key, path] of directories) {
      // If the system has run out of file watches, polling detects the change instead.
      const watcher = this.#watchers.get(key) ?? orNull(() => watch(path, hint).on('error', hint));
      if (watcher !== null) this.#watchers.set(key, watcher);
    }
  }
}
