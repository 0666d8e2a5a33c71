/** A simulated process that takes calls: by the runtime protocol, or as a web server. */
import type { LoanPorts } from '../../../../node/calls/gateway/loans/ports.ts';
import type { Collected } from '../../../../node/worker/process/launch.ts';
import type {
  Frozen,
  ProcessListener,
  ResidentProcess,
  ServerConnection,
  ServerPort,
} from '../../../../node/worker/process/process-port.ts';
import type { OutputStream } from '../../../../protocols/schema/attempt.ts';
import { isServer } from '../../../../protocols/schema/function.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { exceptionOf, type ProcessSetup, SimulatedProcess } from './process.ts';

const MEMORY_BYTES = 10 * 2 ** 20;

export class SimulatedResident extends SimulatedProcess implements ResidentProcess {
  readonly server: string | null;
  readonly storeValue: (value: Uint8Array) => Promise<Collected>;
  readonly #daemon: ProcessListener;
  /** Null while the pipes are lent, and no gateway has them open. */
  #reader: ProcessListener | null;
  readonly #unread: ((reader: ProcessListener) => void)[] = [];
  #input = Buffer.alloc(0);
  #cpuMs = 0;

  constructor(setup: ProcessSetup, daemon: ProcessListener, storeValue: SimulatedResident['storeValue']) {
    super(setup);
    const { process, job } = setup.launch;
    this.server = isServer(process) && job.kind !== 'worker' ? String(setup.pid) : null;
    this.storeValue = storeValue;
    this.#daemon = daemon;
    this.#reader = daemon;
  }

  start(source: string): void {
    try {
      this.load(source);
      this.#write('-', 'ready');
    } catch (error) {
      this.#write('-', 'exception', JSON.stringify(exceptionOf(error)));
      this.exit({ exitStatus: 1 });
    }
  }

  send(bytes: Buffer): void {
    this.#input = Buffer.concat([this.#input, bytes]);
    this.clock.soon(() => this.#read());
  }

  override print(stream: OutputStream, text: string): void {
    this.#emit((reader) => reader.onOutput(stream, Buffer.from(text)));
  }

  readWith(reader: ProcessListener | null): void {
    this.#reader = reader;
    this.setup.clock.soon(() => this.drainOutput());
  }

  drainOutput(): void {
    while (this.#reader !== null && this.#unread.length > 0) this.#unread.shift()?.(this.#reader);
  }

  lendPipes() {
    this.readWith(null);
    return this.hasEnded ? null : [{ fd: this.pid, inode: '' }];
  }

  takePipesBack = (): void => this.readWith(this.#daemon);
  unreadBytes = (): number => this.#input.length;
  members = async (): Promise<number[]> => [this.pid];
  thaw = (): void => this.clock.resume();
  memoryBytes = (): number => MEMORY_BYTES;
  usage = (): null => null;
  countRun(): void {}
  override sample = () =>
    this.hasEnded ? null : { cpuMs: this.#cpuMs, queuedMs: 0, memoryBytes: MEMORY_BYTES, isRunnable: false };

  freeze(onFrozen?: (frozen: Frozen) => void): void {
    this.clock.pause();
    onFrozen?.({ pids: [this.pid] });
  }

  /** Each connection serves one request, whose body the handler does not get. */
  connect(): ServerConnection {
    let isReleased = false;
    let piped = '';
    return {
      isReused: false,
      isRequestSent: true,
      send: ({ method, target }, _traceparent, listener, whole) => {
        void this.ended.then(() => isReleased || listener.onError('it closed the connection', 'unknown'));
        this.clock.after(1, async () => {
          const input = String(Buffer.from(whole ?? [])) || piped || target;
          const result = await this.call({ method, target }, '', {}, input);
          const { status = 200, body = '' } =
            ('json' in result ? JSON.parse(result.json) : { status: 500 }) ?? {};
          if (isReleased || this.hasEnded) return;
          listener.onHead({ status, headers: [['content-length', String(Buffer.byteLength(body))]] });
          if (body !== '' && !isReleased) listener.onData(Buffer.from(body));
          if (!isReleased) listener.onEnd(false);
        });
      },
      pipe: (input) => void input.on('data', (chunk) => (piped += chunk)),
      breakOffRequest() {},
      pause() {},
      resume() {},
      release() {
        isReleased = true;
      },
    };
  }

  #read(): void {
    for (let end = this.#input.indexOf('\n'); end >= 0; end = this.#input.indexOf('\n')) {
      const [id = '', kind, , length, ...rest] = this.#input.toString('utf8', 0, end).split(' ');
      const next = end + 1 + Number(length);
      if (next > this.#input.length) return;
      const event = this.#input.toString('utf8', end + 1, next);
      this.#input = this.#input.subarray(next);
      if (id === 'stop') this.terminate();
      else if (kind !== 'ack' && kind !== 'cancel')
        void this.#answer(id, event, JSON.parse(rest.join(' ') || '{}'));
    }
  }

  /** A call computes for as long as it lasts. */
  async #answer(id: string, event: string, variables: Record<string, string>): Promise<void> {
    const beganMs = this.clock.monotonicMs();
    const result = await this.call(JSON.parse(event), id, variables);
    this.#cpuMs += this.clock.monotonicMs() - beganMs;
    if ('json' in result) this.#write(id, 'value', result.json);
    else this.#write(id, 'exception', JSON.stringify(result.exception));
  }

  #write(id: string, kind: string, body = ''): void {
    this.#emit((reader) =>
      reader.onResponse(Buffer.from(`${id} ${kind} ${Buffer.byteLength(body)}\n${body}`)),
    );
  }

  #emit(deliver: (reader: ProcessListener) => void): void {
    if (!this.hasEnded) this.#unread.push(deliver);
    this.drainOutput();
  }
}

/** How a gateway reaches the processes of its node. */
export const loanPortsOf = (find: (pid: number) => SimulatedResident | undefined): LoanPorts => ({
  openPipes({ pipes: [pipe] }, { session }) {
    const resident = find(pipe?.fd ?? 0);
    if (resident === undefined) throw new Error('the process has ended');
    resident.readWith(session);
    return {
      send: (frame) => resident.send(frame),
      drainOutput: () => resident.drainOutput(),
      close() {
        resident.readWith(null);
        return resident.unreadBytes();
      },
    };
  },
  openServer: (address): ServerPort => ({
    take: () => null,
    async open() {
      const connection = find(Number(address))?.connect();
      return connection ? succeed(connection) : fail({ cause: 'its process has ended', fate: 'gone' });
    },
    keepIdle() {},
    close() {},
  }),
  thaw(frozen) {
    for (const pid of 'pids' in frozen ? frozen.pids : []) find(pid)?.thaw();
  },
  sample: (pid) => find(pid)?.sample() ?? null,
});
