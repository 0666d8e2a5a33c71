/**
 * The interactive mode of `fsched top`. It redraws on cluster events, on key presses, and every two seconds for values
 * without events, such as load. An unreachable node is retried indefinitely.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { RunDetail } from '../../client/index.ts';
import type { ApiClient } from '../api-client.ts';
import { followEvents } from '../event-stream.ts';
import { CliError, EXIT, type ExitCode, messageOf } from '../exit-codes.ts';
import { onInterrupt } from '../signals.ts';
import { drawFrame, type Frame } from './frame.ts';
import { type Action, FIRST_VIEW, press, selectedOf, type View } from './keys.ts';
import { type Picture, readPicture } from './picture.ts';
import { Screen } from './screen.ts';

const PERIOD_MS = 2_000;
/** The minimum interval between refreshes, however many events arrive. */
const PAUSE_MS = 500;
/** How long a notice stays on the screen. */
const NOTICE_MS = 4_000;

export interface Clients {
  /** A client that allows stale reads. */
  readonly staleClient: ApiClient;
  readonly masterClient: ApiClient;
  /** A client without a timeout, for the event stream. */
  readonly eventClient: ApiClient;
}

/** Runs until the user quits, and returns the exit code. Throws if the first refresh fails. */
export async function showLive(clients: Clients, colour: boolean): Promise<ExitCode> {
  const first = await readPicture(clients.staleClient, clients.masterClient);
  const top = new Top(clients, colour, first);
  return top.run();
}

class Top {
  readonly #clients: Clients;
  readonly #colour: boolean;
  readonly #over = new AbortController();
  readonly #screen: Screen;
  #picture: Picture;
  #view: View = FIRST_VIEW;
  #run: RunDetail | null = null;
  #frame: Frame | null = null;
  #notice: string | null = null;
  /** The error to show while the node is unreachable. */
  #error: string | null = null;
  #exitCode: ExitCode = EXIT.OK;
  /** Triggers the next refresh immediately. */
  #wake = (): void => {};

  constructor(clients: Clients, colour: boolean, picture: Picture) {
    this.#clients = clients;
    this.#colour = colour;
    this.#picture = picture;
    this.#screen = new Screen({
      onKey: (character, key) => {
        const { view, action } = press(this.#view, character, key, this.#frame ?? this.#draw());
        const isOther = view.screen !== this.#view.screen;
        this.#view = view;
        if (isOther) {
          this.#run = null;
          this.#wake();
        }
        if (action !== null) this.#fulfil(action);
        this.#draw();
      },
      onResize: () => this.#draw(),
      onGone: () => this.#over.abort(),
    });
  }

  async run(): Promise<ExitCode> {
    using _screen = this.#screen;
    const forget = onInterrupt((signal) => {
      this.#exitCode = signal === 'SIGTERM' ? EXIT.TERMINATED : EXIT.INTERRUPTED;
      this.#over.abort();
    });
    try {
      this.#draw();
      await Promise.all([this.#follow(), this.#refresh()]);
    } finally {
      this.#over.abort();
      forget();
    }
    return this.#exitCode;
  }

  #draw(): Frame {
    const frame = drawFrame(
      {
        picture: this.#picture,
        view: this.#view,
        run: this.#run,
        notice: this.#error ?? this.#notice,
        nowMs: Date.now(),
      },
      { ...this.#screen.size, colour: this.#colour },
    );
    this.#frame = frame;
    this.#screen.paint(frame.lines, frame.marked);
    return frame;
  }

  #fulfil(wish: Action): void {
    if (wish.type === 'cancel') return void this.#cancel(wish.run);
    if (wish.type === 'interrupt') this.#exitCode = EXIT.INTERRUPTED;
    this.#over.abort();
  }

  async #cancel(id: string): Promise<void> {
    const message = await this.#clients.masterClient
      .delete('/runs/{run_id}', { path: { run_id: id } })
      .then(({ state }) => `run ${id} is ${state}`, messageOf);
    this.#notice = message;
    this.#wake();
    this.#draw();
    await delay(NOTICE_MS, null, { signal: this.#over.signal }).catch(() => null);
    if (this.#notice === message) this.#notice = null;
  }

  /** Refreshes on each event. If the stream fails, the periodic refresh continues. */
  async #follow(): Promise<void> {
    const { signal } = this.#over;
    const wake = (): void => this.#wake();
    try {
      for await (const _event of followEvents(this.#clients.eventClient, {}, signal, wake)) this.#wake();
    } catch {
      // The next refresh reports the problem.
    }
  }

  async #refresh(): Promise<void> {
    const { signal } = this.#over;
    const { staleClient, masterClient } = this.#clients;
    while (!signal.aborted) {
      const woken = new AbortController();
      this.#wake = () => woken.abort();
      try {
        const id = this.#view.screen === 'run' ? selectedOf(this.#view, this.#frame?.ids ?? []) : null;
        const [picture, run] = await Promise.all([
          readPicture(staleClient, masterClient, this.#picture),
          id === null ? null : staleClient.get('/runs/{run_id}', { path: { run_id: id } }).catch(() => null),
        ]);
        this.#picture = picture;
        this.#run = run ?? this.#run;
        this.#error = null;
      } catch (error) {
        if (!(error instanceof CliError)) throw error;
        this.#error = error.message;
      }
      if (signal.aborted) return;
      this.#draw();
      await delay(PAUSE_MS, null, { signal }).catch(() => null);
      await delay(PERIOD_MS, null, { signal: AbortSignal.any([signal, woken.signal]) }).catch(() => null);
    }
  }
}
