import assert from 'node:assert/strict';
import { test } from 'node:test';
import { VolumeTable } from '../../../../../node/cluster/state/volumes.ts';
import { warnOfFiles } from '../../../../../node/master/functions/ephemeral-advice.ts';
import { SandboxSurvey } from '../../../../../node/master/functions/sandbox-survey.ts';
import type { BlockRecord } from '../../../../../protocols/schema/budget.ts';
import type { EphemeralFile } from '../../../../../protocols/schema/ephemeral-files.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { parseMount } from '../../../../../protocols/schema/volume.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { aVolume } from '../../../../support/builders/volumes.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const fileOf = (path: string, changes: Partial<EphemeralFile> = {}): EphemeralFile => ({
  taskId: 't2',
  writer: 'instance',
  path,
  directory: null,
  exists: true,
  ...changes,
});
const versionOf = (version: number) => ({ ...handlerTask('My Shop'), id: `t${version}`, version });

test('the remedy is a quoted command that repeats the present volumes', () => {
  const flags = (file: EphemeralFile, ...mounts: string[]) => {
    const task = { ...versionOf(1), settings: { volumes: mounts.map(parseMount) } };
    return warnOfFiles('', [file], task, new VolumeTable()).remedy?.split("fsched update 'My Shop' ").at(-1);
  };
  const file = fileOf('a $b/c', { directory: 'a $b' });
  assert.equal(
    flags(file, 'my-shop-data:/x:2G'),
    "--volume my-shop-data:/x:2G --volume 'my-shop-data2:a $b'",
  );
  assert.equal(flags(file, 'x:/var/task/a $b'), undefined);
  assert.equal(flags(fileOf('a.db')), '--volume my-shop-data:/data');
  assert.equal(flags(fileOf('~/a.db'), 'x:data'), '--env HOME=/var/task/data');
});

const PORTS = [2022, 8080, 20_000].map((port) => ({ port, protocol: 'tcp' as const }));

function surveyOf(files: EphemeralFile[], runsOn = 'up') {
  const asked: string[] = [];
  const clock = new FakeClock();
  const blocks = {
    ofTask: (id: string) => (id === 't2' ? [{ assignment: { node: runsOn } } as BlockRecord] : []),
  };
  const survey = new SandboxSurvey({
    stateStore: { versionsOf: () => [1, 2].map(versionOf), volumes: new VolumeTable(), blocks },
    nodes: () => [{ node: 'up' }, { node: 'down' }],
    clock,
    async call(node, { type }) {
      asked.push(node);
      if (type === 'gunicorn-timeout') return succeed({ type, timeout: node === 'down' ? 7 : null });
      return node === 'up'
        ? succeed(type === 'server-ports' ? { type, ports: PORTS } : { type: 'ephemeral-files', files })
        : fail({ code: 'TIMEOUT', message: '' });
    },
  });
  const named = async () =>
    (await survey.warnings(versionOf(3))).map(({ message, exists }) => [message.match(/\w+\.db/g), exists]);
  return { asked, named, clock, survey };
}

test('a deploy names each file of the newest version, of older workers and of its release once', async () => {
  const { named } = surveyOf([
    fileOf('replaced.db', { taskId: 't1' }),
    fileOf('worker.db', { taskId: 't1', writer: 'worker' }),
    fileOf('ended.db', { taskId: 't1', writer: 'worker', exists: false }),
    fileOf('both.db'),
    fileOf('both.db', { taskId: 't3' }),
    fileOf('release.db', { taskId: 't3', writer: 'command', exists: false }),
  ]);
  assert.deepEqual(await named(), [
    [['worker.db', 'both.db'], true],
    [['release.db'], false],
  ]);
});

test('an unresponsive node is asked once', async () => {
  const { asked, named } = surveyOf([]);
  await named();
  await named();
  assert.deepEqual(asked, ['up', 'down', 'up']);
});

test('an unresponsive node that runs the newest version may have files', async () => {
  const { named } = surveyOf([], 'down');
  for (const _ of ['asked', 'skipped']) assert.deepEqual(await named(), [[null, true]]);
});

test('an unresponsive node is asked again later', async () => {
  const { asked, named, clock } = surveyOf([]);
  await named();
  clock.advance(10_000);
  await named();
  assert.deepEqual(asked, ['up', 'down', 'up', 'down']);
});

test("the remedy takes neither an existing volume nor the user's HOME", () => {
  const task = { ...versionOf(1), environment: [{ name: 'HOME', value: '/a' }] };
  const { remedy } = warnOfFiles('', [fileOf('~/a.db')], task, {
    named: ({ name }) => (name === 'my-shop-data' ? aVolume() : undefined),
  });
  assert.match(remedy ?? '', /--volume my-shop-data2:\/data$/);
});

test("a running command's files need no confirmation", () => {
  assert.ok(
    !warnOfFiles('', [fileOf('a.db', { writer: 'command' })], versionOf(1), new VolumeTable()).exists,
  );
});

test('the further ports of a server without network access are named', async () => {
  const task = versionOf(1);
  const { deployment = assert.fail() } = task;
  const named = async (changes = {}, settings = {}) => {
    const handler = { ...(deployment.handler ?? assert.fail()), runtime: 'http' as const, ...changes };
    const server = { ...task, settings, deployment: { ...deployment, handler } };
    return (await surveyOf([]).survey.portWarnings(server)).join().match(/\d+/g);
  };
  assert.deepEqual(await named(), ['2022']);
  assert.deepEqual(await named({ port: 2022 }), ['8080']);
  assert.equal(await named({}, { network: true }), null);
  assert.equal(await named({ runtime: 'python' }), null);
});

test("the nodes are asked for a frozen server's timeout", async () => {
  const task = versionOf(1);
  const { deployment = assert.fail() } = task;
  const named = async (settings = {}) => {
    const handler = { runtime: 'http', file: 'app.py', name: 'web', command: 'gunicorn -t 5 app' } as const;
    const server = { ...task, settings, deployment: { ...deployment, handler } };
    return (await surveyOf([]).survey.timeoutWarnings(server)).join().match(/\d+/g);
  };
  assert.deepEqual(await named(), ['7']);
  assert.equal(await named({ alwaysOn: true }), null);
});
