/** The worker thread of `sampler-thread.ts`. It walks page tables, which takes too long for the daemon's event loop. */
import process from 'node:process';
import { type MessagePort, parentPort } from 'node:worker_threads';
import { LRUCache } from 'lru-cache';
import { procPageTables } from '../../../predictor/observed/page-tables.ts';
import { PAGE_BYTES, Sampling, type Totals } from '../../../predictor/observed/sampling.ts';
import { bytesOf } from '../../../predictor/observed/summary.ts';
import type { SamplerMessage, SamplerReply } from './sampler-thread.ts';

/** What the program pays for a write fault after the reset. */
const FAULT_MS = 0.001;
const MAX_REMEMBERED_PROCESSES = 8192;

interface Open {
  sampling?: Sampling;
  timer?: NodeJS.Timeout;
  dueAtMs: number;
  costMs: number;
}

function serve(port: MessagePort): void {
  const all = new Map<number, Open>();
  const starts = new LRUCache<number, Totals>({ max: MAX_REMEMBERED_PROCESSES });
  let charged = process.threadCpuUsage();
  /** Charges all of the thread's time since the previous charge, so that wake-ups count too. */
  const charge = (open: Open): void => {
    const now = process.threadCpuUsage();
    open.costMs += (now.user + now.system - charged.user - charged.system) / 1000;
    charged = now;
  };
  const finish = (id: number, open: Open): void => {
    clearTimeout(open.timer);
    all.delete(id);
    const sample = open.sampling?.finish() ?? null;
    const { cpuMs = 0, faults = 0 } = open.sampling ?? {};
    charge(open);
    const costMs = open.costMs + FAULT_MS * Math.min(faults, sample ? bytesOf(sample) / PAGE_BYTES : 0);
    port.postMessage({ id, sample, cpuMs, costMs } satisfies SamplerReply);
  };
  const pollLater = (id: number, open: Open, sampling: Sampling): void => {
    charge(open);
    const { waitMs } = sampling;
    if (performance.now() + waitMs >= open.dueAtMs) return;
    clearTimeout(open.timer);
    open.dueAtMs = performance.now() + waitMs;
    open.timer = setTimeout(() => {
      open.dueAtMs = Number.POSITIVE_INFINITY;
      if (sampling.poll()) pollLater(id, open, sampling);
      else finish(id, open);
    }, waitMs);
  };
  port.on('message', (message: SamplerMessage) => {
    const { id } = message;
    if (message.type === 'start') {
      const open: Open = { dueAtMs: Number.POSITIVE_INFINITY, costMs: 0 };
      all.set(id, open);
      open.timer = setTimeout(() => {
        open.sampling = new Sampling(
          { ...message, previousStart: starts.get(message.pid) },
          { tables: procPageTables, nowMs: () => performance.now() },
        );
        starts.set(message.pid, open.sampling.start);
        pollLater(id, open, open.sampling);
      }, message.delayMs);
      return;
    }
    const open = all.get(id);
    if (open && message.type === 'finish') finish(id, open);
    else if (open?.sampling) {
      open.sampling.wake();
      pollLater(id, open, open.sampling);
    }
  });
}

if (parentPort !== null) serve(parentPort);
