/** The first page: problems, direct calls, cache ways, recent runs and events. */

import type { Worker } from '../../../client/index.ts';
import { formatBytes, plural } from '../../base/lib/format.ts';
import { fsched } from './api.ts';
import { describeEnforcement } from './cache-text.ts';
import { CallsOverview } from './calls-overview.tsx';
import { EventList } from './event-list.tsx';
import { HealthOverview } from './problem-list.tsx';
import { QueueNotice } from './queue-notice.tsx';
import { RequestButton } from './request-button.tsx';
import { addressOf } from './route.ts';
import { wayAllocation } from './segments.ts';
import { cpuUsage } from './shared/cpu-usage.ts';
import { nodeHealth } from './shared/node-health.ts';
import { cluster, mayOperate, runs } from './state.ts';
import { Timeline } from './timeline.tsx';
import { WaysBar, WaysLegend } from './ways-bar.tsx';

export function ClusterView() {
  const known = cluster.value;
  if (known === null) return <p class="soft">Loading…</p>;
  const { members } = known;
  const domains = members.flatMap(({ alive, llc }) => (alive ? llc : []));
  const ways = wayAllocation(domains);
  return (
    <>
      <h1 class="hidden">Cluster</h1>
      <HealthOverview />
      <QueueNotice />
      <CallsOverview />
      <Figures />
      <div class="with-rail">
        <div>
          <section aria-labelledby="ways-title">
            <div class="title-row">
              <h2 id="ways-title">Cache ways</h2>
              <WaysLegend domains={domains} />
            </div>
            <p class="soft enforcement">
              {ways.allocated} of {plural(ways.inAll, 'way')} allocated.{' '}
              {describeEnforcement(members).join(' ')}
            </p>
            {members.map((member) => (
              <Member key={member.id} member={member} />
            ))}
          </section>
          <Timeline runs={runs.value} title="Run timeline" />
        </div>
        <EventList />
      </div>
    </>
  );
}

function Figures() {
  const { members = [], queued = 0, running = 0 } = cluster.value ?? {};
  const up = members.filter(({ alive }) => alive);
  const cpus = cpuUsage(members);
  const figures = [
    [up.length, `of ${plural(members.length, 'node')} up`],
    ...(cpus === null ? [] : [[cpus.reserved, `of ${plural(cpus.total, 'CPU')} reserved`] as const]),
    [running, running === 1 ? 'run in progress' : 'runs in progress'],
    [queued, 'queued'],
  ] as const;
  return (
    <ul class="figures" aria-label="Summary">
      {figures.map(([count, what]) => (
        <li key={what}>
          <strong>{count}</strong> {what}
        </li>
      ))}
    </ul>
  );
}

export function NodeTags({ member }: { readonly member: Worker }) {
  const health = nodeHealth(member);
  const isUnwell = !['well', 'drained', 'draining'].includes(health);
  return (
    <>
      {member.role === 'master' && <span class="tag leads">master</span>}
      {member.drained && isUnwell && <span class="tag">drained</span>}
      {health !== 'well' && <span class={isUnwell ? 'tag bad' : 'tag'}>{health}</span>}
    </>
  );
}

export function NodeActions({ member }: { readonly member: Worker }) {
  const { id, name, alive, drained, role } = member;
  return (
    <p class="buttons">
      {alive && !drained && role === 'voter' && (
        <RequestButton
          label="Make master"
          title={`Make master: ${name}`}
          ask={() => fsched.POST('/cluster/master/transfer', { body: { to: id } })}
        />
      )}
      <RequestButton
        label={drained ? 'Undrain' : 'Drain'}
        title={drained ? `Undrain ${name}` : `Drain ${name}`}
        ask={() =>
          fsched.POST('/cluster/workers/{id}/drain', {
            params: { path: { id } },
            body: { drained: !drained },
          })
        }
      />
    </p>
  );
}

/** A member's problems are not repeated here, because the top of the page lists them. */
function Member({ member }: { readonly member: Worker }) {
  const { name, role, alive, cpus, load, llc, lag } = member;
  const facts = [
    role === 'master' ? null : role,
    cpus === null ? null : plural(cpus, 'CPU'),
    load === null ? null : `load ${load.toFixed(1)}`,
    lag === null || lag < 100 ? null : `${lag} log entries behind`,
  ].filter((fact) => fact !== null);
  return (
    <article class={`member ${alive ? '' : 'down'}`} aria-label={name}>
      <div class="member-name">
        <h3>
          <a href={addressOf('nodes', member.id)}>{name}</a>
          <NodeTags member={member} />
        </h3>
        <p class="soft">{alive ? facts.join(' · ') : role}</p>
        {mayOperate.value && <NodeActions member={member} />}
      </div>
      <div>
        {alive && llc.map((domain) => <WaysBar key={domain.id} domain={domain} many={llc.length > 1} />)}
        {alive && llc.length === 0 && <p class="soft">The node has not reported its cache yet.</p>}
        {!alive && <p class="soft">The node is down and receives no runs.</p>}
      </div>
      <p class="member-free">
        {alive && llc[0] !== undefined && (
          <>
            <strong>{member.free_ways}</strong> free{' '}
            <span class="soft">× {formatBytes(llc[0].way_bytes)}</span>
          </>
        )}
      </p>
    </article>
  );
}
