/**
 * The building blocks of the entity schemas: numbers, strings and ids with their bounds. Each bound is defined once,
 * here or with its entity, and applies alike to REST, gossip, RPCs, joins, files and the log.
 */
import Type, { type Static, type TSchema } from 'typebox';
import { NOT_BLANK, PLAIN_FILE, PLAIN_TEXT } from './text.ts';

/** The deeply read-only type of the values that a schema accepts. */
export type Value<S extends TSchema> = Frozen<Static<S>>;
type Frozen<T> = T extends Uint8Array
  ? T
  : T extends readonly (infer E)[]
    ? readonly Frozen<E>[]
    : T extends object
      ? { readonly [K in keyof T]: Frozen<T[K]> }
      : T;

/** Schema annotations. `description` appears in the API reference, and `x-expected` completes `"key" must be …`. */
export interface Annotations {
  readonly description?: string;
  readonly 'x-expected'?: string;
  readonly examples?: unknown[];
}

/** Resctrl masks have at most 32 bits, but simulated caches can have up to 64 ways. */
export const MAX_WAYS = 64;
export const MAX_DOMAINS = 1024;
export const MAX_MEMBERS = 4096;
export const MAX_ADDRESSES = 64;
/** A node advertises only its most useful addresses, because every address change is replicated in the log. */
export const MAX_ADVERTISED_ADDRESSES = 16;
export const MAX_CPUS = 8192;
export const MAX_COMMAND_BYTES = 4096;
/** Parameters are replicated in the log, so they must be small. */
export const MAX_PARAMETERS_BYTES = 256 * 1024;
/** The limit per output stream. A node sends both streams of a run to the master in one RPC. */
export const MAX_OUTPUT_BYTES = 3 * 1024 ** 2;
/** Larger outputs are stored as blobs, to keep the replicated log small. */
export const INLINE_OUTPUT_BYTES = 16 * 1024;
/** The largest integer that JavaScript represents exactly. */
export const MAX_INPUT_SIZE = Number.MAX_SAFE_INTEGER;
/** The limit for function names, file names and similar names. */
export const MAX_NAME_BYTES = 255;
/** One week. */
export const MAX_TIME_LIMIT_MS = 7 * 86_400_000;

const MAX = Number.MAX_SAFE_INTEGER;
/** The latest time that a JavaScript Date can represent. */
const MAX_DATE_MS = 8_640_000_000_000_000;

/** A whole number. @default minimum 0, maximum 2^53 - 1 */
export const whole = (options: Annotations & { readonly minimum?: number; readonly maximum?: number } = {}) =>
  Type.Integer({ minimum: 0, maximum: MAX, ...options });
/** A finite, non-negative number. */
export const amount = (
  options: Annotations & { readonly minimum?: number; readonly maximum?: number } = {},
) => Type.Number({ minimum: 0, ...options });
/** Milliseconds since the Unix epoch. */
export const moment = (options: Annotations = {}) => whole({ maximum: MAX_DATE_MS, ...options });
export const nullable = <T extends TSchema>(schema: T) => Type.Union([schema, Type.Null()]);
export const oneOf = <const T extends string[]>(values: readonly [...T], options: Annotations = {}) =>
  Type.Enum([...values] as [...T], { ...options });
export const listOf = <T extends TSchema>(item: T, maxItems: number, options: Annotations = {}) =>
  Type.Array(item, { maxItems, ...options });

/** A non-empty string without control characters. */
export const name = (maxLength: number, options: Annotations = {}) =>
  Type.String({ minLength: 1, maxLength, pattern: PLAIN_TEXT, ...options });
/** Marks the schemas that `sentence` makes. It is not enumerable, so the API reference omits it. */
export const IS_SENTENCE = '~sentence';
/**
 * Human-readable text. It may contain any character, so sanitize it before printing. A sender shortens a sentence that
 * is too long, so data that must stay whole needs another type.
 */
export const sentence = (options: Annotations & { readonly maxLength?: number } = {}): Type.TString =>
  Object.defineProperty(Type.String({ maxLength: 65_536, ...options }), IS_SENTENCE, { value: true });
/** The CPU model name, as the machine reports it. */
export const CpuModel = Type.String({ maxLength: 1024 });
/** A byte string. JSON has no such type, so REST schemas cannot use this. */
export const bytes = (maxLength: number, minLength = 0) =>
  Type.Refine(
    Type.Unsafe<Uint8Array>({
      minLength,
      maxLength,
      'x-expected': `${minLength} to ${maxLength} bytes`,
    }),
    (value) => value instanceof Uint8Array && value.length >= minLength && value.length <= maxLength,
    () => 'must be bytes',
  );

/** An opaque node id, for messages and state that only compare ids. Simulated nodes have ids such as a, b and c. */
export const NodeId = Type.String({
  pattern: '^[A-Za-z0-9_-]{1,128}$',
  description: 'The libp2p peer id of a node.',
  'x-expected': 'the peer id of a node',
});
export type NodeId = Value<typeof NodeId>;

/** Base58 digits sort in ASCII order, so the peer id of every Ed25519 key sorts between these two ids. */
const FIRST_PEER = '12D3KooW9pNAk8aiBuGVQtWRdbkLmo5qVL3e2h5UxbN2Nz9ttwiw';
const LAST_PEER = '12D3KooWT3gYEvLJyx1FyyHqrmvdy1tMjpgxmu9aSeKMEuafQtyC';

/** The id of a node that will be dialled. It is validated strictly, because libp2p throws on an invalid id. */
export const PeerId = Type.Refine(
  Type.String({
    pattern: `^[1-9A-HJ-NP-Za-km-z]{${FIRST_PEER.length}}$`,
    description: 'The libp2p peer id of an Ed25519 key.',
    'x-expected': 'a peer id such as 12D3KooW…',
  }),
  (id) => id >= FIRST_PEER && id <= LAST_PEER,
  () => 'must be a peer id',
);

/** The resources that a run needs besides cache ways. */
export const Needs = Type.Object({
  /** If absent, no memory is reserved and the node's default memory limit applies. */
  memoryBytes: Type.Optional(
    whole({
      minimum: 1024 * 1024,
      maximum: 2 ** 50,
      description: 'Memory reservation and limit per run, in bytes.',
    }),
  ),
  /** The default is 1 CPU. */
  cpus: Type.Optional(
    Type.Number({ minimum: 0.01, maximum: 1024, description: 'Reserved CPUs, such as 2 or 0.1.' }),
  ),
});
export type Needs = Value<typeof Needs>;

/** The most labels that a node can have or a run can require. */
export const MAX_LABELS = 32;
export const NodeLabel = Type.String({
  maxLength: 128,
  pattern: '^[A-Za-z0-9][A-Za-z0-9._/-]*(=[A-Za-z0-9._/-]+)?$',
  description: 'Node label: KEY or KEY=VALUE.',
  'x-expected': 'a label such as gpu or gpu=a100',
  examples: ['gpu=a100'],
});

export const NodeLabels = listOf(NodeLabel, MAX_LABELS);

/** Log levels, in order of increasing verbosity. */
export const LOG_LEVELS = ['silent', 'error', 'warn', 'info', 'debug'] as const;
export const LogLevel = oneOf([...LOG_LEVELS], { description: 'Log level of a node.' });
export type LogLevel = Value<typeof LogLevel>;

export const Sha256 = Type.String({
  pattern: '^[0-9a-f]{64}$',
  description: 'SHA-256 of the bytes, in hexadecimal.',
  'x-expected': '64 lower-case hexadecimal digits',
  examples: ['9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08'],
});

export const id = (what: string) =>
  name(128, {
    description: `Id of the ${what}.`,
    examples: ['3f1c9a52d0e84b6f9d2a7c15e8b04d63'],
  });
/** A user-chosen name that is safe in a URL path. */
export const handle = (what: string) =>
  Type.String({
    pattern: '^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$',
    description: `Name of the ${what}.`,
    'x-expected':
      'a name of at most 64 letters, digits, dots, dashes and underscores that begins with a letter or digit',
    examples: ['nightly-report'],
  });
export const RunId = id('run');
export const TaskId = id('task');
export const ClusterId = id('cluster');

export const Command = Type.String({
  minLength: 1,
  maxLength: MAX_COMMAND_BYTES,
  pattern: NOT_BLANK,
  description:
    'Program and arguments, split as a shell would; started as COMMAND FILE INPUT_SIZE without a shell.',
  'x-expected': `a string of 1 to ${MAX_COMMAND_BYTES} bytes that is not blank and has no control characters`,
  examples: ['python3'],
});

/** The name that all versions of a function share. */
export const FunctionName = name(MAX_NAME_BYTES, { examples: ['quick_sort'] });

export const FileName = Type.String({
  minLength: 1,
  maxLength: MAX_NAME_BYTES,
  pattern: PLAIN_FILE,
  'x-expected': 'a file name without a path',
});

export const InputSize = whole({
  description: 'Input size, passed to the program as its last argument.',
  examples: [1024],
});
export const Ways = whole({ minimum: 1, maximum: MAX_WAYS, description: 'Ways of last-level cache.' });
export const WayBytes = whole({ minimum: 1, maximum: 2 ** 40, description: 'Size of one way in bytes.' });
/** A bit mask of cache ways, in which bit n stands for way n. */
export const WayMask = (options: Annotations = {}) => whole({ maximum: 0xffff_ffff, ...options });
export const DomainId = whole({ maximum: 0xffff_ffff, description: 'Id of an LLC domain within a node.' });
export const Term = whole({ description: 'Raft term.' });
export const Attempt = whole({ maximum: 1_000_000, description: 'Number of the attempt, from 1.' });
export const Cpus = listOf(whole({ maximum: 0xffff_ffff }), MAX_CPUS, { description: 'Ids of CPUs.' });
export const TimeLimitMs = whole({ maximum: 200 * MAX_TIME_LIMIT_MS });
export const MaxSlowdown = Type.Number({
  minimum: 1,
  maximum: 100,
  description:
    'Maximum slowdown relative to having the whole last-level cache: 1.05 allows 5 %. The run gets the fewest ways predicted to meet it, plus spare ways while they are free. When ways are scarce, only requests that set this field keep dedicated ways.',
  examples: [1.05],
});

export const TimeLimitField = Type.Number({
  exclusiveMinimum: 0,
  maximum: 86_400,
  description: "Seconds after which the program is killed; default: the function's limit, else the node's.",
  'x-expected': 'a number of seconds above 0 and at most 86400',
  examples: [60],
});

/**
 * The schema has no `default`, because a generated client would send the default and so turn a best-effort run into a
 * run with a guaranteed slowdown target.
 */
export const MaxSlowdownField = {
  ...MaxSlowdown,
  description:
    "Maximum slowdown relative to having the whole last-level cache: 1.05 allows 5 %. The run waits for the fewest dedicated ways predicted to meet it. Default: the function's limit, or else best effort.",
};

export const Addresses = listOf(name(512), MAX_ADDRESSES, {
  description: 'Mesh multiaddrs without /p2p, most useful first.',
});
/** The addresses that a node advertises. The length limit allows for the longest DNS name. */
export const AdvertisedAddresses = listOf(name(300), MAX_ADVERTISED_ADDRESSES);

/** One variant of a union that is discriminated by `type`. */
export const variant = <const T extends string, const P extends Type.TProperties>(type: T, properties: P) =>
  Type.Object({ type: Type.Literal(type), ...properties });
