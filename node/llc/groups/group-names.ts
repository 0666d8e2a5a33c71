/** Names this node's resctrl groups, so that crash recovery and operators can identify their owner. */
import { createHash } from 'node:crypto';

const FAMILY = 'fsched-';

export class GroupNames {
  readonly prefix: string;
  readonly pool: string;
  /** The monitor group of the threads whose sample has ended. */
  readonly sampled: string;

  /** @param nodeId peer id of this node */
  constructor(nodeId: string) {
    this.prefix = `${FAMILY}${digest(nodeId, 8)}-`;
    this.pool = `${this.prefix}pool`;
    this.sampled = `${this.prefix}sampled`;
  }

  /** Returns a name such as `fsched-1a2b3c4d-RUN-ATTEMPT`. A run id that is unsuitable as a file name is hashed. */
  of(runId: string, attempt: number): string {
    const name = /^[\w-]{1,64}$/.test(runId) ? runId : digest(runId, 32);
    return `${this.prefix}${name}-${attempt}`;
  }

  /**
   * Returns a name such as `fsched-1a2b3c4d-class-streaming`. A partition's name ends in a number, so the two kinds of
   * name cannot clash.
   */
  ofClass(name: string): string {
    return `${this.prefix}class-${name}`;
  }

  /** Returns a name such as `fsched-1a2b3c4d-guaranteed-5e6f7a8b-class`. */
  ofGuarantee(key: string): string {
    return `${this.prefix}guaranteed-${digest(key, 8)}-class`;
  }

  /** Returns the name of a monitor group, such as `fsched-1a2b3c4d-sample.7`. No run's name has a dot. */
  ofSample(number: number): string {
    return `${this.prefix}sample.${number}`;
  }

  isSample(monitor: string): boolean {
    return monitor.startsWith(`${this.prefix}sample.`);
  }

  /** Whether the group is one of this node's cache classes, guaranteed or not. */
  isOwnClass(group: string): boolean {
    return this.isOurs(group) && (isClassGroup(group) || group.endsWith('-class'));
  }

  isOurs(group: string): boolean {
    return group.startsWith(this.prefix);
  }

  /** Whether any of the groups belong to another fsched node on this machine. */
  hasSiblingNode(groups: readonly string[]): boolean {
    return groups.some((group) => group.startsWith(FAMILY) && !this.isOurs(group));
  }
}

/** Whether the group is a best-effort cache class of any fsched node. Such groups own no cache ways. */
export const isClassGroup = (group: string): boolean => /^fsched-\w{8}-class-[a-z]+$/.test(group);

function digest(text: string, length: number): string {
  return createHash('sha256').update(text).digest('hex').slice(0, length);
}
