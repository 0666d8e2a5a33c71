/**
 * A real site with one fake process, and real lenders and borrowers. A web server's requests go over a real Unix
 * socket, and wait there until the test responds. Time is fake.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { Borrower } from '../../node/calls/gateway/loans/borrower.ts';
import { Lender } from '../../node/calls/gateway/loans/lender.ts';
import { DomainLoads } from '../../node/calls/host/domain-loads.ts';
import { FunctionSite } from '../../node/calls/host/function-site.ts';
import { CallSampler } from '../../node/calls/host/sampling/call-sampler.ts';
import type { LogChunk, Borrower as SiteBorrower } from '../../node/calls/host/types.ts';
import type { CallGroup } from '../../node/calls/routing/types.ts';
import { unenforcedMember } from '../../node/llc/classes/unenforced.ts';
import { CoRunnerTracker } from '../../node/worker/co-runners.ts';
import type { Executor } from '../../node/worker/exec/executor.ts';
import { PooledServerPort } from '../../node/worker/exec/resident/server-port.ts';
import { ProcessPool } from '../../node/worker/handlers/process-pool.ts';
import type { ProcessListener } from '../../node/worker/handlers/process-port.ts';
import type { Dispatch } from '../../protocols/schema/attempt.ts';
import type {
  CallStream,
  RequestHead,
  ResponseHead,
  StreamProducer,
} from '../../protocols/schema/call-stream.ts';
import type { CallTiming } from '../../protocols/schema/call-timing.ts';
import type { Call, FinishedCache } from '../../protocols/schema/invocation.ts';
import { succeed } from '../../protocols/schema/outcome.ts';
import { FakeExecutor } from '../unit/node/worker/fakes.ts';
import { dispatchOf } from './builders/entities.ts';
import { handlerTask } from './builders/handler-task.ts';
import { FakeClock, settled } from './fake-clock.ts';
import { FakeResident } from './fake-resident.ts';
import { silentLogger as logger } from './silent-logger.ts';

export const TIME_LIMIT_MS = 5000;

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
  const [clock, task] = [new FakeClock(), handlerTask('f')];
  const directory = mkdtempSync(join(tmpdir(), 'fsched-loans-'));
  const address = { path: join(directory, 's'), uid: process.getuid?.() ?? 0 };
  const requests: { request: IncomingMessage; response: ServerResponse }[] = [];
  const server = createServer((request, response) => requests.push({ request, response })).listen(
    address.path,
  );
  await once(server, 'listening');

  const residents: FakeResident[] = [];
  /** The readers of the process's pipes. The gateway's takes precedence. */
  const pipes = {
    daemon: null as ProcessListener | null,
    gateway: null as ProcessListener | null,
    sent: [] as string[],
  };
  const reader: ProcessListener = {
    onResponse: (bytes) => (pipes.gateway ?? pipes.daemon)?.onResponse(bytes),
    onOutput: (stream, bytes) => (pipes.gateway ?? pipes.daemon)?.onOutput(stream, bytes),
  };
  const send = (frame: Buffer) => void pipes.sent.push(frame.toString());
  const launchResident: Executor['launchResident'] = async (spec, listener, kill) => {
    const resident = Object.assign(new FakeResident(spec, reader, kill), { send });
    if (runtime === 'http') resident.server = new PooledServerPort(address, clock);
    pipes.daemon = listener;
    residents.push(resident);
    clock.after(1, () => resident.write('-', 'ready'));
    return succeed(resident);
  };

  const topology = { domains: [{ id: 0, cpus: [0], ways: 16, wayBytes: 1 }] };
  const member = unenforcedMember({ taskId: 'f', domain: 0, curve: null, guarantee: null }, topology);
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

  const [logs, recorded, shares] = [[] as LogChunk[], [] as CallGroup[], { taken: 0 }];
  let ids = 0;
  const site = new FunctionSite(
    {
      onLog: (chunk) => logs.push(chunk),
      onUnfit() {},
      onShrunk() {},
      onCondition: async () => false,
      sizeOf: (event) => event.length,
    },
    [0],
    {
      ...{
        topology,
        clock,
        sampler: new CallSampler(clock),
        coRunners: new CoRunnerTracker(clock),
        onClosed() {},
      },
      pool: new ProcessPool({
        executor: Object.assign(new FakeExecutor(), { launchResident }),
        ...{ clock, random: { next: () => 0, id: () => `p${++ids}` } },
      }),
      partitions: { joinClass: () => member, sharedWays: () => null },
      loads: new DomainLoads({ runTraffic: () => new Map(), clock }),
    },
  );
  const deployment = { handler: { runtime, file: 'a', name: 'a' }, dependencies: null, revision: 3 };
  const dispatch = dispatchOf({ deployment, domain: 0, timeLimitMs: TIME_LIMIT_MS, ...order });
  site.setOrder(dispatch);
  site.setBudget({ processes: 1, busy: 1, loaded: 1, concurrency, mostWays: Number.POSITIVE_INFINITY });
  await settled();
  await clock.pass(20);

  /** Starts a call, whose `outcome` is `pending`, `forward`, `value`, or the type of its error. */
  const caller =
    (execute: (call: Call) => Promise<Awaited<ReturnType<FunctionSite['call']>> | null>) =>
    (requestId: string, request: Partial<RequestHead> | null = runtime === 'http' ? {} : null) => {
      const stream = new RecordedStream(request, clock);
      const call = {
        stream,
        outcome: 'pending',
        cache: undefined as FinishedCache | undefined,
        timing: undefined as CallTiming | undefined,
      };
      void execute({ requestId, event: Buffer.from('123'), stream }).then((result) => {
        call.outcome = result?.type === 'error' ? result.error.type : (result?.type ?? 'forward');
        if (result?.type === 'value') Object.assign(call, { cache: result.cache, timing: result.timing });
      });
      return call;
    };

  function gateway() {
    const lender: Lender = new Lender({
      ...{ logger, onCalls() {}, send: (message) => queueMicrotask(() => borrower.receive(message)) },
      shares: {
        takeSpare() {
          shares.taken += 1;
          return () => void shares.taken--;
        },
      },
      gatewayCalls: {
        lend: (_id: string, to: SiteBorrower) => site.lend(to).then((loan) => loan && { task, loan }),
        recordLent: (_task, calls) => void recorded.push(...calls),
      },
    });
    const close = () => {
      pipes.gateway = null;
      return 0;
    };
    const borrower: Borrower = new Borrower({
      ...{ clock, unsentBatches: () => 0, send: (message) => queueMicrotask(() => lender.receive(message)) },
      ports: {
        openServer: (given) => new PooledServerPort(given, clock),
        sample: () =>
          residents[0]?.sample() ?? { cpuMs: cache.cpuMs, queuedMs: 0, memoryBytes: 0, isRunnable: false },
        openPipes(_references, listener) {
          pipes.gateway = listener;
          return { send, close, detach: close, drainOutput() {}, flush() {}, hasUnwritten: () => false };
        },
      },
    });
    // A gateway borrows from a function's second call on.
    void borrower.invoke(task, {
      requestId: '',
      event: Buffer.of(),
      stream: new RecordedStream(runtime === 'http' ? {} : null, clock),
    });
    return { lender, call: caller((call) => borrower.invoke(task, call)) };
  }

  return {
    ...{ clock, site, dispatch, server, requests, residents, pipes, cache, logs, recorded, shares, gateway },
    resident: residents[0] ?? assert.fail(),
    call: caller((call) => site.call(call)),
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
      server.close().closeAllConnections();
      rmSync(directory, { recursive: true });
    },
  };
}
