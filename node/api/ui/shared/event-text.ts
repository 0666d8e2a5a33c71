/** The phrase that follows a member's name in an event description, for the CLI and the dashboard. */
export const MEMBER_WORDS = {
  'member-joined': 'has joined',
  'member-left': 'was removed',
  'member-drained': 'is drained: it accepts no new runs',
  'member-undrained': 'accepts runs again',
} as const;
