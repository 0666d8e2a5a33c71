/** The application under test as its owner sees it: one Celery worker, and a function for events. */
import { join } from 'node:path';
import type { DaemonProcess } from '../../../support/daemon-process.ts';
import { FunctionUser } from '../../../support/function-user.ts';
import { SERVICE_VARIABLES } from '../calls/services.ts';
import type { Stage } from '../calls/stage.ts';
import { type Worker, workersOf } from './analysis.ts';
import { BROKER_URL } from './celery.ts';

/** A worker without a heartbeat for this long has ended. */
const SILENCE_MS = 2000;
const FLAGS = [
  '--network',
  ...Object.entries({ ...SERVICE_VARIABLES, BROKER: BROKER_URL }).flatMap((pair) => [
    '--env',
    pair.join('='),
  ]),
];

export class Shop {
  readonly user: FunctionUser;
  readonly directory: string;
  readonly #stage: Stage;

  constructor(stage: Stage, node: DaemonProcess) {
    this.#stage = stage;
    this.user = stage.stack.use(new FunctionUser(node));
    this.user.program = node.bundle;
    this.directory = join(this.user.directory, 'shop');
  }

  /** All worker processes so far. */
  get workers(): Worker[] {
    return workersOf(this.#stage.executions);
  }

  get running(): Worker[] {
    return this.workers.filter(({ untilMs }) => performance.now() - untilMs < SILENCE_MS);
  }

  /**
   * Deploys the worker, and returns all output. `version` is a secret, so each deploy also rotates one. The version
   * `broken` crashes on import.
   */
  async deploy(version: string, scale = 1, ...flags: string[]): Promise<string> {
    this.user.write({ version });
    const own = ['--scale', `worker=${scale}`, '--secret-env', 'VERSION=version'];
    const { exitCode, stdout, stderr } = await this.user.run('deploy', 'shop', ...FLAGS, ...own, ...flags);
    if (exitCode !== 0) throw new Error(`the deploy of version ${version} failed: ${stderr}`);
    return stdout + stderr;
  }

  async deployHandler(name: string, ...flags: string[]): Promise<void> {
    await this.user.ok('deploy', 'shop/events.py', '--name', name, ...FLAGS, ...flags);
  }
}
