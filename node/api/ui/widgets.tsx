/** Layout elements that several views share. */
import type { ComponentChildren } from 'preact';
import { plainText } from './plain-text.ts';

export type Fact = readonly [name: string, value: ComponentChildren];

/** Shows labelled facts and omits those without a value. With `tiles`, the facts are shown as headline figures. */
export function Facts({
  facts,
  look = 'facts',
}: {
  readonly facts: readonly Fact[];
  readonly look?: 'facts' | 'tiles';
}) {
  return (
    <dl class={look}>
      {facts.map(
        ([name, value]) =>
          value != null && (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ),
      )}
    </dl>
  );
}

interface SectionProps {
  readonly title: string;
  readonly tools?: ComponentChildren;
  readonly children: ComponentChildren;
}

export function Section({ title, tools, children }: SectionProps) {
  return (
    <section class="section" aria-label={title}>
      <div class="title-row">
        <h2>{title}</h2>
        {tools && <div class="buttons">{tools}</div>}
      </div>
      {children}
    </section>
  );
}

interface TableProps<T> {
  readonly rows: readonly T[];
  readonly keyOf: (row: T) => string | number;
  /** Cell renderers by column title. */
  readonly columns: Readonly<Record<string, (row: T) => ComponentChildren>>;
  /** The columns that narrow screens omit. */
  readonly optional?: readonly string[];
  readonly empty: string;
}

export function Table<T>({ rows, keyOf, columns, optional, empty }: TableProps<T>) {
  const classOf = (title: string) => (optional?.includes(title) ? 'optional' : undefined);
  if (rows.length === 0) return <p class="soft">{empty}</p>;
  return (
    <div class="scroll">
      <table data-list>
        <thead>
          <tr>
            {Object.keys(columns).map((title) => (
              <th key={title} scope="col" class={classOf(title)}>
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={keyOf(row)}>
              {Object.entries(columns).map(([title, cell]) => (
                <td key={title} class={classOf(title)}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

interface MeterProps {
  readonly value: number;
  readonly of: number;
  readonly children: ComponentChildren;
}

export function Meter({ value, of, children }: MeterProps) {
  return (
    <span class="meter">
      <span class="track" aria-hidden="true">
        <span style={{ inlineSize: `${of === 0 ? 0 : Math.min(100, (100 * value) / of)}%` }} />
      </span>
      {children}
    </span>
  );
}

const MAX_CHARACTERS = 100_000;

export function TextBlock({ text }: { readonly text: string }) {
  return (
    <div class="output">
      {text.length > MAX_CHARACTERS && (
        <p class="mend">Only the first {formatCount(MAX_CHARACTERS)} characters are shown.</p>
      )}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be reachable by keyboard */}
      <pre tabIndex={0}>{plainText(text.slice(0, MAX_CHARACTERS))}</pre>
    </div>
  );
}

/** Opens a URL of a function, which gets neither this window nor its address. */
export const ExternalLink = ({ url, label = url }: { readonly url: string; readonly label?: string }) =>
  /^https?:\/\//.test(url) ? (
    <a href={url} target="_blank" rel="noopener noreferrer">
      {label}
    </a>
  ) : (
    label
  );

export const ErrorText = ({ error }: { readonly error: string | null }) =>
  error === null ? null : <p class="refusal">{error}</p>;

export const Loading = ({ error }: { readonly error: string | null }) =>
  error === null ? <p class="soft">Loading…</p> : <ErrorText error={error} />;

export const formatCount = (count: number): string => count.toLocaleString('en');

export const formatClock = (at: string | number): string =>
  new Date(at).toLocaleTimeString([], { hourCycle: 'h23' });

interface PagerProps<T> {
  /** The cursors that led to the current page. */
  readonly cursors: readonly T[];
  readonly next: T | null;
  readonly onChange: (cursors: readonly T[]) => void;
}

export function Pager<T>({ cursors, next, onChange }: PagerProps<T>) {
  if (cursors.length === 0 && next === null) return null;
  return (
    <p class="buttons note">
      <button type="button" disabled={cursors.length === 0} onClick={() => onChange(cursors.slice(0, -1))}>
        Previous
      </button>
      <span class="soft">Page {cursors.length + 1}</span>
      <button
        type="button"
        disabled={next === null || next === cursors.at(-1)}
        onClick={() => next !== null && onChange([...cursors, next])}
      >
        Next
      </button>
    </p>
  );
}

interface TextFieldProps {
  readonly label: string;
  readonly name: string;
  readonly placeholder: string;
  readonly required?: boolean;
}

export const TextField = ({ label, ...input }: TextFieldProps) => (
  <label>
    {label}
    <input {...input} autoComplete="off" />
  </label>
);
