/**
 * Swarm testing (Groce et al., ISSTA 2012): each seed turns on its own few features, and draws its steps from their
 * routes and faults. A step has a seed of its own, so it does much the same when other steps are left out.
 */
import { includes } from '../../../../node/calls/http/principal.ts';
import { isWithin } from '../../../../protocols/schema/tenant.ts';
import { SCOPES } from '../../../../protocols/schema/token.ts';
import { SCOPE_OF } from '../../../unit/node/api/rest/routes.ts';
import { Violation } from '../../simulation/checker.ts';
import { prng } from '../../simulation/prng.ts';
import { RAW } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';
import type { Flags } from '../node.ts';
import { ACTIONS } from './actions.ts';
import { BackupChecks } from './backups.ts';
import { ALL_TENANTS, type Draw, TENANTS } from './draw.ts';
import { checkDue } from './due.ts';
import { brief } from './expect.ts';
import { fillLimits } from './hog.ts';
import { MONITOR } from './messages.ts';
import { prerequisitesOf } from './prerequisites.ts';
import { DRAWN, drawRequest, type Request, type Supplies } from './routes.ts';
import { type Actor, operatorFor, Session } from './session.ts';
import { checkHealth, checkSettled, settle } from './settled.ts';
import { tearDown } from './teardown.ts';

export interface Step {
  /** A route, or an action. */
  readonly name: string;
  readonly seed: number;
}

export interface Plan {
  readonly seed: number;
  readonly features: readonly string[];
  readonly size: number;
  readonly flags: Flags;
  readonly tenants: readonly string[];
  readonly steps: readonly Step[];
}

export interface Played {
  readonly violation: Violation | null;
  readonly trace: readonly string[];
  /** The routes that have succeeded. */
  readonly served: ReadonlySet<string>;
}

const STEPS = 70;
/** A seed begins with these routes of its features, so that the others find an object. */
const CREATES = /^(PUT |POST \/[\w-]+$)/;
const LONGEST_FAULT_STEPS = 12;
/** Routes belong to the feature that their path begins with, except these. */
const FEATURE_OF: Readonly<Record<string, string>> = {
  'domain-grants': 'domains',
  routes: 'domains',
  secrets: 'stages',
  submit: 'runs',
  controller: 'runs',
  files: 'runs',
  deployments: 'tasks',
  predictor: 'cluster',
  'cluster/promote': 'disasters',
};
/** What a feature needs, to reach its own code. */
const NEEDS: Readonly<Record<string, readonly string[]>> = {
  'failed-events': ['runs'],
  disasters: ['backups'],
  stages: ['projects'],
  backups: ['volumes', 'time', 'outages'],
};
/** Each seed has some of these, because they execute functions in different ways. */
const CAUSES = [
  'schedules',
  'triggers',
  'event-sources',
  'failed-events',
  'arrays',
  'runs',
  'projects',
  'servers',
];
const ACTION = Object.assign({}, ...Object.values(ACTIONS)) as (typeof ACTIONS)[string];

const featureOf = (route: string): string => {
  const [, first = '', second] = route.split('/');
  return FEATURE_OF[`${first}/${second}`] ?? FEATURE_OF[first] ?? first;
};
const WRITES = DRAWN.filter((route) => !route.startsWith('GET'));
const READS = DRAWN.filter((route) => route.startsWith('GET'));
const FEATURES = [...new Set([...WRITES.map(featureOf), ...Object.keys(ACTIONS), 'servers', 'races'])];

/** @param only replaces the features that the seed draws */
export function planOf(seed: number, only?: readonly string[]): Plan {
  const random = prng(seed);
  const share = random.pick([0.12, 0.25, 0.5]);
  const drawn = [random.pick(CAUSES), random.pick(CAUSES), ...FEATURES.filter(() => random.chance(share))];
  if (random.chance(0.08)) drawn.push('hog');
  const unknown = only?.find((feature) => feature !== 'hog' && !FEATURES.includes(feature));
  if (unknown !== undefined) throw new Error(`${unknown} is none of the features ${FEATURES.join(', ')}`);
  const features = new Set(['functions', ...(only ?? drawn)]);
  for (const feature of features) for (const each of NEEDS[feature] ?? []) features.add(each);
  // Creations outweigh deletions, so that there is something to combine.
  const menus = [...features].flatMap((feature) => {
    const routes = WRITES.filter((route) => featureOf(route) === feature);
    const creations = routes.filter((route) => !route.startsWith('DELETE'));
    const menu = [
      ...routes,
      ...creations,
      ...creations,
      ...READS.filter((route) => featureOf(route) === feature),
    ];
    const actions = Object.keys(ACTIONS[feature] ?? {});
    return [menu, actions].filter(({ length }) => length > 0);
  });
  const draw = (): string =>
    random.chance(0.3)
      ? random.pick(['POST /functions', 'POST /functions/{name}/invoke', random.pick(READS)])
      : random.pick(random.pick(menus));
  const opening = WRITES.filter((route) => CREATES.test(route) && features.has(featureOf(route)));
  // Whatever runs in the end must then have the new secrets.
  const closing = features.has('secrets') ? ['rotate all secrets'] : [];
  // A function that names a secret needs a stage and a value first.
  if (features.has('stages'))
    opening.unshift('PUT /stages/{tenant}', 'PUT /stages/{tenant}', 'rotate the stored secrets');
  const names = [...opening, ...Array.from({ length: STEPS }, draw), ...closing];
  return {
    seed,
    features: [...features],
    size: random.pick([1, 3, 3]),
    tenants: TENANTS.slice(1, random.pick([1, 2, 3, 3, 5])),
    flags: {
      heartbeatMs: '300',
      electionTimeoutMs: '1800',
      compactAfter: random.pick(['100', '10000']),
      ...(random.chance(0.5) && { https: 'accept-terms' }),
      ...(random.chance(0.2) && { name: random.pick(['twin', 'n'.repeat(63)]) }),
    },
    steps: names.map((name) => ({ name, seed: random.between(0, 2 ** 31) })),
  };
}

/** Mostly the least scope that the route takes, because that is where an indirect effect exceeds it. */
function actorOf(route: string, { random, tenant }: Draw): Actor {
  const needed = SCOPE_OF[route];
  const enough = SCOPES.filter(
    (scope) => needed === 'anyone' || needed === 'probe' || includes(scope, needed ?? 'admin'),
  );
  const scope = random.pick(random.pick([enough.slice(0, 1), enough.slice(0, 2), enough, enough, SCOPES]));
  const owners = ALL_TENANTS.filter((each) => isWithin(tenant, each) || random.chance(0.05));
  return {
    scope,
    actsFor: tenant,
    bound: scope === 'admin' || random.chance(0.3) ? null : random.pick(owners),
  };
}

/** A user whose request is forbidden often asks an operator to send it. */
async function sendAsUser(session: Session, request: Request, draw: Draw): Promise<void> {
  const { status } = await session.send(actorOf(request.route, draw), request);
  if ((status === 401 || status === 403) && draw.random.chance(0.7))
    await session.send(operatorFor(draw.tenant), request);
}

function suppliesOf(session: Session, draw: Draw, features: readonly string[]): Supplies {
  const send = (request: Request) => session.send(operatorFor(draw.tenant), request);
  return {
    async code() {
      const { json } = await send({ route: 'POST /files', path: '/files', body: draw.code(), headers: RAW });
      return { sha256: json?.sha256 ?? '0'.repeat(64), file_name: 'main.js' };
    },
    settings() {
      const settings = draw.settings();
      return Object.assign({}, ...features.map((feature) => settings[feature]));
    },
    read: async (path) => (await send({ route: `GET ${path}`, path })).json,
  };
}

async function playSteps(
  { seed: ofPlan, steps, features, tenants }: Plan,
  session: Session,
  served: Set<string>,
): Promise<void> {
  const backups = new BackupChecks(session);
  session.onExchange = (exchange) => {
    if (exchange.reply.status >= 200 && exchange.reply.status < 300) served.add(exchange.request.route);
    backups.onExchange(exchange);
  };
  session.cluster.world.outside.repositories.fault = (words) => {
    if (session.resticFault?.command === words[0]) return session.resticFault?.text ?? null;
    backups.onCommand(words);
    return null;
  };
  const { api } = session.cluster.first;
  for (const tenant of tenants) await api.ok('PUT', `/tenants/${tenant}`, {});
  await api.ok('POST', '/webhooks', { name: 'monitor', url: MONITOR, events: 'problems' });
  let unsettledSteps = 0;
  for (const { name, seed } of steps) {
    unsettledSteps = session.isUnsettled ? unsettledSteps + 1 : 0;
    if (unsettledSteps > LONGEST_FAULT_STEPS) await settle(session);
    const random = prng(seed);
    let draw = session.drawFor(random);
    for (const route of prerequisitesOf(name, draw)) {
      await sendAsUser(session, await drawRequest(route, draw, suppliesOf(session, draw, features)), draw);
      backups.observe();
      draw = session.drawFor(random, draw.tenant);
    }
    const action = ACTION[name];
    if (action) {
      session.trace(name);
      await action(session, draw, backups);
    } else {
      const sent = sendAsUser(
        session,
        await drawRequest(name, draw, suppliesOf(session, draw, features)),
        draw,
      );
      // The checks of backups need to know the order of their settings.
      const overlaps = features.includes('races') && name !== 'PUT /backups/plan' && draw.random.chance(0.4);
      if (overlaps) session.overlap(sent);
      await (overlaps ? session.cluster.time.pass(draw.of(1, 10, 40)) : sent);
    }
    session.checkNodes();
    backups.observe();
  }
  await checkSettled(session, true);
  if (features.includes('hog')) await fillLimits(session, prng(ofPlan));
  await checkHealth(session);
  await checkDue(session);
  backups.observe();
  await tearDown(session, ofPlan % 2 === 0);
}

export async function play(plan: Plan, onLine: (line: string) => void = () => {}): Promise<Played> {
  const trace: string[] = [];
  const served = new Set<string>();
  const cluster = await SimulatedCluster.of(plan.size, plan.flags, plan.seed);
  const note = (line: string): void => {
    // The directory differs between two plays of a seed.
    const text = brief(line.replaceAll(cluster.world.root, ''), 900);
    trace.push(`${(cluster.time.monotonicMs() / 1000).toFixed(1)} s: ${text}`);
    onLine(trace.at(-1) ?? '');
  };
  // A real daemon would exit.
  const onThrow = (error: unknown): void => cluster.world.fail(error);
  process.on('uncaughtException', onThrow);
  const session = new Session(cluster, note);
  let violation: Violation | null = null;
  try {
    await playSteps(plan, session, served).finally(() => session.checkNodes());
  } catch (error) {
    violation =
      error instanceof Violation ? error : new Violation('a step ends', String(Object(error).stack));
  }
  cluster.world.failures.length = 0;
  cluster[Symbol.dispose]();
  process.off('uncaughtException', onThrow);
  return { violation, trace, served };
}

/** Leaves out ever smaller groups of steps, for as long as the same property is violated. */
export async function shrink(plan: Plan, property: string, replay = play): Promise<Plan> {
  let { steps } = plan;
  for (let size = Math.ceil(steps.length / 2); size > 0; size = size === 1 ? 0 : Math.ceil(size / 2))
    for (let end = steps.length; end > 0; end -= size) {
      const fewer = [...steps.slice(0, Math.max(0, end - size)), ...steps.slice(end)];
      if ((await replay({ ...plan, steps: fewer })).violation?.property === property) steps = fewer;
    }
  return { ...plan, steps };
}

/** Returns the seed, the violation and the shortest steps that lead to it. */
export async function describeFailure(plan: Plan, { property }: Violation): Promise<string> {
  const { violation, trace } = await play(await shrink(plan, property));
  const { seed, size, flags, tenants } = plan;
  const setup = brief(`seed ${seed}, ${size} nodes, ${JSON.stringify({ flags, tenants })}`);
  return [violation?.message, setup, ...trace].join('\n  ');
}
