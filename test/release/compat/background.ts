/**
 * What feature level 6 stores: a worker, a health path, a destination and a failed event that is too large for the
 * log. record.ts creates them with a release, and stored-formats.test.ts uses them with this build.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { DaemonProcess } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

const EVENT = { text: 'größe '.repeat(60_000) };
const FILES = {
  'mail.py': 'def handler(event):\n    raise KeyError(len(event["text"]))\n',
  'alarm.py': 'def handler(event):\n    return event["requestContext"]["requestId"]\n',
  'jobs/Procfile': 'web: python3 -m http.server $PORT --bind 127.0.0.1\nworker: sh work.sh\n',
  'jobs/work.sh': 'echo "started as $FSCHED_PROCESS_TYPE"; exec sleep 1000\n',
};

async function read(node: DaemonProcess, path: string) {
  const { status, json } = await node.get(path);
  assert.equal(status, 200, `${path}: ${JSON.stringify(json)}`);
  return json;
}

const untilStarted = (node: DaemonProcess, times: number) =>
  eventually(`${times} starts in the worker's log`, async () => {
    const { entries } = await read(node, '/functions/jobs/logs');
    return JSON.stringify(entries).split('started as worker').length > times;
  });

const untilAlarmed = (node: DaemonProcess, times: number) =>
  eventually(
    `${times} calls of the destination`,
    async () => (await read(node, '/runs?function_name=alarm&state=succeeded')).total === times,
  );

async function readBackground(node: DaemonProcess) {
  return {
    failed: (await read(node, '/failed-events?function_name=mail')).failed_events,
    mail: (await read(node, '/functions/mail')).deployment,
    jobs: (await read(node, '/functions/jobs')).deployment,
  };
}

export type RecordedBackground = Awaited<ReturnType<typeof readBackground>>;

export async function deployBackground(node: DaemonProcess): Promise<RecordedBackground> {
  using user = new FunctionUser(node);
  // The S3 store runs in this process, so commands must not block it.
  const deploy = (...args: string[]) =>
    promisify(execFile)(process.execPath, [node.bundle, 'deploy', ...args], {
      env: node.environment,
      cwd: user.directory,
    });
  user.write(FILES);
  await deploy('alarm.py');
  await deploy('mail.py', '--on-failure', 'alarm', '--event-retries', '0');
  await deploy('jobs', '--scale', 'worker=1', '--health-path', '/');
  const { json } = await node.post('/submit?wait=120', { function_name: 'mail', parameters: EVENT });
  assert.equal(json.state, 'failed', JSON.stringify(json));
  await untilAlarmed(node, 1);
  await untilStarted(node, 1);
  return readBackground(node);
}

export async function assertBackground(node: DaemonProcess, recorded: RecordedBackground): Promise<void> {
  assert.partialDeepStrictEqual(await readBackground(node), recorded);
  await untilStarted(node, 2);
  const [{ run_id }] = recorded.failed;
  assert.deepEqual(await read(node, `/failed-events/${run_id}`), EVENT);

  assert.equal((await node.post('/failed-events/replay', { run_ids: [run_id] })).status, 200);
  await untilAlarmed(node, 2);
  const [replay] = (await readBackground(node)).failed;
  assert.notEqual(replay.run_id, run_id);
  assert.match(replay.error, new RegExp(`KeyError: ${EVENT.text.length}`));
}
