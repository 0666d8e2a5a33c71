/** The certificate of a node's listeners: loads and reloads it, and warns before it expires. */

import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import { certificateWarning, loadTls, TlsError, type TlsFiles, type TlsPair } from '../../calls/http/tls.ts';

/** The interval between checks of the certificate's expiry. */
const EXPIRY_PERIOD_MS = 12 * 3_600_000;

interface Dependencies {
  /** Called when `pair` has changed. */
  readonly onLoad: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class Certificate {
  /** Null before `start`. */
  pair: TlsPair | null = null;
  readonly #files: TlsFiles;
  readonly #deps: Dependencies;
  #stopWatching: Cancel = () => {};

  constructor(files: TlsFiles, dependencies: Dependencies) {
    this.#files = files;
    this.#deps = dependencies;
  }

  get warning(): ReturnType<typeof certificateWarning> {
    return this.pair && certificateWarning(this.pair, this.#deps.clock.nowMs());
  }

  /**
   * An expired certificate does not prevent startup, because the node can still vote in elections and run functions.
   * @throws TlsError
   */
  async start(): Promise<void> {
    const { clock, logger } = this.#deps;
    this.#use(await loadTls(this.#files));
    const checkExpiry = (): void => {
      const { warning } = this;
      if (warning?.refused) logger.error({}, warning.message);
      else if (warning) logger.warn({}, warning.message);
    };
    checkExpiry();
    this.#stopWatching = clock.every(EXPIRY_PERIOD_MS, checkExpiry);
  }

  stop(): void {
    this.#stopWatching();
  }

  /** If the new files are invalid, logs an error and keeps the old certificate and key. */
  async reload(): Promise<void> {
    const { clock, logger } = this.#deps;
    try {
      const pair = await loadTls(this.#files);
      const warning = certificateWarning(pair, clock.nowMs());
      if (warning?.refused) throw new TlsError('CERTIFICATE', warning.message);
      this.#use(pair);
      logger.info({ validTo: new Date(pair.validToMs).toISOString() }, 'certificate reloaded');
      if (warning !== null) logger.warn({}, warning.message);
    } catch (error) {
      if (!(error instanceof TlsError)) throw error;
      logger.error(
        { err: error },
        `reload failed, so the previous certificate stays in use: ${error.message}`,
      );
    }
  }

  #use(pair: TlsPair): void {
    this.pair = pair;
    this.#deps.onLoad();
  }
}
