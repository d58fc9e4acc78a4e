/** CPU, memory and network charts of the cluster, a node or a service. */
import 'uplot/dist/uPlot.min.css';
import type { VNode } from 'preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';

import { bytes, clock, percent, rate } from '../format.ts';
import type { Details, Sample } from '../model.ts';
import { color, useTheme } from '../theme.ts';
import { Card } from './basics.tsx';
import { useWidth } from './use-width.ts';

interface Metric {
  readonly title: string;
  /** Each line's position in a `Sample`, its color and its label. */
  readonly lines: readonly (readonly [index: 1 | 2 | 3 | 4, color: string, label: string])[];
  readonly format: (value: number | null) => string;
  /** The lowest top of the scale, so that noise does not look like load. */
  readonly floor: number;
}

const CPU: Metric = { title: 'CPU', lines: [[1, 'notice', '']], format: percent, floor: 10 };
const MEMORY: Metric = { title: 'Memory', lines: [[2, 'memory', '']], format: bytes, floor: 1e6 };
const NETWORK: Metric = {
  title: 'Network',
  lines: [
    [3, 'ok', 'in'],
    [4, 'warning', 'out'],
  ],
  format: rate,
  floor: 1e3,
};
const HEIGHT = 132;
/** The shortest time axis, in seconds. */
const SPAN_MIN = 60;

function options({ lines, format, floor }: Metric, width: number, onHover: (at: number | null) => void) {
  const axis = { stroke: color('muted'), font: '11px system-ui, sans-serif', ticks: { show: false } };
  return {
    width,
    height: HEIGHT,
    padding: [10, 16, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, points: { show: false } },
    scales: {
      x: { range: (_plot, min, max) => [Math.min(min, max - SPAN_MIN), max] },
      y: { range: (_plot, _min, max) => [0, Math.max(floor, (max ?? 0) * 1.15)] },
    },
    axes: [
      {
        ...axis,
        size: 24,
        space: 64,
        incrs: [60, 120, 300, 600, 900],
        grid: { show: false },
        values: (_plot, times) => times.map((seconds) => clock(seconds * 1000).slice(0, 5)),
      },
      {
        ...axis,
        size: 66,
        space: 20,
        grid: { stroke: color('line'), width: 1 },
        values: (_plot, values) => values.map(format),
      },
    ],
    series: [
      {},
      ...lines.map(([, name]) => ({
        stroke: color(name),
        fill: `${color(name)}22`,
        width: 1.5,
        points: { show: false },
      })),
    ],
    hooks: { setCursor: [(plot) => onHover(plot.cursor.idx ?? null)] },
  } satisfies uPlot.Options;
}

function Chart({ metric, history, unit }: { metric: Metric; history: readonly Sample[]; unit: string }): VNode {
  const box = useRef<HTMLDivElement>(null);
  const [width, theme] = [useWidth(box), useTheme()];

  const isLoading = history.length === 0;
  const [plot, setPlot] = useState<uPlot | null>(null);
  const [hovered, setHovered] = useState<number | null>(null);
  // The options contain the theme's colors.
  useEffect(() => {
    if (box.current === null || width === 0 || isLoading) return;
    const created = new uPlot(options(metric, width, setHovered), undefined, box.current);
    setPlot(created);
    return () => created.destroy();
  }, [metric, width, theme, isLoading]);
  useEffect(() => {
    const values = metric.lines.map(([index]) => history.map((sample) => sample[index]));
    plot?.setData([history.map(([at]) => at / 1000), ...values]);
  }, [plot, metric, history]);
  const sample = history.at(hovered ?? -1);
  const figures = metric.lines.map(([index, name, label]) => (
    <span key={index} class={label && `key tone-${name}`}>
      <b>{metric.format(sample?.[index] ?? null)}</b> {label || (hovered === null && unit)}
    </span>
  ));
  return (
    <Card title={metric.title} source="usage" aside={[hovered !== null && sample && clock(sample[0]), figures]}>
      <div class="chart" ref={box} role="img" aria-label={`${metric.title} over time`} />
    </Card>
  );
}

/** `cpuUnit` says what 100% is. */
export function Charts({ details, cpuUnit }: { details: Details | null; cpuUnit: string }): VNode {
  const { history = [], memoryTotalBytes: total = null } = details ?? {};
  const memory = useMemo(() => ({ ...MEMORY, floor: total ?? MEMORY.floor }), [total]);
  if (details !== null && history.length === 0)
    return <Card title="Load" source="usage" class="flush" aside="Not measured yet" />;
  return (
    <div class="charts">
      <Chart metric={CPU} history={history} unit={cpuUnit} />
      <Chart metric={memory} history={history} unit={total === null ? '' : `of ${bytes(total)}`} />
      <Chart metric={NETWORK} history={history} unit="" />
    </div>
  );
}
