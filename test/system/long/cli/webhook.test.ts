import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import displayWidth from 'string-width';
import { sharedDirectory } from '../../../support/builders/directories.ts';
import type { FakeAnswer } from '../../../support/fake-node.ts';
import { fsched } from './command-fixture.ts';
import { webhook } from './fixtures.ts';

const folder = sharedDirectory();

const webhookCommand = (args: readonly string[], answers: Readonly<Record<string, FakeAnswer>>) =>
  fsched(['webhook', ...args], answers, { TZ: 'UTC' });

test('webhook add sends the secret from a file, and does not print it', async () => {
  const file = join(folder, 'secret');
  await writeFile(file, 'MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw\n');
  const add = ['add', 'ci', webhook.url, '--function', 'sort', '--secret-file'];
  const { stdout, stderr, seen } = await webhookCommand([...add, file], { 'POST /webhooks': [201, webhook] });
  assert.equal(stdout, 'webhook ci created\n', stderr);
  assert.deepEqual(JSON.parse(seen[0]?.body ?? ''), {
    name: 'ci',
    url: webhook.url,
    function_name: 'sort',
    secret: 'MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw',
  });
  const missing = await webhookCommand([...add, join(folder, 'none')], {});
  assert.deepEqual([missing.exitCode, missing.seen.length], [2, 0]);
  assert.match(missing.stderr, /--secret-file: cannot read/);
});

test('the webhook list fits 80 columns, and reports failed deliveries below it', async () => {
  const answers: Readonly<Record<string, FakeAnswer>> = { 'GET /webhooks': [200, { webhooks: [webhook] }] };
  for (const args of [[], ['list']]) {
    const { stdout } = await webhookCommand(args, answers);
    assert.match(stdout, /ci +https:.* +all +3 +2025-01-31 12:00/);
    assert.match(stdout, /ci: .*failed: it answered 502/);
    assert.match(stdout, /ci: gave up .*run122: it answered 500/);
    for (const line of stdout.split('\n')) assert.ok(displayWidth(line) <= 80, line);
  }
  assert.match(
    (await webhookCommand([], { 'GET /webhooks': [200, { webhooks: [] }] })).stdout,
    /^no webhooks: /,
  );
});

test('a webhook is deleted by name', async () => {
  const answers: Readonly<Record<string, FakeAnswer>> = { 'DELETE /webhooks/ci': [200, webhook] };
  assert.equal((await webhookCommand(['delete', 'ci'], answers)).stdout, 'webhook ci deleted\n');
  assert.equal((await webhookCommand(['delete', 'none'], answers)).exitCode, 6);
});
