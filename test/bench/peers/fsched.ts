/** fsched with default settings. Its REST response comes after the run has finished and its result is committed. */
import assert from 'node:assert/strict';
import { AS_SHIPPED, type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { submitterTo } from '../submitter.ts';
import { type Measure, measureOf, PROGRAM, type System } from './system.ts';

const PATH = '/submit?wait=30';
const REQUEST = { function_name: 'trivial', parameters: { input_size: 1 } };

export interface Fsched extends System {
  startNodes(stack: AsyncDisposableStack): Promise<{ nodes: readonly DaemonProcess[]; measure: Measure }>;
}

function fsched(size: number, sandbox: 'on' | 'off'): Fsched {
  const startNodes: Fsched['startNodes'] = async (stack) => {
    const flags = ['--rate-limit', 'none', '--sandbox', sandbox, ...AS_SHIPPED];
    const cluster = stack.use(await TestCluster.of(size, flags));
    const master = await cluster.master();
    await master.upload('trivial.sh', PROGRAM, { name: REQUEST.function_name, command: 'sh' });
    const { json } = await master.post(PATH, REQUEST);
    assert.equal(json.state, 'succeeded', JSON.stringify(json));
    return { nodes: cluster.nodes, measure: measureOf(submitterTo(stack, master, PATH, REQUEST, 200)) };
  };
  return {
    name: `fsched, ${size} node${size === 1 ? '' : 's'}${sandbox === 'on' ? ', sandbox' : ''}`,
    missing: () => null,
    startNodes,
    start: async (stack) => (await startNodes(stack)).measure,
  };
}

export const FSCHED = [fsched(1, 'off'), fsched(1, 'on'), fsched(3, 'off'), fsched(3, 'on')];
