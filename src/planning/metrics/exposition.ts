/** Metrics as data, and the Prometheus text format. Pure. */

export type Labels = Readonly<Record<string, string>>;

export interface Sample {
  readonly labels: Labels;
  readonly value: number;
}

export interface Metric {
  readonly name: string;
  readonly help: string;
  readonly type: 'gauge' | 'counter';
  readonly samples: readonly Sample[];
}

/** One value without labels, or values with their labels. Missing values are left out. */
type Values = number | null | undefined | readonly (readonly [Labels, number | null | undefined])[];

/** Prometheus 3 rejects a scrape without this header. */
export const CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

function metric(type: Metric['type'], name: string, help: string, values: Values): Metric {
  const pairs = typeof values === 'object' && values !== null ? values : [[{}, values] as const];
  const samples = pairs.flatMap(([labels, value]) => (value == null || Number.isNaN(value) ? [] : { labels, value }));
  return { name, help, type, samples };
}

export const gauge = (name: string, help: string, values: Values): Metric => metric('gauge', name, help, values);
export const counter = (name: string, help: string, values: Values): Metric => metric('counter', name, help, values);

const escaped = (text: string): string =>
  text.replace(/[\\"\n]/g, (character) => (character === '\n' ? '\\n' : `\\${character}`));

/** An empty label is the same as a missing one in Prometheus. */
function formatLabels(labels: Labels): string {
  let text = '';
  for (const name in labels) if (labels[name]) text += `,${name}="${escaped(labels[name])}"`;
  return text === '' ? '' : `{${text.slice(1)}}`;
}

/** Leaves out metrics without samples. */
export function formatMetrics(metrics: readonly Metric[]): string {
  let text = '';
  for (const { name, help, type, samples } of metrics) {
    if (samples.length > 0) text += `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
    for (const { labels, value } of samples) text += `${name}${formatLabels(labels)} ${value}\n`;
  }
  return text;
}

const COMMENT = /^# (HELP|TYPE) ([a-zA-Z_]\w*) ([^\\]*)$/;
const SAMPLE = /^([a-zA-Z_]\w*)(?:\{(.*)\})? (\S+)$/s;
const LABEL = /(?!__)([a-zA-Z_]\w*)="((?:[^"\\]|\\[\\"n])*)"(?:,|$)/y;
const LINE_MAX = 2048;

function parseLabels(text: string): Labels | null {
  const entries: [string, string][] = [];
  for (LABEL.lastIndex = 0; LABEL.lastIndex < text.length;) {
    const [, name, value = ''] = LABEL.exec(text) ?? [];
    if (name === undefined) return null;
    // Control characters could reach a terminal.
    const plain = value.replace(/\p{Cc}/gu, '?');
    entries.push([name, plain.replace(/\\(.)/g, (_escape, next: string) => (next === 'n' ? ' ' : next))]);
  }
  return Object.fromEntries(entries);
}

/**
 * Parses what {@link formatMetrics} writes. The text comes from a machine, and one invalid line would make Prometheus
 * reject a whole scrape, so invalid lines are dropped.
 */
export function parseMetrics(text: string): Metric[] {
  const metrics = new Map<string, { name: string; help: string; type: Metric['type']; samples: Sample[] }>();
  for (const line of text.split('\n')) {
    if (line.length > LINE_MAX) continue;
    const [, keyword, declared, rest = ''] = line.startsWith('#') ? (COMMENT.exec(line) ?? []) : [];
    if (declared !== undefined) {
      const known = metrics.get(declared) ?? { name: declared, help: '', type: 'gauge', samples: [] };
      if (keyword === 'HELP') known.help = rest.replace(/[^ -~]/g, '?');
      else if (rest === 'counter') known.type = rest;
      metrics.set(declared, known);
      continue;
    }
    const [, name = '', labelText = '', valueText] = SAMPLE.exec(line) ?? [];
    const [labels, value] = [parseLabels(labelText), Number(valueText)];
    if (labels !== null && Number.isFinite(value)) metrics.get(name)?.samples.push({ labels, value });
  }
  return [...metrics.values()];
}

/** Sets `labels` on every sample, in place of any that the machine supplied. */
export function withLabels(metrics: readonly Metric[], labels: Labels): Metric[] {
  return metrics.map((one) => ({
    ...one,
    samples: one.samples.map((sample) => ({ ...sample, labels: { ...labels, ...sample.labels, ...labels } })),
  }));
}

/** Joins the metrics that have the same name, because the format allows each name only once. */
export function mergeMetrics(metrics: readonly Metric[]): Metric[] {
  return [...Map.groupBy(metrics, ({ name }) => name).values()].map((same) => ({
    ...(same[0] as Metric),
    samples: same.flatMap(({ samples }) => samples),
  }));
}
