/** The dark or light theme. It follows the system until the user chooses one. */
import { signal } from '@preact/signals';
import { orNull } from '../../base/lib/or-null.ts';

const KEY = 'fsched-theme';
const wantsDark = matchMedia('(prefers-color-scheme: dark)');

const remembered = (): string | null => orNull(() => localStorage.getItem(KEY));

const isDark = (said: string | null): boolean => (said === null ? wantsDark.matches : said === 'dark');

/** Components that paint on a canvas depend on this signal to redraw when the theme changes. */
export const dark = signal(isDark(remembered()));
wantsDark.addEventListener('change', () => {
  dark.value = isDark(remembered());
});
dark.subscribe((value) => {
  document.documentElement.dataset.theme = value ? 'dark' : 'light';
});

export function toggleTheme(): void {
  dark.value = !dark.value;
  try {
    localStorage.setItem(KEY, dark.value ? 'dark' : 'light');
  } catch {
    // Without storage, the choice lasts until the page is reloaded.
  }
}

export function ThemeButton() {
  return (
    <button type="button" class="plain" onClick={toggleTheme}>
      {dark.value ? 'Light' : 'Dark'}
    </button>
  );
}
