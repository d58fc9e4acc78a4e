/** Which nodes answered a scrape, as a metric. Pure. */
import { gauge, type Metric } from './exposition.ts';

export function scrapeMetric(nodes: readonly { readonly name: string; readonly ok: boolean }[]): Metric {
  const answered = nodes.map(({ name, ok }) => [{ node: name }, Number(ok)] as const);
  return gauge('belt_scrape_success', 'Whether the node reported its metrics.', answered);
}
