/**
 * Queries other members to check this machine's clock and its node's reachability, which cannot be checked locally.
 */
import { join } from 'node:path';
import type { Credential } from '../../../protocols/proof/index.ts';
import { joinCredential } from '../../../protocols/proof/token-keys.ts';
import { isValid } from '../../../protocols/schema/check.ts';
import { Inspection } from '../../../protocols/schema/views.ts';
import { SKEW_MS } from '../../api/service/member-problems.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { formatHostPort, hostOf, portOf } from '../../base/net/addresses.ts';
import { configuredCandidate, Discovery } from '../../cluster/membership/discovery.ts';
import { loadToken } from '../../cluster/membership/token.ts';
import { loadCredential } from '../../cluster/mesh/key-file.ts';
import { inspectPeer } from '../../cluster/mesh/unauthenticated-requests.ts';
import type { NodeConfig } from '../config/config.ts';
import { SILENT } from './check-isolation.ts';
import { type Finding, finding } from './finding.ts';
import { listenersOf, nodeIn } from './listeners.ts';

/** The maximum number of members to query. */
const MAX_QUERIED_MEMBERS = 3;

export interface MemberAnswer {
  readonly view: Inspection;
  /**
   * How far the member's clock is ahead of this machine's, accurate to the round-trip time. Null if it reports no
   * time.
   */
  readonly aheadMs: number | null;
}

/** Inspects a node. Returns null if it is unreachable or rejects the credential. */
async function ask(target: string, credential: Credential, clock: Clock): Promise<MemberAnswer | null> {
  const begunAtMs = clock.nowMs();
  const asked = await inspectPeer(target, credential, { clock });
  if (!asked.ok || !isValid(Inspection, asked.value.view)) return null;
  const { view } = asked.value;
  const { atMs } = view.capacity;
  return { view, aheadMs: atMs === undefined ? null : atMs - (begunAtMs + clock.nowMs()) / 2 };
}

/** Inspects the node that is running in the data directory, on whichever port it listens. */
export async function inspectOwnNode({ dataDir }: NodeConfig, clock: Clock): Promise<MemberAnswer | null> {
  const credential = await loadCredential(join(dataDir, 'peer-key')).catch(() => null);
  const pid = await nodeIn(dataDir);
  if (credential === null || pid === null) return null;
  for (const place of await listenersOf(pid)) {
    const host = place.host.replace(/^0\.0\.0\.0$/, '127.0.0.1').replace(/^::$/, '::1');
    const answer = await ask(formatHostPort({ host, port: place.port }), credential, clock);
    if (answer !== null) return answer;
  }
  return null;
}

async function credentialOf({ dataDir, tokenFile }: NodeConfig): Promise<Credential | null> {
  const own = await loadCredential(join(dataDir, 'peer-key')).catch(() => null);
  if (own !== null) return own;
  const token = await loadToken(tokenFile ?? join(dataDir, 'join-token'), false);
  return token.ok ? joinCredential(token.value) : null;
}

/** Inspects other members: the join targets, or the peers that the local node knows. */
async function inspectOtherMembers(
  config: NodeConfig,
  own: MemberAnswer | null,
  clock: Clock,
): Promise<readonly MemberAnswer[]> {
  const credential = await credentialOf(config);
  if (credential === null) return [];
  const discovery = new Discovery({ targets: config.join }, { neighbours: () => [], logger: SILENT });
  const known = (own?.view.peers ?? []).flatMap(({ addresses }) =>
    addresses.slice(0, 1).map((address) => configuredCandidate(address)),
  );
  const candidates = [...known, ...(await discovery.find())].slice(0, MAX_QUERIED_MEMBERS);
  const answers = await Promise.all(candidates.map(({ target }) => ask(target, credential, clock)));
  const self = own?.view.node.id;
  return answers.filter((answer) => answer !== null).filter(({ view }) => view.node.id !== self);
}

export async function checkMembers(
  config: NodeConfig,
  own: MemberAnswer | null,
  clock: Clock,
): Promise<readonly Finding[]> {
  const others = await inspectOtherMembers(config, own, clock);
  const reached = own === null ? [] : [checkInboundConnections(own.view, others)];
  return [checkClockSkew(others), ...reached.filter((found) => found !== null)];
}

/** Compares the local clock with the median of the members' clocks, because one member's clock may itself be wrong. */
export function checkClockSkew(others: readonly MemberAnswer[]): Finding {
  const what = 'clock';
  const reported = others.flatMap(({ view, aheadMs }) => (aheadMs === null ? [] : [{ view, aheadMs }]));
  const sorted = reported.toSorted((left, right) => left.aheadMs - right.aheadMs);
  const usual = sorted[Math.floor((sorted.length - 1) / 2)];
  if (usual === undefined)
    return finding(
      what,
      'ok',
      'not checked, because no other member is reachable: give --join and --token-file',
    );
  const seconds = Math.abs(usual.aheadMs / 1000).toFixed(1);
  const { name } = usual.view.node;
  if (Math.abs(usual.aheadMs) < SKEW_MS) return finding(what, 'ok', `within ${seconds} s of ${name}`);
  const how = usual.aheadMs > 0 ? 'behind' : 'ahead of';
  const advice = 'synchronize both clocks: apt-get install chrony, then chronyc makestep';
  return finding(what, 'missing', `${seconds} s ${how} ${name}: ${advice}`);
}

/** Checks that the queried members are connected to this machine's node. */
export function checkInboundConnections(
  { node }: Inspection,
  others: readonly MemberAnswer[],
): Finding | null {
  if (others.length === 0) return null;
  const cutOff = others.filter(
    ({ view }) => view.peers.find(({ id }) => id === node.id)?.connected === false,
  );
  const reported = node.mesh.map((address) =>
    formatHostPort({ host: hostOf(address), port: portOf(address) }),
  );
  if (cutOff.length === 0)
    return finding('inbound access', 'ok', `other members are connected to ${node.name}`);
  const names = cutOff.map(({ view }) => view.node.name).join(', ');
  const message = `${names} cannot connect to ${reported.join(', ')}: open that port in the firewall, or advertise a reachable address with --announce HOST:PORT`;
  return finding('inbound access', 'missing', message);
}
