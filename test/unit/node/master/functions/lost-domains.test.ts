import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hasSite } from '../../../../../node/master/functions/domain-targets.ts';
import {
  domainsLostBy,
  domainsLostByVersion,
  type SiteChange,
} from '../../../../../node/master/functions/lost-domains.ts';
import type { Alias } from '../../../../../protocols/schema/alias.ts';
import { domainState } from '../../cluster/state/domain-fixtures.ts';
import { TASK } from '../../cluster/state/fixtures.ts';

const tenant = 'default';
const PLAIN = { ...TASK, name: 'web' };
const labelsIn = (warnings: readonly string[]): string[] =>
  warnings.flatMap((warning) => /\w+(?=\.example\.com)/.exec(warning) ?? []);

/** Only version 2 of `web` has a URL. The function and each alias have a domain with their name. */
function shop() {
  const state = domainState();
  state.deploy('web#1');
  state.deploy('web#2', { url: 'public' });
  state.grant('*.example.com');
  state.add('web.example.com', 'web');
  const aliases: Record<string, Pick<Alias, 'taskId' | 'url'>> = {
    following: { taskId: null },
    pinned: { taskId: 'web-2' },
    own: { taskId: null, url: 'token' },
    closed: { taskId: null, url: 'none' },
  };
  for (const [name, fields] of Object.entries(aliases)) {
    const alias = {
      tenant,
      functionName: 'web',
      name,
      description: '',
      revision: name,
      createdAtMs: 1,
      updatedAtMs: 1,
    };
    state.run({ type: 'alias-put', alias: { ...alias, ...fields }, replaces: null });
    state.add(`${name}.example.com`, `web@${name}`);
  }
  return { ...state, lostBy: (change: SiteChange) => labelsIn(domainsLostBy(state.stateStore, change)) };
}

test('a version without a URL takes the site of its function, and of the aliases that inherit from it', () => {
  const { stateStore } = shop();
  assert.deepEqual(labelsIn(domainsLostByVersion(stateStore, PLAIN)), ['web', 'following']);
  assert.deepEqual(labelsIn(domainsLostByVersion(stateStore, PLAIN, 'pinned')), [
    'web',
    'following',
    'pinned',
  ]);
  assert.deepEqual(domainsLostByVersion(stateStore, { ...PLAIN, settings: { url: 'token' } }), []);
  assert.deepEqual(domainsLostByVersion(stateStore, { ...PLAIN, tenant: 'acme' }), []);
  assert.deepEqual(domainsLostByVersion(stateStore, { ...PLAIN, name: 'other' }), []);
});

test('each warning has a command that restores the present access', () => {
  const [ofFunction, ofAlias] = domainsLostByVersion(shop().stateStore, PLAIN);
  assert.match(ofFunction ?? '', /fsched update web --url public/);
  assert.match(ofAlias ?? '', /fsched alias set web@following --url public/);
});

test('an alias loses its site if it has neither its own URL nor an inherited one', () => {
  const { lostBy } = shop();
  const set = { type: 'set-alias', tenant, functionName: 'web' } as const;
  assert.deepEqual(lostBy({ ...set, name: 'pinned', version: 1 }), ['pinned']);
  assert.deepEqual(lostBy({ ...set, name: 'pinned', url: 'none' }), ['pinned']);
  assert.deepEqual(lostBy({ ...set, name: 'own', version: 1, url: null }), ['own']);
  assert.deepEqual(lostBy({ ...set, name: 'own', version: 1 }), []);
  assert.deepEqual(lostBy({ ...set, name: 'own', url: null }), []);
  assert.deepEqual(lostBy({ ...set, name: 'pinned', version: 'latest' }), []);
  assert.deepEqual(lostBy({ ...set, name: 'pinned', version: 9 }), []);
  assert.deepEqual(lostBy({ ...set, name: 'new', version: 1 }), []);
});

test('deleting a version matters only if it is the newest', () => {
  const { lostBy, deploy, add } = shop();
  assert.deepEqual(lostBy({ type: 'delete-version', tenant, name: 'web', id: 'web-1' }), []);
  assert.deepEqual(lostBy({ type: 'delete-version', tenant, name: 'web', id: 'web-2' }), [
    'web',
    'following',
  ]);
  deploy('only', { url: 'public' });
  add('only.example.com', 'only');
  assert.deepEqual(lostBy({ type: 'delete-version', tenant, name: 'only', id: 'only' }), ['only']);
});

test('a deleted route set takes the site of its domain, and a new one does not return it', () => {
  const { stateStore, lostBy, putRoutes, add, run } = shop();
  putRoutes('api');
  add('api.example.com', 'routes:api');
  const deletion = { type: 'delete-target', tenant, target: { type: 'routes', name: 'api' } } as const;
  assert.deepEqual(lostBy(deletion), ['api']);
  assert.deepEqual(lostBy({ type: 'delete-project-routes', tenant, name: 'api' }), []);
  run({ type: 'routes-delete', tenant, name: 'api' });
  putRoutes('api');
  assert.deepEqual(lostBy(deletion), []);
  const without = stateStore.domains.all().filter((domain) => !hasSite(stateStore, domain));
  assert.deepEqual(labelsIn(without.map(({ name }) => name)), ['closed', 'api']);
});
