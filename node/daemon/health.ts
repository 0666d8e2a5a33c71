/** The health warnings of this node. Each component registers its check where it is created. */

/** Returns a warning for the operator, or nothing while the component is healthy. */
type HealthCheck = () => string | null | undefined;

export class Health {
  readonly #checks: HealthCheck[] = [];

  add(check: HealthCheck): void {
    this.#checks.push(check);
  }

  /** For a warning that may explain the others. */
  addFirst(check: HealthCheck): void {
    this.#checks.unshift(check);
  }

  warnings(): string[] {
    return this.#checks.flatMap((check) => check() ?? []);
  }
}
