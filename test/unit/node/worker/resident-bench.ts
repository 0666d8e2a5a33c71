/** Deploys handlers on a worker with real processes, and calls them directly. */

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import type { FunctionSite } from '../../../../node/calls/host/function-site.ts';
import type { SiteSet } from '../../../../node/calls/host/site-set.ts';
import type { Budget, LogChunk } from '../../../../node/calls/host/types.ts';
import { instanceWorkload, type Workload } from '../../../../node/worker/workload.ts';
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import { DEFAULT_SCALING, type Scaling } from '../../../../protocols/schema/function.ts';
import { NO_INSTANCE } from '../../../../protocols/schema/invocation.ts';
import { unexpected } from '../../../support/builders/calls.ts';
import { dispatchOf } from '../../../support/builders/entities.ts';
import { functionBench } from './function-bench.ts';
import type { LaunchBenchOptions } from './launch-bench.ts';

/** Each handler evaluates its event. `me` identifies the process, and `n` counts its calls. */
export const SOURCES = {
  python: `import os, sys, time, threading
print("loading")
me, n, barrier = os.urandom(8).hex(), 0, threading.Barrier(2)
def handler(event, context):
    global n
    n += 1
    return eval(event)
`,
  node: `const fs = require('fs'), me = String(Math.random());
const until = async (done) => { while (!done()) await new Promise((resolve) => setTimeout(resolve, 5)); };
let n = 0;
console.log('loading');
exports.handler = async (event, context) => { n++; return eval(event); };
`,
};

export const scaled = (changes: Partial<Scaling>) => ({ scaling: { ...DEFAULT_SCALING, ...changes } });

/** Opens a site (a function's call queue and processes) that may run one process. */
export function openSite(
  sites: SiteSet,
  workload: Workload,
  onLog = (_chunk: LogChunk): void => undefined,
  changes: Partial<Budget> = {},
): FunctionSite {
  const site = sites.open(
    {
      onLog,
      onUnfit: () => undefined,
      onCondition: async () => false,
      onShrunk: () => undefined,
      sizeOf: () => null,
      passTo: unexpected,
    },
    [workload.domain],
  );
  const { concurrency } = workload.process;
  site.setBudget({ processes: 1, busy: 1, loaded: 0, concurrency, mostWays: 0, ...changes });
  site.setWorkload(workload);
  return site;
}

export async function residentBench(options: LaunchBenchOptions) {
  const node = await functionBench(options);

  async function define(
    runtime: keyof typeof SOURCES,
    changes: Partial<Dispatch> = {},
    source = SOURCES[runtime],
  ): Promise<Dispatch> {
    const file = runtime === 'python' ? 'app.py' : 'app.js';
    return dispatchOf({
      ...(await node.deploy({ [file]: source })),
      runId: randomUUID(),
      taskId: randomUUID(),
      domain: node.bench.domain.id,
      ways: 1,
      timeLimitMs: 300_000,
      reuseProcess: true,
      deployment: { handler: { runtime, file, name: 'handler' }, dependencies: null },
      ...changes,
    });
  }

  async function open(order: Dispatch) {
    const logs: LogChunk[] = [];
    const site = openSite(node.bench.sites, instanceWorkload(order), (chunk) => logs.push(chunk));
    let isOpen = true;
    const close = (): Promise<void> => {
      isOpen = false;
      return site.close();
    };
    /**
     * Makes a call. Like a router, this resends a call that was queued but not started. That includes a call whose wait
     * ends while a failed process is being cleaned up, when the site has no instance.
     */
    const call = async (code: string, requestId: string = randomUUID()): ReturnType<FunctionSite['call']> => {
      const result = await site.call({
        requestId,
        event: Buffer.from(JSON.stringify(code)),
        wantsLogTail: true,
      });
      const hasWaited = result.type === 'not-started' && result.waitedFor !== undefined;
      return hasWaited || (result === NO_INSTANCE && isOpen) ? call(code, requestId) : result;
    };
    return {
      site,
      call,
      close,
      async value(code: string, requestId?: string): Promise<unknown> {
        const result = await call(code, requestId);
        if (result.type !== 'value') assert.fail(JSON.stringify(result));
        return JSON.parse(Buffer.from(result.value).toString());
      },
      async failure(code: string): Promise<string> {
        const result = await call(code);
        return result.type === 'error' ? `${result.failure} ${result.error.type}` : result.type;
      },
      log: (requestId: string | null, stream = 'stdout'): string =>
        logs
          .filter((each) => each.requestId === requestId && each.stream === stream)
          .map(({ text }) => text)
          .join(''),
      [Symbol.asyncDispose]: close,
    };
  }

  return { ...node, define, open };
}
