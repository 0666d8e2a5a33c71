/**
 * How long calls wait while a volume of 1 GiB with 10,000 files is backed up to a directory, and its database of
 * 50 MiB changes. An export of the same volume stops the function. Needs restic and rsync.
 *
 *     npm run bench -- backup [--rounds 5]
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { median } from '../../protocols/schema/statistics.ts';
import { AS_SHIPPED, TestCluster } from '../support/daemon-process.ts';
import { FunctionUser } from '../support/function-user.ts';

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '5' } } });
const APP = `import os, random, sqlite3
db = sqlite3.connect("data/shop.db", isolation_level=None)
db.executescript("create table if not exists rows (id integer primary key, body)")
def handler(event):
    db.execute("update rows set body = randomblob(4000) where id = ?", (random.randint(1, 12800),))
if __name__ == "__main__":
    db.executescript("with recursive n(i) as (select 1 union all select i + 1 from n limit 12800) insert into rows select i, randomblob(4000) from n")
    for at in range(10000):
        os.makedirs(f"data/{at // 100}", exist_ok=True)
        open(f"data/{at // 100}/{at}", "wb").write(os.urandom(100 * 1024))
`;
/** The neighbour reads 32 MiB for each call. */
const NEIGHBOUR = `const data = new Float64Array(2 ** 22).fill(1);
export const handler = () => { let sum = 0; for (let at = 0; at < data.length; at++) sum += data[at]; return sum; };`;

await using cluster = await TestCluster.of(1, AS_SHIPPED);
const node = cluster.first;
using user = new FunctionUser(node);
user.write({ 'shop/app.py': APP, 'neighbour.mjs': NEIGHBOUR, password: 'benchmark' });
await user.ok('deploy', 'shop', '--volume', 'files:data:2G');
await user.ok('deploy', 'neighbour.mjs', '--max-slowdown', '1.1');
await user.ok('exec', 'shop', '--', 'python3', 'app.py');
const repository = join(user.directory, 'repository');
const storedMib = () => Number.parseInt(execFileSync('du', ['-sm', repository]).toString(), 10);

async function during(work: () => Promise<unknown>) {
  let isOver = false;
  const call = async (name: string): Promise<number[]> => {
    const times: number[] = [];
    while (!isOver) {
      const startMs = performance.now();
      assert.equal((await node.post(`/functions/${name}/invoke`, {})).status, 200);
      times.push(performance.now() - startMs);
      await sleep(50);
    }
    return times.sort((a, b) => a - b);
  };
  const startMs = performance.now();
  const ended = work().finally(() => {
    isOver = true;
  });
  const [own, neighbour] = await Promise.all([call('shop'), call('neighbour'), ended]);
  return {
    seconds: (performance.now() - startMs) / 1000,
    'longest call, ms': own.at(-1) ?? 0,
    'neighbour p50, ms': median(neighbour),
    'neighbour p95, ms': neighbour[Math.floor(0.95 * neighbour.length)] ?? 0,
  };
}

await during(() => sleep(5000));
const first = await during(() => user.ok('backups', 'setup', repository, '--password-file', 'password'));
const firstMib = storedMib();
const rows: Record<string, Awaited<ReturnType<typeof during>>> = { 'first backup': first };
for (let round = 1; round <= Number(values.rounds); round++) {
  rows[`no backup ${round}`] = await during(() => sleep(10_000));
  rows[`backup ${round}`] = await during(() => user.ok('backups', 'now'));
}
rows.export = await during(() => user.ok('volume', 'export', 'files', 'files.tar'));
const rounded = (row: object) =>
  Object.fromEntries(Object.entries(row).map(([key, value]) => [key, Number(value.toFixed(1))]));
console.table(Object.fromEntries(Object.entries(rows).map(([name, row]) => [name, rounded(row)])));
console.log(`frozen for ${node.logs.match(/(?<="frozenMs":)\d+/g)?.join(', ')} ms`);
console.log(
  `the first backup stored ${firstMib} MiB, and each later one ${(storedMib() - firstMib) / Number(values.rounds)} MiB`,
);
