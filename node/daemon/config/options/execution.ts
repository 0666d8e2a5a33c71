/** The options for the isolation and resource limits of runs. */

import { MAX_OUTPUT_BYTES, MAX_TIME_LIMIT_MS } from '../../../../protocols/schema/fields.ts';
import { BALLAST_BYTES } from '../../../base/os/disk-ballast.ts';
import { formatUidRange, NARROW_RUN_UIDS, WIDE_RUN_UIDS } from '../../../base/os/uid-range.ts';
import { FIXED_DEFAULTS } from '../config.ts';
import {
  formatDuration,
  parseAmount,
  parseChoice,
  parseCount,
  parseDuration,
  parseMemory,
  parseOrNone,
  parseReserve,
  parseSize,
  parseSwitch,
  parseText,
  parseUidRange,
} from '../values.ts';
import { type NodeOption, option } from './option.ts';
import { MIN_DISK_BYTES, parseDirectory, parseTenants, TIB } from './parsers.ts';

/** The lowest allowed memory limit. A language runtime does not start with less memory. */
const MIN_MEMORY_BYTES = 16 * 1024 ** 2;
/**
 * The smallest allowed disk reserve. The reserve must hold the ballast file, which a node deletes to free space when
 * its disk is full.
 */
const MIN_RESERVE_BYTES = BALLAST_BYTES;

export const EXECUTION_OPTIONS: readonly NodeOption[] = [
  option('timeLimitMs', 'TIME', 'default time limit of a run', parseDuration(1, MAX_TIME_LIMIT_MS)),
  option(
    'drainTimeout',
    'TIME',
    'how long a stopping node waits for its runs; unfinished runs restart on other nodes',
    parseDuration(0, MAX_TIME_LIMIT_MS),
    { default: formatDuration(FIXED_DEFAULTS.drainTimeout) },
  ),
  option(
    'outputLimitBytes',
    'SIZE',
    'bytes retained from each output stream of a run',
    parseSize(0, MAX_OUTPUT_BYTES),
  ),
  option(
    'runAs',
    'USER',
    'run all programs as this user; root is used only if named here',
    parseText('a user', 64),
    { default: "a separate user per run if the node is root, else the node's user" },
  ),
  option(
    'runUids',
    'FIRST-LAST',
    'user id range for per-run users, if the node runs as root',
    parseUidRange,
    { default: `${formatUidRange(WIDE_RUN_UIDS)} if available, else ${formatUidRange(NARROW_RUN_UIDS)}` },
  ),
  option(
    'sandbox',
    'MODE',
    "run programs in a sandbox: on, off or auto (if there is none, only an administrator's code runs)",
    parseChoice(['auto', 'on', 'off']),
  ),
  option(
    'sandboxNetwork',
    'on|off',
    'like --allow-network, and also for functions that do not request it',
    parseSwitch,
    {
      default: 'off',
      bare: 'on',
    },
  ),
  option(
    'allowNetwork',
    'on|off',
    "give this machine's whole network to functions of the tenant default that request it, unless it has network rules",
    parseSwitch,
    { default: 'off', bare: 'on' },
  ),
  option(
    'shareWith',
    'TENANT',
    "give this tenant, or * for all, what only default gets: the node's registry credentials, and its network under --allow-network or --build-network host; repeatable",
    parseTenants,
    { repeats: true },
  ),
  option(
    'memoryLimit',
    'SIZE',
    'memory limit per run: a size, a share of the machine such as 50%, or none',
    parseOrNone(parseMemory(MIN_MEMORY_BYTES, TIB)),
    { default: '80%' },
  ),
  option(
    'cpuLimit',
    'N',
    'CPU limit per run, such as 1.5, or none; needs cgroups',
    parseOrNone(parseAmount(0.01, 65_536)),
    { default: 'none' },
  ),
  option(
    'processLimit',
    'N',
    'maximum processes and threads per run, or none',
    parseOrNone(parseCount(1, 4_194_304)),
  ),
  option(
    'openFileLimit',
    'N',
    'maximum open files per process of a run, or none',
    parseOrNone(parseCount(16, 1_048_576)),
  ),
  option(
    'diskLimit',
    'SIZE',
    'disk space limit per run, or none',
    parseOrNone(parseSize(MIN_DISK_BYTES, TIB)),
  ),
  option(
    'fileLimit',
    'N',
    'maximum files and directories per run, or none',
    parseOrNone(parseCount(16, 1_000_000_000)),
  ),
  option(
    'diskReserve',
    'SIZE',
    'disk space reserved for the Raft log: a size, or a share of the disk such as 5%',
    parseReserve(MIN_RESERVE_BYTES, TIB, FIXED_DEFAULTS.diskReserve.bytes),
    { default: '5%, at least 64MiB' },
  ),
  option(
    'workDir',
    'DIR',
    'parent of the working directories of programs that run as another user without a sandbox',
    parseDirectory,
    {
      default: 'a directory in /var/lib/fsched',
    },
  ),
];
