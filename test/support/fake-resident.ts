/** A deterministic fake of a resident process, for a fake `Executor.launchResident` to return. */
import type { Collected, LaunchSpec, ProcessEnd } from '../../node/worker/process/launch.ts';
import type {
  ProcessListener,
  ProcessSample,
  ResidentProcess,
  ServerAddress,
} from '../../node/worker/process/process-port.ts';

const NO_OUTPUT = { bytes: new Uint8Array(), truncated: false };

export class FakeResident implements ResidentProcess {
  readonly pid = 100;
  readonly preparedAtMs = 0;
  readonly isolation = {
    user: 'nobody',
    limits: 'none',
    sandbox: 'none',
    network: true,
    pinned: true,
  } as const;
  readonly runId: string;
  readonly #daemon: ProcessListener;
  readonly #end = Promise.withResolvers<ProcessEnd>();
  readonly ended = this.#end.promise;
  cpus: readonly number[];
  state: 'running' | 'frozen' | 'ended' = 'running';
  unread = 0;
  isLent = false;
  /** The gateway that reads the pipes in place of the daemon. */
  reader: ProcessListener | null = null;
  /** Handles a call. By default it echoes the event. */
  onCall = (id: string, event: string): void => this.write(id, 'value', event);

  /** The process accepts calls once the test has called `write('-', 'ready')`. */
  constructor(order: LaunchSpec, listener: ProcessListener, kill: AbortSignal) {
    this.cpus = order.cpus;
    this.runId = order.name;
    this.#daemon = listener;
    const onKill = (): void => this.exit({ exitStatus: 137, signal: 'SIGKILL', killed: true });
    kill.addEventListener('abort', onKill);
    if (kill.aborted) onKill();
  }

  get #listener(): ProcessListener {
    return this.reader ?? this.#daemon;
  }

  write(id: string, kind: string, body = ''): void {
    if (this.state === 'running')
      this.#listener.onResponse(Buffer.from(`${id} ${kind} ${Buffer.byteLength(body)}\n${body}`));
  }

  print(text: string): void {
    this.#listener.onOutput('stdout', Buffer.from(text));
  }

  exit(end: Partial<ProcessEnd> = {}): void {
    this.state = 'ended';
    this.#end.resolve({
      exitStatus: 1,
      signal: null,
      killed: false,
      executionTimeNs: 0,
      usage: null,
      isGone: true,
      stdout: NO_OUTPUT,
      stderr: NO_OUTPUT,
      outOfMemoryAtBytes: null,
      overDisk: null,
      ...end,
    });
  }

  send(frame: Buffer): void {
    const text = frame.toString();
    if (this.state === 'ended') this.unread += frame.length;
    else
      queueMicrotask(() => this.onCall(text.slice(0, text.indexOf(' ')), text.slice(text.indexOf('\n') + 1)));
  }

  freeze(onFrozen?: (frozen: { pids: number[] }) => void): void {
    if (this.state === 'running') this.state = 'frozen';
    onFrozen?.({ pids: [] });
  }

  thaw(): void {
    if (this.state === 'frozen') this.state = 'running';
  }

  lendPipes(): [] | null {
    this.isLent = true;
    return [];
  }

  takePipesBack(): void {
    this.isLent = false;
  }

  server: ServerAddress | null = null;
  drainOutput(): void {}
  countRun(): void {}
  unreadBytes = (): number => this.unread;
  members = async (): Promise<number[]> => [this.pid, this.pid + 1];
  memoryBytes = (): number => 10 * 1024 ** 2;
  sample = (): ProcessSample | null => null;
  usage = (): null => null;
  storeValue = async (value: Uint8Array): Promise<Collected> => ({
    value: { json: Buffer.from(value).toString() },
  });
}
