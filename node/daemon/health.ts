/** The health warnings of this node. Each component registers its check where it is created. */

/** Returns a warning for the operator, or nothing while the component is healthy. */
type HealthCheck = () => string | null | undefined;

export class Health {
  readonly #checks: HealthCheck[] = [];

  add(check: HealthCheck): void {
    this.#checks.push(check);
  }

  /** Registers a check ahead of all others. Use this for a warning that may be the cause of other warnings. */
  addFirst(check: HealthCheck): void {
    this.#checks.unshift(check);
  }

  warnings(): string[] {
    return this.#checks.flatMap((check) => check() ?? []);
  }
}
