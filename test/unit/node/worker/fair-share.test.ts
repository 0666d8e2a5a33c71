import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pathOf, Shares } from '../../../../node/worker/handlers/fair-share.ts';

const WEIGHTS: Readonly<Record<string, number>> = { heavy: 3 };

/** Parses `TENANT/FUNCTION`. */
function path(text: string) {
  const [name = '', taskId = ''] = text.split('/');
  return pathOf(taskId, { tenant: { name, weights: name.split('.').map((level) => WEIGHTS[level] ?? 1) } });
}

/**
 * Returns the process that gives way to the claim. A process is `TENANT/FUNCTION`, with `@MS` if it is idle.
 * @param claim ends with `!` if it is essential
 */
function victim(processes: string, claim: string): string | undefined {
  const holders = processes.split(' ').map((text) => {
    const [name = '', idleMs] = text.split('@');
    const isLoading = idleMs === 'loading';
    return {
      text,
      path: path(name),
      size: 1,
      isLoading,
      idleMs: idleMs && !isLoading ? Number(idleMs) : null,
    };
  });
  const isEssential = claim.endsWith('!');
  return new Shares(holders).take({ path: path(claim.replace('!', '')), size: 1, isEssential }, isEssential)
    ?.text;
}

test('a tenant above its share gives up an idle process first, then a busy one, and never one that loads', () => {
  assert.equal(victim('a/f a/f@5 a/f b/g@9000', 'b/h'), 'a/f@5');
  assert.equal(victim('a/f a/f a/f b/g@9000', 'b/h'), 'a/f');
  assert.equal(victim('a/f@loading a/f@loading', 'b/h!'), undefined);
  assert.equal(victim('a/f a/f c/k c/k c/m', 'b/h'), 'c/k');
});

test('tenants do not take a busy process back and forth, except for a function that has none', () => {
  assert.equal(victim('a/f a/f b/g', 'b/g'), undefined);
  assert.equal(victim('a/f', 'b/g!'), 'a/f');
  assert.equal(victim('a/f a/f b/g', 'a/h!'), 'a/f');
});

test('a tenant within its share keeps its idle processes until they outlive the default idle timeout', () => {
  assert.equal(victim('a/f a/f b/g@299000', 'a/f'), undefined);
  assert.equal(victim('a/f a/f b/g@300000', 'a/f'), 'b/g@300000');
  assert.equal(victim('a/f a/k b/g@5', 'a/h!'), 'b/g@5');
});

test('shares follow weights, and sub-tenants add nothing to the share of their parent', () => {
  assert.equal(victim('heavy/f heavy/f heavy/f b/g', 'b/g'), undefined);
  assert.equal(victim('heavy/f heavy/f b/g b/g', 'heavy/f'), 'b/g');
  assert.equal(victim('a.x/f a.y/g b/h b/h', 'a.z/k'), undefined);
  assert.equal(victim('a.x/f a.y/g a.z/k b/h', 'b/h'), 'a.x/f');
});

test("within a tenant, a surplus process goes before a function's only one, and a short pause protects neither", () => {
  assert.equal(victim('a/f@9000 a/g@1000 a/g', 'a/h'), 'a/g@1000');
  assert.equal(victim('a/f@90000 a/g@1000 a/g', 'a/h'), 'a/f@90000');
  assert.equal(victim('a/f@100 a/h a/h', 'a/h'), undefined);
  assert.equal(victim('a/f@1000 a/h a/h', 'a/h'), 'a/f@1000');
});

test('a function with more processes gives up one that has only just become idle', () => {
  assert.equal(victim('a/f@5 a/f a/h', 'a/h'), 'a/f@5');
  assert.equal(victim('a/f@249 a/h', 'a/h'), undefined);
  assert.equal(victim('a/f@250 a/h', 'a/h'), 'a/f@250');
});

test('a tenant that gives up several processes in a row keeps its share', () => {
  const holder = { path: path('a/f'), size: 1, isLoading: false, idleMs: null };
  const shares = new Shares([{ ...holder }, { ...holder }, { ...holder }, { ...holder }]);
  const take = () => shares.take({ path: path('b/g'), size: 2, isEssential: false }, false) !== undefined;
  assert.deepEqual([take(), take(), take()], [true, true, false]);
});

test("a server that may still work after its response goes after its tenant's other idle processes", () => {
  const common = { size: 1, isLoading: false };
  const finishing = { ...common, path: path('a/f'), idleMs: 9000, isFinishing: true };
  const frozen = { ...common, path: path('a/g'), idleMs: 2000 };
  const shares = new Shares([finishing, frozen]);
  assert.deepEqual([shares.takeIdle(), shares.takeIdle()], [frozen, finishing]);
});
