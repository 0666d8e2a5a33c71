/** The options for cache partitioning, voters, builds, queueing and retention. */

import { DEFAULT_KEPT_RUNS } from '../../../../protocols/schema/archive.ts';
import { MAX_TIME_LIMIT_MS } from '../../../../protocols/schema/fields.ts';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { FIXED_DEFAULTS } from '../config.ts';
import {
  formatDuration,
  parseChoice,
  parseCount,
  parseDuration,
  parseOrNone,
  parseSize,
  parseSwitch,
} from '../values.ts';
import { BLOB_STORE_OPTIONS } from './blob-store.ts';
import { type NodeOption, option } from './option.ts';
import { MIN_DISK_BYTES, parseLlcGeometry, parsePercent, parseVoters, TIB } from './parsers.ts';

/** The master confirms a node's state once a second, so a shorter lease would end in a healthy cluster. */
const parseLease = parseOrNone(parseDuration(3000, 365 * 86_400_000));

export const CLUSTER_OPTIONS: readonly NodeOption[] = [
  option(
    'llc',
    'MODE',
    'how cache partitions are enforced: auto, resctrl, emulated or unenforced',
    parseChoice(['auto', 'resctrl', 'emulated', 'unenforced']),
  ),
  option(
    'llcGeometry',
    'WAYSxWAYSIZE',
    'override the detected cache geometry of each LLC domain, such as 12x1MiB',
    parseLlcGeometry,
  ),
  option(
    'poolBandwidth',
    'PERCENT',
    'memory bandwidth limit of the shared pool, if the hardware supports it, or none',
    parseOrNone(parsePercent),
    { default: 'none' },
  ),
  option(
    'cacheTimeSharing',
    'on|off',
    'without resctrl, pause heavy neighbours during sensitive calls',
    parseSwitch,
    {
      default: 'on',
      bare: 'on',
    },
  ),
  option(
    'observe',
    'on|off',
    'sample the memory that live work touches, to predict its cache need',
    parseSwitch,
    {
      default: 'on',
      bare: 'on',
    },
  ),
  option('runBandwidth', 'on|off', 'throttle best-effort runs with heavy memory traffic', parseSwitch, {
    default: 'off',
    bare: 'on',
  }),
  option(
    'memoryBandwidth',
    'SIZE',
    "a socket's peak memory traffic per second, auto or none; with resctrl, heavy runs are paused near it",
    parseOrNone<number | 'auto'>((value) =>
      value === 'auto' ? succeed(value) : parseSize(2 ** 20, 16 * TIB)(value),
    ),
  ),
  option(
    'backgroundProfiling',
    'off|idle',
    'idle: use idle time to benchmark requested input sizes that are far from existing profiles',
    parseChoice(['off', 'idle']),
  ),
  option('voters', 'N', 'maximum number of voters: 1, 3, 5 or 7', parseVoters),
  option(
    'replaceVoterAfter',
    'TIME',
    'time before an unresponsive voter is replaced by another member, or none for never',
    parseOrNone(parseDuration(1000, 30 * 86_400_000)),
    { default: formatDuration(FIXED_DEFAULTS.replaceVoterAfter) },
  ),
  option(
    'serveStaleFor',
    'TIME',
    'time for which this node serves calls without contact with a master, or none for no limit',
    parseLease,
    { default: 'none' },
  ),
  option(
    'trustTokensFor',
    'TIME',
    'time for which this node accepts fsched tokens without contact with a master, or none for no limit',
    parseLease,
    { default: formatDuration(FIXED_DEFAULTS.trustTokensFor) },
  ),
  option('maxUploadBytes', 'SIZE', 'maximum size of a task file', parseSize(1, TIB)),
  option(
    'maxFileBytes',
    'SIZE',
    'maximum size of an input file, output file or dependency environment',
    parseSize(1, TIB),
  ),
  option(
    'bundleCacheBytes',
    'SIZE',
    'disk space for the unpacked code and dependencies of functions',
    parseSize(MIN_DISK_BYTES, TIB),
  ),
  ...BLOB_STORE_OPTIONS,
  option('builds', 'on|off', 'whether this node builds the dependencies of functions', parseSwitch, {
    default: 'on',
    bare: 'on',
  }),
  option(
    'buildNetwork',
    'MODE',
    'what builds reach: proxy (public addresses and your registries), host (all that the node reaches) or auto (proxy if there is a sandbox)',
    parseChoice(['auto', 'proxy', 'host']),
  ),
  option(
    'buildTimeLimitMs',
    'TIME',
    'time limit of each step of a dependency build',
    parseDuration(1, MAX_TIME_LIMIT_MS),
  ),
  option('queueLimit', 'N', 'maximum number of queued runs', parseCount(1, 1_000_000)),
  option(
    'keepRuns',
    'N',
    'finished runs to keep per tenant, with their outputs',
    parseCount(1, 10 * DEFAULT_KEPT_RUNS),
    { default: String(DEFAULT_KEPT_RUNS) },
  ),
  option(
    'keepRunsFor',
    'TIME',
    'retention time of finished runs, such as 30d, or none for no age limit',
    parseOrNone(parseDuration(60_000, 10 * 365 * 86_400_000)),
    { default: 'none' },
  ),
  option(
    'keepRunsBytes',
    'SIZE',
    'size limit per tenant for retained records, logs and return values, or none',
    parseOrNone(parseSize(1024 ** 2, 1024 * TIB)),
    { default: '10GiB' },
  ),
  option(
    'keepLogsFor',
    'TIME',
    "retention time of this node's logs and statistics of direct calls",
    parseDuration(60_000, 10 * 365 * 86_400_000),
    { default: '7d' },
  ),
  option(
    'keepLogsBytes',
    'SIZE',
    "size limit per tenant for this node's logs and statistics of direct calls; requests get a quarter more",
    parseSize(1024 ** 2, TIB),
    { default: '256MiB' },
  ),
  option(
    'runsInMemory',
    'N',
    'finished runs held in memory; older ones are read from disk',
    parseCount(1, 100_000),
  ),
];
