/** A tenant fills its limits. Another must still be able to do the same things, and its outage must be reported. */
import type { Prng } from '../../simulation/prng.ts';
import { RAW } from '../caller.ts';
import { HOG, NIGHTLY, VICTIM } from './draw.ts';
import { release } from './due.ts';
import { expect } from './expect.ts';
import { requestOf } from './routes.ts';
import { operatorFor, type Session } from './session.ts';

type Creation = (tenant: string, name: string) => readonly [route: string, words: string[], body: object];

/** More than any of the limits. */
const MOST = 1100;
const AT_ONCE = 50;
const NAME = 'site';

const CREATIONS: Readonly<Record<string, Creation>> = {
  domains: (tenant, name) => ['PUT /domains/{name}', [`${name}.${tenant}.test`], { target: NAME }],
  'queued runs': () => ['POST /submit', [], { function_name: NAME, requires: ['gpu'] }],
  schedules: (tenant, name) => {
    // Only the victim's schedule becomes due, because a thousand runs would take too long.
    const cron = tenant === HOG ? 'rate(9999 days)' : NIGHTLY.cron;
    return ['POST /schedules', [], { name, function_name: NAME, cron, parameters: { cause: 'cause-1' } }];
  },
  webhooks: (_, name) => [
    'POST /webhooks',
    [],
    { name, url: `https://hooks.test/${name}`, events: 'problems' },
  ],
  triggers: (_, name) => [
    'POST /triggers',
    [],
    { name, function_name: NAME, url: 'amqp://broker.test', queue: name },
  ],
};

async function addTenant(session: Session, tenant: string): Promise<void> {
  await session.operate('default', 'PUT /tenants/{name}', [tenant], {});
  await session.operate('default', 'PUT /domain-grants/{pattern}', [`*.${tenant}.test`], { tenant });
  const code = `// ${tenant}\nexports.handler = (event) => { if (event.fail) throw new Error(event.fail); };`;
  const { json } = await session.send(operatorFor(tenant), {
    route: 'POST /files',
    path: '/files',
    body: code,
    headers: RAW,
  });
  await session.operate(tenant, 'POST /functions', [], {
    name: NAME,
    sha256: json.sha256,
    file_name: 'main.js',
    url: 'public',
  });
}

export async function fillLimits(session: Session, random: Prng): Promise<void> {
  const [kind, creation] = random.pick(Object.entries(CREATIONS));
  await release(session);
  await addTenant(session, HOG);
  await addTenant(session, VICTIM);
  let count = 0;
  for (let sent = 0; count === sent && sent < MOST; sent += AT_ONCE) {
    const replies = await Promise.all(
      Array.from({ length: AT_ONCE }, (_, at) =>
        session.sendUnchecked(HOG, requestOf(...creation(HOG, `n${sent + at}`))),
      ),
    );
    count += replies.filter(({ status }) => status < 300).length;
    // The limit on requests of one caller is not the one to reach.
    await session.cluster.time.pass(250);
  }
  session.trace(`${HOG} has ${count} ${kind}`);
  expect(count > 0, 'a step ends', `${HOG} can create no ${kind}`);
  // Each of its domains is a problem now.
  await session.operate(HOG, 'PATCH /functions/{name}', [NAME], { url: null });
  const { status, text } = await session.operate(VICTIM, ...creation(VICTIM, 'own'));
  expect(status < 300, 'a tenant leaves room for the others', `${VICTIM} can create no ${kind}: ${text}`);
  // The hog's problems come first.
  if (kind === 'domains') await session.cluster.time.pass(30_000);
}
