/** The real tfjs-node beside WebAssembly, in training threads and in a cluster. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { before, describe, test } from 'node:test';
import { Worker } from 'node:worker_threads';
import { shippedFamilies, shippedWeights } from '../../predictor/model/shipped.ts';
import type { TrainingOrder } from '../../predictor/model/training-thread.ts';
import type { TrainingResult } from '../../predictor/types.ts';
import { sharedDirectory } from '../support/builders/directories.ts';
import { compile, missingTools, PROGRAMS } from '../support/c-programs.ts';
import { NO_CONDA } from '../support/conda.ts';
import { BUNDLE, type DaemonProcess, TestCluster } from '../support/daemon-process.ts';
import { eventually } from '../support/eventually.ts';
import { installTfjsNode } from '../support/tfjs-node.ts';

const ROOT = join(import.meta.dirname, '../..');

describe('tfjs-node', { skip: NO_CONDA || missingTools() }, () => {
  const folder = sharedDirectory();
  let modules = '';
  before(async () => {
    modules = await installTfjsNode();
    // A copy of the build finds tfjs-node only through NODE_PATH, even if the checkout has it.
    cpSync(dirname(BUNDLE), join(folder, 'dist'), { recursive: true });
    cpSync(join(ROOT, 'package.json'), join(folder, 'package.json'));
    mkdirSync(join(folder, 'node_modules'));
    symlinkSync(join(ROOT, 'node_modules/classic-level'), join(folder, 'node_modules/classic-level'));
  });

  test('it reaches the loss of WebAssembly from the same seed, also in a second thread', async (t) => {
    const tasks = (await shippedFamilies()).slice(0, 8).map(({ name, curves }) => ({ taskId: name, curves }));
    const workerData: TrainingOrder = { weights: await shippedWeights(), request: { tasks, seed: 1 } };
    async function train(NODE_PATH: string): Promise<TrainingResult> {
      const start = process.cpuUsage();
      await using worker = new Worker(join(folder, 'dist/training-worker.js'), {
        workerData,
        execArgv: [],
        env: { NODE_PATH },
      });
      const [{ ok, value, error }] = await once(worker, 'message');
      assert.ok(ok, error);
      const { user, system } = process.cpuUsage(start);
      t.diagnostic(
        `${value.backend}: loss ${value.after.loss} in ${((user + system) / 1e6).toFixed(1)} s of CPU time`,
      );
      return value;
    }
    // A backend that loads but computes a wrong result is not selected.
    mkdirSync(join(folder, 'wrong/@tensorflow'), { recursive: true });
    writeFileSync(
      join(folder, 'wrong/@tensorflow/tfjs-node.js'),
      'module.exports = { setBackend: () => true, ready() {}, tidy: () => 0 };',
    );
    const wasm = await train(join(folder, 'wrong'));
    assert.equal(wasm.backend, 'wasm');
    const learned = Math.abs(wasm.after.loss - wasm.before.loss);
    for (const native of [await train(modules), await train(modules)]) {
      assert.equal(native.backend, 'tfjs-node');
      assert.ok(
        Math.abs(native.after.loss - wasm.after.loss) < 0.1 * learned,
        JSON.stringify([wasm.before, wasm.after, native.after]),
      );
    }
  });

  test('nodes with different backends train, replicate and predict alike', async () => {
    await using cluster = await TestCluster.create(
      ['--llc-geometry', '16x128KiB'],
      join(folder, 'dist/fsched.js'),
    );
    const native = await cluster.add([], undefined, ['env', `NODE_PATH=${modules}`]);
    const wasm = await cluster.join();
    // Of two nodes only one votes, and only a voter can become the master, which trains.
    await cluster.join();
    await cluster.untilVoters(3);
    // With equal programs, training on one improves the other, so the model is accepted.
    const program = readFileSync(compile(PROGRAMS.sweep, folder));
    for (const name of ['one', 'other']) {
      const command = `./${name}`;
      const request = {
        command,
        task_id: await native.upload(name, program, { command }),
        input_size: 600,
        profiler: 'cachegrind',
      };
      assert.equal((await native.post('/controller/task/benchmark', request)).status, 200);
    }
    /** The master answers, with its own copy of the weights. */
    async function predictionOn(node: DaemonProcess, version: number): Promise<number[]> {
      if ((await cluster.master()) !== node) await node.post('/cluster/master/transfer', { to: node.peer });
      await eventually(`${node.name} is the master`, async () => (await cluster.master()) === node);
      await eventually(`version ${version} on every node`, async () => {
        const { nodes } = (await node.get('/predictor/model')).json;
        return nodes.every((each: { version: number }) => each.version === version);
      });
      return (await node.get('/predictor/explain?function=one&input_size=900')).json.slowdown;
    }
    for (const [master, other, backend] of [
      [native, wasm, 'tfjs-node'],
      [wasm, native, 'wasm'],
    ] as const) {
      assert.equal((await master.post('/predictor/model/select', { version: 0 })).status, 200);
      const untrained = await predictionOn(master, 0);
      assert.equal((await master.request('/predictor/model/train', { method: 'POST' })).status, 202);
      const { current, versions, training } = await eventually('an outcome', async () => {
        const view = (await master.get('/predictor/model')).json;
        return view.training.last !== null && view;
      });
      const trained = versions.find(({ version }: { version: number }) => version === current);
      assert.equal(trained?.backend, backend, training.last);
      const predicted = await predictionOn(master, current);
      assert.notDeepEqual(predicted, untrained);
      assert.deepEqual(await predictionOn(other, current), predicted);
    }
  });
});
