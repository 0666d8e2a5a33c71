export interface Finding {
  /** The name of the check. */
  readonly what: string;
  /** `missing`: a node runs with reduced functionality. `failed`: it would not start, or not as configured. */
  readonly state: 'ok' | 'missing' | 'failed';
  /** The result and, for a problem, its consequence and remedy. */
  readonly message: string;
}

export const finding = (what: string, state: Finding['state'], message: string): Finding => ({
  what,
  state,
  message,
});
