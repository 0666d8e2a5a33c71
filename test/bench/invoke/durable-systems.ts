/** The systems that `durable.ts` compares. Each runs a trivial handler and syncs every job to disk. */
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { AS_SHIPPED, TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { PACKAGE, startPostgres } from '../peers/graphile-worker.ts';
import { AT_ONCE } from '../peers/system.ts';
import { submitterTo } from '../submitter.ts';

export interface DurableSystem {
  /** Submits one run and waits for it. */
  runOne(): Promise<unknown>;
  /** Submits many runs in one request and waits for all of them. */
  runBatch(count: number): Promise<unknown>;
  /** Throws unless exactly this many runs have succeeded. */
  verify(count: number): Promise<void>;
}

export async function startFsched(
  stack: AsyncDisposableStack,
  bundle: string,
  nodes: number,
): Promise<DurableSystem> {
  const flags = ['--rate-limit', 'none', '--sandbox', 'on', ...AS_SHIPPED];
  const node = await stack.use(await TestCluster.of(nodes, flags, bundle)).master();
  const user = stack.use(new FunctionUser(node));
  user.write({ 'echo/app.py': 'def handler(event, context):\n    return event\n' });
  await user.ok('deploy', 'echo');
  const request = { function_name: 'echo', parameters: { name: 'world' } };
  return {
    runOne: submitterTo(stack, node, '/submit?wait=30', request, 200),
    async runBatch(count) {
      let reply = await node.post('/arrays', { ...request, range: { first: 1, last: count } });
      while (reply.json.finished_at === null)
        reply = await node.get(`/arrays/${reply.json.array_id}?wait=30`);
      assert.equal(reply.json.state, 'succeeded', JSON.stringify(reply.json));
    },
    verify: async (count) =>
      assert.equal((await node.get('/runs?state=succeeded&limit=1')).json.total, count),
  };
}

interface Graphile {
  readonly Logger: new (factory: () => () => void) => unknown;
  run(options: object): Promise<{ readonly events: EventEmitter; stop(): Promise<void> }>;
  makeWorkerUtils(options: object): Promise<{
    addJobs(jobs: readonly object[]): Promise<unknown>;
    release(): Promise<void>;
  }>;
}

/**
 * Starts graphile-worker with its task in this process. Unlike fsched, graphile-worker has no sandbox, HTTP request or
 * stored result, and does not wait for the final commit.
 */
export async function startGraphile(stack: AsyncDisposableStack): Promise<DurableSystem> {
  const graphile: Graphile = await import(pathToFileURL(join(PACKAGE, 'dist', 'index.js')).href);
  const options = {
    connectionString: await startPostgres(stack),
    logger: new graphile.Logger(() => () => {}),
  };
  const runner = await graphile.run({
    ...options,
    concurrency: AT_ONCE,
    noHandleSignals: true,
    taskList: { echo: () => {} },
  });
  stack.defer(() => runner.stop());
  const utils = await graphile.makeWorkerUtils(options);
  stack.defer(() => utils.release());

  const completed = new EventEmitter();
  let submitted = 0;
  let succeeded = 0;
  runner.events.on('job:success', () => succeeded++);
  runner.events.on('job:complete', ({ job }) => completed.emit(job.payload.id));
  const runBatch = (count: number): Promise<unknown> => {
    const jobs = Array.from({ length: count }, () => ({
      identifier: 'echo',
      payload: { id: `job-${submitted++}` },
    }));
    const ends = jobs.map(({ payload }) => new Promise((resolve) => completed.once(payload.id, resolve)));
    return Promise.all([utils.addJobs(jobs), ...ends]);
  };
  return { runOne: () => runBatch(1), runBatch, verify: async (count) => assert.equal(succeeded, count) };
}
