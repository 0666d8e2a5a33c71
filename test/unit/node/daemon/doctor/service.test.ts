/** Diagnostics of a node that runs as a service. `npm run test:vm` covers the same under systemd. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { fstatSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { journalToNdjson, logsToJournal, withPriority } from '../../../../../cli/journal.ts';
import { localNodeConfig } from '../../../../../cli/local-node.ts';
import { defaultsOf, readHost } from '../../../../../node/daemon/config/config.ts';
import { checkLimits, predictLimits } from '../../../../../node/daemon/doctor/check-limits.ts';
import { statusWithCgroups } from '../../../../../node/worker/isolation/limit-status.ts';
import { explainUserNamespaces } from '../../../../../node/worker/isolation/user-namespaces.ts';
import { scratch } from '../../../../support/builders/directories.ts';

const firstOf = async (status: Parameters<typeof checkLimits>[1]) =>
  (await checkLimits(defaultsOf({}, readHost()), status))[0] ?? assert.fail();

test('diagnostic commands examine the node of the installed system package by default', async () => {
  using directory = scratch();
  const { path } = directory;
  const file = join(path, 'config.json');
  const dataDir = async (flags = {}, variables = {}) =>
    (await localNodeConfig(flags, { XDG_STATE_HOME: path, ...variables }, file)).dataDir;
  assert.equal(await dataDir(), join(path, 'fsched'));
  writeFileSync(file, '{"dataDir": "packaged"}');
  assert.equal(await dataDir(), join(path, 'packaged'));
  assert.equal(await dataDir({ dataDir: '/a' }), '/a');
  assert.equal(await dataDir({}, { FSCHED_DATA_DIR: '/b' }), '/b');
});

test('doctor reports whether the running node can enforce resource limits', async () => {
  const check = (hasCpu: boolean) => firstOf(statusWithCgroups(hasCpu));
  assert.equal((await check(true)).state, 'ok');
  assert.match((await check(false)).message, /running node, --cpus .* no cpu controller/);
  const idle = { ...statusWithCgroups(false), priority: 'sched-idle' } as const;
  assert.match((await firstOf(idle)).message, /SCHED_IDLE/);
});

test("doctor warns if a node's cgroup contains processes other than the node and its helper processes", async () => {
  using group = scratch();
  using helper = spawn('sleep', ['600'], { stdio: 'ignore' });
  const write = (name: string, text: string) => writeFileSync(join(group.path, `cgroup.${name}`), text);
  write('controllers', 'cpu memory pids\n');
  write('subtree_control', '');
  write('type', 'domain\n');
  write('procs', `${process.pid}\n${helper.pid}\n`);
  assert.deepEqual(await predictLimits(group.path), {
    memory: 'cgroup',
    cpus: 'cgroup',
    processes: 'cgroup',
  });
  write('procs', `${process.pid}\n${process.ppid}\n`);
  assert.match((await predictLimits(group.path)).warning ?? '', /other processes/);
});

test("doctor explains Ubuntu's restriction on user namespaces, but only when it runs as a non-root user", () => {
  const ubuntu = (name: string) => (name === 'kernel.apparmor_restrict_unprivileged_userns' ? '1' : null);
  assert.match(
    explainUserNamespaces('/opt/launcher', 1000, ubuntu) ?? '',
    /\/opt\/launcher an AppArmor profile/,
  );
  assert.equal(explainUserNamespaces('/opt/launcher', 0, ubuntu), null);
  assert.equal(
    explainUserNamespaces('/opt/launcher', 1000, () => null),
    null,
  );
});

test('log lines carry a priority only if standard error is the journal', () => {
  const { dev, ino } = fstatSync(2, { bigint: true });
  assert.equal(logsToJournal({ JOURNAL_STREAM: `${dev}:${ino}` }), true);
  assert.equal(logsToJournal({ JOURNAL_STREAM: `${dev}:${ino + 1n}` }), false);
  assert.equal(withPriority()('{"level":40}\n'), '<4>{"level":40}\n');
  assert.equal(withPriority(() => 'failed\n  at f\n')('{"level":50}\n'), '<3>failed\n<3>  at f\n');
});

test('a support bundle keeps the plain-text lines of the systemd journal', () => {
  assert.equal(journalToNdjson('Started.\n{"level":30}\n'), '{"msg":"Started."}\n{"level":30}\n');
});
