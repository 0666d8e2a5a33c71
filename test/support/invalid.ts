/** Passes a value that is wrong on purpose, to test how it is refused. A fake needs a real type instead. */
export const invalid = (value: unknown): never => value as never;
