/** The phrase that follows a member's name in an event description, for the CLI and the dashboard. */
export const MEMBER_WORDS = {
  'member-joined': 'has joined',
  'member-left': 'was removed',
  'member-drained': 'is drained: it accepts no new runs',
  'member-undrained': 'accepts runs again',
} as const;

/** Returns the name of an event's node, or the end of the node's id if the name is unknown. */
export const nodeOf = (event: { readonly node: string | null; readonly node_name: string | null }): string =>
  event.node_name ?? `…${event.node?.slice(-6)}`;
