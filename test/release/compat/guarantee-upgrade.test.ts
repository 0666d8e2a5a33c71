/**
 * The master of release 52570b05 reserves cache ways for each guaranteed function in a record, whereas the nodes of
 * this build give ways to the calls in progress. Resctrl is emulated.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { release } from './releases.ts';
import { HANDLER, stepsOf, Traffic } from './rolling.ts';

/** Another `python3` on PATH may be a shim that starts hundreds of processes, each of which valgrind would follow. */
process.env.PATH = `/usr/bin:${process.env.PATH}`;
/** A cache class counts as settled after this many calls in a row. */
const STREAK = 12;

interface Member {
  readonly instances?: readonly { readonly id: string }[];
  readonly llc: readonly { readonly runs: readonly { readonly run_id: string; readonly ways: number }[] }[];
}

test('three nodes of 52570b05 are upgraded under guaranteed calls, and no call fails', async () => {
  const latest = release('0.2.0');
  await using cluster = await TestCluster.of(3, ['--llc', 'emulated', '--drain-timeout', '1m'], latest);
  const [a, b, c] = cluster.nodes;
  assert.ok(a && b && c);
  using user = new FunctionUser(a);
  user.write({ 'handler.py': HANDLER });
  await user.ok('deploy', 'handler.py', '--name', 'urgent', '--max-slowdown', '1.2', '--concurrency', '8');
  // The old master reserves ways only for a function with a cache curve.
  await user.ok(
    'benchmark',
    'urgent',
    '--event',
    '{"echo":0}',
    '--profiler',
    'cachegrind',
    '--executions',
    '2',
  );
  await using traffic = new Traffic(['urgent']);
  for (const node of cluster.nodes) traffic.add(node);
  const { upgrade, lead, hostOn } = stepsOf(cluster, traffic);

  const members = async (): Promise<Member[]> =>
    (await (await cluster.master()).get('/cluster')).json.members;
  const records = async (): Promise<string[]> =>
    (await members()).flatMap(({ instances = [] }) => instances.map(({ id }) => id));
  /** The ids of the records that hold cache ways. */
  const reservations = async (): Promise<string[]> =>
    (await members()).flatMap(({ llc }) =>
      llc.flatMap(({ runs }) => runs.filter(({ ways }) => ways > 0).map(({ run_id }) => run_id)),
    );
  const untilReserved = (): Promise<string[]> =>
    eventually('a reservation', async () => {
      const ids = await reservations();
      return ids.length > 0 && ids;
    });
  const untilCallsAre = async (expected: 'guaranteed' | 'best effort'): Promise<void> => {
    const from = traffic.served.length;
    await eventually(`calls that are ${expected}`, () => {
      const headers = traffic.served.slice(from).map(({ headers }) => headers.get('fsched-cache') ?? '');
      const matches = (header: string): boolean =>
        /^class=guaranteed,.*enforcement=emulated\b/.test(header) === (expected === 'guaranteed');
      return (
        traffic.failures.length > 0 || (headers.length >= STREAK && headers.slice(-STREAK).every(matches))
      );
    });
    assert.deepEqual(traffic.failures, []);
  };

  await untilCallsAre('guaranteed');
  const reserved = await untilReserved();
  await upgrade(c);

  // An old master does not tell a new host how many ways a call needs.
  await hostOn(c);
  await lead(a);
  await untilCallsAre('best effort');

  // A new master removes the reservation that an old host relies on.
  await hostOn(b);
  await untilCallsAre('guaranteed');
  reserved.push(...(await untilReserved()));
  assert.ok((await records()).some((id) => reserved.includes(id)));
  await lead(c);
  await untilCallsAre('best effort');

  await upgrade(b);
  assert.equal((await b.get('/cluster')).json.feature_level, 4);
  await upgrade(a);
  await eventually(
    'the newest level',
    async () => (await b.get('/cluster')).json.feature_level === SUPPORTED_LEVEL,
  );
  await untilCallsAre('guaranteed');
  assert.deepEqual(await reservations(), []);
  assert.deepEqual(
    (await records()).filter((id) => reserved.includes(id)),
    [],
  );

  await traffic[Symbol.asyncDispose]();
  assert.deepEqual(traffic.failures, []);
  await cluster.untilStatesAreEqual();
});
