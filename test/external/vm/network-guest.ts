/** Repeats the matrix of network rules against the installed node. `guest/test_network.py` starts it in the machine. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { DaemonProcess } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { Guestbooks, TENANTS } from '../../support/guestbooks.ts';
import { NetworkLab } from '../../support/network-lab.ts';
import { NetworkMatrix } from '../../support/network-matrix.ts';

class InstalledNode extends DaemonProcess {
  override rest = 'http://127.0.0.1:8200';
  override mesh = '/ip4/127.0.0.1/tcp/8300';

  override fetch(path: string, init: RequestInit = {}): Promise<Response> {
    const headers = new Headers(init.headers);
    headers.set('authorization', `Bearer ${readFileSync(this.apiTokenFile, 'utf8').trim()}`);
    return fetch(this.rest + path, { ...init, headers });
  }
}

const systemctl = (...words: string[]): unknown => execFileSync('systemctl', words);
const node = new InstalledNode('vm', '/var/lib/fsched/network', []);
const untilReady = () => eventually('the node', async () => (await node.fetch('/readyz')).ok);

using lab = await NetworkLab.open();
using user = new FunctionUser(node);
user.program = '/usr/lib/fsched/cli/bin/fsched.mjs';
using matrix = await NetworkMatrix.open(user, '/mnt/network-probe');
await using guestbooks = await Guestbooks.open(user);
const check = async (skips: string[] = []): Promise<void> => {
  for (const tenant of TENANTS) {
    await matrix.check(tenant, { skips });
    await guestbooks.check(tenant);
  }
};
const slow = ['benchmark', 'exec', 'release'];

for (const tenant of TENANTS) {
  await guestbooks.setRules(tenant);
  await matrix.deploy(tenant);
  await guestbooks.deploy(tenant);
}
await check();

// Debian's own configuration begins with `flush ruleset`, and stopping the unit runs that too.
for (const action of ['start', 'reload', 'stop']) systemctl(action, 'nftables');
await check(slow);

const pidOf = () => String(systemctl('show', '--value', '--property=MainPID', 'fsched')).trim();
const killed = pidOf();
process.kill(Number(killed), 'SIGKILL');
await eventually('a new daemon', () => ![killed, '0'].includes(pidOf()));
await untilReady();
await check(slow);
assert.equal(lab.tables().length, 1);

systemctl('stop', 'fsched');
assert.deepEqual(lab.tables(), []);
