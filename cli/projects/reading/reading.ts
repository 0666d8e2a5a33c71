/** Collects the missing values and the unsupported settings that are found while a project file is read. */
import { ProjectError } from './document.ts';
import type { PlannedFunction } from './plan.ts';

export interface Question {
  /** The name for `--param`. */
  readonly key: string;
  /** A description of the value, for the prompt. */
  readonly about: string;
  readonly secret: boolean;
}

export interface Finding {
  /** The place in the file, such as Resources.Table. */
  readonly path: string;
  readonly effect: string;
  /** Set if the function may behave differently from what the file's author expects. */
  readonly warning?: true;
}

export interface Answer {
  readonly value: string;
  readonly secret: boolean;
}

/** The parts of a project that are on the cluster. Functions and schedules are given by name. */
export interface Deployed {
  readonly functions: readonly string[];
  readonly withUrl: readonly string[];
  readonly schedules: readonly string[];
  readonly routes: readonly { readonly method?: string | undefined; readonly path: string }[];
}

/** Everything outside the file that a reader may use. */
export interface Inputs {
  /** The file's name in its directory. */
  readonly file: string;
  readonly directoryName: string;
  /** Reads a file relative to the project file's directory. Returns null if the file does not exist. */
  readonly read: (path: string, maxBytes?: number) => Uint8Array | null;
  /** Whether there is a file or a directory at a path relative to the project file's directory. */
  readonly has: (path: string) => boolean;
  /** Whether there is a Linux executable at such a path. */
  readonly isElf: (path: string) => boolean;
  /** Whether a glob matches any file, relative to the directory at such a path. */
  readonly matches: (directory: string, glob: string) => boolean;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly answers: ReadonlyMap<string, Answer>;
  /** Variables that the command line sets for every function. Their values in the file are not needed. */
  readonly overridden: ReadonlySet<string>;
  /** Applies the command line's settings to a function, before the plan is checked. */
  readonly amend?: (planned: PlannedFunction) => PlannedFunction;
  /** The runtime that the command line sets for every function. */
  readonly runtime?: string | undefined;
  /** The optional functions that the cluster has refused, by name, with its reasons. */
  readonly rejected?: ReadonlyMap<string, string>;
  /** It is looked up only after a reading has depended on it, and never for a dry run. */
  readonly deployed?: Deployed;
  readonly name?: string | undefined;
  readonly stage?: string | undefined;
  readonly region?: string | undefined;
}

const MAX_STEPS = 1_000_000;
const MAX_REFERENCE_DEPTH = 200;

/** Thrown to stop reading a part of the file that needs a value that the user has not given yet. */
class Unanswered extends Error {}

export class Reading {
  readonly inputs: Inputs;
  readonly questions = new Map<string, Question>();
  /** The names of all values that the user could supply for this file with `--param`. */
  readonly knownKeys = new Set<string>();
  /** The places of the functions that may be left out. Their findings say why a file has nothing to deploy. */
  readonly optionalPaths = new Set<string>();
  /** Whether the plan depends on `inputs.deployed`. */
  dependsOnDeployed = false;
  /** The values of the secret variables that contain a parameter's default, and not only the user's answers. */
  readonly defaultSecrets = new Set<string>();
  readonly #findings = new Map<string, Finding>();
  #secretUses = 0;
  #defaultUses = 0;
  #steps = 0;
  #depth = 0;

  constructor(inputs: Inputs) {
    this.inputs = inputs;
  }

  get findings(): readonly Finding[] {
    return [...this.#findings.values()];
  }

  report(path: string, effect: string): void {
    if (!this.#findings.has(path)) this.#findings.set(path, { path, effect });
  }

  warn(path: string, effect: string): void {
    this.#findings.set(path, { path, effect, warning: true });
  }

  isReported(path: string): boolean {
    return this.#findings.has(path);
  }

  /** The user's value for `key`, if there is one. */
  given(key: string): string | undefined {
    this.knownKeys.add(key);
    const answer = this.inputs.answers.get(key);
    if (answer?.secret) this.markSecret();
    return answer?.value;
  }

  /**
   * Returns the user's value for `key`. If there is none, records a question and returns a placeholder, so that one
   * pass finds every question. A plan with open questions is never deployed.
   */
  ask(key: string, about: string, secret = false): string {
    if (secret) this.markSecret();
    const given = this.given(key);
    if (given !== undefined) return given;
    this.questions.set(key, { key, about, secret });
    return `‹${key}›`;
  }

  isPending(text: string): boolean {
    return this.questions.size > 0 && text.includes('‹');
  }

  /** Returns text that later parsing depends on. Throws `Unanswered` if it still contains a placeholder. */
  settled(text: string): string {
    if (this.isPending(text)) throw new Unanswered();
    return text;
  }

  /** Returns the result of `read`, or undefined if `read` needs a value that the user has not given yet. */
  attempt<T>(read: () => T): T | undefined {
    try {
      return read();
    } catch (error) {
      if (error instanceof Unanswered) return undefined;
      throw error;
    }
  }

  /** Like `attempt`, but discards the questions that `read` adds, so that the user is not prompted for those values. */
  unasked<T>(read: () => T): T | undefined {
    const before = new Set(this.questions.keys());
    const value = this.attempt(read);
    for (const key of this.questions.keys()) if (!before.has(key)) this.questions.delete(key);
    return value;
  }

  deployed(): Deployed | undefined {
    this.dependsOnDeployed = true;
    return this.inputs.deployed;
  }

  /** Evaluates the condition at `path`. If that needs a missing value, a resource that is deployed already stays. */
  holdsOrStays(path: string, holds: () => boolean, isIn: (deployed: Deployed) => boolean): boolean {
    const decided = this.unasked(holds);
    if (decided !== undefined) return decided;
    const deployed = this.deployed();
    if (deployed === undefined || !isIn(deployed)) return holds();
    this.warn(path, 'not applied, so the resource stays deployed; --dry-run names the --param that it needs');
    return true;
  }

  markSecret({ isDefault = false } = {}): void {
    this.#secretUses++;
    if (isDefault) this.#defaultUses++;
  }

  /** Calls `read`, and reports whether a secret went into its value. */
  traced<T>(read: () => T): { readonly value: T; readonly secret: boolean } {
    const secrets = this.#secretUses;
    const defaults = this.#defaultUses;
    const value = read();
    if (this.#defaultUses > defaults && typeof value === 'string') this.defaultSecrets.add(value);
    return { value, secret: this.#secretUses > secrets };
  }

  /** Resolves one reference, and enforces the limits on the number and nesting depth of references. */
  step<T>(resolve: () => T): T {
    if (++this.#steps > MAX_STEPS) throw new ProjectError(`references expand more than ${MAX_STEPS} times`);
    if (this.#depth >= MAX_REFERENCE_DEPTH)
      throw new ProjectError(`references form a cycle, or are nested more than ${MAX_REFERENCE_DEPTH} deep`);
    this.#depth++;
    try {
      return resolve();
    } finally {
      this.#depth--;
    }
  }
}
