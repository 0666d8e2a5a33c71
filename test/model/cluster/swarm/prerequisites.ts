/** A step mostly creates the objects that it needs and its tenant lacks, so that it reaches its own code. Pure. */
import type { Row } from '../../../../node/cluster/state/snapshot.ts';
import type { Draw } from './draw.ts';
import { isLive, tenantOfRow } from './rows.ts';

const USE_ALIASES =
  /aliases|schedules|triggers|event-sources|\/submit|\/arrays|\/routes|domain|an event|PUT \/projects/;

/** The steps that need a row, and the route that creates it. An object comes after those that it needs itself. */
const NEEDS: readonly (readonly [steps: RegExp, type: Row['type'], route: string])[] = [
  [/\/|visit|publish|minute|an event/, 'task', 'POST /functions'],
  // With a second version, an alias can differ from the newest one, and have a canary.
  [USE_ALIASES, 'alias', 'PATCH /functions/{name}'],
  [USE_ALIASES, 'alias', 'PUT /functions/{name}/aliases/{alias}'],
  [/schedules\/|minute/, 'schedule', 'POST /schedules'],
  [/triggers\//, 'trigger', 'POST /triggers'],
  [/(DELETE|POST) \/event-sources\//, 'event-source', 'PUT /event-sources/{name}'],
  [/(DELETE|POST) \/arrays\//, 'array', 'POST /arrays'],
  [/DELETE \/projects\/|a project/, 'project', 'PUT /projects/{name}'],
  [/DELETE \/routes\/|PUT \/domains\//, 'route-set', 'PUT /routes/{name}'],
  [/\/domains\/|a domain/, 'domain-grant', 'PUT /domain-grants/{pattern}'],
  [/DELETE \/domains\/|a domain/, 'domain', 'PUT /domains/{name}'],
];

export function prerequisitesOf(step: string, { rows, tenant, random }: Draw): string[] {
  const has = (type: Row['type']): boolean =>
    rows.some((row) => row.type === type && isLive(row) && tenantOfRow(row) === tenant);
  const lacking = NEEDS.filter(([steps, type, route]) => route !== step && steps.test(step) && !has(type));
  return lacking.length > 0 && random.chance(0.8) ? lacking.map(([, , route]) => route) : [];
}
