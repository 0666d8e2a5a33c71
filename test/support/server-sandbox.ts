/** Decides without the product's own probes whether layers and private ports must work, so that a fault cannot skip its tests. */
import { readFileSync, statfsSync } from 'node:fs';
import { release, tmpdir } from 'node:os';
import { orNull } from '../../node/base/lib/or-null.ts';

/** ext4, XFS and Btrfs (statfs(2)). */
const FILE_SYSTEMS = [0xef53, 0x5846_5342, 0x9123_683e];
const CAP_SYS_PTRACE = 1n << 19n;

const read = (path: string): string => orNull(() => readFileSync(path, 'utf8')) ?? '';
const [major = 0, minor = 0] = release().split('.').map(Number);
const bounding = BigInt(`0x0${/^CapBnd:\s*(\w+)/m.exec(read('/proc/self/status'))?.[1] ?? ''}`);

export const NO_SERVER_SANDBOX =
  (major * 100 + minor < 519 && 'the kernel is older than 5.19') ||
  (!FILE_SYSTEMS.includes(statfsSync(tmpdir()).type) && 'the temporary directory cannot hold an overlay') ||
  (Number(read('/proc/sys/kernel/yama/ptrace_scope')) === 3 && 'ptrace is turned off') ||
  ((bounding & CAP_SYS_PTRACE) === 0n && 'CAP_SYS_PTRACE is missing');
