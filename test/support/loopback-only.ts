/**
 * Runs the tests of a file in a network namespace that has nothing but loopback, so that no client can reach outside.
 */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { networkInterfaces } from 'node:os';
import { text } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';

const INSIDE = 'FSCHED_TEST_LOOPBACK_ONLY';
export const UNSHARE = ['--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh'];

/** The reason to skip tests that need a network namespace, or false if one can be created. */
export const NO_NAMESPACE =
  spawnSync('unshare', [...UNSHARE, 'true']).status !== 0 &&
  'only root, with iproute2, can create a network namespace';

interface Options {
  /** The test file, which is started again inside the namespace. It must have no other test. */
  readonly file: string;
  /** Downloads what the test needs, before the test loses network access. */
  readonly prepare: () => Promise<unknown>;
  readonly skip?: string | false;
}

/**
 * Defines a test that runs in a loopback-only network namespace. If no namespace can be created, the test runs in this
 * process, unless `skip` is set.
 */
export function testOnLoopback(
  name: string,
  { file, prepare, skip = false }: Options,
  body: (t: TestContext) => Promise<void>,
): void {
  test(name, { skip }, async (t) => {
    if (process.env[INSIDE]) {
      assert.deepEqual(Object.keys(networkInterfaces()), ['lo']);
      return body(t);
    }
    await prepare();
    if (NO_NAMESPACE) return body(t);
    const { NODE_TEST_CONTEXT: _context, ...env } = process.env;
    const child = spawn('unshare', [...UNSHARE, process.execPath, '--test-reporter=spec', file], {
      env: { ...env, [INSIDE]: '1' },
      stdio: ['ignore', 'pipe', 'inherit'],
      signal: t.signal,
    });
    const [report, [code]] = await Promise.all([text(child.stdout), once(child, 'exit')]);
    assert.equal(code, 0, report);
    assert.match(report, /^ℹ pass [1-9]/m);
    t.diagnostic(report);
  });
}
