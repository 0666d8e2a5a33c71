/** Tests how the nodes' responses determine when the loading of a function version finishes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  loadVersion,
  type VersionLoaderDependencies,
} from '../../../../../node/master/budgets/version-loader.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { PreloadStatus } from '../../../../../protocols/schema/preload.ts';
import { blockOn } from '../../../../support/builders/scheduling.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const ERROR = { type: 'ImportError', message: 'm', stack: '' };

/** Returns the state that a node reports at a given time, or null if the node does not respond. */
type Script = (atMs: number) => PreloadStatus['state'] | null;

async function load(
  scripts: Record<string, Script>,
  { replaces = '', deletedAtMs = 1e9, abortAtMs = 1e9 } = {},
) {
  const clock = new FakeClock();
  const atMs = () => clock.monotonicMs() - 1_000_000;
  const seen = { left: new Set<string>(), models: [] as unknown[], requests: [] as unknown[], holds: 0 };
  const blocks = Object.keys(scripts).map((node) => blockOn(node));
  const scaler = {
    hold: () => ({ seen: seen.holds++, [Symbol.dispose]: () => seen.holds-- }),
    budget: { unfit: new Map(), usable: () => blocks },
    ejector: { report: (node: string) => node === 'sick' },
    leave: (node: string) => seen.left.add(node),
    placeLike: (model: unknown) => seen.models.push(model),
    explain: () => ({ taskId: 'new', kind: 'busy', reason: 'full' }) as const,
  };
  const autoscaler = {
    scalerOf: () => (atMs() < deletedAtMs ? scaler : undefined),
    updateNodes: () => undefined,
  };
  const call: VersionLoaderDependencies['call'] = async (node, request) => {
    seen.requests.push(request);
    const state = scripts[node]?.(atMs());
    const failure = state === 'failed' && { error: ERROR, output: Buffer.from('out') };
    return state
      ? succeed({ type: 'version-load', state, ...failure })
      : fail({ code: 'UNREACHABLE', message: 'm' });
  };
  const stopping = new AbortController();
  clock.after(abortAtMs, () => stopping.abort());
  const options = { replaces: replaces || undefined, signal: stopping.signal };
  const loading = loadVersion('new', options, { autoscaler, call, clock });
  for (;;) {
    const result = await Promise.race([loading, settled()]);
    if (result) return { ...seen, blocks, result, end: `${result.type} ${atMs()}` };
    clock.advance(50);
  }
}

const from =
  (startMs: number, state: PreloadStatus['state']): Script =>
  (atMs) =>
    atMs < startMs ? 'loading' : state;

test('a first version is loaded once one process is ready, and an update once all are or time is up', async () => {
  const first = await load({ a: from(100, 'partial'), b: from(900, 'loaded') });
  assert.deepEqual([first.end, first.models, first.holds], ['loaded 100', [[]], 0]);
  const replaces = 'old';
  const next = await load({ a: from(100, 'loaded'), b: from(900, 'loaded') }, { replaces });
  assert.deepEqual([next.end, next.models], ['loaded 900', [next.blocks]]);
  assert.deepEqual(next.requests.at(-1), { type: 'version-load', taskId: 'new', elapsedMs: 900, replaces });
  assert.equal((await load({ a: from(100, 'partial') }, { replaces })).end, 'loaded 10100');
  assert.equal((await load({ a: from(4000, 'partial') }, { replaces })).end, 'loaded 16000');
});

test('loading a version ends on a handler error, a deletion or an abort', async () => {
  const { result } = await load({ a: from(900, 'loaded'), b: from(100, 'failed') });
  assert.deepEqual(result, { type: 'failed', error: ERROR, output: 'out' });
  for (const [options, end] of [
    [{ deletedAtMs: 0 }, 'unknown 0'],
    [{ deletedAtMs: 200 }, 'unknown 200'],
    [{ abortAtMs: 300 }, 'unknown 300'],
  ] as const)
    assert.equal((await load({ a: from(900, 'loaded') }, options)).end, end);
});

test('loading a version drops a node after two timeouts in a row, and fails after 1 s with no node', async () => {
  const flaky = await load({ a: (atMs) => (atMs % 100 === 0 ? null : from(900, 'loaded')(atMs)) });
  assert.deepEqual([flaky.end, [...flaky.left]], ['loaded 950', []]);
  const silent = await load({ a: () => null });
  assert.deepEqual([silent.end, [...silent.left], silent.models.length > 1], ['no-node 1050', ['a'], true]);
  assert.notDeepEqual(silent.result, { type: 'no-node', reason: 'full' });
  assert.deepEqual((await load({})).result, { type: 'no-node', reason: 'full' });
});

test('a version that fails to load on an ejected node is loaded elsewhere', async () => {
  assert.equal((await load({ a: from(900, 'loaded'), sick: from(100, 'failed') })).end, 'loaded 900');
});
