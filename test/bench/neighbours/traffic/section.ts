/**
 * Measures a protected web server beside another tenant's traffic on one path. In each round, the build, the baseline
 * and plain nginx take turns, and each has an idle phase and then a loaded one.
 */
import assert from 'node:assert/strict';
import { startIdlePolling } from '../../../../cli/demo/neighbours/idle-polling.ts';
import { Authority } from '../../../support/certificates.ts';
import { firstCpus } from '../../traffic/testbed.ts';
import { CPUS } from '../node.ts';
import { LOADS, type Load } from './loads.ts';
import { hasPlainNginx, type Section } from './plan.ts';
import { startPlainNginx, startProxy } from './proxies.ts';
import { formatRow, HEADER, missedGoals, type Role, summarize } from './report.ts';
import { type Round, Subject } from './subject.ts';
import { type Certificate, type System, startFsched } from './system.ts';

export interface TrafficOptions {
  readonly bundle: string;
  readonly baseline: string | undefined;
  readonly hasNginx: boolean;
  readonly rounds: number;
  /** The length of a loaded phase. */
  readonly seconds: number;
}

function issueCertificate(stack: AsyncDisposableStack): Certificate {
  const authority = stack.use(new Authority());
  return { ca: authority.ca, caFile: authority.caFile, ...authority.issue() };
}

async function behindProxy(stack: AsyncDisposableStack, system: System): Promise<System> {
  const origin = await startProxy(stack, { localhost: system.front.rest, default: system.front.urls });
  return { ...system, front: { ...system.front, rest: origin, urls: origin } };
}

async function startSubjects(
  stack: AsyncDisposableStack,
  { path, loads }: Section,
  { bundle, baseline, hasNginx }: TrafficOptions,
): Promise<Map<Role, Subject>> {
  const certificate = path.hasTls ? issueCertificate(stack) : undefined;
  const start = async (build: string): Promise<System> => {
    const system = await startFsched(stack, build, path, certificate);
    return path.hasProxy ? behindProxy(stack, system) : system;
  };
  const systems = new Map<Role, System>([['build', await start(bundle)]]);
  if (baseline !== undefined) systems.set('baseline', await start(baseline));
  if (hasNginx && loads.some((load) => hasPlainNginx(path, load)))
    systems.set('nginx', await startPlainNginx(stack, certificate));
  const polling = stack.use(await startIdlePolling(await firstCpus(CPUS)));
  const subjects = new Map<Role, Subject>();
  for (const [role, system] of systems) {
    const subject = await Subject.of(stack, system, polling);
    await subject.warmUp(LOADS.find(({ name }) => name === 'server.small') ?? assert.fail());
    subjects.set(role, subject);
  }
  return subjects;
}

async function measureRow(load: Load, subjects: readonly [Role, Subject][], options: TrafficOptions) {
  const rounds = new Map(subjects.map(([role]): [Role, Round[]] => [role, []]));
  for (const [, subject] of subjects) await subject.check(load);
  for (let index = 0; index < options.rounds; index++)
    for (const [role, subject] of index % 2 === 0 ? subjects : subjects.toReversed())
      rounds.get(role)?.push(await subject.measure(load, 1000 * options.seconds));
  return rounds;
}

/** Prints each row when it has finished. A row that fails is reported, and the others are still measured. */
export async function measureSection(
  stack: AsyncDisposableStack,
  section: Section,
  options: TrafficOptions,
  print: (text: string) => void,
): Promise<{ rows: object[] }> {
  const subjects = await startSubjects(stack, section, options);
  print(`\npath: ${section.path.name}\n${HEADER}`);
  const rows: object[] = [];
  for (const load of section.loads) {
    const able = [...subjects].filter(([role]) => role !== 'nginx' || hasPlainNginx(section.path, load));
    try {
      const rounds = await measureRow(load, able, options);
      const row = new Map([...rounds].map(([role, some]) => [role, summarize(load, some)]));
      const missed = missedGoals(row.get('build') ?? assert.fail(), row.get('baseline'));
      print(formatRow(load, row));
      rows.push({ load: load.name, missed, ...Object.fromEntries(row), rounds: Object.fromEntries(rounds) });
    } catch (error) {
      if (stack.disposed) throw error;
      print(`${load.name} did not finish: ${error}`);
      rows.push({ load: load.name, error: String(error) });
      process.exitCode = 1;
    }
  }
  return { rows };
}
