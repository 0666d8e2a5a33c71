/** The steps that refer to an earlier deploy. Each takes one whose outcome the ledger knows. */
import type { Draw } from './draw.ts';
import type { Sent } from './ledger/sent.ts';
import { requestOf } from './routes.ts';
import { rowsOf } from './rows.ts';
import { operatorFor, type Session } from './session.ts';

const ofProject = ({ ledger }: Session, tenant: string, name: string): Sent[] =>
  ledger.requests.filter(
    (each) =>
      each.tenant === tenant &&
      each.words[0] === 'projects' &&
      each.words[1] === name &&
      each.fate !== 'refused',
  );

export async function rollProjectBack(session: Session, { rows, random }: Draw): Promise<void> {
  const known = rowsOf(rows, 'release').flatMap(({ release }) => {
    const requests = ofProject(session, release.tenant, release.project);
    const at = requests.findLastIndex(({ reply }) => reply.json?.release === release.number);
    const isCertain = at >= 0 && requests.slice(at).every(({ fate }) => fate === 'accepted');
    return isCertain ? [{ release, earlier: requests[at] as Sent }] : [];
  });
  if (known.length === 0 || session.hasGoneBack || session.overlapping.length > 0) return;
  const { release, earlier } = random.pick(known);
  const functions = release.content.functions.map(({ name, alias }, at) => ({
    name,
    alias,
    version: earlier.reply.json.functions[at].version,
  }));
  const request = requestOf('POST /projects/{name}/rollback', [release.project], { release: release.number });
  await session.send(operatorFor(release.tenant), { ...request, meaning: { ...earlier.body, functions } });
}

/** Promotes a version of any tenant into the step's tenant, where it must get that tenant's settings and secrets. */
export async function promote(session: Session, draw: Draw): Promise<void> {
  const { versions } = session.ledger;
  const deployed = rowsOf(draw.rows, 'task').flatMap(({ task }) =>
    task.deployment && !task.staged ? task.id : [],
  );
  const known = versions.all.filter(
    (each) => deployed.includes(each.id ?? '') && versions.valuesOf(each, 'code').length === 1,
  );
  if (known.length === 0) return;
  const source = draw.random.pick(known);
  const { functions, secrets, stages, volumes } = draw.settings();
  const settings = { name: draw.name(), ...functions, ...secrets, ...stages, ...draw.of({}, volumes) };
  const [sha256] = versions.valuesOf(source, 'code');
  session.share(source.tenant, draw.tenant);
  const request = requestOf('PUT /projects/{name}', [draw.name()], {
    functions: [{ ...settings, promote: source.id }],
  });
  await session.send(operatorFor(draw.tenant), {
    ...request,
    meaning: { functions: [{ ...settings, sha256 }] },
  });
}

/** Gives each stage and production a secret of its own, or a new value. */
export async function rotateStored(session: Session, { rows, random }: Draw): Promise<void> {
  for (const tenant of new Set(['default', ...rowsOf(rows, 'tenant').map((row) => row.tenant.name)]))
    if (random.chance(0.7)) {
      const secrets = { STORED: session.drawFor(random, tenant).storedSecret() };
      await session.operate(tenant, 'PATCH /secrets', [], { secrets });
    }
  await session.cluster.time.pass(random.pick([0, 2500]));
}
