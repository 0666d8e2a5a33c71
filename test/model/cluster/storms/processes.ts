/** Decides how long each program and each call takes and how it ends, and records what the processes really did. */
import { pause } from '../../../../node/base/lib/pause.ts';
import type { LaunchSpec } from '../../../../node/worker/process/launch.ts';
import type { SimulatedNode } from '../node.ts';
import type { SimulatedProcess } from '../ports/process.ts';
import { SimulatedResident } from '../ports/resident.ts';
import type { Stage } from './stage.ts';

const LONGEST_MS = 3_000;
/** A straggler triggers speculative execution if its run allows that. */
const STRAGGLER = { chance: 0.1, ms: [8_000, 20_000] } as const;
/** A run with this word in its parameters crashes its machine instead of exiting. */
export const POISON = 'poison';
/** A run with this word in its parameters exits with status 1. */
export const FAILING = 'failing';
/** A call with this word in its path is slow. */
export const HOT = 'hot';
/** The code of every function. It answers a call of its URL with the path. */
export const ECHO = 'exports.handler = (event) => event.rawPath';

/** `library`: no handler loads. `database`: every call throws. */
export type Sickness = 'library' | 'database';

export const residentsOf = (node: SimulatedNode): SimulatedProcess[] =>
  [...node.processes.values()].filter((each) => each instanceof SimulatedResident);

export class Processes {
  /** The outputs of the programs that exited normally. Each begins with its run and attempt. */
  readonly outputs = new Set<string>();
  onCallStart: (path: string) => void = () => {};
  readonly #stage: Stage;
  readonly #sick = new Map<SimulatedNode, Sickness | null>();

  constructor(stage: Stage) {
    this.#stage = stage;
    for (const node of stage.nodes)
      node.faults.intercept = (process, launch) =>
        process instanceof SimulatedResident ? this.#serve(node, process) : this.#run(node, process, launch);
  }

  infect(node: SimulatedNode, sickness: Sickness | null): void {
    this.#sick.set(node, sickness);
    if (sickness === 'library') for (const process of residentsOf(node)) process.exit();
  }

  #run(node: SimulatedNode, process: SimulatedProcess, launch: LaunchSpec): true {
    const stage = this.#stage;
    const { random } = stage;
    const words = `${launch.name} ${launch.attempt} on ${node.name} at ${stage.time.monotonicMs()}`;
    const parameters = ('parameters' in launch.job && launch.job.parameters) || '';
    const takesMs = random.chance(STRAGGLER.chance)
      ? random.between(...STRAGGLER.ms)
      : random.between(1, launch.process.deployment ? 10 : LONGEST_MS);
    const end = (): void => {
      if (parameters.includes(FAILING)) process.exit({ exitStatus: 1 });
      else if (!parameters.includes(POISON)) {
        this.outputs.add(words);
        process.print('stdout', words);
        process.exit();
      } else if (node.isUp) stage.crash(node, undefined, 'poison');
      // A node takes runs shortly before its start has completed.
      else process.clock.after(20, end);
    };
    process.clock.after(takesMs, end);
    return true;
  }

  #serve(node: SimulatedNode, process: SimulatedResident): boolean {
    const { random } = this.#stage;
    const call = process.call.bind(process);
    process.call = async (event, ...rest) => {
      const path = String(Object(event).rawPath);
      this.onCallStart(path);
      await pause(process.clock, random.between(1, 150) * (path.includes(HOT) ? 8 : 1));
      if (random.chance(0.01)) process.exit();
      if (this.#sick.get(node) !== 'database') return call(event, ...rest);
      return { exception: { type: 'ConnectionError', message: 'no database', stack: '' } };
    };
    if (this.#sick.get(node) === 'library') process.exit();
    return process.hasEnded;
  }
}
