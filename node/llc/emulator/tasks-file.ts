/** Emulates a write to `tasks`, which names one thread or, on newer kernels, a list of threads. */
import type { Errno } from '../resctrl/port.ts';
import { controlOf, type Group } from './groups.ts';
import type { MountedKernel } from './kernel.ts';
import { parseInteger } from './numbers.ts';

export async function writeTasks(kernel: MountedKernel, group: Group, text: string): Promise<Errno | null> {
  await kernel.tasks.settle();
  const { status, machine } = kernel.parts;
  if (!machine.kernel.acceptsTaskLists) {
    const asked = parseInteger(text.trim());
    // An invalid thread id is rejected before the status is cleared, so the previous status remains.
    if (asked === null || asked < 0) return 'EINVAL';
    status.clear();
    return moveTask(kernel, group, asked);
  }
  status.clear();
  for (let rest = text; rest !== '' && !rest.startsWith('\n');) {
    const [part = ''] = rest.split(',', 1);
    rest = rest.slice(part.length + 1);
    const errno = moveListed(kernel, group, part.trim());
    if (errno !== null) return errno;
  }
  return null;
}

/** Moves one thread of a list. If the thread is rejected, the threads before it in the list stay moved. */
function moveListed(kernel: MountedKernel, group: Group, word: string): Errno | null {
  const { status } = kernel.parts;
  const asked = parseInteger(word);
  if (asked === null || asked < 0) {
    status.add(asked === null ? `Task list parsing error pid ${word}` : `Invalid pid ${asked}`);
    return 'EINVAL';
  }
  const errno = moveTask(kernel, group, asked);
  if (errno !== null) status.add(`Error while processing task ${asked}`);
  return errno;
}

function moveTask(kernel: MountedKernel, group: Group, asked: number): Errno | null {
  const { status, processes } = kernel.parts;
  const tid = asked === 0 ? processes.writer() : asked;
  const current = kernel.tasks.groupOf(tid);
  if (current === null) {
    status.add(`No task ${tid}`);
    return 'ESRCH';
  }
  if (group.kind === 'monitor' && controlOf(current) !== group.parent) {
    status.add("Can't move task to different control group");
    return 'EINVAL';
  }
  kernel.tasks.move(tid, group);
  return null;
}
