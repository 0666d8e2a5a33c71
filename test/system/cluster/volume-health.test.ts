import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readdirSync, renameSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { BUNDLE, DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

const SHELL = `import subprocess
def handler(event):
    return subprocess.run(event["sh"], shell=True, stdout=-1, stderr=-2, text=True).stdout
`;

test('health is true about a volume, and no advice destroys it', async (t) => {
  await using cluster = await TestCluster.of(2);
  const master = cluster.first;
  const home = cluster.nodes[1] ?? assert.fail();
  using user = new FunctionUser(master);
  user.write({ 'shop/app.py': SHELL });
  await master.post(`/cluster/workers/${master.peer}/drain`, { drained: true });
  await user.ok('deploy', 'shop', '--volume', 'orders:/data:64M');
  await user.ok('undrain', master.name);
  const sh = (script: string) =>
    eventually('a call', async () => {
      const { status, json } = await master.post('/functions/shop/invoke', {
        sh: `cd /data; ${script}; echo .`,
      });
      return status === 200 && json;
    });
  const volume = async () => (await master.get('/volumes')).json.volumes[0];
  const reasons = async (): Promise<string[]> => (await master.get('/cluster')).json.health.reasons;
  const warning = (pattern: RegExp) =>
    eventually(`the warning ${pattern}`, async () => (await reasons()).find((each) => pattern.test(each)));
  // The report of a node that ran twice lasts for minutes.
  const untilHealthy = () =>
    eventually('no warning about the volume', async () => {
      assert.deepEqual(
        (await reasons()).filter((each) => each.includes('volume') && !each.includes('runs twice')),
        [],
      );
      return true;
    });
  const summary = async () => (await master.get('/functions')).json.functions[0];
  const metrics = async () => (await master.fetch('/metrics')).text();
  const storedOn = ({ dataDir }: DaemonProcess) =>
    join(dataDir, 'volumes', readdirSync(join(dataDir, 'volumes')).find((name) => name !== 'tmp') ?? '');
  const snapshot = `${home.dataDir}.snapshot`;

  await t.test('from 90 %, health, a metric and the log of the function say that it fills', async () => {
    const { used_bytes: used, enforcement } = await volume();
    const free =
      enforcement === 'polling'
        ? 64 * 2 ** 20 - used
        : Number.parseInt(await sh('df -B1 --output=avail . | tail -1'), 10);
    await sh(`head -c ${Math.round(0.93 * free)} /dev/zero > big; sync big`);
    assert.match(await warning(/volume orders is 9\d ?% full/), /--volume/);
    assert.match(await metrics(), /^fsched_volume_used_ratio\{tenant="default",volume="orders"\} 0\.9/m);
    assert.equal((await summary()).health, 'degraded');
    await eventually('the line', async () =>
      /volume orders is 9/.test(await user.ok('logs', '--function', 'shop')),
    );
    await sh('rm big; touch order1; sync .');
    await untilHealthy();
  });

  await t.test('while its node is down, each message names it, and a removal asks', async () => {
    await home.kill('SIGKILL');
    execFileSync('cp', ['-a', '--sparse=always', home.dataDir, snapshot]);
    // A node reuses no user id that still owns files in the temporary directory.
    rmSync(join(snapshot, 'work'), { recursive: true });
    assert.match(await warning(/unresponsive/), /only copy of the volume orders.*fsched volume import/);
    await eventually('the failure', async () => /volume orders is on node/.test((await summary()).problems));
    const line = `${process.execPath} ${BUNDLE} node remove ${home.name}`;
    const options = { env: master.environment, input: 'n\n', encoding: 'utf8' } as const;
    const asked = spawnSync('script', ['-qec', line, '/dev/null'], options);
    assert.match(asked.stdout, /orders.*\[y\/N\]/s);
    assert.equal((await master.get('/cluster')).json.members.length, 2);
  });

  await t.test('a crash is no step back in time', async () => {
    await home.start();
    await sh('touch order2; sync .');
    assert.equal((await volume()).status, 'ready');
    await untilHealthy();
  });

  await t.test(
    'an old clone that starts first is reported, and the original is told to keep its files',
    async () => {
      await home.kill('SIGKILL');
      renameSync(home.dataDir, `${home.dataDir}.original`);
      rmSync(`${home.dataDir}.original/work`, { recursive: true });
      renameSync(snapshot, home.dataDir);
      await home.start();
      assert.match(await warning(/volume orders went back in time/), /fsched volume accept orders/);
      assert.equal((await volume()).status, 'went-back');
      assert.match(await metrics(), /^fsched_volume_healthy\{tenant="default",volume="orders"\} 0/m);
      const original = new DaemonProcess(home.name, `${home.dataDir}.original`, cluster.flags);
      const refusal = await original.start().then(() => original.kill('SIGKILL').then(() => ''), String);
      assert.match(refusal, /do not delete it.*fsched volume import orders \S+original\/volumes\/\w+/);
    },
  );

  await t.test('its function stays down across restarts, until that is accepted', async () => {
    assert.notEqual((await master.post('/functions/shop/invoke', { sh: 'touch /data/fork' })).status, 200);
    await home.kill('SIGKILL');
    await home.start();
    await eventually('the status', async () => (await volume()).status === 'went-back');
    await user.ok('volume', 'accept', 'orders');
    assert.equal(await sh('touch order3; sync .; ls'), 'order1\norder3\n.\n');
    assert.equal((await volume()).status, 'ready');
    await untilHealthy();
  });

  await t.test('damage is reported without a call, and an import keeps the damaged files', async () => {
    await user.ok('volume', 'export', 'orders', 'orders.tar');
    await home.kill('SIGKILL');
    const damaged = storedOn(home);
    const image = join(damaged, 'disk.img');
    const isImage = existsSync(image);
    if (isImage) truncateSync(image, 1024);
    else rmSync(join(damaged, 'data'), { recursive: true });
    await home.start();
    assert.match(await warning(/volume orders is damaged/), /fsched volume restore orders --force/);
    assert.equal((await summary()).health, 'failing');
    await user.ok('volume', 'import', 'orders', 'orders.tar', '--force');
    assert.equal(await sh('ls'), 'order1\norder3\n.\n');
    assert.equal(existsSync(image), isImage);
    if (isImage) assert.doesNotMatch(await warning(/holds other files of the volume orders/), /--force/);
    renameSync(damaged, `${home.dataDir}.damaged`);
    await untilHealthy();
  });

  await t.test('after the removal of its node, health and that node say how to adopt it', async () => {
    assert.match(await user.fails(2, 'node', 'remove', home.name), /--yes/);
    await user.ok('node', 'remove', home.name, '--yes');
    assert.match(await warning(/volume orders was on node/), /fsched volume import orders \S*volumes\//);
    const { health, problems } = await summary();
    assert.equal(health, 'failing');
    assert.match(problems[0], /volume orders was on node/);
    const command = `fsched volume import orders ${storedOn(home)} --force`;
    const message = await eventually(
      'the removal',
      async () => (await home.get('/healthz')).json.message?.match(/.*removed.*/)?.[0],
    );
    assert.ok(message.includes(command), message);
    await eventually('the log line', () => home.logs.includes(command));
    await home.kill('SIGTERM');
    const logged = home.logs.length;
    await assert.rejects(home.start());
    await eventually('the refusal', () => home.logs.slice(logged).includes(command));
  });

  await t.test('a recovery names the volumes of other nodes, and so does health after it', async () => {
    await master.kill('SIGTERM');
    const report = await user.ok('recover', '--data-dir', master.dataDir, '--yes');
    assert.match(report, /^volume +orders stays on node-2: .*fsched volume import orders/m);
    await master.start();
    await warning(/volume orders was on node/);
  });
});
