/** The open problems as a metric. Pure. */
import { gauge, type Metric } from './exposition.ts';

export function problemMetric(severities: Readonly<Record<string, string>>): Metric {
  return gauge(
    'belt_problem',
    'An open problem, as belt swarm status --json lists it.',
    Object.entries(severities).map(([id, severity]) => [{ id, severity }, 1]),
  );
}
