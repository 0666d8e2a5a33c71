import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { LEDGER_FILES } from '../../support/ledger-app.ts';

const stored = ({ dataDir }: DaemonProcess) =>
  existsSync(join(dataDir, 'volumes'))
    ? readdirSync(join(dataDir, 'volumes')).filter((name) => name !== 'tmp')
    : [];

test('a SQLite application keeps its rows on two nodes', async (t) => {
  await using cluster = await TestCluster.of(2);
  const other = cluster.first;
  const home = await cluster.follower();
  using user = new FunctionUser(other);
  const drain = (drained: boolean) => other.post(`/cluster/workers/${other.peer}/drain`, { drained });
  await drain(true);
  user.write({ ...LEDGER_FILES, 'ledger/data/seed.txt': 'from the code' });
  await user.ok('deploy', 'ledger', '--volume', 'books:data:32M', '--env', 'V=1');
  const volume = async () => (await user.node.get('/volumes')).json.volumes[0];
  await drain(false);
  const call = (event: object, suffix = '/invoke') => other.post(`/functions/ledger${suffix}`, event);
  const versionsOf = async (note: string) =>
    (await call({ sql: `select version from rows where note = '${note}'` })).json.rows.flat();
  /** Writes rows through two nodes until `action` ends. Each call must succeed, and store one row. */
  async function underCalls(note: string, action: () => Promise<unknown>) {
    let isDone = false;
    const replies: unknown[] = [];
    const callers = [home, other].map(async (node) => {
      while (!isDone) {
        const { status, json, headers } = await node.post('/functions/ledger/invoke', { note });
        const isMislabelled = note === 'deploy' && headers.get('fsched-version') !== json.version;
        replies.push((status === 200 && !isMislabelled) || json);
      }
    });
    await action().finally(() => {
      isDone = true;
    });
    await Promise.all(callers);
    assert.deepEqual(
      replies.filter((each) => each !== true),
      [],
    );
    assert.equal((await versionsOf(note)).length, replies.length);
  }

  await t.test('calls wait for a deploy, and the old version never follows the release command', async () => {
    await underCalls('deploy', () => user.ok('update', 'ledger', '--env', 'V=2'));
    const order = (await call({ sql: 'select version from rows' })).json.rows.flat();
    assert.deepEqual(order, order.toSorted());
    assert.deepEqual(await versionsOf('release'), ['1', '2']);
    assert.match((await call({}, '@1/invoke')).json.message, /only the newest version .* books/);
  });

  await t.test('the previous version returns if the new one fails', async () => {
    await underCalls('failure', () => user.fails(1, 'update', 'ledger', '--env', 'V=3', '--env', 'BROKEN=1'));
    assert.equal((await call({})).json.version, '2');
  });

  await t.test('commands and durable events do not restart the server', async () => {
    const { instance } = (await call({})).json;
    await underCalls('beside', async () => {
      await user.ok('exec', 'ledger', '--', 'python3', 'ledger.py', 'exec');
      for (const { json } of await Promise.all([1, 2, 3].map(() => call({}, '/invoke?durable=true'))))
        assert.equal(json.instance, instance, JSON.stringify(json));
    });
    assert.deepEqual(await versionsOf('exec'), ['2']);
    assert.equal((await call({})).json.instance, instance);
  });

  await t.test('a deploy without the flag keeps the volume, and workers follow each version', async () => {
    const { kept } = await user.json(
      'deploy',
      'ledger',
      '--env',
      'V=4',
      '--scale',
      'worker=1',
      '--no-verify',
    );
    assert.ok(kept.includes('volumes'));
    await eventually('the worker', async () => (await versionsOf('worker')).includes('4'));
    await user.ok('update', 'ledger', '--env', 'V=5', '--no-verify');
    await eventually('the next worker', async () => (await versionsOf('worker')).includes('5'));
    await user.ok('update', 'ledger', '--scale', 'worker=0');
    assert.deepEqual(await versionsOf('overlap'), []);
  });

  await t.test('an export under calls is consistent', async () => {
    await underCalls('export', () => user.ok('volume', 'export', 'books', 'books.tar'));
    execFileSync('tar', ['-xf', 'books.tar'], { cwd: user.directory });
    const check =
      'import sqlite3; print(sqlite3.connect("ledger.db").execute("pragma integrity_check").fetchall())';
    assert.equal(
      execFileSync('python3', ['-c', check], { cwd: user.directory, encoding: 'utf8' }),
      "[('ok',)]\n",
    );
    assert.equal(String(user.read('seed.txt')), 'from the code');
  });

  await t.test('while its node or its files are away, no empty volume is made', async () => {
    await call({ note: 'last' });
    await home.kill('SIGKILL');
    const refused = await eventually('a refusal', async () => {
      const reply = await call({});
      return reply.status === 503 && reply.json.message;
    });
    assert.match(refused, new RegExp(`volume books is on node ${home.name}`));
    assert.match((await user.run('deploy', 'ledger')).stderr, /volume books is on node/);
    const path = join(home.dataDir, 'volumes', stored(home)[0] ?? '');
    renameSync(path, join(home.dataDir, 'aside'));
    await home.start();
    await eventually('the damage', async () => (await volume()).status === 'damaged');
    assert.equal((await call({})).status, 503);
    assert.deepEqual(cluster.nodes.flatMap(stored), []);
    renameSync(join(home.dataDir, 'aside'), path);
    await eventually('the server', async () => (await call({})).status === 200);
    assert.deepEqual(await versionsOf('last'), ['5']);
  });

  await t.test('it moves by drain, export and import', async () => {
    assert.match(await user.fails(1, 'drain', home.name), /books/);
    await user.ok('volume', 'export', 'books', 'books.tar');
    assert.match((await user.run('volume', 'import', 'books', 'books.tar')).stderr, /--force/);
    await user.ok('volume', 'import', 'books', 'books.tar', '--node', other.name, '--force');
    assert.deepEqual(await versionsOf('last'), ['5']);
    assert.deepEqual([stored(home).length, stored(other).length], [0, 1]);
    assert.match((await user.run('backup', 'cluster.backup')).stderr, /books/);
  });

  await t.test('only its own deletion removes it', async () => {
    assert.match((await user.run('volume', 'delete', 'books', '--yes')).stderr, /ledger uses/);
    assert.match(
      (await user.run('deploy', 'ledger', '--name', 'twin', '--volume', 'books:data')).stderr,
      /belongs to/,
    );
    await user.ok('function', 'delete', 'ledger', '--yes');
    await user.ok('deploy', 'ledger', '--volume', 'books:data');
    assert.deepEqual(await versionsOf('last'), ['5']);
    await user.ok('update', 'ledger', '--unset', 'volume', '--yes');
    assert.match(await user.fails(2, 'volume', 'delete', 'books'), /--yes/);
    await user.ok('volume', 'delete', 'books', '--yes');
    assert.deepEqual(cluster.nodes.flatMap(stored), []);
  });
});
