/**
 * Writes rows to SQLite through three nodes, while the application is deployed 50 times. Some deploys are broken, and
 * during others the master or the volume's node is killed. No acknowledged row may be lost or doubled, and no two
 * versions may overlap.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { randomFrom } from '../../../predictor/random.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { LEDGER_FILES } from '../../support/ledger-app.ts';

const FAULTS = ['none', 'master killed', 'broken version', "volume's node killed", 'none'] as const;
const deploys = Number(process.argv[3] ?? 50);
const random = randomFrom(1);

await using cluster = await TestCluster.of(3);
await cluster.untilVoters(3);
using user = new FunctionUser(cluster.first);
user.write(LEDGER_FILES);
await user.ok('deploy', 'ledger', '--volume', 'books:data:64M', '--scale', 'worker=1', '--no-verify');
const [{ node_name }] = (await cluster.first.get('/volumes')).json.volumes;
const home = cluster.nodes.find(({ name }) => name === node_name) ?? assert.fail();

const tallies = Object.fromEntries(
  FAULTS.map((each) => [each, { deploys: 0, live: 0, calls: 0, failed: 0, 'longest ms': 0 }]),
);
const acknowledged: string[] = [];
let version = 0;
let sent = 0;

while (Object.values(tallies).reduce((sum, { live }) => sum + live, 0) < deploys) {
  const fault = FAULTS[version++ % FAULTS.length] ?? 'none';
  const tally = tallies[fault] ?? assert.fail();
  const victim =
    fault === 'master killed' ? await cluster.master() : fault === "volume's node killed" ? home : null;
  let isOver = false;
  const writers = cluster.nodes.map(async (node) => {
    while (!isOver) {
      const note = `row ${sent++}`;
      const startMs = performance.now();
      const reply = await node.post('/functions/ledger/invoke', { note }).catch(() => null);
      if (reply?.status === 200) acknowledged.push(note);
      if (node !== victim) {
        tally.calls++;
        tally.failed += Number(reply?.status !== 200);
        tally['longest ms'] = Math.max(tally['longest ms'], Math.round(performance.now() - startMs));
      }
      await sleep(20);
    }
  });
  const environment = { V: `${version}`, BROKEN: fault === 'broken version' ? '1' : '' };
  const deployed = cluster.nodes
    .find((each) => each !== victim)
    ?.request('/functions/ledger', {
      method: 'PATCH',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ environment }),
    });
  await sleep(500 * random());
  await victim?.kill('SIGKILL');
  await cluster.master();
  await victim?.start();
  tally.deploys++;
  tally.live += Number((await deployed)?.status === 200);
  for (const node of cluster.nodes)
    await eventually(
      'the server',
      async () => (await node.post('/functions/ledger/invoke', {})).status === 200,
    );
  isOver = true;
  await Promise.all(writers);
  assert.ok(version < 4 * deploys, 'too few deploys succeed');
}

const query = async (sql: string): Promise<string[]> =>
  (await home.post('/functions/ledger/invoke', { sql })).json.rows.flat();
const stored = Map.groupBy(await query('select note from rows'), (note) => note);
console.table(tallies);
console.log(`${acknowledged.length} rows were acknowledged`);
assert.deepEqual(
  acknowledged.filter((note) => stored.get(note)?.length !== 1),
  [],
);
assert.equal(stored.get('overlap'), undefined);
assert.deepEqual(await query('pragma integrity_check'), ['ok']);
assert.deepEqual([tallies.none?.failed, tallies['broken version']?.failed], [0, 0]);
