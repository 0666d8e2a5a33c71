/**
 * Defines the sandbox as options for the launcher. A program sees the system read-only, its own directory, and nothing else
 * of the machine. It has its own processes, no network by default, and cannot create namespaces.
 *
 * Everything writable, including /tmp, /var/tmp and /dev/shm, is inside the run directory, so that it counts as disk
 * use. Without a cgroup, nothing would account for a tmpfs.
 *
 * A root daemon builds the sandbox with its own privileges and switches user inside, so that it can expose directories
 * that the run's user cannot enter. Any other daemon uses a user namespace.
 */

import { accessSync, globSync, lstatSync, readFileSync, readlinkSync, realpathSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, dirname, isAbsolute, join, relative, resolve } from 'node:path';
import { LRUCache } from 'lru-cache';
import { orNull } from '../../base/lib/or-null.ts';
import { installationOf, isInside, isSystemPath, type PrivatePaths } from '../../base/os/installation.ts';
import type { View } from '../launcher/frames.ts';
import { SHOWN_SECRETS, showImage } from './image-view.ts';
import { hideLayers, showFiles } from './layer-view.ts';
import type { OptMount } from './opt-view.ts';
import { ANYBODY, parentsOf, reach } from './reach.ts';
import { filterFor } from './seccomp/filter.ts';
import { type BundleKind, IsolationError, MOUNT_POINTS, type RunAccess } from './types.ts';

export interface SandboxOptions {
  readonly network: boolean;
  /** The seccomp filter, or null if seccomp does not work here. */
  readonly filter: Uint8Array | null;
  /** Whether the daemon is root, and therefore needs no user namespace. */
  readonly privileged: boolean;
  /** Whether programs run as root at the operator's request. They then lose all capabilities. */
  readonly dropCapabilities: boolean;
  readonly searchPath: string;
  /** Paths that no program may see. */
  readonly hidden: readonly string[];
  /** The parent of the run directories, without symbolic links. */
  readonly root: string;
}

const ROOT_DIRECTORIES = ['/bin', '/sbin', '/lib', '/lib32', '/lib64', '/libx32'];
/** The parts of /etc that programs need for linking, name lookup, time zones and certificates. None holds secrets. */
const SETTINGS = [
  'alternatives',
  'ca-certificates',
  'crypto-policies',
  'gai.conf',
  'group',
  'host.conf',
  'hosts',
  'ld.so.cache',
  'ld.so.conf',
  'ld.so.conf.d',
  'localtime',
  'mime.types',
  'nsswitch.conf',
  'passwd',
  'pki',
  'protocols',
  'services',
  'ssl',
  'timezone',
].map((name) => `/etc/${name}`);
/**
 * The parts of /etc that interpreters and their libraries read. PHP-FPM pools are omitted: they often hold
 * credentials.
 */
const RUNTIME_SETTINGS = [
  ...['R', 'java', 'java-*', 'perl', 'python3*', 'matplotlibrc'],
  ...['php/*/{cli,mods-available}', 'php.{ini,d}', 'php*/{php.ini,conf.d}'],
  ...['fonts', 'os-release', 'papersize'],
];

/** Tenants choose programs, so the number of cached option lists needs a bound. */
const MAX_SHARED_VIEWS = 32;

export interface SandboxView extends View {
  /**
   * Directories that must be created in advance and given to the run's user. If the sandbox created them, that user
   * could not remove them.
   */
  readonly mountParents: readonly string[];
}

export class Sandbox {
  /** The seccomp filter, or null. */
  readonly filter: Uint8Array | null;
  readonly #root: string;
  readonly #options: SandboxOptions;
  readonly #sharedViews = new LRUCache<string, readonly string[]>({ max: MAX_SHARED_VIEWS });
  #settingsVersion = '';
  readonly #shown: readonly string[];
  /** The directories of the search path. Any program in them may be run. */
  readonly #programs: ReadonlySet<string>;
  readonly #places: PrivatePaths;

  constructor(options: SandboxOptions) {
    this.filter = options.filter;
    this.#places = { homes: findHomes(), hidden: options.hidden };
    const entries = options.searchPath.split(delimiter).filter(isAbsolute);
    this.#programs = new Set(entries.map((entry) => resolve(entry)));
    this.#shown = findInstallations(entries, this.#places);
    this.#root = options.root;
    this.#options = options;
  }

  /** The filter of one program. In a writable image it lets entrypoints believe that they change owners and users. */
  filterOf({ image, layers }: RunAccess, maxAllocationBytes: number | null = null): Uint8Array | null {
    const ignoresOwnership = image !== undefined && layers !== undefined;
    if (this.filter === null || (!ignoresOwnership && maxAllocationBytes === null)) return this.filter;
    return filterFor(process.arch, { ignoresOwnership, maxAllocationBytes });
  }

  /**
   * Returns the mounts and namespaces for a program that may write in `directory`. This reads the node's file system.
   */
  view(directory: string, program: string, access: RunAccess): SandboxView {
    const { image, bundles = {}, opt = [], readOnly = [], network = this.#options.network } = access;
    if (image !== undefined) {
      const { own, mountParents } = this.#own(directory, access, []);
      const system = showImage(image, access, network);
      // An image has too few mounts to benefit from a mount template.
      return {
        shared: [],
        own: [...namespaces({ ...this.#options, network }), ...system, ...own],
        mountParents,
      };
    }
    const ofLayers = opt.map(({ path }) => path);
    const extra = this.#notYetShown(
      readOnly.filter((path) => !ofLayers.some((each) => isInside(path, each))),
    );
    const targets = Object.keys(bundles).map((kind) => MOUNT_POINTS[kind as BundleKind]);
    const { options, shown } = this.#showProgram(program, [directory, ...targets, ...ofLayers], extra);
    const shared = this.#shared(
      [
        ...extra.flatMap(showReadOnly),
        ...options,
        ...targets.flatMap((target) => ['--dir', target]),
        ...opt.flatMap(prepareOpt),
        ...(access.volumes ?? []).flatMap(({ target }) => ['--dir', target]),
      ],
      network,
      Object.keys(access.replaced ?? {}),
    );
    const { own, mountParents } = this.#own(directory, access, shown);
    // Layers and volumes are mounted among the node's paths, which a mount template no longer has.
    return (access.layers ?? access.volumes) === undefined
      ? { shared, own, mountParents }
      : { shared: [], own: [...shared, ...own], mountParents };
  }

  /** The paths of the node that a program sees if it needs `needed`, besides the system's. */
  nodePaths(needed: readonly string[]): string[] {
    return [this.#root, ...this.#shown, ...needed, ...needed.map(resolveLinks)];
  }

  /** The mounts that belong to one program. */
  #own(directory: string, access: RunAccess, shown: readonly string[]): Omit<SandboxView, 'shared'> {
    const { secrets, cwd = directory, bundles = {}, opt = [] } = access;
    const cover = this.#coverOf(Object.keys(access.scratch ?? {}), shown);
    const below = [...parentsOf(directory), directory].filter((path) => isInside(dirname(path), cover));
    const scratch = this.#scratch(cover, access.scratch ?? {}, shown);
    return {
      own: [
        ...Object.entries(bundles).flatMap(([kind, source]) =>
          showFiles(source, MOUNT_POINTS[kind as BundleKind], access),
        ),
        ...opt.flatMap(({ kind, source, path }) => (kind === 'link' ? [] : ['--ro-bind', source, path])),
        ...Object.entries(access.replaced ?? {}).flatMap(([path, source]) => ['--ro-bind', source, path]),
        ...scratch.options,
        ...(secrets === undefined ? [] : ['--ro-bind', secrets, SHOWN_SECRETS]),
        // Cover the parent with a tmpfs, to hide the names of other runs' directories.
        ...['--tmpfs', cover, ...below.flatMap((path) => ['--dir', path]), '--remount-ro', cover],
        ...['--bind', directory, directory],
        ...hideLayers(access),
        ...Object.entries(access.codeMounts ?? {}).flatMap(([path, source]) => ['--ro-bind', source, path]),
        ...(access.volumes ?? []).flatMap(({ source, target, isReadOnly }) => [
          isReadOnly ? '--ro-volume' : '--volume',
          source,
          target,
        ]),
        ...(access.ignoresOwnModes ? ['--ignore-own-modes'] : []),
        ...['--chdir', cwd],
      ],
      mountParents: scratch.mountParents,
    };
  }

  /**
   * Returns where to mount the tmpfs that holds the run directory. Below /tmp, every directory on the path to that
   * mount point is created and removed on disk for each run. The mount point is therefore as high in the tree as it
   * can be without hiding an exposed path.
   */
  #coverOf(places: readonly string[], shown: readonly string[]): string {
    const top = parentsOf(this.#root).find((path) => places.includes(dirname(path)));
    const hides = (path: string): boolean =>
      shown.some((each) => isInside(each, path) || isInside(path, each));
    return top === undefined || hides(top) ? this.#root : top;
  }

  /** Mounts /tmp and the like, which may cover other paths that the program must see. */
  #scratch(
    cover: string,
    directories: Readonly<Record<string, string>>,
    shown: readonly string[],
  ): { readonly options: string[]; readonly mountParents: string[] } {
    const options: string[] = [];
    const mountParents: string[] = [];
    for (const [place, scratch] of Object.entries(directories)) {
      const covered = shown.filter((path) => isInside(path, place));
      options.push('--bind', scratch, place, ...covered.flatMap(showReadOnly));
      const parents = [...parentsOf(cover), cover, ...covered.flatMap(parentsOf)].filter((path) =>
        isInside(dirname(path), place),
      );
      mountParents.push(...parents.map((path) => join(scratch, relative(place, path))));
    }
    return { options, mountParents: [...new Set(mountParents)] };
  }

  /**
   * Returns the paths that the sandbox does not expose yet.
   * @throws if a path would expose the data of the node
   */
  #notYetShown(paths: readonly string[]): string[] {
    const shown = [...SETTINGS, ...this.#shown];
    const wanted = [...new Set(paths.flatMap((path) => [resolveLinks(path), path]))].filter(
      (path) => !isSystemPath(path) && !shown.some((place) => isInside(path, place)),
    );
    const exposing = wanted.find((path) => this.#places.hidden.some((place) => isInside(place, path)));
    if (exposing !== undefined)
      throw new IsolationError(
        'SANDBOX',
        `the run needs to read ${exposing}, which contains the data directory of the node; move --data-dir out of it`,
      );
    return wanted.filter((path) => !wanted.some((other) => other !== path && isInside(path, other)));
  }

  /**
   * The options common to many programs. They create the mount points for per-run mounts, since the root tmpfs is
   * read-only afterwards.
   */
  #shared(options: readonly string[], network: boolean, replaced: readonly string[]): readonly string[] {
    const version = readSettingsVersion();
    if (version !== this.#settingsVersion) this.#sharedViews.clear();
    this.#settingsVersion = version;
    const key = JSON.stringify([network, replaced, options]);
    const known = this.#sharedViews.get(key);
    if (known !== undefined) return known;
    const shared = [
      ...namespaces({ ...this.#options, network }),
      ...system(network, replaced),
      ...this.#shown.flatMap(showReadOnly),
      ...options,
      ...[SHOWN_SECRETS, this.#root].flatMap((place) => [...makeParents(place), '--dir', place]),
      ...['--remount-ro', '/dev', '--remount-ro', '/'],
    ];
    this.#sharedViews.set(key, shared);
    return shared;
  }

  /**
   * Whether a run in `directory` may start this program by its absolute path. A tenant chooses the path, so it must
   * not expose anything that is not accessible to all users of the machine. Programs in the search path are the
   * operator's choice and always allowed. Reads the file system.
   */
  allows(program: string, directory: string): boolean {
    if (isInside(program, directory) || this.#programs.has(dirname(program))) return true;
    const { hidden } = this.#places;
    const isOpen = (path: string) =>
      this.#shown.some((place) => isInside(path, place)) ||
      (!hidden.some((place) => isInside(path, place)) && reach(path, ANYBODY) !== null);
    return isOpen(program) && isOpen(resolveLinks(program));
  }

  /** Exposes a program that was named by its path, or found in a directory whose installation could not be exposed. */
  #showProgram(
    program: string,
    own: readonly string[],
    extra: readonly string[],
  ): { readonly options: string[]; readonly shown: string[] } {
    const shown = [...this.#shown, ...extra];
    const options: string[] = [];
    if (own.some((place) => isInside(program, place))) return { options, shown };
    const real = resolveLinks(program);
    for (const path of new Set([real, program])) {
      if (isSystemPath(path) || shown.some((place) => isInside(path, place))) continue;
      const places = installationOf(resolveLinks(dirname(path)), this.#places).filter(
        (place) => isInside(path, place) && exists(place),
      );
      if (places.length > 0) {
        shown.push(...places);
        options.push(...places.flatMap(showReadOnly));
        continue;
      }
      shown.push(path);
      options.push(...(path === real ? showReadOnly(path) : [...makeParents(path), '--symlink', real, path]));
    }
    return { options, shown };
  }
}

function namespaces(options: SandboxOptions): string[] {
  const { network, privileged, dropCapabilities } = options;
  return [
    ...['--unshare-pid', '--unshare-ipc', '--unshare-uts', '--unshare-cgroup-try'],
    ...(network ? [] : ['--unshare-net']),
    ...(privileged ? [] : ['--unshare-user']),
    ...(dropCapabilities ? ['--cap-drop', 'ALL'] : []),
  ];
}

/**
 * Returns the options that mount the system directories and settings.
 * @param replaced the files in /etc of which each program gets its own version
 */
function system(network: boolean, replaced: readonly string[]): string[] {
  return [
    ...['--ro-bind', '/usr', '/usr'],
    ...ROOT_DIRECTORIES.flatMap(showRootDirectory),
    ...[...SETTINGS, ...findRuntimeSettings(), ...(network ? ['/etc/resolv.conf'] : [])].flatMap((path) =>
      replaced.includes(path) ? makeMountPoint(path) : showReadOnly(path),
    ),
    ...['/nix/store', '/gnu/store'].filter(exists).flatMap(showReadOnly),
    ...['--proc', '/proc', '--dev', '/dev', '--dir', '/run', '--dir', '/var'],
    ...['/tmp', '/var/tmp'].flatMap((place) => ['--perms', '1777', '--dir', place]),
  ];
}

function findRuntimeSettings(): string[] {
  const names = orNull(() => globSync(RUNTIME_SETTINGS, { cwd: '/etc' })) ?? [];
  // A bind mount would bypass the permissions of the directories above it.
  return names
    .map((name) => `/etc/${name}`)
    .filter((path) => reach(path, ANYBODY) !== null)
    .sort();
}

/** Returns a value that changes when an interpreter is installed, so that the node notices without a restart. */
function readSettingsVersion(): string {
  return ['/etc', '/etc/alternatives'].map((path) => orNull(() => lstatSync(path).mtimeMs)).join();
}

/**
 * Returns the options that expose one top-level system directory. On current systems, most such directories are links
 * into /usr.
 */
function showRootDirectory(path: string): string[] {
  const found = orNull(() => lstatSync(path));
  if (found === null) return [];
  return found.isSymbolicLink() ? ['--symlink', readlinkSync(path), path] : ['--ro-bind', path, path];
}

function showReadOnly(path: string): string[] {
  return [...makeParents(path), '--ro-bind-try', path, path];
}

/**
 * Creates a mount point for a file. The host's own file cannot be the mount point. When a tool such as useradd(8)
 * replaces that file by a rename, the kernel removes the mounts on the old file and refuses new mounts.
 */
function makeMountPoint(path: string): string[] {
  return [...makeParents(path), '--ro-bind', '/dev/null', path];
}

/** Creates a link of the layers, or the mount point for one of their files or directories. */
function prepareOpt({ kind, source, path }: OptMount): string[] {
  if (kind === 'file') return makeMountPoint(path);
  return [...makeParents(path), ...(kind === 'link' ? ['--symlink', source, path] : ['--dir', path])];
}

function makeParents(path: string): string[] {
  return parentsOf(path).flatMap((parent) => (parent === '/' ? [] : ['--dir', parent]));
}

/**
 * Finds the installations for every directory of the search path, so that a script finds the same interpreters as the
 * node.
 */
function findInstallations(entries: readonly string[], places: PrivatePaths): string[] {
  const found = new Set<string>();
  for (const entry of entries) {
    if (!exists(entry)) continue;
    for (const place of installationOf(resolveLinks(entry), places)) if (exists(place)) found.add(place);
  }
  return [...found].filter((place) => ![...found].some((other) => other !== place && isInside(place, other)));
}

function findHomes(): string[] {
  // If /etc/passwd is unreadable, the daemon's own home is still protected, which matters most.
  const users = orNull(() => readFileSync('/etc/passwd', 'utf8')) ?? '';
  const homes = users.split('\n').flatMap((line) => line.split(':')[5] ?? []);
  const own = (home: string) => home.startsWith('/') && dirname(home) !== home && !isSystemPath(home);
  // A user id without an account has no home unless HOME is set.
  const home = orNull(homedir);
  return [...new Set([...(home ? [home] : []), ...homes.filter(own)])];
}

function resolveLinks(path: string): string {
  return orNull(() => realpathSync.native(path)) ?? path;
}

/** Whether the path exists and the daemon can access it. The daemon could not expose an inaccessible path. */
function exists(path: string): boolean {
  return orNull(() => accessSync(path)) !== null;
}
