/**
 * A real site with one fake process, and both real sides of loans and tickets. A web server's requests go over a real
 * Unix socket, and wait there until the test responds. Time is fake.
 */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { deserialize, serialize } from 'node:v8';
import { Borrower } from '../../node/calls/gateway/loans/borrower.ts';
import { HeldCalls } from '../../node/calls/gateway/loans/held-calls.ts';
import { Lender } from '../../node/calls/gateway/loans/lender.ts';
import type { FromHolder, ToLender } from '../../node/calls/gateway/loans/messages.ts';
import { WaitingCalls } from '../../node/calls/gateway/loans/waiting-calls.ts';
import { DomainLoads } from '../../node/calls/host/domain-loads.ts';
import { FunctionSite } from '../../node/calls/host/function-site.ts';
import { CallSampler } from '../../node/calls/host/sampling/call-sampler.ts';
import type { LoanUse, LogChunk } from '../../node/calls/host/types.ts';
import { unenforcedMember } from '../../node/llc/classes/unenforced.ts';
import { CoRunnerTracker } from '../../node/worker/co-runners.ts';
import { PooledServerPort } from '../../node/worker/exec/resident/server-port.ts';
import { ProcessPool } from '../../node/worker/handlers/process-pool.ts';
import type { Executor } from '../../node/worker/process/executor.ts';
import type { ProcessListener } from '../../node/worker/process/process-port.ts';
import { instanceWorkload } from '../../node/worker/workload.ts';
import type { Dispatch } from '../../protocols/schema/attempt.ts';
import type {
  CallStream,
  RequestHead,
  ResponseHead,
  StreamProducer,
} from '../../protocols/schema/call-stream.ts';
import type { CallTiming } from '../../protocols/schema/call-timing.ts';
import type { Call, CallResult, FinishedCache } from '../../protocols/schema/invocation.ts';
import { fail, succeed } from '../../protocols/schema/outcome.ts';
import { FakeExecutor } from '../unit/node/worker/fakes.ts';
import { unexpected } from './builders/calls.ts';
import { aPace } from './builders/calls-gateway.ts';
import { dispatchOf } from './builders/entities.ts';
import { handlerTask } from './builders/handler-task.ts';
import { FakeClock, settled } from './fake-clock.ts';
import { FakeResident } from './fake-resident.ts';
import { plainSockets } from './plain-sockets.ts';
import { silentLogger as logger } from './silent-logger.ts';

export const TIME_LIMIT_MS = 5000;
const EVENT = Buffer.from('{"n":3}');

/** One direction between the daemon and a gateway. It copies each message, as IPC does. */
export class Wire {
  /** The bytes of all messages so far. */
  text = '';
  count = 0;
  isHeld = false;
  readonly #due: (() => void)[] = [];

  post<Message>(message: Message, receive: (copy: Message) => void): void {
    const bytes = serialize(message);
    this.count += 1;
    this.text += bytes.toString('latin1');
    this.#due.push(() => receive(deserialize(bytes)));
    queueMicrotask(() => this.isHeld || this.#due.shift()?.());
  }

  release(): void {
    this.isHeld = false;
    while (this.#due.length > 0) this.#due.shift()?.();
  }
}

/** Waits for I/O while the fake clock stands still. */
export async function until(condition: () => unknown): Promise<void> {
  for (const endMs = Date.now() + 30_000; !condition(); await settled())
    assert.ok(Date.now() < endMs, `never true: ${condition}`);
}

export class RecordedStream implements CallStream {
  readonly request: RequestHead | null;
  readonly input = new PassThrough();
  readonly #clock: FakeClock;
  beganAtMs: number | undefined;
  producer: StreamProducer | undefined;
  head: ResponseHead | undefined;
  body = '';
  hasRoom = true;
  isEnded = false;

  constructor(request: Partial<RequestHead> | null, clock: FakeClock) {
    this.request = request && {
      method: 'GET',
      target: '/',
      headers: [['Host', 'f']],
      input: 'none',
      ...request,
    };
    this.#clock = clock;
  }

  attach(producer: StreamProducer): void {
    this.producer = producer;
  }

  openInput(): PassThrough {
    return this.input;
  }

  begin(head: ResponseHead): void {
    this.head = head;
    this.beganAtMs = this.#clock.monotonicMs();
  }

  write(chunk: Uint8Array): boolean {
    this.body += Buffer.from(chunk).toString('latin1');
    return this.hasRoom;
  }

  end(): void {
    this.isEnded = true;
  }
}

export async function lendingSite({
  runtime = 'http' as 'http' | 'node',
  concurrency = 4,
  order = {} as Partial<Dispatch>,
} = {}) {
  const clock = new FakeClock();
  const deployment = { handler: { runtime, file: 'a', name: 'a' }, dependencies: null, revision: 3 };
  const task = { ...handlerTask('f'), deployment, settings: { sizeFrom: 'n' } };
  const directory = mkdtempSync(join(tmpdir(), 'fsched-loans-'));
  const address = join(directory, 's');
  const requests: { request: IncomingMessage; response: ServerResponse }[] = [];
  const server = createServer((request, response) => requests.push({ request, response }));
  const sockets: Socket[] = [];
  server.on('connection', (socket) => sockets.push(socket));
  await once(server.listen(address), 'listening');

  const residents: FakeResident[] = [];
  /** The readers of the process's pipes. The gateway's takes precedence. */
  const pipes = {
    daemon: null as ProcessListener | null,
    gateway: null as ProcessListener | null,
    sent: [] as string[],
    canOpen: true,
    hadTwoReaders: false,
  };
  const reader: ProcessListener = {
    onResponse: (bytes) => (pipes.gateway ?? pipes.daemon)?.onResponse(bytes),
    onOutput: (stream, bytes) => (pipes.gateway ?? pipes.daemon)?.onOutput(stream, bytes),
  };
  const send = (frame: Buffer) => void pipes.sent.push(frame.toString());
  const launchResident: Executor['launchResident'] = async (spec, listener, kill) => {
    const resident = Object.assign(new FakeResident(spec, reader, kill), { send });
    if (runtime === 'http') resident.server = address;
    pipes.daemon = listener;
    residents.push(resident);
    clock.after(1, () => resident.write('-', 'ready'));
    return succeed(resident);
  };

  const topology = { domains: [{ id: 0, cpus: [0], ways: 16, wayBytes: 1 }] };
  const member = unenforcedMember({ taskId: 'f', domain: 0, guarantee: null }, topology);
  const cache = { watchers: new Set<() => void>(), spans: 0, written: Promise.resolve(), cpuMs: 0 };
  const span = {
    end() {
      cache.spans -= 1;
      return member.current;
    },
  };
  Object.assign(member, {
    watch(listener: () => void) {
      cache.watchers.add(listener);
      return () => cache.watchers.delete(listener);
    },
    beginCall() {
      cache.spans += 1;
      return cache.written.then(() => span);
    },
  });

  const logs: LogChunk[] = [];
  const reported: LoanUse[] = [];
  /** By address, how each gateway serves a call that is passed to it. */
  const hosts = new Map<string | null, (call: Call) => Promise<CallResult>>();
  /** The request id and the address of each call that was passed on with its payload. */
  const passed: string[] = [];
  const passTo = (to: string | null, call: Call): Promise<CallResult> => {
    passed.push(`${call.requestId} ${to}`);
    return hosts.get(to)?.(call) ?? site.call(call);
  };
  let ids = 0;
  const pool = new ProcessPool({
    executor: Object.assign(new FakeExecutor(), { launchResident }),
    clock,
    random: { next: () => 0, id: () => `p${++ids}` },
  });
  const site: FunctionSite = new FunctionSite(
    {
      onLog: (chunk) => logs.push(chunk),
      onUnfit() {},
      onShrunk() {},
      onCondition: async () => false,
      sizeOf: (event) => event.length,
      passTo: (user, call) => passTo(user.address, call),
    },
    [0],
    {
      topology,
      clock,
      sampler: new CallSampler(clock),
      coRunners: new CoRunnerTracker(clock),
      onClosed() {},
      pool,
      partitions: { joinClass: () => member, sharedWays: () => null },
      loads: new DomainLoads({ runTraffic: () => new Map(), clock }),
    },
  );
  const dispatch = dispatchOf({ deployment, domain: 0, timeLimitMs: TIME_LIMIT_MS, ...order });
  site.setWorkload(instanceWorkload(dispatch));
  site.setBudget({ processes: 1, busy: 1, loaded: 1, concurrency, mostWays: Number.POSITIVE_INFINITY });
  await settled();
  await clock.pass(20);

  /** Starts a call, whose `outcome` is `pending`, `forward`, `value`, `not-started` or the type of its error. */
  const caller =
    (execute: (call: Call) => Promise<CallResult | null>) =>
    (
      requestId: string,
      request: Partial<RequestHead> | null = runtime === 'http' ? {} : null,
      changes: Partial<Call> = {},
    ) => {
      const stream = new RecordedStream(request, clock);
      const call = {
        stream,
        outcome: 'pending',
        result: null as CallResult | null,
        cache: undefined as FinishedCache | undefined,
        timing: undefined as CallTiming | undefined,
      };
      void execute({ requestId, event: EVENT, stream, ...changes }).then((result) => {
        call.result = result;
        call.outcome = result?.type === 'error' ? result.error.type : (result?.type ?? 'forward');
        if (result?.type === 'value') Object.assign(call, { cache: result.cache, timing: result.timing });
      });
      return call;
    };

  /** The site's results of the calls that have waited in a gateway. */
  const routed: CallResult[] = [];

  function gateway() {
    const user = { address: `g${hosts.size + 1}` };
    const toDaemon = new Wire();
    const toGateway = new Wire();
    const loans = new Set<number>();
    const lender = new Lender({
      gateway: user,
      logger,
      send(message) {
        if (message.type === 'lent' && message.terms !== null) loans.add(message.loan);
        toGateway.post(message, (copy) => borrower.receive(copy));
      },
      gatewayCalls: { lend: (_id, to) => site.lend(to), isBetterElsewhere: () => false, addLentWork() {} },
    });
    const held = new HeldCalls({
      gateway: user,
      lender,
      logger,
      clock,
      send(message) {
        if (message.type === 'run') loans.add(message.call);
        toGateway.post(message, (copy) => waiting.receive(copy));
      },
      invocations: {
        resolveId: () => succeed(task),
        serve: (_id, call) => site.call(call),
        async invoke(_task, call) {
          const result = await site.call(call);
          routed.push(result);
          return result.type === 'not-started'
            ? fail({ code: 'UNAVAILABLE', message: result.message })
            : succeed(result);
        },
      },
    });
    const close = () => {
      pipes.gateway = null;
      return residents[0]?.unread ?? 0;
    };
    const borrower: Borrower = new Borrower({
      clock,
      unsentBatches: () => 0,
      newPace: () => aPace(clock),
      send: (message: ToLender) =>
        toDaemon.post(message, (copy) => {
          if (copy.type === 'returned') loans.delete(copy.loan);
          if (copy.type === 'report') reported.push(copy.use);
          lender.receive(copy);
        }),
      ports: {
        thaw: () => residents[0]?.thaw(),
        openServer: (given) => new PooledServerPort(() => plainSockets(given), clock),
        sample: () =>
          residents[0]?.sample() ?? { cpuMs: cache.cpuMs, queuedMs: 0, memoryBytes: 0, isRunnable: false },
        openPipes(_terms, { session }) {
          assert.ok(pipes.canOpen);
          pipes.hadTwoReaders ||= pipes.gateway !== null;
          pipes.gateway = session;
          return { send, close, drainOutput() {} };
        },
      },
    });
    const waiting: WaitingCalls = new WaitingCalls({
      borrower,
      send: (message: FromHolder) => toDaemon.post(message, (copy) => held.receive(copy)),
      sendTo: unexpected,
      passTo: (to, _task, call) => passTo(to, call),
      onPath() {},
    });
    const queue = async (call: Call, isFromClient = true): Promise<CallResult> => {
      const queued = waiting.queue(task, call, { isFromClient, inputSize: 7 });
      const answer = await queued.answer;
      if (answer.ok && isFromClient) queued.record(1, 0);
      return answer.ok ? answer.value : { type: 'not-started', message: answer.error.message };
    };
    const serve = (call: Call) => queue(call, false);
    hosts.set(user.address, serve);
    // A gateway borrows from a function's second call on.
    const stream = new RecordedStream(runtime === 'http' ? {} : null, clock);
    void borrower.invoke(task, { requestId: '', event: Buffer.of(), stream }, false);
    return {
      borrower,
      serve,
      loans,
      toDaemon,
      toGateway,
      /** Calls on a standing loan. */
      call: caller((call) => borrower.invoke(task, call, false)),
      /** Calls with a ticket. */
      queue: caller(queue),
      die() {
        toDaemon.isHeld = true;
        toGateway.isHeld = true;
        lender.close();
        held.close();
      },
    };
  }

  let serveFromMesh: ((call: Call) => Promise<CallResult>) | undefined;
  const serveRequest = (call: Call) => {
    serveFromMesh ??= gateway().serve;
    return serveFromMesh(call);
  };

  return {
    clock,
    site,
    pool,
    dispatch,
    server,
    requests,
    residents,
    pipes,
    cache,
    logs,
    reported,
    routed,
    passed,
    gateway,
    resident: residents[0] ?? assert.fail(),
    /** Calls that have come over the mesh. The daemon executes an event itself, as it does beside a durable run. */
    call: caller((call) => (call.stream?.request ? serveRequest(call) : site.call(call))),
    print: (text: string) => reader.onOutput('stderr', Buffer.from(text)),
    logOf: (id: string | null) =>
      logs.flatMap(({ requestId, text }) => (requestId === id ? text : [])).join(''),
    /** Waits for the server's request with this index. */
    async arrived(index: number) {
      await until(() => requests[index]);
      return requests[index] ?? assert.fail();
    },
    setCache(current: FinishedCache, isAnnounced = true) {
      Object.assign(member, { current });
      if (isAnnounced) for (const watcher of cache.watchers) watcher();
    },
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
      rmSync(directory, { recursive: true });
    },
  };
}
