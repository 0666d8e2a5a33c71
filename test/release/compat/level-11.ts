/**
 * What feature level 11 stores: the origin of settings, the mark of untrusted code, and what a deletion keeps from a
 * namesake. They are part of the fixture of production.ts if its release has that level.
 */
import assert from 'node:assert/strict';
import type { FunctionUser } from '../../support/function-user.ts';

const HANDLER = `import os
def handler(event):
    return [os.environ.get(name) for name in ("OF_FILE", "OF_FLAG", "KEY")]
`;
/** Only this tenant's code can be trusted, so only it is marked. */
const TENANT = ['--tenant', 'default'];

/** Returns a token that could call a function which is deleted now. */
export async function deployLevel11(user: FunctionUser): Promise<string> {
  const ok = (line: string) => user.ok(...line.split(' '), ...TENANT);
  user.write({
    'kept/app.py': HANDLER,
    'kept/fsched.json': '{"environment": {"OF_FILE": "1"}}',
    key: 'größe',
  });
  user.write({ deployer: (await user.json('token', 'create', '--scope', 'deploy', ...TENANT)).token });
  await ok('deploy kept --env OF_FLAG=2 --secret-env KEY=key --api-token-file deployer');
  await ok('deploy kept --name gone');
  const { token } = await user.json('token', 'create', '--scope', 'invoke', '--calls', 'gone', ...TENANT);
  await ok('function delete gone --yes');
  return token;
}

export async function assertLevel11(user: FunctionUser, tokenOfDeleted: string): Promise<void> {
  assert.equal((await user.node.get('/functions/kept')).json.untrusted, true);
  user.write({ 'kept/app.py': HANDLER });
  await user.ok('deploy', 'kept', ...TENANT);
  assert.deepEqual(JSON.parse(await user.ok('invoke', 'kept', '{}', ...TENANT)), [null, '2', 'größe']);

  await user.ok('deploy', 'kept', '--name', 'gone', ...TENANT);
  const { status } = await user.node.fetch('/functions/gone/invoke', {
    method: 'POST',
    headers: { authorization: `Bearer ${tokenOfDeleted}`, 'content-type': 'application/json' },
    body: '{}',
  });
  assert.equal(status, 403);
}
