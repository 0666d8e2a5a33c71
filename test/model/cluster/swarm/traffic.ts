/** Visitors call the functions, and the owner must hear of what they saw, and of nothing else. */

import type { Problem } from '../../../../protocols/schema/problem.ts';
import type { Prng } from '../../simulation/prng.ts';
import { type Reply, URL_PORT } from '../caller.ts';
import { drawStamp, HOG, VICTIM } from './draw.ts';
import { expect } from './expect.ts';
import { type Binding, queueOf } from './ledger/bindings.ts';
import { PUBLISH, VISIT_DOMAIN } from './ledger/orders.ts';
import { type Request, requestOf } from './routes.ts';
import type { Session } from './session.ts';

const ROUND_MS = 3000;
const PROMISED_MS = 120_000;
/** A problem that has returned several times ends late. */
const LONGEST_MS = 900_000;
/** A message can follow from the search before the third success. */
const SEARCH_MS = 20_000;

export interface Callable {
  readonly tenant: string;
  readonly name: string;
  readonly task_id: string;
  /** Only a server is called at its URL. */
  readonly url: string | null;
}

export async function callables({ cluster: { first } }: Session): Promise<Callable[]> {
  const { json } = await first.api.request('GET', '/functions');
  return (json?.functions ?? []).flatMap((each: Callable & { kind: string }) => {
    if (each.kind === 'handler') return { ...each, url: null };
    return each.kind === 'server' && first.parts.stateStore.task(each.task_id)?.settings?.url ? each : [];
  });
}

const INVOKE = 'POST /functions/{name}/invoke';

/** Sends a call through any node that runs. The ledger records it as `request`. */
function send({ cluster, ledger }: Session, tenant: string, request: Request, url?: string): Promise<Reply> {
  const node = cluster.world.random.pick(cluster.up);
  const api = node.as({ actsFor: tenant, token: node.apiToken, patienceMs: 40_000 });
  return ledger.record({ tenant, mayOperate: true }, request, () =>
    url === undefined ? api.request('POST', request.path, request.body) : api.request('GET', url),
  );
}

const newStamp = ({ cluster }: Session): string => drawStamp(cluster.world.random);

export function call(
  session: Session,
  { tenant, name, url }: Pick<Callable, 'tenant' | 'name' | 'url'>,
  fails = false,
): Promise<Reply> {
  const cause = newStamp(session);
  const request = requestOf(INVOKE, [name], { cause, ...(fails && { fail: 'no' }) });
  return send(
    session,
    tenant,
    request,
    url ? new URL(`/${fails ? 'fail' : ''}?${cause}`, url).href : undefined,
  );
}

export async function visitDomain(session: Session, domain: string): Promise<void> {
  if (session.cluster.up.length === 0) return;
  const url = `http://${domain}:${URL_PORT}/0?${newStamp(session)}`;
  const { status } = await send(session, 'default', { route: VISIT_DOMAIN, path: url }, url);
  session.trace(`a visitor of ${url} gets ${status}`);
}

/** Puts a message into the queue of a trigger, and returns its stamp. */
export async function publish(session: Session, trigger: Binding): Promise<string> {
  const body = { cause: newStamp(session) };
  const path = queueOf(trigger);
  await session.ledger.record(
    { tenant: trigger.tenant, mayOperate: true },
    { route: PUBLISH, path, body },
    async () => {
      session.cluster.world.outside.queues.publish(path, JSON.stringify(body));
      return { status: 202, headers: {}, text: '', json: null };
    },
  );
  return body.cause;
}

/** Leaves a history of calls, which later faults, deploys and deletions meet. */
export async function visit(session: Session, random: Prng): Promise<void> {
  const all = session.cluster.up.length > 0 ? await callables(session) : [];
  if (all.length === 0) return;
  const visited = random.pick(all);
  const share = random.pick([0, 0.5, 1]);
  for (let left = random.between(3, 8); left > 0; left--) {
    const { status } = await call(session, visited, random.chance(share));
    session.trace(`a visitor of ${visited.tenant}/${visited.name} gets ${status}`);
    await session.cluster.time.pass(random.pick([0, 4000]));
  }
}

const problemsOf = ({ cluster }: Session, { tenant, name }: Callable): Problem[] =>
  cluster.up
    .flatMap(({ parts }) => parts.master()?.notifier.confirmed ?? [])
    .filter((each) => each.subject.tenant === tenant && each.functionName === name);

/** A trigger on an alias or a version that cannot use the volume fails its calls, whatever the visitors get. */
const hasFailingTrigger = (session: Session, callable: Callable): boolean =>
  problemsOf(session, callable).some(
    ({ code, details }) => code === 'trigger-stalled' && details.includes('can use the volume'),
  );

/**
 * Breaks some functions and calls all of them, until `isReported` agrees with each function's latest calls. Calls also
 * go on while `isShown`, because only they can end a problem that the webhook has missed.
 */
export async function checkTraffic(
  session: Session,
  isReported: (callable: Callable) => boolean,
  isShown: (callable: Callable) => boolean,
): Promise<void> {
  const { time, world } = session.cluster;
  const visitor = async (callable: Callable): Promise<void> => {
    const fails = callable.tenant === VICTIM || world.random.chance(0.3);
    let since = { works: true, atMs: time.monotonicMs(), wasReported: true };
    for (;;) {
      const { status, text } = await call(session, callable, fails);
      const works = status === 200;
      if (works && hasFailingTrigger(session, callable)) return void unsettled.delete(callable);
      if (works !== since.works) since = { works, atMs: time.monotonicMs(), wasReported: true };
      const lastedMs = time.monotonicMs() - since.atMs;
      const problems = JSON.stringify(problemsOf(session, callable));
      const what = `${callable.tenant}/${callable.name} has answered like this for ${lastedMs} ms: ${status} ${text}; its problems: ${problems}`;
      const reported = isReported(callable);
      expect(works || reported || lastedMs < PROMISED_MS, 'an outage is reported in two minutes', what);
      expect(!works || !reported || since.wasReported, 'no problem starts while calls succeed', what);
      if (lastedMs > SEARCH_MS) since.wasReported = reported;
      if (works === reported || (works && isShown(callable)) || lastedMs <= SEARCH_MS)
        unsettled.add(callable);
      else unsettled.delete(callable);
      expect(lastedMs < LONGEST_MS || !unsettled.has(callable), 'a problem ends after the repair', what);
      if (unsettled.size === 0) return;
      await time.pass(ROUND_MS);
    }
  };
  const unsettled = new Set((await callables(session)).filter(({ tenant }) => tenant !== HOG));
  await Promise.all([...unsettled].map(visitor));
}
