/** The problems that this node finds. Each component registers its check where it is created. */
import { messageOf } from '../../protocols/schema/outcome.ts';
import { type Problem, type Subject, THE_CLUSTER } from '../../protocols/schema/problem.ts';
import { PROBLEMS, type ProblemCode } from '../../protocols/schema/problem-codes.ts';

/** Returns the details of a problem, or nothing while the component is healthy. */
type HealthCheck = () => string | null | undefined;

export class Health {
  readonly #self: Subject;
  readonly #checks: (() => readonly Problem[])[] = [];

  constructor(name: string) {
    this.#self = { kind: 'node', tenant: null, name };
  }

  /** @param subject by default this node, or the cluster if the code says so */
  add(code: ProblemCode, check: HealthCheck, subject?: Subject): void {
    const isOwn = PROBLEMS[code].level === 'node' || code === 'node-stalled';
    this.addAll(() => {
      const details = check();
      return details ? [{ code, subject: subject ?? (isOwn ? this.#self : THE_CLUSTER), details }] : [];
    });
  }

  addAll(check: () => readonly Problem[]): void {
    this.#checks.push(check);
  }

  /** Those of the node come first, in the order of their codes, which has causes before their effects. */
  problems(): Problem[] {
    const all = this.#checks.flatMap((check): readonly Problem[] => {
      try {
        return check();
      } catch (error) {
        // A check reads the replicated state, so one that throws would end each master in turn.
        const details = `a health check failed, so please report this bug: ${messageOf(error)}`;
        return [{ code: 'other', subject: this.#self, details }];
      }
    });
    const codes = Object.keys(PROBLEMS);
    const rankOf = ({ subject, code }: Problem): number =>
      subject === this.#self ? codes.indexOf(code) : codes.length;
    return all.sort((a, b) => rankOf(a) - rankOf(b));
  }
}
