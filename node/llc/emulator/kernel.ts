/**
 * The state of the emulated kernel while resctrl is mounted, and what mkdir, rmdir and reading counters change in that
 * state.
 */
import type { Clock } from '../../base/lib/ports.ts';
import { popCount } from '../masks.ts';
import type { Errno } from '../resctrl/port.ts';
import { Controls } from './controls.ts';
import {
  Closids,
  type ControlGroup,
  controlOf,
  type Group,
  type LastCommandStatus,
  type MonitorGroup,
  pathOf,
  type Rmids,
} from './groups.ts';
import type { CompleteMachine, EmulatedDomain } from './machine.ts';
import type { CounterName, CounterSource, ProcessTable } from './processes.ts';
import { TaskAssignments } from './tasks.ts';

/** The size of the kernel's CLOSID bitmap. */
const MAX_CLOSIDS = 32;

export interface KernelParts {
  readonly machine: CompleteMachine;
  readonly cdp: boolean;
  readonly processes: ProcessTable;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly counters: CounterSource;
  /** Online CPUs. The set can change whether or not resctrl is mounted. */
  readonly online: Set<number>;
  /** RMIDs belong to the hardware, so their state outlives a mount. */
  readonly rmids: Rmids;
  readonly status: LastCommandStatus;
}

export class MountedKernel {
  readonly parts: KernelParts;
  readonly controls: Controls;
  readonly root: ControlGroup;
  readonly tasks: TaskAssignments;
  readonly #closids: Closids;
  readonly #groups = new Map<string, ControlGroup>();

  constructor(parts: KernelParts) {
    this.parts = parts;
    this.controls = new Controls(parts.machine, parts.cdp, () => this.domains);
    this.#closids = new Closids(
      Math.min(MAX_CLOSIDS, ...this.controls.schemas.map(({ closids }) => closids)),
    );
    this.root = newControlGroup('', 0, 0, parts.online);
    this.tasks = new TaskAssignments(this.root, parts.processes);
    // The recorded transcripts show that the kernel clears its status after mounting.
    parts.status.clear();
  }

  /** The domains that have an online CPU. The kernel does not show any other domain. */
  get domains(): readonly EmulatedDomain[] {
    const { machine, online } = this.parts;
    return machine.domains.filter(({ cpus }) => cpus.some((cpu) => online.has(cpu)));
  }

  /**
   * Takes a CPU online or offline. A CPU that comes online joins the root group. If its domain was offline, every
   * group's controls in that domain are reset.
   */
  switchCpu(cpu: number, isOn: boolean): void {
    if (this.parts.online.has(cpu) === isOn) return;
    const before = new Set(this.domains);
    if (isOn) this.parts.online.add(cpu);
    else this.parts.online.delete(cpu);
    for (const { id } of this.domains.filter((domain) => !before.has(domain))) this.controls.reset(id);
    for (const group of this.groups())
      for (const each of [group, ...group.monitors.values()]) each.cpus.delete(cpu);
    if (isOn) this.root.cpus.add(cpu);
  }

  get monitors(): boolean {
    return this.parts.machine.rmids !== null;
  }

  /** Returns all control groups, with the root group first. */
  groups(): ControlGroup[] {
    return [this.root, ...this.#groups.values()];
  }

  /** Newer kernels clear the status before every operation on a group. */
  clearStatus(): void {
    if (this.parts.machine.kernel.clearsStatus) this.parts.status.clear();
  }

  makeControlGroup(name: string): Errno | null {
    this.clearStatus();
    // Older kernels allocate the RMID before the CLOSID, so a failed mkdir still makes an RMID temporarily unusable
    // (limbo).
    const early = this.parts.machine.kernel.takesRmidFirst ? this.#takeRmid() : null;
    if (typeof early === 'string') return early;
    const closid = this.#closids.take();
    if (closid === null) {
      this.parts.status.add('Out of CLOSIDs');
      if (early !== null) this.#freeRmid(early);
      return 'ENOSPC';
    }
    const rmid = early ?? this.#takeRmid();
    const errno = typeof rmid === 'string' ? rmid : this.#initialize(closid);
    if (errno === null && typeof rmid === 'number') {
      this.#groups.set(name, newControlGroup(name, closid, rmid, []));
      return null;
    }
    this.#closids.free(closid);
    if (typeof rmid === 'number') this.#freeRmid(rmid);
    return errno;
  }

  /** Restores a saved group with its CLOSID and RMID. */
  restoreGroup(saved: Omit<ControlGroup, 'kind' | 'monitors'>): ControlGroup {
    const group = newControlGroup(saved.name, saved.closid, saved.rmid, saved.cpus);
    group.mode = saved.mode;
    if (saved.name === '') return this.root;
    this.#closids.hold(saved.closid);
    if (this.monitors) this.parts.rmids.hold(saved.rmid);
    this.#groups.set(saved.name, group);
    return group;
  }

  restoreMonitor(parent: ControlGroup, name: string, rmid: number, cpus: Iterable<number>): void {
    if (this.monitors) this.parts.rmids.hold(rmid);
    parent.monitors.set(name, { kind: 'monitor', name, rmid, parent, cpus: new Set(cpus) });
  }

  makeMonitorGroup(parent: ControlGroup, name: string): Errno | null {
    this.clearStatus();
    const rmid = this.#takeRmid();
    if (typeof rmid === 'string') return rmid;
    parent.monitors.set(name, { kind: 'monitor', name, rmid, parent, cpus: new Set() });
    return null;
  }

  /** Renames a monitor group, or moves it with its threads to another control group. Call `tasks.settle()` first. */
  renameMonitorGroup(from: readonly string[], to: readonly string[]): Errno | null {
    if (!this.parts.machine.kernel.renamesMonitors) return 'EPERM';
    this.parts.status.clear();
    const refuse = (why: string): Errno => {
      this.parts.status.add(why);
      return 'EPERM';
    };
    const group = this.#holderOf(from)?.monitors.get(from.at(-1) ?? '');
    if (group === undefined) return refuse('Source must be a MON group');
    const parent = this.#holderOf(to);
    const name = to.at(-1) ?? '';
    if (parent === undefined) return refuse('Destination must be a mon_groups subdirectory');
    if (parent !== group.parent && group.cpus.size > 0)
      return refuse('Cannot move a MON group that monitors CPUs');
    group.parent.monitors.delete(group.name);
    group.name = name;
    group.parent = parent;
    parent.monitors.set(name, group);
    return null;
  }

  /** The control group that owns, or would own, the monitor group at this path. */
  #holderOf(names: readonly string[]): ControlGroup | undefined {
    const [control, directory] = names.length === 2 ? ['', names[0]] : names;
    return directory === 'mon_groups' ? this.groups().find(({ name }) => name === control) : undefined;
  }

  /** Removes a control group, and moves its threads to the root group. Call `tasks.settle()` first. */
  removeControlGroup(group: ControlGroup): void {
    this.clearStatus();
    this.tasks.moveAll(group, this.root);
    this.root.cpus = this.root.cpus.union(group.cpus);
    this.#closids.free(group.closid);
    this.#freeRmid(group.rmid);
    for (const monitor of group.monitors.values()) this.#freeRmid(monitor.rmid);
    this.#groups.delete(group.name);
  }

  /** Removes a monitor group, and moves its threads to the parent group. Call `tasks.settle()` first. */
  removeMonitorGroup(group: MonitorGroup): void {
    this.clearStatus();
    this.tasks.moveAll(group, group.parent);
    this.#freeRmid(group.rmid);
    group.parent.monitors.delete(group.name);
  }

  /** Removes all groups on unmount. As with any removed group, their RMIDs are temporarily unusable (in limbo). */
  removeAll(): void {
    for (const group of this.groups()) {
      if (group !== this.root) this.removeControlGroup(group);
      else for (const monitor of [...group.monitors.values()]) this.removeMonitorGroup(monitor);
    }
  }

  canBeExclusive(group: ControlGroup): boolean {
    const { status } = this.parts;
    const overlaps = this.controls.schemas.some(
      (schema) =>
        schema.kind === 'cache' &&
        this.domains.some(({ id }) => {
          const mask = this.controls.get(schema, id, group.closid);
          return this.controls.overlaps(schema, id, mask, group.closid, this.groups(), false);
        }),
    );
    if (overlaps) status.add('Schemata overlaps');
    return !overlaps;
  }

  /**
   * Reads a counter. A control group's value includes its monitor groups, and is `Unavailable` only if none of these
   * groups has a value.
   */
  async readCounter(group: Group, domain: number, counter: CounterName): Promise<string> {
    const members = group.kind === 'control' ? [group, ...group.monitors.values()] : [group];
    const cache = this.controls.schemas.find(({ kind }) => kind === 'cache');
    const mask = cache === undefined ? 0 : this.controls.get(cache, domain, controlOf(group).closid);
    const bytes = popCount(mask) * this.parts.machine.wayBytes;
    const values = await Promise.all(
      members.map(async (member) => {
        const pids = this.tasks.processesIn(member);
        return this.parts.counters({
          group: pathOf(member),
          rmid: member.rmid,
          domain,
          counter,
          bytes,
          pids,
        });
      }),
    );
    const known = values.filter((value) => value !== null);
    return known.length === 0 ? 'Unavailable\n' : `${known.reduce((sum, value) => sum + value, 0)}\n`;
  }

  #initialize(closid: number): Errno | null {
    const { machine, status } = this.parts;
    for (const schema of this.controls.schemas) {
      const values: [number, number][] = [];
      for (const { id } of this.domains) {
        const value =
          schema.kind === 'cache'
            ? this.controls.newMask(schema, id, this.groups())
            : this.controls.default(schema);
        if (schema.kind === 'cache' && popCount(value) < machine.minCbmBits) {
          status.add(`No space on ${schema.name}:${id}`);
          return 'ENOSPC';
        }
        values.push([id, value]);
      }
      for (const [id, value] of values) this.controls.set(schema, id, closid, value);
    }
    return null;
  }

  #takeRmid(): number | Errno {
    if (!this.monitors) return 0;
    const rmid = this.parts.rmids.take();
    if (typeof rmid === 'string') this.parts.status.add('Out of RMIDs');
    return rmid;
  }

  #freeRmid(rmid: number): void {
    if (this.monitors) this.parts.rmids.free(rmid);
  }
}

function newControlGroup(name: string, closid: number, rmid: number, cpus: Iterable<number>): ControlGroup {
  return { kind: 'control', name, closid, rmid, mode: 'shareable', cpus: new Set(cpus), monitors: new Map() };
}
