/** Checks on every node, while calls go on, that blocks and processes stay within ways, budgets, quotas and leases. */
import { sumProcesses } from '../../../../node/calls/host/budget.ts';
import { OUTAGE_MS } from '../../../../node/calls/routing/lease.ts';
import { HANDOVER } from '../../../../node/calls/routing/usable-blocks.ts';
import { MOVE_BEGINS, NODE_AVOIDED } from '../../../../node/master/budgets/function-ejector.ts';
import { BUDGET_MOVES } from '../../../../node/master/budgets/function-spreader.ts';
import { NODE_EJECTED } from '../../../../node/master/scheduler/ejections.ts';
import { type BudgetBlock, fenceOf } from '../../../../protocols/schema/budget.ts';
import { DEFAULT_SCALING } from '../../../../protocols/schema/function.ts';
import { isPlaced } from '../../../../protocols/schema/run.ts';
import type { SimulatedNode } from '../node.ts';
import { type DeployedHandler, isLimited, QUOTA } from './callers.ts';
import { check, type Stage } from './stage.ts';

/** Allows for a node that is paused when its handover ends. */
const LONGEST_HANDOVER_MS = HANDOVER.longestMs + 5_000;

export class Budgets {
  /** How often a function's budget moved to a less busy node. */
  moves = 0;
  /** The functions and nodes, as `NAME NODE`, for which a master has ever ejected or avoided the node. */
  readonly #ejections = new Set<string>();
  /** By the id of a block, the node whose blocks it is to replace. */
  readonly #replacements = new Map<unknown, unknown>();
  readonly #serving = new Set<string>();
  /** By a daemon's clock: when it last knew a leader, and when it last had known none for `OUTAGE_MS`. */
  readonly #contact = new Map<object, { ledAtMs: number; outageAtMs: number }>();

  constructor(stage: Stage, handlers: readonly DeployedHandler[]) {
    stage.world.onLog = ({ message, fields }) => {
      if (message === BUDGET_MOVES) this.moves += 1;
      if (message === MOVE_BEGINS) this.#replacements.set(fields.block, fields.peer);
      if ([MOVE_BEGINS, NODE_AVOIDED, NODE_EJECTED].includes(message))
        this.#ejections.add(`${fields.function} ${fields.peer}`);
    };
    stage.every(100, () => {
      for (const node of stage.nodes) this.#checkProvisional(node);
      for (const node of stage.up) {
        checkWays(node);
        const counted = node.parts.stateStore.blocks.all().filter((block) => this.#mayHaveCalls(block));
        const ofTenant = counted.filter(({ spec }) => spec.tenant === QUOTA.tenant);
        check(sumProcesses(ofTenant) <= QUOTA.runs, 'quotas hold', QUOTA.tenant);
        for (const handler of handlers) this.#checkLimits(node, handler, counted);
        if (!node.clock.isPaused) stage.spawn(checkFences(node));
      }
    });
  }

  /** A draining block may still serve calls unless it was idle before, which only its previous generation shows. */
  #mayHaveCalls({ spec, state, generation }: BudgetBlock): boolean {
    if (state === 'draining') return this.#serving.has(`${spec.id} ${generation - 1}`);
    if (state !== 'idle') this.#serving.add(`${spec.id} ${generation}`);
    return state !== 'idle';
  }

  /** The replicated blocks must respect every limit, and the node's processes the blocks that the node knows. */
  #checkLimits(node: SimulatedNode, handler: DeployedHandler, counted: readonly BudgetBlock[]): void {
    const { stateStore, invocations } = node.parts;
    const { name, taskId, settings = {} } = handler;
    const { max_instances: most = DEFAULT_SCALING.maxInstances, max_running = Infinity } = settings;
    const where = `${name} on ${node.name}`;
    const isOwn = ({ spec }: BudgetBlock): boolean => spec.taskId === taskId;
    const records = stateStore.blocks.ofTask(taskId);
    // Draining blocks count too, except on an ejected or unreachable node, whose replacements do not wait for it.
    const staying = records.filter(
      ({ state, assignment }) => state !== 'draining' || !this.#ejections.has(`${name} ${assignment.node}`),
    );
    // One process may load beside the blocks that it is to replace.
    const isMoving = staying.some(({ spec }) =>
      staying.some(({ assignment }) => assignment.node === this.#replacements.get(spec.id)),
    );
    check(sumProcesses(staying) <= most + Number(isMoving), 'budgets hold', where);
    check(sumProcesses(counted.filter(isOwn)) <= max_running, 'concurrency limits hold', where);

    const provisional = invocations.provisionalBlocks.filter(isOwn);
    check(provisional.length === 0 || !isLimited(handler), 'only the master grants limited blocks', where);
    const here = [...records.filter(({ assignment }) => assignment.node === node.id), ...provisional];
    const lasting = here.filter(({ state }) => state !== 'draining');
    check(sumProcesses(lasting) <= most, 'no node exceeds a maximum', where);
    // A node that the master has declared lost finishes its calls in draining processes.
    const open = invocations.hosted.processes().filter((p) => p.taskId === taskId && p.state !== 'draining');
    const mayWork = sumProcesses(here.filter(({ state }) => !isLimited(handler) || state !== 'idle'));
    const working = open.filter(({ calls }) => calls > 0).length;
    check(open.length <= sumProcesses(here) && working <= mayWork, 'nodes stay within their budget', where);
  }

  /** A node may have provisional blocks only during an outage, which is measured here apart from its lease. */
  #checkProvisional(node: SimulatedNode): void {
    const nowMs = node.time.monotonicMs();
    const contact = this.#contact.get(node.clock) ?? { ledAtMs: nowMs, outageAtMs: -Infinity };
    this.#contact.set(node.clock, contact);
    if (!node.isUp) return;
    const { consensus, invocations } = node.parts;
    if (consensus.status().leader !== null) contact.ledAtMs = nowMs;
    else if (nowMs - contact.ledAtMs >= OUTAGE_MS) contact.outageAtMs = nowMs;
    if (invocations.provisionalBlocks.length > 0)
      check(
        nowMs - contact.outageAtMs <= LONGEST_HANDOVER_MS,
        'provisional blocks need an outage',
        node.name,
      );
  }
}

/** Recounts the allocated ways from the blocks and runs, independently of the sums that the scheduler reads. */
function checkWays({ parts: { stateStore, topology } }: SimulatedNode): void {
  const blocks = stateStore.blocks.all().filter(({ isAllocated }) => isAllocated);
  const placed = stateStore.activeRuns().filter(isPlaced);
  const lanes = new Map(placed.map((run) => [run.assignment?.lane ?? run.spec.id, run]));
  const holders = [...blocks, ...lanes.values()];
  for (const [place, all] of Map.groupBy(holders, ({ assignment: at }) => `${at?.node} ${at?.domain}`)) {
    const domain = topology.domains.find(({ id }) => id === all[0]?.assignment?.domain);
    const ways = all.reduce(
      (sum, { spec, assignment }) => sum + (spec.yields ? 0 : (assignment?.ways ?? 0)),
      0,
    );
    const cpus = all.filter((each) => 'generation' in each).length;
    const fits = domain !== undefined && ways <= domain.ways && cpus <= domain.cpus.length;
    check(fits, 'nothing is allocated twice', `${ways} ways and ${cpus} instances on ${place}`);
  }
}

async function checkFences({ parts }: SimulatedNode): Promise<void> {
  const master = parts.master();
  const block = parts.stateStore.blocks.all().find(({ generation }) => generation > 1);
  if (master === null || block === undefined) return;
  const stale = { ...fenceOf(block), generation: block.generation - 1 };
  const response = await master.control(block.assignment.node, { type: 'instance-order', ...stale });
  check(response.type === 'refused', 'stale generations are refused', stale.id);
}
