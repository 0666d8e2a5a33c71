/** The health warnings of this node. Each component registers its check where it is created. */
import { MAX_TROUBLE_LENGTH, MAX_TROUBLES } from '../../protocols/schema/capacity.ts';
import { messageOf } from '../../protocols/schema/outcome.ts';
import { shortened } from '../../protocols/schema/text.ts';

/** Returns a warning for the operator, or nothing while the component is healthy. */
type HealthCheck = () => string | null | undefined;

const SEPARATOR = '; ';

/** A check reads the replicated state, so one that throws would end each master in turn. */
function warningOf(check: HealthCheck): string | null {
  try {
    return check() ?? null;
  } catch (error) {
    return `a health check failed, so please report this bug: ${messageOf(error)}`;
  }
}

export class Health {
  readonly #checks: HealthCheck[] = [];

  add(check: HealthCheck): void {
    this.#checks.push(check);
  }

  /** Registers a check ahead of all others. Use this for a warning that may be the cause of other warnings. */
  addFirst(check: HealthCheck): void {
    this.#checks.unshift(check);
  }

  /** They fit a node's status. If there are too many, the last ones share one entry. */
  warnings(): string[] {
    const all = this.#checks.flatMap((check) => warningOf(check) ?? []);
    if (all.length > MAX_TROUBLES) {
      const rest = all.splice(MAX_TROUBLES - 1);
      const share = Math.floor(MAX_TROUBLE_LENGTH / rest.length) - SEPARATOR.length;
      all.push(rest.map((warning) => shortened(warning, share)).join(SEPARATOR));
    }
    return all.map((warning) => shortened(warning, MAX_TROUBLE_LENGTH));
  }
}
