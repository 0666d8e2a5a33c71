/**
 * The versions of /etc/resolv.conf that sandboxes see. A mount of the machine's own file would keep the old one when
 * that is replaced, so these are copies that are rewritten in place.
 */
import { constants, readFileSync, unwatchFile, watchFile } from 'node:fs';
import { mkdir, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { orNull } from '../../base/lib/or-null.ts';
import type { Logger } from '../../base/lib/ports.ts';
import { shareCalls } from '../../base/lib/shared-calls.ts';
import { NAME_SERVERS } from '../../base/net/addresses.ts';
import { parseResolverSettings, RESOLV_CONF, type ResolverSettings } from '../../base/net/resolv-conf.ts';

const confined = (text: string, { servers }: ResolverSettings): string =>
  NAME_SERVERS.slice(0, servers.length)
    .map((address) => `nameserver ${address}\n`)
    .join('') + text.replace(/^[ \t]*nameserver\b.*\n?/gm, '');

export interface ResolverFilesOptions {
  /** Where the copies are kept. */
  readonly directory: string;
  /** @default RESOLV_CONF */
  readonly source?: string;
  /** The interval between checks of the source. @default 1000 */
  readonly intervalMs?: number;
}

interface ResolverFilesDependencies {
  readonly onChange: () => void;
  readonly logger: Logger;
}

export class ResolverFiles implements AsyncDisposable {
  readonly #options: Required<ResolverFilesOptions>;
  readonly #deps: ResolverFilesDependencies;
  /** Null until the first use, from which on the source is watched. */
  #read: { readonly text: string; readonly settings: ResolverSettings } | null = null;
  #writtenText: string | null = null;

  constructor(options: ResolverFilesOptions, dependencies: ResolverFilesDependencies) {
    this.#options = { source: RESOLV_CONF, intervalMs: 1000, ...options };
    this.#deps = dependencies;
  }

  get settings(): ResolverSettings {
    return this.#current().settings;
  }

  /**
   * Returns the file to mount. A confined process asks the node's name server instead of the machine's.
   * @throws if the file cannot be written
   */
  async pathOf(isConfined: boolean): Promise<string> {
    if (this.#writtenText !== this.#current().text) await this.#write();
    return join(this.#options.directory, isConfined ? 'confined' : 'host');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    unwatchFile(this.#options.source, this.#follow);
    await rm(this.#options.directory, { recursive: true, force: true });
  }

  #current(): { readonly text: string; readonly settings: ResolverSettings } {
    const { source, intervalMs: interval } = this.#options;
    if (this.#read !== null) return this.#read;
    // Unlike inotify, this follows a link, and survives the replacement of the file or of its directory.
    watchFile(source, { interval, persistent: false }, this.#follow);
    return this.#reread();
  }

  #reread(): { readonly text: string; readonly settings: ResolverSettings } {
    const text = orNull(() => readFileSync(this.#options.source, 'utf8')) ?? '';
    this.#read = { text, settings: parseResolverSettings(text) };
    return this.#read;
  }

  readonly #follow = (): void => {
    this.#reread();
    this.#deps.onChange();
    this.#write().catch((err: unknown) =>
      this.#deps.logger.warn({ err }, `running functions keep the previous ${RESOLV_CONF}`),
    );
  };

  readonly #write = shareCalls(async (): Promise<void> => {
    const { directory } = this.#options;
    const { text, settings } = this.#current();
    if (text === this.#writtenText) return;
    await mkdir(directory, { recursive: true });
    for (const [name, content] of Object.entries({ host: text, confined: confined(text, settings) })) {
      // A reader must never find the file empty, so it is shortened only afterwards.
      await using file = await open(join(directory, name), constants.O_WRONLY | constants.O_CREAT);
      await file.chmod(0o644);
      await file.writeFile(content);
      await file.truncate(Buffer.byteLength(content));
    }
    this.#writtenText = text;
  });
}
