/**
 * Runs the conformance tests against this machine's resctrl, as root:
 *
 *     npm test -- resctrl [MOUNT POINT]
 *
 * The tests hold the resctrl lock and use their own groups (`fsched-conformance-*`). If no other program has groups,
 * one test briefly narrows the root group. Everything is restored afterwards, even after an interrupt.
 */
import { readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { detectResctrl } from '../../../node/llc/resctrl/detect.ts';
import { DEFAULT_RESCTRL_ROOT, RealResctrl } from '../../../node/llc/resctrl/real.ts';
import { describeResctrl } from './conformance.ts';
import { GROUP_PREFIX, type Subject } from './fixture.ts';
import { spawnProcess } from './processes.ts';

const RMID_WAIT_MS = 1000;

async function openReal(root: string): Promise<Subject> {
  const fs = new RealResctrl({ root });
  return {
    fs,
    spawn: spawnProcess,
    waitForRmids: () => sleep(RMID_WAIT_MS),
    [Symbol.asyncDispose]: () => fs[Symbol.asyncDispose](),
  };
}

/** Installs signal handlers that restore resctrl. They work synchronously, because the process is about to exit. */
function restoreOnSignals(root: string): void {
  const schemata = readFileSync(`${root}/schemata`, 'utf8');
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.once(signal, () => {
      for (const name of readdirSync(root)) if (name.startsWith(GROUP_PREFIX)) rmdirSync(`${root}/${name}`);
      if (readFileSync(`${root}/schemata`, 'utf8') !== schemata) writeFileSync(`${root}/schemata`, schemata);
      process.exit(130);
    });
  }
}

const wanted = process.argv[2] ?? DEFAULT_RESCTRL_ROOT;
const detection = await detectResctrl({ root: wanted });
if (detection.kind === 'usable') {
  restoreOnSignals(detection.root);
  describeResctrl(`resctrl on ${detection.root}`, () => openReal(detection.root));
} else {
  console.error(`The conformance suite can't run: ${detection.message}.`);
  process.exitCode = 1;
}
