/**
 * What feature level 8 stores: a certificate, network rules, consent to calls, limited tokens, a scheduled command, a
 * webhook for problems, and a backup plan with its repository. record-production.ts creates them with a release, and
 * stored-production.test.ts uses them with this build. Both need a network namespace with only loopback.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { eventually } from '../../support/eventually.ts';
import type { FunctionUser } from '../../support/function-user.ts';
import { DIRECTORY } from '../../support/pebble.ts';
import { assertLevel10, deployLevel10 } from './level-10.ts';
import { assertLevel11, deployLevel11 } from './level-11.ts';

export const PRODUCTION_FLAGS = ['--https', 'accept-terms', '--acme-directory', DIRECTORY];
export const DOMAIN = 'shop.example.com';
const ALLOWED = 5432;
const FORBIDDEN = 6379;
const PAGE = '<h1>größe</h1>';
const FILES = {
  'site/index.html': PAGE,
  'charge.py': `def handler(event, context):
    with open("/data/charges", "a+") as file:
        file.write(event["text"] + " ")
        file.seek(0)
        return [context.caller, file.read().split()]
`,
  'checkout.py': `import json, os, socket, urllib.request
def handler(event):
    call = urllib.request.Request(os.environ["FSCHED_API"] + "/functions/billing%2Fcharge/invoke", json.dumps(event).encode(),
        {"Authorization": "Bearer " + os.environ["FSCHED_API_TOKEN"], "Content-Type": "application/json"})
    reached = [port for port in (${ALLOWED}, ${FORBIDDEN}) if socket.socket().connect_ex(("127.0.0.1", port)) == 0]
    return [reached, *json.load(urllib.request.urlopen(call))]
`,
  password: 'größe\n',
};

/** Stands in for two databases, and for the receiver of the webhook. */
export async function openPorts(stack: AsyncDisposableStack): Promise<void> {
  for (const port of [ALLOWED, FORBIDDEN]) {
    const server = createServer((_request, response) => response.end());
    await once(stack.use(server).listen(port, '127.0.0.1'), 'listening');
    stack.defer(() => server.closeAllConnections());
  }
}

/** The arguments that name the backups in `directory`. */
export function backupsIn(user: FunctionUser, directory: string): string[] {
  user.write({ password: FILES.password });
  return [join(directory, 'repository'), '--password-file', 'password'];
}

async function send(user: FunctionUser, token: string, method: string, path: string, body: unknown = {}) {
  const response = await user.node.fetch(path, {
    method,
    headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });
  return { status: response.status, json: await response.json() };
}

/** Returns the settings, without the fields that change with time. */
async function readSettings(user: FunctionUser) {
  const pick = async (command: string, list: string, fields: string) =>
    (await user.json(...command.split(' ')))[list].map((row: Record<string, unknown>) =>
      fields.split(' ').map((field) => row[field] ?? null),
    );
  return {
    tenants: await pick('tenants', 'tenants', 'name network'),
    certificates: await pick('domains list', 'certificates', 'name state expires_at'),
    schedules: await pick('schedule list --tenant shop', 'schedules', 'name cron command paused'),
    webhooks: await pick('webhook list', 'webhooks', 'name events format'),
  };
}

export async function deployProduction(user: FunctionUser, root: string) {
  const ok = (line: string) => user.ok(...line.split(' '));
  const token = async (flags: string): Promise<string> =>
    (await user.json('token', 'create', '--of', 'shop', ...flags.split(' '))).token;
  user.write(FILES);
  await ok('deploy site --url public');
  await ok(`domains add ${DOMAIN} site`);
  await ok('tenants set billing');
  await ok(`tenants set shop --network 127.0.0.1:${ALLOWED}`);
  await ok('deploy charge.py --tenant billing --callers shop/checkout --volume charges:/data:16M');
  await ok('deploy checkout.py --tenant shop --calls billing/charge --network');
  await ok('schedule add clean checkout --tenant shop --cron @yearly -- echo größe');
  await ok('schedule pause clean --tenant shop');
  await ok(`webhook add team http://127.0.0.1:${ALLOWED}/ --events problems --format ntfy`);
  const level = (await user.node.get('/cluster')).json.feature_level;
  const hasLevel10 = level >= 10;
  if (hasLevel10) await deployLevel10(user);
  const tokenOfDeleted = level >= 11 ? await deployLevel11(user) : undefined;
  const tokens = {
    invoke: await token('--scope invoke --calls checkout'),
    deploy: await token('--scope deploy'),
  };
  const first = await send(user, tokens.invoke, 'POST', '/functions/checkout/invoke', { text: 'old' });
  assert.deepEqual(first.json, [[ALLOWED], 'shop/checkout', ['old']]);
  return { root, tokens, hasLevel10, tokenOfDeleted, settings: await readSettings(user) };
}

export type RecordedProduction = Awaited<ReturnType<typeof deployProduction>>;

export async function assertProduction(user: FunctionUser, recorded: RecordedProduction): Promise<void> {
  const { root, tokens, settings } = recorded;
  assert.deepEqual(await readSettings(user), settings);
  if (recorded.hasLevel10) await assertLevel10(user);
  if (recorded.tokenOfDeleted) await assertLevel11(user, recorded.tokenOfDeleted);

  // No authority is running, so this is the stored certificate.
  const page = await eventually('the certificate to be served', () =>
    once(
      request({ host: '127.0.0.1', servername: DOMAIN, headers: { host: DOMAIN }, ca: root }).end(),
      'response',
    ).then(
      ([response]) => text(response),
      () => null,
    ),
  );
  assert.equal(page, PAGE);

  const called = await send(user, tokens.invoke, 'POST', '/functions/checkout/invoke', { text: 'new' });
  assert.deepEqual(called.json, [[ALLOWED], 'shop/checkout', ['old', 'new']]);
  assert.equal((await send(user, tokens.invoke, 'POST', '/functions/other/invoke')).status, 403);
  assert.equal((await send(user, tokens.deploy, 'DELETE', '/functions/checkout')).status, 403);
  assert.equal(
    (await send(user, tokens.deploy, 'POST', '/functions/checkout/invoke', { text: '' })).status,
    200,
  );
}
