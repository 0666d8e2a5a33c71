import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Propose } from '../../../../../node/master/propose.ts';
import {
  HEARTBEAT_MS,
  PERIOD_MS,
  ProblemNotifier,
  WARNED_FAILURES,
} from '../../../../../node/master/triggers/problems/notifier.ts';
import {
  MAX_SEPARATE,
  recordAfter,
  TENANTS_SUBJECTS,
} from '../../../../../node/master/triggers/problems/steps.ts';
import { ProblemTracker, QUIET } from '../../../../../node/master/triggers/problems/tracker.ts';
import type { Delivery } from '../../../../../node/master/triggers/webhook-sender.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import {
  keyOfSubject,
  MAX_CAUSES,
  MAX_REPORTED_PROBLEMS,
  type Problem,
  THE_CLUSTER,
  unsure,
} from '../../../../../protocols/schema/problem.ts';
import {
  HOLD_MS,
  isProblemCode,
  PROBLEMS,
  type ProblemCode,
} from '../../../../../protocols/schema/problem-codes.ts';
import type { Webhook } from '../../../../../protocols/schema/webhook.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger as logger } from '../../../../support/silent-logger.ts';
import { assignment, finish, spec, stateWithTask } from '../../cluster/state/fixtures.ts';

const problem = (
  name: string,
  tenant: string | null = 'acme',
  code: ProblemCode = 'calls-failing',
): Problem => ({
  subject: { kind: tenant === null ? 'node' : 'function', tenant, name },
  code,
  details: code,
  functionName: name,
});
const SHOP = problem('shop');
const CONFIRMED_MS = HOLD_MS + PERIOD_MS;

function setUp(...hooks: Partial<Webhook>[]) {
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  apply(putTenant('acme'));
  for (const [at, changes] of hooks.entries()) {
    const common = { url: 'http://hook', functionName: null, secrets: [], createdAtMs: 1, createdBy: 'root' };
    apply({
      type: 'webhook-put',
      webhook: { ...common, id: `w${at}`, name: `w${at}`, events: 'problems', ...changes },
    });
  }
  const world = {
    problems: [] as Problem[],
    searches: 0,
    isDown: false,
    hangs: false,
    fails: false,
    canCommit: true,
    commitsHang: false,
    isSilent: false,
    answer: (_body: string): Delivery => 'delivered',
    onSend: async (): Promise<void> => {},
  };
  const sent: { hook: string; id: string; line: string }[] = [];
  const propose: Propose = async (command) => {
    if (world.commitsHang) await new Promise(() => {});
    return world.canCommit ? succeed(apply(command)) : fail({ code: 'INVALID', reason: 'no quorum' });
  };
  const elect = () => {
    const notifier = new ProblemNotifier({
      stateStore,
      propose,
      clock,
      logger,
      isSilent: () => world.isSilent,
      cluster: () => ({ id: 'c', name: 'a' }),
      problems: () => world.problems,
      explain: async (each) => ({ ...each, details: 'explained' }),
      async search() {
        world.searches += 1;
        if (world.hangs) await new Promise(() => {});
        if (world.fails) throw new Error('no longer the master');
      },
      sender: {
        async notify({ name: hook }, id, { body }) {
          const { type, data } = JSON.parse(body);
          assert.match(data.message ?? 'explained', /^explained|^[\w-]+; the receiver did not take/);
          const remarks = [
            data.others && `+${data.others.length}`,
            data.unrecorded && `unrecorded ${data.unrecorded}`,
            data.message?.startsWith('explained') === false && 'without its cause',
          ];
          sent.push({ hook, id, line: [type, data.name, ...remarks].filter(Boolean).join(' ') });
          await world.onSend();
          return world.isDown ? 'failed' : world.answer(body);
        },
      },
    });
    notifier.start();
    return notifier;
  };
  /** Returns the messages of that time, except greetings. */
  const pass = async (ms: number) => {
    const before = sent.length;
    for (let left = ms; left > 0; left -= PERIOD_MS) {
      clock.advance(PERIOD_MS);
      await settled();
    }
    return sent.slice(before).flatMap(({ line }) => (line === 'webhook.created' ? [] : line));
  };
  return { stateStore, apply, world, sent, pass, elect, notifier: elect() };
}

test('a lasting problem is reported once, and so is its end', async () => {
  const { world, pass, sent } = setUp({});
  world.problems = [SHOP];
  assert.deepEqual(await pass(HOLD_MS), []);
  assert.equal(sent[0]?.line, 'webhook.created');
  assert.deepEqual(await pass(PERIOD_MS), ['problem.started shop']);
  assert.deepEqual(await pass(QUIET.longestMs), []);
  world.problems = [];
  assert.deepEqual(await pass(QUIET.firstMs - PERIOD_MS), []);
  assert.deepEqual(await pass(PERIOD_MS), ['problem.ended shop']);
  assert.deepEqual(await pass(QUIET.longestMs), []);
});

test('short problems are never reported, however often they occur', async () => {
  const { world, pass } = setUp({});
  for (const problems of [[SHOP], [], [SHOP], [], [SHOP]]) {
    world.problems = problems;
    assert.deepEqual(await pass(HOLD_MS), []);
  }
});

test('short problems do not delay the end of a long one', async () => {
  const { world, pass } = setUp({});
  for (const lastsMs of [PERIOD_MS, PERIOD_MS, CONFIRMED_MS]) {
    await pass(2 * QUIET.firstMs);
    world.problems = [SHOP];
    await pass(lastsMs);
    world.problems = [];
  }
  assert.deepEqual(await pass(QUIET.firstMs), ['problem.ended shop']);
});

test('a problem that keeps returning soon counts as one, until it has stayed away', async () => {
  const { world, pass } = setUp({});
  const round = async (awayMs: number) => {
    world.problems = [SHOP];
    const lines = await pass(CONFIRMED_MS);
    world.problems = [];
    return [...lines, ...(await pass(awayMs))];
  };
  const both = ['problem.started shop', 'problem.ended shop'];
  assert.deepEqual(await round(QUIET.firstMs), both);
  assert.deepEqual(await round(QUIET.firstMs), ['problem.started shop']);
  assert.deepEqual(await round(QUIET.firstMs), []);
  assert.deepEqual(await round(2 * QUIET.longestMs), ['problem.ended shop']);
  assert.deepEqual(await round(QUIET.firstMs), both);
});

test('a problem does not end while nothing shows that its subject works', async () => {
  const { world, pass } = setUp({});
  world.problems = [SHOP];
  await pass(CONFIRMED_MS);
  world.problems = [{ ...SHOP, isTentative: true }];
  assert.deepEqual(await pass(3 * QUIET.longestMs), []);
  world.problems = [];
  assert.deepEqual(await pass(QUIET.firstMs), ['problem.ended shop']);
});

test('a webhook that has missed a problem is told later, unless calls have succeeded since', async () => {
  const { world, pass } = setUp({});
  world.problems = [SHOP];
  world.isDown = true;
  await pass(CONFIRMED_MS);
  world.problems = [{ ...SHOP, isTentative: true }];
  await pass(PERIOD_MS);
  world.isDown = false;
  assert.deepEqual(await pass(QUIET.longestMs), []);
  world.problems = [{ ...SHOP, isTentative: true, isWithoutSuccess: true }];
  assert.deepEqual(await pass(QUIET.firstMs), ['problem.started shop']);
});

test('a tentative problem lasts, but does not start', async () => {
  const { world, pass, notifier } = setUp({});
  world.problems = [SHOP];
  await pass(PERIOD_MS);
  world.problems = [{ ...SHOP, isTentative: true }];
  assert.deepEqual(await pass(HOLD_MS), []);
  assert.deepEqual(notifier.confirmed, []);
  world.problems = [SHOP];
  assert.deepEqual(await pass(PERIOD_MS), ['problem.started shop']);
});

test('each problem of a subject has its own start and end, up to a limit', async () => {
  const { world, pass } = setUp({});
  const codes = Object.keys(PROBLEMS)
    .filter(isProblemCode)
    .filter((code) => (PROBLEMS[code].holdMs ?? HOLD_MS) === HOLD_MS);
  world.problems = codes.map((code) => problem('a', null, code));
  assert.equal((await pass(QUIET.longestMs)).length, MAX_CAUSES);
  world.problems = world.problems.slice(1, MAX_CAUSES);
  assert.deepEqual(await pass(QUIET.longestMs), ['problem.ended a']);
});

test('a remark is never reported, and a lost node only after the time of a restart', async () => {
  const { world, pass } = setUp({});
  world.problems = [problem('a', null, 'node-down'), problem('shop', 'acme', 'calls-failed')];
  assert.deepEqual(await pass(60_000), []);
  assert.deepEqual(await pass(QUIET.longestMs), ['problem.started a']);
});

test('nodes of one name, and the cluster, are each reported', async () => {
  const { world, pass } = setUp({});
  const twins = ['1', '2'].map(
    (id): Problem => ({ ...SHOP, subject: { kind: 'node', tenant: null, name: 'a', id } }),
  );
  world.problems = [...twins, { ...SHOP, subject: THE_CLUSTER }];
  assert.deepEqual(await pass(CONFIRMED_MS), ['problem.started a', 'problem.started a', 'problem.started']);
});

test('what an earlier release has reported ends only with the problems of its object', async () => {
  const { world, pass, apply } = setUp({});
  apply({
    type: 'webhook-notified',
    id: 'w0',
    atMs: 1,
    problem: { subject: SHOP.subject, causes: ['failing'] },
  });
  const disk = problem('a', null, 'disk-low');
  apply({
    type: 'webhook-notified',
    id: 'w0',
    atMs: 1,
    problem: { subject: disk.subject, causes: ['the disk has #'] },
  });
  world.problems = [SHOP, { ...disk, isTentative: true }];
  assert.deepEqual(await pass(QUIET.longestMs), []);
  world.problems = [];
  assert.deepEqual(await pass(QUIET.firstMs), ['problem.ended a', 'problem.ended shop']);
});

test('a new master repeats nothing, and reports the end of what the old one reported', async () => {
  const { world, pass, notifier, elect } = setUp({});
  world.problems = [SHOP, problem('mail')];
  await pass(CONFIRMED_MS);
  notifier.stop();
  world.problems = [SHOP];
  const next = elect();
  assert.deepEqual(await pass(PERIOD_MS), []);
  assert.deepEqual(next.confirmed, [SHOP]);
  assert.deepEqual(await pass(QUIET.firstMs - PERIOD_MS), []);
  assert.deepEqual(await pass(QUIET.firstMs), ['problem.ended mail']);
});

/** The master is replaced after the receiver has taken the start of SHOP, and before that is committed. */
async function loseDelivery() {
  const all = setUp({});
  const { world, pass, notifier, elect } = all;
  await pass(PERIOD_MS);
  world.problems = [SHOP];
  world.onSend = async () => {
    world.canCommit = false;
    notifier.stop();
  };
  assert.deepEqual(await pass(CONFIRMED_MS), ['problem.started shop']);
  Object.assign(world, { canCommit: true, onSend: async () => {} });
  elect();
  return all;
}

test('a new master reports the end of a problem whose start was in flight', async () => {
  const { world, pass } = await loseDelivery();
  world.problems = [];
  assert.deepEqual(await pass(QUIET.longestMs), ['problem.ended shop']);
});

test('it also reports that end if its own attempts to repeat the start have failed', async () => {
  const { world, pass } = await loseDelivery();
  world.isDown = true;
  await pass(CONFIRMED_MS);
  Object.assign(world, { isDown: false, problems: [] });
  assert.deepEqual(await pass(QUIET.longestMs), ['problem.ended shop']);
});

test('a new master repeats a start that was in flight once, with the same id', async () => {
  const { pass, sent } = await loseDelivery();
  assert.deepEqual(await pass(QUIET.longestMs), ['problem.started shop']);
  assert.equal(sent.at(-1)?.id, sent.at(-2)?.id);
});

test('a start that was never delivered has no end, and leaves no record', async () => {
  const { world, pass, stateStore } = setUp({});
  await pass(PERIOD_MS);
  const greeted = stateStore.webhooks.get('w0');
  Object.assign(world, { isDown: true, problems: [SHOP] });
  await pass(CONFIRMED_MS);
  Object.assign(world, { isDown: false, problems: [] });
  assert.deepEqual(await pass(QUIET.longestMs), []);
  assert.deepEqual(stateStore.webhooks.get('w0'), greeted);
});

test("the start of one problem leaves that of the subject's other problem unsure", () => {
  const { subject, code } = SHOP;
  const known = new Map([[keyOfSubject(subject), { subject, causes: [unsure(code)] }]]);
  const { causes } = recordAfter(known, problem('shop', 'acme', 'events-failing'));
  assert.deepEqual(causes, [unsure(code), 'events-failing']);
});

test('a master whose log is stuck still reports a problem', async () => {
  const { world, pass } = setUp({});
  await pass(PERIOD_MS);
  Object.assign(world, { commitsHang: true, problems: [SHOP] });
  assert.deepEqual(await pass(CONFIRMED_MS + PERIOD_MS), ['problem.started shop']);
});

test('a tenant hears only of itself and its sub-tenants, and a function only of itself', async () => {
  const { world, pass, sent } = setUp({}, { tenant: 'acme' }, { tenant: 'acme', functionName: 'shop' });
  world.problems = [SHOP, problem('blog', 'acme.web'), problem('mail', 'acmex'), problem('a', null)];
  await pass(CONFIRMED_MS);
  const namesOf = (name: string) =>
    sent.flatMap(({ hook, line }) => (hook === name && line.split(' ')[1]) || []);
  assert.deepEqual(namesOf('w0'), ['shop', 'mail', 'a', 'blog']);
  assert.deepEqual(namesOf('w1'), ['shop', 'blog']);
  assert.deepEqual(namesOf('w2'), ['shop']);
});

test('a failed message is repeated with the same id, at intervals that grow to a minute', async () => {
  const { world, pass, sent } = setUp({});
  await pass(PERIOD_MS);
  Object.assign(world, { problems: [SHOP], isDown: true });
  assert.equal((await pass(12 * PERIOD_MS)).length, 5);
  assert.equal((await pass(30 * HEARTBEAT_MS)).length, 30);
  world.isDown = false;
  assert.deepEqual(await pass(HEARTBEAT_MS), ['problem.started shop']);
  assert.equal(new Set(sent.map(({ id }) => id)).size, 2);
});

test('a heartbeat is sent every minute, even while a search hangs, and a failed one is repeated sooner', async () => {
  const { world, pass } = setUp({ events: 'heartbeat' }, {});
  world.hangs = true;
  assert.deepEqual(await pass(3 * HEARTBEAT_MS), ['heartbeat', 'heartbeat', 'heartbeat']);
  assert.equal(world.searches, 1);
  world.isDown = true;
  assert.equal((await pass(2 * PERIOD_MS)).length, 2);
  await pass(10 * HEARTBEAT_MS);
  assert.equal((await pass(3 * HEARTBEAT_MS)).length, 3);
});

test('problems are confirmed without a webhook too, and stay so while they are tentative', async () => {
  const { world, pass, notifier } = setUp();
  world.problems = [SHOP];
  await pass(CONFIRMED_MS);
  world.problems = [{ ...SHOP, isTentative: true }];
  await pass(PERIOD_MS);
  assert.deepEqual(notifier.confirmed, world.problems);
});

test('a webhook for problems gets no runs', () => {
  const { stateStore, apply } = setUp({});
  apply({ type: 'run-create', spec: spec('r'), assignment: assignment() });
  apply(finish('r'));
  assert.deepEqual(stateStore.webhooks.all()[0]?.pending, []);
});

test('each heartbeat has its own id, so that no receiver drops it as a duplicate', async () => {
  const { pass, sent } = setUp({ events: 'heartbeat' });
  await pass(3 * HEARTBEAT_MS);
  assert.equal(new Set(sent.map(({ id }) => id)).size, 3);
});

const many = (length: number, tenant: string, more: Partial<Problem> = {}): Problem[] =>
  Array.from({ length }, (_, at) => ({ ...problem(`f${at}`, tenant), ...more }));
const domains = (length: number, tenant: string): Problem[] =>
  many(length, tenant, { code: 'domain-without-site', functionName: 'site' }).map((each) => ({
    ...each,
    subject: { ...each.subject, kind: 'domain' },
  }));

function setUpLatest() {
  const parts = setUp({});
  const recorded = () => parts.stateStore.webhooks.get('w0')?.reported?.map(({ subject }) => subject) ?? [];
  return { ...parts, recorded };
}

test('one cause is one message, and a few causes have one each', async () => {
  const { world, pass } = setUpLatest();
  world.problems = [...domains(2, 'acme'), ...many(MAX_SEPARATE, 'beta')];
  const separate = many(MAX_SEPARATE, 'beta').map(({ subject }) => `problem.started ${subject.name}`);
  assert.deepEqual(await pass(CONFIRMED_MS), ['problem.started f0 +1', ...separate]);
});

test('many causes of one kind are one message, in one tenant or in many', async () => {
  const { world, pass } = setUpLatest();
  world.problems = [...many(MAX_SEPARATE + 1, 'acme'), problem('mail', 'beta')];
  assert.deepEqual(await pass(CONFIRMED_MS), [`problem.started f0 +${MAX_SEPARATE}`, 'problem.started mail']);
  world.problems.push(...Array.from({ length: 2500 }, (_, at) => problem('v', `t${at}`, 'sandbox-missing')));
  const counts = (await pass(CONFIRMED_MS)).map((line) => line.split(' ')[2]);
  assert.deepEqual(counts, ['+999', '+999', '+499']);
});

test("950 domains leave room for other tenants, nodes and their own tenant's functions", async () => {
  const { world, pass, recorded } = setUpLatest();
  world.problems = domains(950, 'acme');
  assert.deepEqual(await pass(CONFIRMED_MS), [
    `problem.started f0 +949 unrecorded ${950 - TENANTS_SUBJECTS}`,
  ]);
  world.problems.push(SHOP, problem('mail', 'beta'), problem('a', null));
  assert.deepEqual(await pass(QUIET.longestMs), [
    'problem.started shop',
    'problem.started mail',
    'problem.started a',
  ]);
  assert.equal(recorded().length, TENANTS_SUBJECTS + 3);
  world.problems = world.problems.slice(950);
  assert.deepEqual(await pass(QUIET.longestMs), ['problem.ended f0 +949']);
  assert.deepEqual(
    recorded().map(({ name }) => name),
    ['shop', 'mail', 'a'],
  );
});

test("the tenants' problems leave room in the log for those of nodes", async () => {
  const { world, pass, recorded } = setUpLatest();
  world.problems = ['a', 'b', 'c', 'd', 'e', 'f', 'g'].flatMap((tenant) => many(700, tenant));
  await pass(CONFIRMED_MS);
  assert.ok(recorded().length <= MAX_REPORTED_PROBLEMS - 100);
});

test('a problem that the log has no room for is told once by each master, and so is its end', async () => {
  const { world, pass, apply, notifier, elect, sent } = setUp({});
  const full = many(MAX_REPORTED_PROBLEMS, 'beta');
  for (const { subject, code } of full)
    apply({ type: 'webhook-notified', id: 'w0', atMs: 1, problem: { subject, causes: [code] } });
  world.problems = [...full, problem('a', null)];
  assert.deepEqual(await pass(5 * CONFIRMED_MS), ['problem.started a unrecorded 1']);
  notifier.stop();
  elect();
  assert.deepEqual(await pass(5 * CONFIRMED_MS), ['problem.started a unrecorded 1']);
  world.problems = full;
  assert.deepEqual(await pass(5 * CONFIRMED_MS), ['problem.ended a']);
  assert.equal(new Set(sent.map(({ id }) => id)).size, 3);
});

test('a message whose text is refused is sent without its cause', async () => {
  const { world, pass } = setUp({});
  world.answer = (body) => (/"shop".*explained/.test(body) ? 'refused' : 'delivered');
  world.problems = [SHOP, problem('mail')];
  assert.deepEqual(await pass(5 * CONFIRMED_MS), [
    'problem.started shop',
    'problem.started shop without its cause',
    'problem.started mail',
  ]);
});

test('a message that breaks the receiver loses its cause only after another was taken', async () => {
  const { world, pass } = setUp({});
  world.answer = (body) => (/"shop".*explained/.test(body) ? 'failed' : 'delivered');
  world.problems = [SHOP, problem('mail')];
  assert.deepEqual(await pass(5 * CONFIRMED_MS), [
    'problem.started shop',
    'problem.started mail',
    'problem.started shop',
    'problem.started shop without its cause',
  ]);
});

test('messages that are always refused block neither starts nor ends', async () => {
  const { world, pass } = setUp({});
  world.answer = (body) => (/"f\d"/.test(body) ? 'refused' : 'delivered');
  world.problems = many(3, 'acme');
  await pass(5 * HEARTBEAT_MS);
  world.problems.push(SHOP);
  assert.ok((await pass(CONFIRMED_MS + HEARTBEAT_MS)).includes('problem.started shop'));
  world.problems.pop();
  assert.ok((await pass(QUIET.firstMs + HEARTBEAT_MS)).includes('problem.ended shop'));
});

test("a slow receiver gets another tenant's new problem before the rest of a backlog", async () => {
  const { world, pass, sent } = setUp({});
  await pass(PERIOD_MS);
  const responses: (() => void)[] = [];
  world.onSend = () => new Promise((respond) => responses.push(respond));
  world.problems = many(MAX_SEPARATE, 'acme');
  await pass(CONFIRMED_MS);
  world.problems.push(problem('mail', 'beta'));
  await pass(CONFIRMED_MS);
  world.onSend = async () => {};
  responses.pop()?.();
  await pass(2 * PERIOD_MS);
  assert.deepEqual(
    sent.slice(1, 4).map(({ line }) => line.split(' ')[1]),
    ['f0', 'f1', 'mail'],
  );
});

test('a slow receiver has one request in flight, and gets no more from a stopped master', async () => {
  const { world, pass, notifier } = setUp({});
  await pass(PERIOD_MS);
  const response = Promise.withResolvers<void>();
  Object.assign(world, { problems: [SHOP, problem('mail')], onSend: () => response.promise });
  assert.deepEqual(await pass(2 * CONFIRMED_MS), ['problem.started shop']);
  notifier.stop();
  response.resolve();
  assert.deepEqual(await pass(PERIOD_MS), []);
});

test('a message whose delivery cannot be committed is not repeated at once', async () => {
  const { world, pass, sent } = setUp({});
  world.canCommit = false;
  world.onSend = settled;
  await pass(PERIOD_MS);
  for (let turn = 0; turn < 3; turn++) await settled();
  world.canCommit = true;
  assert.equal(sent.length, 1);
});

test('a failed search does not stop the next ones', async () => {
  const { world, pass } = setUp({});
  Object.assign(world, { problems: [SHOP], fails: true });
  await pass(PERIOD_MS);
  world.fails = false;
  assert.deepEqual(await pass(CONFIRMED_MS), ['problem.started shop']);
});

test('the quiet time of a problem that keeps returning has a limit', () => {
  const tracker = new ProblemTracker();
  for (let round = 0; round < 10; round++) {
    const atMs = round * (QUIET.longestMs + HOLD_MS);
    for (const laterMs of [0, HOLD_MS]) tracker.observe([SHOP], atMs + laterMs);
    tracker.observe([], atMs + HOLD_MS + QUIET.longestMs);
    assert.ok(tracker.hasEnded(SHOP.subject, SHOP.code), `round ${round}`);
  }
});

test('a restored cluster sends no heartbeat', async () => {
  const { world, pass } = setUp({ events: 'heartbeat' });
  world.isSilent = true;
  assert.deepEqual(await pass(2 * HEARTBEAT_MS), []);
  world.isSilent = false;
  assert.deepEqual(await pass(PERIOD_MS), ['heartbeat']);
});

test('a restored cluster reports its problems only once it is the real one', async () => {
  const { world, pass } = setUp({});
  Object.assign(world, { isSilent: true, problems: [SHOP] });
  assert.deepEqual(await pass(2 * HEARTBEAT_MS), []);
  world.isSilent = false;
  assert.equal((await pass(PERIOD_MS)).at(-1), 'problem.started shop');
});

test('a webhook that keeps refusing messages is a health warning until it takes one', async () => {
  const { world, pass, notifier } = setUp({});
  world.isDown = true;
  await pass((WARNED_FAILURES - 1) * PERIOD_MS);
  assert.equal(notifier.healthWarning, null);
  await pass(PERIOD_MS);
  assert.match(notifier.healthWarning ?? '', /fsched webhook list/);
  world.isDown = false;
  await pass(HEARTBEAT_MS);
  assert.equal(notifier.healthWarning, null);
});

test('the health warning ends when its webhook is deleted', async () => {
  const { world, pass, notifier, apply } = setUp({});
  world.isDown = true;
  await pass(WARNED_FAILURES * PERIOD_MS);
  apply({ type: 'webhook-delete', id: 'w0' });
  await pass(PERIOD_MS);
  assert.equal(notifier.healthWarning, null);
});

test('a receiver that was down hears of a missed problem only while it is certain', async () => {
  const { world, pass } = setUp({});
  await pass(PERIOD_MS);
  Object.assign(world, { problems: [SHOP], isDown: true });
  await pass(CONFIRMED_MS);
  Object.assign(world, { problems: [{ ...SHOP, isTentative: true }], isDown: false });
  assert.deepEqual(await pass(HEARTBEAT_MS), []);
  world.problems = [SHOP];
  assert.deepEqual(await pass(PERIOD_MS), ['problem.started shop']);
});

test("a problem ends although another tenant's function of the same name still has it", async () => {
  const { world, pass } = setUp({ tenant: 'acme' });
  world.problems = [SHOP, problem('shop', 'red')];
  await pass(CONFIRMED_MS);
  world.problems = [problem('shop', 'red')];
  assert.deepEqual(await pass(QUIET.firstMs), ['problem.ended shop']);
});
