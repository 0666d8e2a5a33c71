/** A master and several members, each with its own key ring, over one shared state. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { KeySync } from '../../../../../node/api/service/sync/key-sync.ts';
import { KeyRing } from '../../../../../node/base/secrets/key-ring.ts';
import {
  BACKUP_OWNER,
  type Owner,
  ownerOfAccount,
  ownerOfCertificate,
  ownerOfLogin,
} from '../../../../../node/base/secrets/sealing.ts';
import { emptyStatus } from '../../../../../node/cluster/consensus/status-view.ts';
import type { Mesh } from '../../../../../node/cluster/mesh/types.ts';
import { RELATIONS } from '../../../../../node/cluster/state/relations.ts';
import { SecretService } from '../../../../../node/master/access/secret-service.ts';
import { KEY, NEXT_KEY } from '../../../../../protocols/schema/certificate.ts';
import type { Command } from '../../../../../protocols/schema/command.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import type { ControlRequest } from '../../../../../protocols/schema/messages.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { SealedSecret, Secret } from '../../../../../protocols/schema/secret.ts';
import { aPlan } from '../../../../support/builders/backups.ts';
import { aCertificate } from '../../../../support/builders/certificates.ts';
import { joinTokenOf, memberOf, peerId, webhookOf } from '../../../../support/builders/entities.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { aSource, settingsOf } from '../../calls/sources/fixtures.ts';
import { arraySpec, spec, stateWithTask, TASK } from '../../cluster/state/fixtures.ts';
import { SETTINGS } from '../triggers/queue-fixture.ts';

const NAMES = ['a', 'b', 'c', 'd', 'w'] as const;
type Name = (typeof NAMES)[number];
const SECRET: Secret = { name: 'PASSWORD', value: new TextEncoder().encode('hunter2') };
const OWNER = 'task t2';

/** `a` is master, `b` and `c` are voters, `d` is a learner that may vote, and `w` is only a worker. */
async function setUp() {
  const folder = await mkdtemp(join(tmpdir(), 'fsched-vault-'));
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  const down = new Set<string>();
  const rings = new Map<string, KeyRing>();
  const keySyncs = new Map<string, KeySync>();
  const requests: string[] = [];
  const ids = Object.fromEntries(NAMES.map((name) => [name, peerId(name)])) as Record<Name, string>;
  for (const name of NAMES)
    apply({ type: 'member-put', member: memberOf(ids[name], { mayVote: name !== 'w' }) });
  /** The master continues once a majority has the key, so cleanup must wait for the remaining writes. */
  const pendingWrites = new Set<Promise<unknown>>();
  const track = <T>(work: Promise<T>): Promise<T> => {
    pendingWrites.add(work);
    return work;
  };
  const callFrom =
    (from: string): Mesh['call'] =>
    async (to, request: ControlRequest) => {
      const keySync = keySyncs.get(to);
      if (down.has(to) || !keySync) return fail({ code: 'UNREACHABLE', message: `${to} is down` });
      requests.push(`${request.type} ${from}>${to}`);
      if (request.type === 'cluster-key-keep') return succeed(await track(keySync.keep(request.key)));
      if (request.type === 'cluster-key-ask') return succeed(keySync.handleRequest(from, request.id));
      return assert.fail(request.type);
    };
  const status = { ...emptyStatus(ids.a), leader: ids.a };
  for (const name of NAMES) {
    const id = ids[name];
    const keys = await KeyRing.open(join(folder, name));
    rings.set(id, keys);
    const mesh = { id, call: callFrom(id) };
    keySyncs.set(
      id,
      new KeySync({
        keys,
        stateStore,
        consensus: { status: () => status },
        mesh,
        clock,
        logger: silentLogger,
      }),
    );
  }
  const ring = (name: Name): KeyRing => rings.get(ids[name]) ?? assert.fail(name);
  const keySync = (name: Name): KeySync => keySyncs.get(ids[name]) ?? assert.fail(name);
  const masterOf = (name: Name): SecretService =>
    new SecretService({
      self: ids[name],
      keys: ring(name),
      stateStore,
      configuration: () => ({ voters: [ids.a, ids.b, ids.c], learners: [ids.d, ids.w] }),
      term: () => 1,
      call: callFrom(ids[name]),
      propose: async (command) => succeed(apply(command)),
      clock,
      logger: silentLogger,
    });
  const secretService = masterOf('a');
  /** Advances the clock until the condition holds. */
  const until = (what: string, condition: () => boolean) =>
    eventually(what, async () => {
      clock.advance(1_000);
      return condition();
    });
  const current = (): string => stateStore.clusterKey.current ?? assert.fail('there is no key');
  const holders = (id = current()): string => NAMES.filter((name) => ring(name).key(id)).join('');
  /** Seals a secret and creates a task with it, as an upload does. */
  const upload = async () => {
    const sealed = await secretService.seal(OWNER, [SECRET]);
    assert.ok(sealed.ok, JSON.stringify(sealed));
    return apply({ type: 'task-create', task: { ...TASK, id: 't2', secrets: sealed.value } });
  };
  const opened = (master = secretService) => master.open(OWNER, stateStore.task('t2')?.secrets ?? []);
  return {
    stateStore,
    apply,
    clock,
    down,
    ids,
    requests,
    ring,
    keySync,
    masterOf,
    secretService,
    until,
    current,
    holders,
    upload,
    opened,
    [Symbol.asyncDispose]: async () => {
      await Promise.all(pendingWrites);
      await rm(folder, { recursive: true, force: true });
    },
  };
}

describe('the first secret', () => {
  test('the first secret creates a cluster key, which most voters store before use and no worker gets', async () => {
    await using cluster = await setUp();
    const { secretService, upload, holders, stateStore, opened, until, keySync } = cluster;
    assert.deepEqual(await secretService.seal(OWNER, []), succeed([]));
    assert.equal(stateStore.clusterKey.current, null);
    assert.deepEqual(await upload(), { ok: true });
    assert.ok(holders().length >= 2, holders());
    assert.deepEqual(opened(), succeed([SECRET]));
    for (const name of NAMES) keySync(name).start();
    await until('every possible master has the key', () => holders() === 'abcd');
    assert.ok(
      !cluster.requests.some((call) => call.includes(cluster.ids.w)),
      'the worker takes part in no key exchange',
    );
    assert.equal(keySync('d').handleRequest(cluster.ids.w, cluster.current()).type, 'refused');
    assert.equal(keySync('d').handleRequest(peerId('stranger'), cluster.current()).type, 'refused');
    assert.equal(keySync('d').handleRequest(cluster.ids.b, cluster.current()).type, 'cluster-key');
    assert.equal((await keySync('w').keep(new Uint8Array(32))).type, 'refused');
  });

  test('sealing a secret fails without a majority, and the retry reuses the same key', async () => {
    await using cluster = await setUp();
    const { secretService, down, ids, stateStore, ring } = cluster;
    down.add(ids.b).add(ids.c);
    const refused = await secretService.seal(OWNER, [SECRET]);
    assert.ok(!refused.ok && refused.error.code === 'UNAVAILABLE');
    assert.match(refused.error.message, /\b2 of the 3\b/);
    assert.equal(stateStore.clusterKey.current, null);
    down.delete(ids.b);
    const [one, two] = await Promise.all([
      secretService.seal(OWNER, [SECRET]),
      secretService.seal(OWNER, [SECRET]),
    ]);
    assert.ok(one.ok && two.ok);
    assert.equal(ring('a').ids().length, 1);
  });
});

describe('a member without the key', () => {
  test('a member without the cluster key reports NO_KEY, and fetches the key once a peer responds', async () => {
    await using cluster = await setUp();
    const { upload, opened, ids, down, ring, keySync, masterOf, until, current } = cluster;
    down.add(ids.c);
    await upload();
    const late = masterOf('c');
    assert.deepEqual(
      opened(late),
      fail({
        code: 'NO_KEY',
        message: 'this node has no key for the secret PASSWORD and is fetching it from other members',
      }),
    );
    for (const id of [ids.a, ids.b, ids.d]) down.add(id);
    keySync('c').start();
    await until('a health warning', () => /lacks the key/.test(keySync('c').healthWarning ?? ''));
    down.clear();
    await until('the key has arrived', () => ring('c').key(current()) !== null);
    assert.deepEqual(opened(late), succeed([SECRET]));
    await until('the health warning has cleared', () => keySync('c').healthWarning === null);
  });

  test('a master without the key creates a new key, and reseals old secrets once it gets the old key', async () => {
    await using cluster = await setUp();
    const { upload, ids, down, ring, keySync, masterOf, until, current, opened, apply, stateStore } = cluster;
    down.add(ids.c);
    await upload();
    const before = current();
    const late = masterOf('c');
    const sealed = await late.seal('run r', [SECRET]);
    assert.ok(sealed.ok && sealed.value[0]?.sealed?.keyId === current() && current() !== before);
    apply({ type: 'run-create', spec: spec('r', { secrets: sealed.value }), assignment: null });
    late.start();
    keySync('c').start();
    await until('it is resealed', () => stateStore.task('t2')?.secrets[0]?.sealed?.keyId === current());
    assert.deepEqual(opened(late), succeed([SECRET]));
    await until('the old key is forgotten', () => ring('c').ids().length === 1);
    late.stop();
  });
});

describe('when a member is removed', () => {
  test('removing a member rotates the key, reseals task secrets and deletes the old key', async () => {
    await using cluster = await setUp();
    const { upload, apply, secretService, ids, stateStore, ring, keySync, until, current, opened, holders } =
      cluster;
    await upload();
    const before = current();
    for (const name of NAMES) keySync(name).start();
    await until('all have it', () => holders() === 'abcd');
    const own = await secretService.seal('run r', [SECRET]);
    assert.ok(own.ok);
    apply({ type: 'run-create', spec: spec('r', { secrets: own.value }), assignment: null });
    secretService.start();
    apply({ type: 'member-remove', id: ids.d, atMs: 1 });
    await until('a new key', () => current() !== before && stateStore.clusterKey.isFresh);
    await until('resealed', () => stateStore.task('t2')?.secrets[0]?.sealed?.keyId === current());
    await until('all others have it', () => holders() === 'abc');
    assert.deepEqual(opened(), succeed([SECRET]));
    assert.equal(ring('d').key(current()), null);
    assert.equal(keySync('a').handleRequest(ids.d, current()).type, 'refused');
    assert.notEqual(ring('b').key(before), null, 'an unfinished run still needs the old key');
    assert.deepEqual(secretService.open('run r', stateStore.run('r')?.spec.secrets ?? []), succeed([SECRET]));
    apply({ type: 'run-cancel', runId: 'r', atMs: 1 });
    await until('all have forgotten the old key', () => holders(before) === 'd');
    keySync('d').forget();
    await until('the removed member has deleted its keys', () => ring('d').ids().length === 0);
    const token = joinTokenOf('for the removed member', { createdAtMs: 2 });
    apply({ type: 'join-token-put', token, replaces: null });
    apply({ type: 'member-admit', member: memberOf(ids.d), tokenId: token.id, atMs: 3, featureLevel: 10 });
    await until('the readmitted member has the current key', () => ring('d').key(current()) !== null);
    secretService.stop();
  });

  test('a removed voter that is still in the Raft configuration does not receive the new key', async () => {
    await using cluster = await setUp();
    const { upload, apply, secretService, ids, requests, ring, current } = cluster;
    await upload();
    apply({ type: 'member-remove', id: ids.b, atMs: 1 });
    requests.length = 0;
    assert.ok((await secretService.seal('run r', [SECRET])).ok);
    assert.ok(!requests.some((call) => call.endsWith(ids.b)), String(requests));
    assert.equal(ring('b').key(current()), null);
  });

  test('removing a member discards a cluster key that is being created, because the member may have it', async () => {
    await using cluster = await setUp();
    const { secretService, down, ids, apply, ring, stateStore, current } = cluster;
    down.add(ids.b).add(ids.c);
    assert.equal((await secretService.seal(OWNER, [SECRET])).ok, false);
    const [pushed] = ring('a').ids();
    apply({ type: 'member-remove', id: ids.d, atMs: 1 });
    down.clear();
    assert.ok((await secretService.seal(OWNER, [SECRET])).ok);
    assert.notEqual(current(), pushed);
    assert.ok(stateStore.clusterKey.isFresh);
  });
});

test('a secret that was copied to another task fails to open, and the error names the secret', async () => {
  await using cluster = await setUp();
  const { upload, secretService, stateStore } = cluster;
  await upload();
  const moved = secretService.open('task t3', stateStore.task('t2')?.secrets ?? []);
  assert.deepEqual(
    moved,
    fail({ code: 'DAMAGED', message: 'the secret PASSWORD is damaged: submit it again' }),
  );
});

const LOGIN = { tenant: 'default', registry: 'registry.test', username: 'ci', revision: 'r', updatedAtMs: 1 };
const ACCOUNT = { directory: aCertificate().directory, url: 'u', thumbprint: 't', revision: 1 };
const TRIGGER = { id: 't', settings: SETTINGS, revision: 1, createdAtMs: 1, createdBy: 'me' };
const SOURCE = aSource({ settings: settingsOf(undefined, { functionName: TASK.name }) });
/** For each table that reseals, the owner of one record, and the command that stores it. */
const STORED: Record<string, [Owner, (secrets: readonly SealedSecret[]) => Command]> = {
  tasks: [OWNER, (secrets) => ({ type: 'task-create', task: { ...TASK, id: 't2', secrets } })],
  webhooks: [
    'webhook w',
    (secrets) => ({ type: 'webhook-put', webhook: webhookOf('ci', { id: 'w', secrets }) }),
  ],
  arrays: ['array a', (secrets) => ({ type: 'array-create', array: arraySpec({ secrets }) })],
  triggers: ['trigger t', (secrets) => ({ type: 'trigger-put', trigger: { ...TRIGGER, secrets } })],
  eventSources: [
    'trigger jobs',
    (secrets) => ({ type: 'event-source-put', source: { ...SOURCE, secrets }, replaces: null }),
  ],
  registryLogins: [
    ownerOfLogin(LOGIN),
    (secrets) => ({ type: 'registry-login-put', login: { ...LOGIN, secrets } }),
  ],
  secretStores: [
    'tenant default',
    (sealed) => {
      const secrets = sealed.map((each) => ({ ...each, createdAtMs: 1, updatedBy: 'ci' }));
      return { type: 'secrets-put', store: { tenant: 'default', revision: 1, secrets } };
    },
  ],
  backupPlan: [
    BACKUP_OWNER,
    (secrets) => ({ type: 'backup-plan-put', plan: aPlan({ secrets, failures: 2 }) }),
  ],
  acmeAccounts: [
    ownerOfAccount(ACCOUNT.directory),
    (secrets) => ({ type: 'acme-account-put', account: { ...ACCOUNT, secrets } }),
  ],
  certificates: [
    ownerOfCertificate(aCertificate()),
    (secrets) => ({ type: 'certificate-put', certificate: aCertificate({ secrets }) }),
  ],
};

for (const { table } of RELATIONS.filter(({ secrets }) => secrets !== 'none' && secrets.reseal !== null))
  test(`a rotation reseals the secrets of ${table}, and their old key stays until then`, async () => {
    await using cluster = await setUp();
    const { secretService, stateStore, apply, ids, current, ring, keySync, until } = cluster;
    const [owner, put] = STORED[table] ?? assert.fail('add the table to STORED');
    const stored = () => [...stateStore.sealedRecords()][0] ?? assert.fail();
    const otherFields = () =>
      JSON.stringify(stored().record, (key, value) =>
        key === 'secrets' || key === 'revision' ? null : value,
      );
    apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: Object.values(ids) });
    const sealed = await secretService.seal(owner, [SECRET]);
    assert.ok(sealed.ok && apply(put(sealed.value)).ok);
    const before = otherFields();
    apply({ type: 'member-remove', id: ids.c, atMs: 1 });
    await secretService.seal('run r', [SECRET]);
    keySync('d').start();
    await until('a learner has both keys', () => ring('d').ids().length === 2);
    secretService.start();
    await until('the secret is under the new key', () => stored().secrets[0]?.sealed?.keyId === current());
    assert.deepEqual(secretService.open(owner, stored().secrets), succeed([SECRET]));
    assert.equal(otherFields(), before);
    await until('the learner forgets the old key', () => ring('d').ids().join() === current());
  });

test('a certificate is resealed if only the key of its pending order is under the new cluster key', async () => {
  await using cluster = await setUp();
  const { secretService, stateStore, apply, ids, current, until } = cluster;
  const secrets: SealedSecret[] = [];
  const add = async (name: string) => {
    const sealed = await secretService.seal(ownerOfCertificate(aCertificate()), [{ ...SECRET, name }]);
    const revision = secrets.push(...(sealed.ok ? sealed.value : []));
    assert.ok(
      apply({ type: 'certificate-put', certificate: aCertificate({ secrets: [...secrets], revision }) }).ok,
    );
  };
  apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: Object.values(ids) });
  await add(KEY);
  apply({ type: 'member-remove', id: ids.c, atMs: 1 });
  await add(NEXT_KEY);
  secretService.start();
  await until(
    'the resealing',
    () => stateStore.certificates.all()[0]?.secrets[0]?.sealed?.keyId === current(),
  );
});
