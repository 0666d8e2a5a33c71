/** A node's own health status, which needs no master. */

import Type, { type Static } from 'typebox';
import { nullable } from '../../../../protocols/schema/fields.ts';
import { LimitStatus } from '../../../../protocols/schema/limits.ts';
import { describeProblems, MAX_LISTED_PROBLEMS } from '../../../../protocols/schema/problem.ts';
import { TenantName } from '../../../../protocols/schema/tenant.ts';
import { Scope } from '../../../../protocols/schema/token.ts';
import type { Principal } from '../../../calls/http/principal.ts';
import type { LocalHealth } from '../../service/local-node.ts';
import { decimal, documented, named, text, textList } from './fields.ts';

const Health = named('Health', {
  status: Type.Enum(['ok', 'no_master', 'disk_full', 'removed'], {
    description:
      'Node status. disk_full: the node accepts no runs or uploads. removed: it is no longer a member. The other values say whether it knows a master.',
  }),
  message: nullable(text('The problem and its remedy, if the status is not ok.')),
  id: Type.String(),
  name: Type.String(),
  version: Type.String(),
  role: Type.Enum(['master', 'voter', 'learner']),
  term: Type.Integer(),
  master: nullable(Type.String()),
  enforcement: Type.String(),
  troubles: textList("Health warnings that need an operator's attention."),
  limits: Type.Optional(LimitStatus),
  disk: nullable(
    Type.Object(
      {
        free_bytes: Type.Number(),
        reserve_bytes: decimal('Disk space reserved for the Raft log.'),
      },
      { description: 'Disk space of the node. Null until it is measured.' },
    ),
  ),
  uptime_seconds: Type.Number(),
});
export type HealthJson = Static<typeof Health>;

const example: HealthJson = {
  status: 'ok',
  message: null,
  id: '12D3KooWExample',
  name: 'alpha',
  version: '0.7.1',
  role: 'voter',
  term: 3,
  master: '12D3KooWOther',
  enforcement: 'unenforced',
  troubles: [],
  disk: { free_bytes: 80_000_000_000, reserve_bytes: 5_000_000_000 },
  uptime_seconds: 12.5,
};

/** The response to a caller without a token, such as a probe. It reveals nothing about the cluster or machine. */
const BriefHealth = named('BriefHealth', { status: Health.properties.status });
const briefExample = { status: 'ok' };

export const HealthAnswer = Type.Union([Health, BriefHealth], {
  title: 'HealthAnswer',
  description: 'The node is up.',
  examples: [example, briefExample],
});

export const ProbeAnswer = documented('Probe', {
  description: 'Yes.',
  properties: { status: Type.Literal('ok') },
  examples: [{ status: 'ok' }],
});

export const Caller = documented('Caller', {
  description: 'The authenticated caller.',
  properties: {
    who: text('Name of the token, user or node.'),
    scope: { ...Scope, description: "The caller's permissions." },
    tenant: nullable({
      ...TenantName,
      description: 'The tenant that the caller is restricted to. Null for all tenants.',
    }),
  },
  examples: [{ who: 'ci', scope: 'submit', tenant: null }],
});
export type CallerJson = Static<typeof Caller>;

export const presentCaller = ({ who, scope, tenant }: Principal): CallerJson => ({ who, scope, tenant });

export const Index = documented('Index', {
  description: 'Links to the main endpoints.',
  properties: {
    name: Type.String(),
    version: Type.String(),
    links: Type.Record(Type.String(), Type.String()),
  },
  examples: [{ name: 'fsched', version: '0.7.1', links: { openapi: '/openapi.json' } }],
});

const NO_MASTER_YET =
  'there is no master now: an election is in progress, or a majority of the voters is down';

export const presentBriefly = (health: LocalHealth): Static<typeof BriefHealth> => ({
  status: judge(health).status,
});

export function presentHealth(health: LocalHealth): HealthJson {
  const { consensus, room, troubles } = health;
  const votes = consensus.configuration.voters.includes(health.id);
  return {
    ...judge(health),
    id: health.id,
    name: health.name,
    version: health.version,
    role: consensus.role === 'leader' && consensus.ready ? 'master' : votes ? 'voter' : 'learner',
    term: consensus.term,
    master: consensus.leader,
    enforcement: health.enforcement,
    troubles: describeProblems(troubles, MAX_LISTED_PROBLEMS, 'node'),
    ...(health.limits && { limits: health.limits }),
    disk: room && { free_bytes: room.freeBytes, reserve_bytes: room.reserveBytes },
    uptime_seconds: health.uptimeSeconds,
  };
}

function judge({ removed, room, troubles, consensus }: LocalHealth): Pick<HealthJson, 'status' | 'message'> {
  if (removed !== null) return { status: 'removed', message: removed };
  // Report a full disk first, because it may be the reason why there is no master.
  if (room?.isLow === true)
    return {
      status: 'disk_full',
      message: troubles.find(({ code }) => code === 'disk-low')?.details ?? null,
    };
  if (consensus.leader === null) return { status: 'no_master', message: NO_MASTER_YET };
  return { status: 'ok', message: null };
}
