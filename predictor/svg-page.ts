/** The common frame of the SVG line charts, with light and dark themes. Pure. */
import { printable } from '../protocols/schema/text.ts';

/** The usual width of a chart, and the margins to the left and right of its plot. */
export const WIDTH = 720;
export const MARGINS = { left: 64, right: 24 } as const;

export interface SvgPage {
  /** @default WIDTH */
  readonly width?: number;
  readonly height: number;
  /** The accessible label, for screen readers. */
  readonly label: string;
  readonly title: string;
  readonly subtitle: string;
  /** Maps each line's CSS class to its colours in the light and the dark theme. */
  readonly lines: Readonly<Record<string, readonly [string, string]>>;
  readonly parts: readonly string[];
}

export function svgPage({ width = WIDTH, height, label, title, subtitle, lines, parts }: SvgPage): string {
  const rules = (paper: string, ink: string, soft: string, grid: string, side: 0 | 1): string => `
  .paper { fill: ${paper}; } text { font: 13px system-ui, sans-serif; fill: ${ink}; }
  .title { font-size: 17px; font-weight: 600; } .soft { fill: ${soft}; font-size: 12px; } .grid { stroke: ${grid}; }
  path { fill: none; stroke-width: 2; } .more { stroke-dasharray: 6 4; }
${Object.entries(lines)
  .map(([name, colours]) => `  .${name} { stroke: ${colours[side]}; }`)
  .join('\n')}
`;
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}" role="img" aria-label="${escapeXml(label)}">
<style>${rules('#ffffff', '#1c2430', '#5b6675', '#dfe4ea', 0)}  @media (prefers-color-scheme: dark) {${rules('#12161c', '#e8edf3', '#9aa7b6', '#2b333d', 1)}  }
</style>
<rect class="paper" width="${width}" height="${height}"/>
<text class="title" x="20" y="28">${escapeXml(title)}</text>
<text class="soft" x="20" y="48">${escapeXml(subtitle)}</text>
${parts.join('\n')}
</svg>
`;
}

/** Rounds a coordinate. */
export const round = (value: number): number => Math.round(value * 10) / 10;

/** A horizontal grid line, with its label on the y axis. */
export const gridRow = (y: number, label: string): string =>
  `<line class="grid" x1="${MARGINS.left}" x2="${WIDTH - MARGINS.right}" y1="${y}" y2="${y}"/>` +
  `<text class="soft" text-anchor="end" x="${MARGINS.left - 8}" y="${y + 4}">${label}</text>`;

/** A label on the x axis. */
export const columnLabel = (x: number, y: number, label: string): string =>
  `<text class="soft" text-anchor="middle" x="${x}" y="${y}">${label}</text>`;

/** A sample of the line with the CSS class `line`, followed by its name. */
export const legendEntry = (line: string, x: number, y: number, name: string): string =>
  `<path class="${line}" d="M${x},${y - 4}h20"/><text x="${x + 26}" y="${y}">${escapeXml(name)}</text>`;

const ENTITIES: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
};

/** Escapes text for XML, and replaces bidirectional control characters and the characters that XML forbids. */
export function escapeXml(text: string): string {
  return printable(text)
    .replace(/[^\t\n\r\u0020-\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]/gu, '\ufffd')
    .replace(/[&<>"']/g, (character) => ENTITIES[character] ?? character);
}
