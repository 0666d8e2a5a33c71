/** A small chart of call statistics over time. */
import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import type { Slot } from './call-series.ts';
import { dark } from './theme.tsx';
import { formatClock } from './widgets.tsx';

const HEIGHT = 150;

export interface Series<T> {
  readonly label: string;
  /** A CSS variable. */
  readonly colour: string;
  readonly read: (interval: T) => number | null;
}

interface TimeChartProps<T> {
  readonly title: string;
  readonly kind: 'bars' | 'lines';
  readonly slots: readonly Slot<T>[];
  /** Later series are drawn over earlier ones. */
  readonly series: readonly Series<T>[];
}

export function TimeChart<T>({ title, kind, slots, series }: TimeChartProps<T>) {
  const place = useRef<HTMLDivElement>(null);
  const data: uPlot.AlignedData = [
    slots.map(({ atMs }) => atMs / 1000),
    ...series.map((each) => slots.map(({ interval }) => (interval ? each.read(interval) : null))),
  ];
  useEffect(() => {
    const element = place.current;
    if (element === null) return;
    const plot = new uPlot(optionsFor(element, { kind, series }), data, element);
    const observer = new ResizeObserver(() => plot.setSize({ width: element.clientWidth, height: HEIGHT }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      plot.destroy();
    };
  }, [JSON.stringify(data), dark.value]);
  return (
    <div class="chart">
      <div class="title-row">
        <h3>{title}</h3>
        <ul class="legend">
          {series.map(({ label, colour }) => (
            <li key={label}>
              <span class="swatch" style={{ background: `var(${colour})` }} />
              {label}
            </li>
          ))}
        </ul>
      </div>
      <div ref={place} role="img" aria-label={title} style={{ blockSize: `${HEIGHT}px` }} />
    </div>
  );
}

function optionsFor<T>(
  element: HTMLElement,
  { kind, series }: Pick<TimeChartProps<T>, 'kind' | 'series'>,
): uPlot.Options {
  const style = getComputedStyle(element);
  const resolve = (name: string): string => style.getPropertyValue(name).trim();
  const axis = { stroke: resolve('--soft'), font: `11px ${style.fontFamily}`, ticks: { show: false } };
  const bars = uPlot.paths.bars?.({ size: [0.8] });
  return {
    width: element.clientWidth,
    height: HEIGHT,
    legend: { show: false },
    cursor: { show: false },
    scales: {
      x: { range: (_, min, max) => [min - 5, max + 5] },
      y: { range: (_, __, max) => [0, Math.max(kind === 'bars' ? 4 : 1, 1.1 * max)] },
    },
    axes: [
      {
        ...axis,
        size: 24,
        space: 80,
        grid: { show: false },
        values: (_, splits) => splits.map((seconds) => formatClock(1000 * seconds)),
      },
      { ...axis, size: 50, space: 24, grid: { stroke: resolve('--line'), width: 1 } },
    ],
    series: [
      {},
      ...series.map(({ colour }) =>
        kind === 'bars' && bars
          ? { paths: bars, fill: resolve(colour), width: 0, points: { show: false } }
          : { stroke: resolve(colour), width: 2, points: { show: true, size: 4, fill: resolve(colour) } },
      ),
    ],
  };
}
