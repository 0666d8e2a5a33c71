/**
 * An exclusive flock(2) on a directory. Node has no flock, so a helper shell takes the lock with util-linux `flock`
 * and keeps the descriptor open.
 *
 * The directory is open only while the lock is held or awaited, so that it can be unmounted at other times. No matter
 * how this process exits, the shell sees the end of its input and exits too, which releases the lock.
 */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { createInterface, type Interface } from 'node:readline';
import { CodedError } from '../../../protocols/schema/outcome.ts';
import { USUAL_PATH } from './search-path.ts';
import { startProcess } from './start-process.ts';

export type FlockErrorCode = 'FLOCK_MISSING' | 'FLOCK_TIMEOUT' | 'FLOCK_FAILED' | 'FLOCK_LOST';

/** A failure to take or hold the lock. The message includes the remedy. */
export class FlockError extends CodedError<FlockErrorCode> {
  override readonly name = 'FlockError';
}

export interface FlockOptions {
  readonly directory: string;
  /** How long to wait for other programs to release the lock. @default 10000 */
  readonly timeoutMs?: number;
  /** The search path for `sh` and `flock`. @default the usual system directories */
  readonly searchPath?: string;
}

const DEFAULT_TIMEOUT_MS = 10_000;
const ENDED = 'failed its helper has ended';

/**
 * The helper shell's script. Each request and each response is one line. The `command` builtin prevents a failed
 * redirection from ending the shell.
 */
const SCRIPT = `
command -v flock >/dev/null || { echo missing; exit; }
echo ready
while read -r request; do
  case $request in
    lock) if ! command exec 9<"$1"; then echo "failed cannot open $1"
          elif flock -x -w "$2" -E 75 9; then echo locked
          else code=$?; exec 9<&-; [ $code = 75 ] && echo timeout || echo "failed flock ended with $code"; fi ;;
    unlock) exec 9<&-; echo unlocked ;;
  esac
done 2>/dev/null`;

export class DirectoryFlock implements AsyncDisposable {
  readonly #options: Required<FlockOptions>;
  #helper: Helper | null = null;

  constructor({ directory, timeoutMs = DEFAULT_TIMEOUT_MS, searchPath = USUAL_PATH }: FlockOptions) {
    this.#options = { directory, timeoutMs, searchPath };
  }

  /** @throws FlockError */
  async acquire(): Promise<void> {
    const { directory, timeoutMs } = this.#options;
    if (this.#helper === null || this.#helper.hasEnded) this.#helper = await Helper.start(this.#options);
    const response = await this.#helper.ask('lock');
    if (response === 'locked') return;
    if (response === 'timeout') {
      const message = `another program has held the lock of ${directory} for ${timeoutMs} ms`;
      throw new FlockError('FLOCK_TIMEOUT', `${message}: find it with "fuser -v ${directory}" or lslocks`);
    }
    throw new FlockError('FLOCK_FAILED', `${directory} can't be locked: ${response.replace(/^failed /, '')}`);
  }

  /** @throws FlockError if the lock was lost while it was held */
  async release(): Promise<void> {
    if ((await this.#helper?.ask('unlock')) === 'unlocked') return;
    const message = `the helper that held the lock of ${this.#options.directory} has ended`;
    throw new FlockError('FLOCK_LOST', `${message}: others may have changed it meanwhile`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const helper = this.#helper;
    this.#helper = null;
    await helper?.stop();
  }
}

/** The helper shell, which handles requests in order. */
class Helper {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: Interface;
  readonly #waiting: ((response: string) => void)[] = [];
  readonly #ended: Promise<void>;
  hasEnded = false;

  private constructor(child: ChildProcessWithoutNullStreams) {
    this.#child = child;
    this.#child.stdin.on('error', () => {});
    this.#child.stderr.resume();
    this.#lines = createInterface({ input: this.#child.stdout });
    this.#lines.on('line', (line) => this.#waiting.shift()?.(line));
    this.#ended = new Promise((resolve) => {
      const end = (why: string) => {
        this.hasEnded = true;
        for (const response of this.#waiting.splice(0)) response(why);
        resolve();
      };
      this.#child.on('error', (error) => end(`failed ${error.message}`));
      this.#child.on('close', () => end(ENDED));
    });
  }

  static async start({ directory, timeoutMs, searchPath }: Required<FlockOptions>): Promise<Helper> {
    const seconds = String(timeoutMs / 1000);
    // Use a new session, so that Ctrl-C in the terminal does not release the lock before we are done.
    const options = { cwd: '/', env: { PATH: searchPath, LC_ALL: 'C' }, detached: true };
    const started = await startProcess(() => spawn('sh', ['-c', SCRIPT, 'sh', directory, seconds], options));
    const helper = started.ok ? new Helper(started.value) : null;
    const greeting = helper === null ? '' : await helper.#nextResponse();
    if (helper !== null && greeting === 'ready') return helper;
    await helper?.stop();
    const why = started.ok ? greeting.replace(/^failed /, '') : started.error.message;
    const reason = greeting === 'missing' ? '' : ` (${why})`;
    throw new FlockError(
      'FLOCK_MISSING',
      `locking ${directory} needs the programs sh and flock, and resources to start them: install util-linux${reason}`,
    );
  }

  ask(request: 'lock' | 'unlock'): Promise<string> {
    const response = this.#nextResponse();
    this.#child.stdin.write(`${request}\n`);
    return response;
  }

  /** Signals the helper's process group, which also ends a waiting `flock`. */
  async stop(): Promise<void> {
    if (!this.hasEnded && this.#child.pid !== undefined) {
      this.#child.stdin.end();
      try {
        process.kill(-this.#child.pid, 'SIGTERM');
      } catch {
        // The helper exited just before the signal was sent.
      }
    }
    await this.#ended;
    this.#lines.close();
  }

  #nextResponse(): Promise<string> {
    return new Promise((resolve) => {
      if (this.hasEnded) resolve(ENDED);
      else this.#waiting.push(resolve);
    });
  }
}
