/**
 * What feature level 7 stores: a volume in a disk image and one in a directory, a static site and an observation.
 * record.ts creates them with a release, as root, and stored-formats.test.ts uses them with this build.
 */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, globSync } from 'node:fs';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import type { DaemonProcess } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { NO_SERVER_SANDBOX } from '../../support/server-sandbox.ts';
import { getUrl } from './services.ts';

const run = promisify(execFile);
const PAGE = '<h1>größe</h1>';
const FILES = {
  // The connection stays open, so the rows are still in the write-ahead log when the node is killed.
  'notes.py': `import sqlite3
db = sqlite3.connect("/data/größe.db", isolation_level=None)
db.executescript("pragma journal_mode=wal; create table if not exists notes(text)")
def handler(event):
    db.execute("insert into notes values (?)", [event["text"]])
    return [text for text, in db.execute("select text from notes")]
`,
  'busy.py': 'def handler(event):\n    return sum(range(3_000_000))\n',
  'site/index.html': PAGE,
};

const addNote = async (node: DaemonProcess, name: string, text: string) =>
  (await node.post(`/functions/${name}/invoke`, { text })).json;

const footprintOf = async (node: DaemonProcess): Promise<number | undefined> =>
  (await node.get('/predictor/explain?function=busy&input_size=0')).json.cache_need.observed?.footprint_bytes;

export async function deployVolumes(node: DaemonProcess): Promise<void> {
  using user = new FunctionUser(node);
  const deploy = (...args: string[]) =>
    run(process.execPath, [node.bundle, 'deploy', ...args], { env: node.environment, cwd: user.directory });
  user.write(FILES);
  // A node that cannot create a disk image uses a directory.
  for (const [name, fileBytes] of Object.entries({ directory: 2 ** 23, disk: 'unlimited' })) {
    await run('prlimit', [`--pid=${node.pid}`, `--fsize=${fileBytes}:`]);
    await deploy('notes.py', '--name', name, '--volume', `${name}:/data:16M`);
    assert.deepEqual(await addNote(node, name, name), [name]);
  }
  assert.equal(globSync('volumes/*/disk.img', { cwd: node.dataDir }).length, 1);
  await deploy('site', '--url', 'public');
  await deploy('busy.py');
  await eventually('an observation', async () => {
    await node.post('/functions/busy/invoke', {});
    return footprintOf(node);
  });
}

export async function assertVolumes(t: TestContext, node: DaemonProcess): Promise<void> {
  assert.ok(await footprintOf(node), 'the observation is stored');
  assert.deepEqual(await getUrl(node, 'site', '/'), [200, 'text/html; charset=utf-8', PAGE]);
  const canMount = process.geteuid?.() === 0 && existsSync('/dev/loop-control');
  for (const name of ['directory', 'disk']) {
    const skip =
      NO_SERVER_SANDBOX || (name === 'disk' && !canMount && 'a disk image needs root and loop devices');
    await t.test(`and its ${name} volume has its rows`, { skip }, async () =>
      assert.deepEqual(await addNote(node, name, 'new'), [name, 'new']),
    );
  }
}
