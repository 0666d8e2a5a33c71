/** The key bindings of `fsched top`, modelled on k9s. Pure. */
import type { Key } from 'node:readline';

export interface View {
  readonly screen: 'list' | 'run' | 'functions' | 'help';
  /** The id of the run under the cursor. If it is null or no longer listed, the first run is selected. */
  readonly selected: string | null;
  /** The scroll offset of the text screens, in lines. */
  readonly scrolled: number;
  readonly filter: string;
  readonly isTyping: boolean;
  /** The run whose cancellation awaits confirmation. */
  readonly pendingCancel: string | null;
}

export const FIRST_VIEW: View = {
  screen: 'list',
  selected: null,
  scrolled: 0,
  filter: '',
  isTyping: false,
  pendingCancel: null,
};

/** A side effect that a key requests, beyond changing the view. */
export type Action =
  { readonly type: 'quit' | 'interrupt' } | { readonly type: 'cancel'; readonly run: string };

interface Step {
  readonly view: View;
  readonly action: Action | null;
}

export interface Listed {
  /** Ids of the runs that pass the filter, from top to bottom. */
  readonly ids: readonly string[];
  /** The listed runs that can be cancelled. */
  readonly active: ReadonlySet<string>;
  /** How many lines a page has. */
  readonly page: number;
  /** The number of lines of a text screen beyond its first page. */
  readonly below: number;
}

export const KEYS: readonly (readonly [keys: string, what: string])[] = [
  ['↑ ↓  k j', 'select a run; PgUp and PgDn page, g and G jump'],
  ['Enter', "show the run's details"],
  ['c', 'cancel the run, after confirmation'],
  ['f', 'show the calls and cache ways of all functions'],
  ['/', 'filter runs by id, function, state, node or tenant'],
  ['Esc', 'go back, or clear the filter'],
  ['q  Ctrl-C', 'quit'],
];

export function press(view: View, character: string | undefined, key: Key, listed: Listed): Step {
  const stay = (changes: Partial<View> = {}): Step => ({ view: { ...view, ...changes }, action: null });
  if (key.ctrl && key.name === 'c') return { view, action: { type: 'interrupt' } };
  if (view.pendingCancel !== null) {
    const isMeant = character === 'y' || character === 'Y';
    return {
      view: { ...view, pendingCancel: null },
      action: isMeant ? { type: 'cancel', run: view.pendingCancel } : null,
    };
  }
  if (view.isTyping) return stay(type(view, character, key));
  const selected = selectedOf(view, listed.ids);
  switch (key.name ?? character) {
    case 'q':
      return view.screen === 'list' ? { view, action: { type: 'quit' } } : stay({ screen: 'list' });
    case 'escape':
      return stay(view.screen === 'list' ? { filter: '' } : { screen: 'list' });
    case 'return':
    case 'enter':
      return stay(
        view.screen !== 'list'
          ? { screen: 'list' }
          : selected === null
            ? {}
            : { screen: 'run', selected, scrolled: 0 },
      );
    case 'c':
      return stay(
        selected !== null && (view.screen === 'list' || view.screen === 'run') && listed.active.has(selected)
          ? { pendingCancel: selected }
          : {},
      );
  }
  if (character === '?') return stay({ screen: view.screen === 'help' ? 'list' : 'help', scrolled: 0 });
  if (character === 'f')
    return stay({ screen: view.screen === 'functions' ? 'list' : 'functions', scrolled: 0 });
  if (character === '/' && view.screen === 'list') return stay({ isTyping: true, filter: '' });
  const by = stepOf(character, key, listed.page);
  if (view.screen !== 'list') return stay({ scrolled: within(listed.below, view.scrolled + by) });
  const at = Math.max(0, selected === null ? 0 : listed.ids.indexOf(selected));
  return stay(by === 0 ? {} : { selected: listed.ids[within(listed.ids.length - 1, at + by)] ?? null });
}

const within = (most: number, wanted: number): number => Math.max(0, Math.min(most, wanted));

/** The selected run, or the first run if the selected one is no longer listed. */
export const selectedOf = ({ selected }: Pick<View, 'selected'>, ids: readonly string[]): string | null =>
  selected !== null && ids.includes(selected) ? selected : (ids[0] ?? null);

function type({ filter }: View, character: string | undefined, key: Key): Partial<View> {
  if (key.name === 'return' || key.name === 'enter') return { isTyping: false };
  if (key.name === 'escape') return { isTyping: false, filter: '' };
  if (key.name === 'backspace') return { filter: Array.from(filter).slice(0, -1).join('') };
  const isText = character !== undefined && !key.ctrl && !key.meta && !/\p{Cc}/u.test(character);
  return isText ? { filter: filter + character } : {};
}

function stepOf(character: string | undefined, { name }: Key, page: number): number {
  if (character === 'G' || name === 'end') return Number.POSITIVE_INFINITY;
  if (character === 'g' || name === 'home') return Number.NEGATIVE_INFINITY;
  if (character === 'j' || name === 'down') return 1;
  if (character === 'k' || name === 'up') return -1;
  if (name === 'pagedown' || name === 'space') return page;
  return name === 'pageup' ? -page : 0;
}
