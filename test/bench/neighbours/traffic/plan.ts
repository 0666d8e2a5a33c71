/** Chooses the rows of a run: which loads take which paths. Pure. */
import { LOADS, type Load } from './loads.ts';

export interface Path {
  readonly name: string;
  readonly hasTls?: boolean;
  /** Whether both tenants' clients call nginx, which has one pool of connections for each of the node's listeners. */
  readonly hasProxy?: boolean;
  /** Whether the calls enter a cluster of three at a node without instances. */
  readonly isRemote?: boolean;
}

const PATHS: readonly Path[] = [
  { name: 'direct' },
  { name: 'tls', hasTls: true },
  { name: 'nginx', hasProxy: true },
  { name: 'remote', isRemote: true },
  { name: 'nginx-remote', hasProxy: true, isRemote: true },
];

/** A busy site, new connections, downloads, uploads, large results and large events. */
const BASIC = [
  ...['server.small', 'server.connections', 'server.large-down', 'server.large-up'],
  ...['invoke.large-down', 'invoke.large-up'],
];

/** The default rows have every entry, shape and path, because all their combinations take over an hour. */
const SURVEY: Readonly<Record<string, readonly string[]>> = {
  direct: [
    ...BASIC,
    ...['server.chunked-up', 'server.chunked-down', 'server.slow-up'],
    ...['websocket.small', 'websocket.large-down', 'invoke.chunked-up', 'invoke.logs'],
    ...['handler.large-up', 'handler.slow-reader', 'route.large-down', 'lambda.small', 'lambda.large-up'],
    ...['stream.slow-down', 'stream.chunked-down', 'lambda-stream.large-down'],
    ...['durable.large-up', 'async.small', 'deploy.large-up'],
  ],
  tls: ['server.connections', 'server.large-down'],
  nginx: ['server.small', 'handler.large-up'],
  remote: ['server.small', 'server.large-down', 'invoke.large-up'],
  'nginx-remote': ['handler.large-down'],
};

export interface Section {
  readonly path: Path;
  readonly loads: readonly Load[];
}

function loadsNamed(word: string): readonly Load[] {
  if (word === 'all') return LOADS;
  if (word === 'basic') return BASIC.flatMap(loadsNamed);
  const loads = LOADS.filter(({ name }) => name === word || name.split('.').includes(word));
  if (loads.length > 0) return loads;
  const names = LOADS.map(({ name }) => name).join(', ');
  throw new RangeError(`the load "${word}" is not "all", "basic", or a whole or half of one of ${names}`);
}

function pathsNamed(word: string): readonly Path[] {
  const paths = PATHS.filter(({ name }) => word === 'all' || name === word);
  if (paths.length > 0) return paths;
  throw new RangeError(`the path "${word}" is not one of all, ${PATHS.map(({ name }) => name).join(', ')}`);
}

const expand = <T>(words: readonly string[], lookUp: (word: string) => readonly T[]): T[] => [
  ...new Set(words.flatMap(lookUp)),
];

/**
 * Takes comma-separated lists. Without loads, each path has its default ones. Loads without paths are direct.
 * @throws RangeError for an unknown name
 */
export function planSections(loads: string | undefined, paths: string | undefined): Section[] {
  const pathWords = (paths ?? (loads === undefined ? 'all' : 'direct')).split(',');
  return expand(pathWords, pathsNamed).map((path) => ({
    path,
    loads: expand(loads?.split(',') ?? SURVEY[path.name] ?? [], loadsNamed),
  }));
}

/** nginx alone can stand in for one node that serves a web server. */
export const hasPlainNginx = ({ isRemote }: Path, { entry }: Load): boolean =>
  !isRemote && entry.name === 'site';
