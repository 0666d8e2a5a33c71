/**
 * Tracks each thread's group. A new thread inherits the group that its creator had *at creation*, so `settle` must
 * assign groups to new threads before any thread moves.
 */
import type { ControlGroup, Group } from './groups.ts';
import type { ProcessTable, ThreadInfo } from './processes.ts';

interface Assignment {
  readonly pid: number;
  group: Group;
}

export class TaskAssignments {
  readonly #processes: ProcessTable;
  readonly #root: ControlGroup;
  #assignments = new Map<number, Assignment>();
  #living: ReadonlyMap<number, ThreadInfo> = new Map();

  constructor(root: ControlGroup, processes: ProcessTable) {
    this.#root = root;
    this.#processes = processes;
  }

  /** Assigns groups to new threads. Await this before reading or moving threads. */
  async settle(): Promise<void> {
    const living = new Map((await this.#processes.threads()).map((thread) => [thread.tid, thread]));
    const settled = new Map<number, Assignment>();
    for (const thread of living.values()) {
      const before = this.#assignments.get(thread.tid);
      const group = before?.pid === thread.pid ? before.group : this.#inherited(thread, living);
      settled.set(thread.tid, { pid: thread.pid, group });
    }
    // Keep exited threads for one more scan, because their children may first appear in that scan.
    for (const tid of this.#living.keys()) {
      const assignment = this.#assignments.get(tid);
      if (!settled.has(tid) && assignment !== undefined) settled.set(tid, assignment);
    }
    this.#assignments = settled;
    this.#living = living;
  }

  /**
   * Returns the group of the thread's nearest known ancestor. No thread has moved since the last `settle`, so any
   * unknown ancestors in between are in the same group.
   */
  #inherited(thread: ThreadInfo, living: ReadonlyMap<number, ThreadInfo>): Group {
    const ancestors = new Set(thread.lineage);
    for (const tid of ancestors) {
      const known = this.#assignments.get(tid);
      if (known !== undefined) return known.group;
      for (const earlier of living.get(tid)?.lineage ?? []) ancestors.add(earlier);
    }
    return this.#root;
  }

  /** Returns the group of a thread, or null if no such thread is alive. */
  groupOf(tid: number): Group | null {
    if (!this.#living.has(tid)) return null;
    return this.#assignments.get(tid)?.group ?? this.#root;
  }

  /** Threads outside the root group as of the last `settle`, as [tid, pid, group]. */
  outside(): [number, number, Group][] {
    return [...this.#assignments].flatMap(([tid, { pid, group }]): [number, number, Group][] =>
      group === this.#root ? [] : [[tid, pid, group]],
    );
  }

  /** Restores a saved assignment. The next `settle` drops the assignment if the thread has exited. */
  restore(tid: number, pid: number, group: Group): void {
    this.#assignments.set(tid, { pid, group });
  }

  move(tid: number, group: Group): void {
    const assignment = this.#assignments.get(tid);
    if (assignment !== undefined) assignment.group = group;
  }

  moveAll(from: Group, to: Group): void {
    for (const assignment of this.#assignments.values()) {
      if (isIn(assignment.group, from)) assignment.group = to;
    }
  }

  /** The group's processes as of the last `settle`, excluding those of its monitor groups. */
  processesIn(group: Group): Set<number> {
    const inside = [...this.#living.values()].filter(({ tid }) => this.groupOf(tid) === group);
    return new Set(inside.map(({ pid }) => pid));
  }

  /** Returns the threads of a group. For a control group, this includes the threads of its monitor groups. */
  list(group: Group): number[] {
    return [...this.#living.keys()].filter((tid) => isIn(this.groupOf(tid), group));
  }
}

function isIn(inner: Group | null, outer: Group): boolean {
  return inner === outer || (inner?.kind === 'monitor' && inner.parent === outer);
}
