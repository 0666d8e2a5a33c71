/** The common frame of the SVG line charts, with light and dark themes. Pure. */
import { printable } from '../protocols/schema/text.ts';

export interface SvgPage {
  readonly width: number;
  readonly height: number;
  /** The accessible label, for screen readers. */
  readonly label: string;
  readonly title: string;
  readonly subtitle: string;
  /** Maps each line's CSS class to its colours in the light and the dark theme. */
  readonly lines: Readonly<Record<string, readonly [string, string]>>;
  readonly parts: readonly string[];
}

export function svgPage({ width, height, label, title, subtitle, lines, parts }: SvgPage): string {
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
