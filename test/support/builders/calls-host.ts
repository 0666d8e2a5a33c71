/** Builders of the processes, connections and LLC domains of a site. */

import { DomainLoads } from '../../../node/calls/host/domain-loads.ts';
import { SiteDomain } from '../../../node/calls/host/site-domains.ts';
import type { HostedProcess } from '../../../node/calls/host/types.ts';
import type { ClassMember } from '../../../node/llc/classes/types.ts';
import { HandlerProcess } from '../../../node/worker/handlers/handler-process.ts';
import type { ServerConnection, ServerPort } from '../../../node/worker/process/process-port.ts';
import { fail } from '../../../protocols/schema/outcome.ts';
import { FakeClock } from '../fake-clock.ts';
import { SHARED_CACHE, unexpected } from './calls.ts';
import { anInstance } from './workloads.ts';

/** A real process object that launches nothing. It waits for its admission forever, or ends with `refusal`. */
export class UnlaunchedProcess extends HandlerProcess {
  constructor(refusal?: string) {
    super(
      { id: 'p', workload: anInstance(), placement: { cpus: [], enter: null } },
      {
        admit: () => (refusal === undefined ? new Promise(() => {}) : Promise.resolve(fail(refusal))),
        gate: { enter: unexpected, leave() {} },
        executor: {},
        onReady: unexpected,
        clock: new FakeClock(),
      },
    );
  }
}

export const aHostedProcess = (changes: Partial<HostedProcess> = {}): HostedProcess => ({
  id: 'p',
  taskId: 'f',
  task: { name: 'f' },
  mode: 'INOP',
  domain: 0,
  state: 'idle',
  cache: SHARED_CACHE,
  calls: 0,
  finishedCalls: 0,
  createdAtMs: 0,
  sample: () => null,
  ...changes,
});

export const aServerPort = (changes: Partial<ServerPort> = {}): ServerPort => ({
  take: unexpected,
  open: unexpected,
  close: unexpected,
  keepIdle: unexpected,
  ...changes,
});

export const aServerConnection = (changes: Partial<ServerConnection> = {}): ServerConnection => ({
  isReused: false,
  isRequestSent: true,
  send() {},
  release() {},
  pipe: unexpected,
  breakOffRequest: unexpected,
  pause: unexpected,
  resume: unexpected,
  ...changes,
});

export const aClassMember = (changes: Partial<ClassMember> = {}): ClassMember => ({
  enter: null,
  cache: SHARED_CACHE,
  current: SHARED_CACHE,
  room: null,
  leave: unexpected,
  watch: unexpected,
  beginCall: unexpected,
  trim: unexpected,
  update: unexpected,
  close: unexpected,
  ...changes,
});

export function aSiteDomain(member = aClassMember()): SiteDomain {
  const clock = new FakeClock();
  const partitions = { joinClass: () => member, sharedWays: () => null };
  const loads = new DomainLoads({ clock, runTraffic: () => new Map() });
  const domain = { id: 0, cpus: [0, 1], ways: 16, wayBytes: 1 };
  return new SiteDomain(anInstance(), domain, { partitions, loads, clock });
}
