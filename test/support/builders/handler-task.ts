import { DEFAULT_SCALING, type Scaling } from '../../../protocols/schema/function.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { TASK } from '../../unit/node/cluster/state/fixtures.ts';

/** A deployed handler whose id is its name. */
export const handlerTask = (name: string, scaling: Partial<Scaling> = {}): Task => ({
  ...TASK,
  id: name,
  name,
  command: 'python3',
  deployment: { handler: { runtime: 'python', file: 'app.py', name: 'handler' }, dependencies: null },
  settings: { scaling: { ...DEFAULT_SCALING, ...scaling } },
});
