/** How a deploy that keeps settings finds its previous version, and which failures end it. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { BundleFailure, Bundles } from '../../../../../node/code/bundle/types.ts';
import { draftWithKept } from '../../../../../node/master/functions/deploy-kept.ts';
import type { DeployRequest } from '../../../../../node/master/functions/deploy-types.ts';
import type { DraftDependencies } from '../../../../../node/master/functions/draft-types.ts';
import { type Answer, type ApiFailure, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { type Secret, secretVariable } from '../../../../../protocols/schema/secret.ts';
import { setUpStages } from './stages-fixture.ts';

const IMAGE = { image: 'registry.invalid/team/f:1' };

/** The previous version's bundle cannot be read, and the ordinary deploy records its request and refuses it. */
async function setUp(t: TestContext) {
  const { deploy, stateStore } = setUpStages(t);
  await deploy({ 'app.py': 'def handler(event): pass' }, { concurrency: 3, environment: { A: '1' } });
  const script = {
    bundle: 'INVALID' as BundleFailure['code'],
    refusal: 'CONFLICT' as ApiFailure['code'],
    opened: succeed([]) as Answer<readonly Secret[]>,
  };
  const bundles: Bundles = { acquire: async () => fail({ code: script.bundle, message: 'unreadable' }) };
  const deps = { stateStore, bundles } as DraftDependencies;
  async function draft(changes: Partial<DeployRequest> = {}) {
    const requests: DeployRequest[] = [];
    const answer = await draftWithKept(
      { tenant: 'default', config: IMAGE, secrets: [], upgrade: false, ...changes },
      deps,
      {
        openSecrets: () => script.opened,
        async draftVersion(request) {
          requests.push(request);
          return fail({ code: script.refusal, message: 'refused' });
        },
      },
    );
    assert.ok(!answer.ok);
    return { ...answer.error, request: requests[0] };
  }
  return { script, draft };
}

test('a request without uploaded code finds the previous version by its image, file or name', async (t) => {
  const { draft } = await setUp(t);
  const sha256 = 'e'.repeat(64);
  for (const request of [
    { config: IMAGE },
    { config: { image: './a.tar' }, fileName: 'f.tar', sha256 },
    { config: {}, fileName: 'f.zip' },
    { config: { name: 'f' }, sha256 },
  ])
    assert.equal((await draft(request)).request?.config.concurrency, 3, JSON.stringify(request));
});

test('an unknown upload, a missing bundle and secrets that cannot be opened end the deploy', async (t) => {
  const { draft, script } = await setUp(t);
  assert.match((await draft({ config: {}, fileName: 'f.zip', sha256: 'e'.repeat(64) })).message, /eeeeeeee/);
  script.bundle = 'MISSING';
  assert.deepEqual(await draft(), { code: 'UNAVAILABLE', message: 'unreadable', request: undefined });
  script.opened = fail({ code: 'UNAVAILABLE', message: 'no key' });
  assert.equal((await draft()).message, 'no key');
});

test('kept and given secrets are ordered by name', async (t) => {
  const { draft, script } = await setUp(t);
  const secretsOf = (names: string) => [...names].map((name) => secretVariable(name, '1'));
  script.opened = succeed(secretsOf('C'));
  assert.deepEqual((await draft({ secrets: secretsOf('BD') })).request?.secrets, secretsOf('BCD'));
});

test('only a bad request names the kept settings, without the variables and the given ones', async (t) => {
  const { draft, script } = await setUp(t);
  assert.equal((await draft()).message, 'refused');
  script.refusal = 'BAD_REQUEST';
  assert.match((await draft()).message, /^refused\n.*settings: concurrency;/);
  assert.equal((await draft({ config: { ...IMAGE, concurrency: 2 } })).message, 'refused');
});
