/** Identifies functions by name. The dashboard uses this too, so it imports no schema. */

/** Returns a key that identifies a function. It includes the tenant, because names are unique only within a tenant. */
export const functionKey = (of: { readonly tenant?: string; readonly name: string }): string =>
  `${of.tenant ?? 'default'}/${of.name}`;

/** Returns the names that a reference may mean, because a name can itself end like a version or an alias. */
export const namesIn = (reference: string): string[] => [reference, reference.replace(/@[\w-]+$/, '')];

/** Whether `reference` names the function, or one of its versions or aliases. */
export const refersTo = (name: string, reference = ''): boolean => namesIn(reference).includes(name);
