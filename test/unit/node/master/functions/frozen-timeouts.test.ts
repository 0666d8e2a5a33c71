import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  frozenTimeoutWarnings,
  isFrozenServer,
} from '../../../../../node/master/functions/frozen-timeouts.ts';
import type { Handler } from '../../../../../protocols/schema/function.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';

const SERVER: Handler = { runtime: 'http', file: 'app.py', name: 'web' };
const serverOf = (command: string, settings: Task['settings'] = {}): Task => ({
  ...handlerTask('f'),
  deployment: { handler: { ...SERVER, command }, dependencies: null },
  settings,
});
const namedOptions = (task: Task): unknown[] => frozenTimeoutWarnings(task).map((text) => text.split('"')[1]);

test("each spelling of gunicorn's timeout is named", () => {
  for (const [command, option] of [
    ['gunicorn --timeout 10 shop.wsgi', '--timeout 10'],
    ['gunicorn shop.wsgi --timeout=10', '--timeout 10'],
    ['gunicorn -t 10 shop.wsgi', '--timeout 10'],
    ['gunicorn -t10 shop.wsgi', '--timeout 10'],
    ['gunicorn --time 10 shop.wsgi', '--timeout 10'],
    ['gunicorn --timeout 0 -t 5 shop.wsgi', '--timeout 5'],
    ['pip install gunicorn && exec .venv/bin/gunicorn shop.wsgi \\\n -t 10', '--timeout 10'],
    ["sh -c 'python -m gunicorn shop.wsgi -t 10'", '--timeout 10'],
  ] as const)
    assert.deepEqual(namedOptions(serverOf(command)), [option], command);
});

test('a disabled or unknown timeout, other options and the options of other programs are not named', () => {
  for (const command of [
    'gunicorn shop.wsgi',
    'gunicorn --timeout 0 shop.wsgi',
    "gunicorn -t 10 --timeout='0' shop.wsgi",
    'gunicorn --graceful-timeout 10 --threads 8 shop.wsgi',
    'gunicorn shop.wsgi # --timeout 10',
    'wait-for-it -t 10 db:5432 -- gunicorn shop.wsgi',
    'gunicorn shop.wsgi & celery worker --timeout 10',
    'start-gunicorn --timeout 10',
    'gunicorn.sh -t 10',
    'gunicorn --timeout "$LIMIT" shop.wsgi',
    `gunicorn -t ${'9'.repeat(4000)} shop.wsgi`,
  ])
    assert.deepEqual(namedOptions(serverOf(command)), [], command);
});

test('always-on instances and workers are never frozen, so their timeouts are not named', () => {
  const command = 'gunicorn -t 10 shop.wsgi';
  assert.deepEqual([serverOf(command), serverOf(command, { alwaysOn: true })].map(isFrozenServer), [
    true,
    false,
  ]);
  assert.deepEqual(namedOptions(serverOf('node .', { processes: [{ type: 'admin', value: command }] })), []);
});

test("an image's command counts only if the image is a web server", () => {
  const variant = {
    architecture: 'amd64',
    layers: [],
    entrypoint: ['gunicorn'],
    command: ['--timeout', '10', 'shop.wsgi'],
    environment: [],
    workingDirectory: '/',
    ports: [],
  };
  const imageWith = (handler: Handler | null): Task => ({
    ...handlerTask('f'),
    deployment: { handler, dependencies: null, image: { sha256: 'a'.repeat(64), variants: [variant] } },
  });
  assert.deepEqual(namedOptions(imageWith(SERVER)), ['--timeout 10']);
  assert.equal(isFrozenServer(imageWith(null)), false);
});

test('a timeout in GUNICORN_CMD_ARGS is named, unless the command disables it', () => {
  const environment = [{ name: 'GUNICORN_CMD_ARGS', value: '--workers=2 --timeout 10' }];
  for (const [command, options] of [
    ['gunicorn shop.wsgi', ['--timeout 10']],
    ['gunicorn -t 0 shop.wsgi', []],
    ['uvicorn shop:app', []],
  ] as const)
    assert.deepEqual(namedOptions({ ...serverOf(command), environment }), options, command);
});

test('the timeout of a loaded instance takes precedence over the command', () => {
  const task = serverOf('gunicorn -t 10 shop.wsgi');
  assert.deepEqual(frozenTimeoutWarnings(task, 0), []);
  assert.match(frozenTimeoutWarnings(task, 5).join(), /"--timeout 5" counts/);
  assert.match(frozenTimeoutWarnings(task, 'default').join(), /has lost "--timeout 0"/);
});
