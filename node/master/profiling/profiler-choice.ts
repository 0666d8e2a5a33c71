/** Chooses the profiler and the LLC domain for a benchmark. Pure. */

import { isServer } from '../../../protocols/schema/function.ts';
import { type Answer, fail, succeed, unprocessable } from '../../../protocols/schema/outcome.ts';
import { PROFILERS, type ProfilerName, type Task } from '../../../protocols/schema/task.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import { TRAITS } from '../../llc/profiler-traits.ts';
import { splitCommand } from '../../worker/command.ts';
import type { DomainOffer } from '../scheduler/capacity/offers.ts';

export interface ProfilerChoice {
  readonly profiler: ProfilerName;
  /** Why a better profiler was not used; null if the chosen profiler is the best or was requested by name. */
  readonly note: string | null;
  readonly domain: DomainOffer;
}

/** Programs that run longer than this are simulated only on request, because each point would take minutes. */
export const MAX_AUTO_SIMULATION_S = 5;

/** JIT runtimes. A simulation of a short run would mostly measure their compiler, at a hundredth of the speed. */
const COMPILES_AT_RUN_TIME =
  /^(node|nodejs|bun|deno|java|dotnet|mono|pypy|luajit|julia|wasmtime|wasmer)[-.\d]*$/;

/**
 * Chooses the least busy domain among the nodes that have the requested profiler. `auto` selects the best profiler
 * that any node has.
 * @param profilersOf the profilers of a node
 * @param warmCalls whether only warm handler calls are measured, which excludes the compiler
 */
export function chooseProfiler(
  wanted: ProfilerName | 'auto',
  command: string,
  domains: readonly DomainOffer[],
  profilersOf: (node: NodeId) => readonly string[],
  warmCalls = false,
): Answer<ProfilerChoice> {
  const having = (name: ProfilerName) => domains.filter(({ node }) => profilersOf(node).includes(name));
  if (domains.length === 0) return noNode();
  if (wanted !== 'auto') {
    const domain = quietest(having(wanted));
    if (domain) return succeed({ profiler: wanted, note: null, domain });
    const others = PROFILERS.filter((name) => having(name).length > 0);
    return unprocessable(
      `no node can measure with ${wanted} now; available profilers: ${others.join(', ') || 'nothing'}`,
    );
  }
  const compiler = warmCalls ? null : compilesAtRunTime(command);
  for (const profiler of PROFILERS) {
    const domain = quietest(having(profiler));
    if (!domain || (compiler !== null && TRAITS[profiler].simulates)) continue;
    const skipped = compiler !== null && having('cachegrind').length > 0 && profiler === 'wallclock';
    const note = skipped
      ? `${compiler} compiles while it runs, which cachegrind would measure too; request cachegrind explicitly if you want that`
      : null;
    return succeed({ profiler, note, domain });
  }
  return noNode();
}

/** Why the simulator cannot profile the function; null if it can. */
export function whyNotSimulated(task: Pick<Task, 'deployment'>): string | null {
  const rest = 'so only a node with resctrl can measure its cache curve';
  if (task.deployment?.image) return `the simulator cannot start inside an image, ${rest}`;
  return isServer(task)
    ? `a simulation cannot separate a web server's calls from its start-up, ${rest}`
    : null;
}

/** Like `chooseProfiler`, for a function that cannot be simulated. `reason` says why it cannot. */
export function chooseHardwareProfiler(
  reason: string,
  wanted: ProfilerName | 'auto',
  domains: readonly DomainOffer[],
  profilersOf: (node: NodeId) => readonly string[],
): Answer<ProfilerChoice> {
  if (wanted !== 'auto' && TRAITS[wanted].simulates) return unprocessable(reason);
  const measuring = (node: NodeId) =>
    PROFILERS.filter((name) => !TRAITS[name].simulates && profilersOf(node).includes(name));
  const choice = chooseProfiler(wanted, '', domains, measuring, true);
  return choice.ok && choice.value.profiler === 'wallclock'
    ? succeed({ ...choice.value, note: reason })
    : choice;
}

/** The JIT runtime that the command starts; null if it names none. */
export function compilesAtRunTime(command: string): string | null {
  const words = splitCommand(command);
  if (!words.ok) return null;
  const names = words.value.map((word) => word.slice(word.lastIndexOf('/') + 1));
  const name = names[0] === 'env' ? names[1] : names[0];
  return name !== undefined && COMPILES_AT_RUN_TIME.test(name) ? name : null;
}

/** The domain with the fewest cache ways and CPUs in use, so that other work disturbs the measurement least. */
function quietest(all: readonly DomainOffer[]): DomainOffer | null {
  // A domain whose cache ways are all held by other programs cannot be used.
  const domains = all.filter(({ ways }) => ways > 0);
  const busy = (domain: DomainOffer): number =>
    domain.ways - domain.freeWays + (domain.cpus - domain.freeCpus);
  return domains.reduce<DomainOffer | null>((best, domain) => {
    if (!best || busy(domain) < busy(best)) return domain;
    return busy(domain) === busy(best) && domain.ways > best.ways ? domain : best;
  }, null);
}

function noNode(): Answer<never> {
  return fail({
    code: 'UNAVAILABLE',
    message: 'no node has reported its cache yet; try again in a moment',
    retryAfterSeconds: 1,
  });
}
