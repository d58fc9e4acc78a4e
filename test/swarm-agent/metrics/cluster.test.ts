import { deflateRawSync } from 'node:zlib';
import { expect, test } from 'vitest';

import { formatMetrics } from '../../../src/planning/metrics/exposition.ts';
import { clusterMetrics } from '../../../src/swarm-agent/metrics/cluster.ts';
import { Tables } from '../../../src/swarm-agent/store/tables.ts';
import { newCopy } from '../../../src/planning/volumes/copies.ts';

function metricsOf(records) {
  const tables = new Tables();
  for (const [name, value] of Object.entries(records)) tables.settings.set(`note/${name}`, { value });
  return formatMetrics(clusterMetrics({ tables }, null, 100_000)).split('\n');
}

test("operators' records become metrics, also when they are compressed", () => {
  const groups = { groups: { web: {}, db: {} }, history: { paused: { db: { why: 'failed', at: 1 } } } };
  const copy = (node, state) => ({
    ...newCopy({ name: node, nodeId: node, machine: null }, 0),
    state,
    backup: { at: 40_000, node, to: null },
  });
  const copies = [copy('node1', 'current'), copy('node2', 'superseded')];
  const lines = metricsOf({
    groups: `~${deflateRawSync(JSON.stringify(groups)).toString('base64')}`,
    lease: JSON.stringify({ command: 'keep', since: new Date(90_000).toISOString() }),
    data: JSON.stringify({ pages: 1 }),
    'data-0': JSON.stringify([{ name: 'pg', perNode: false, copies, retained: [] }]),
  });
  expect(lines).toEqual(
    expect.arrayContaining([
      'belt_group_paused{group="web"} 0',
      'belt_group_paused{group="db"} 1',
      'belt_controller_last_check_timestamp_seconds 90',
      'belt_volume_backup_age_seconds{volume="pg",node="node1"} 60',
    ]),
  );
  expect(lines.join()).not.toContain('node2');
});

test('an invalid record costs only its own metrics', () => {
  expect(metricsOf({ groups: '~not deflated', lease: '{' })).toContain('belt_backup_last_success_timestamp_seconds 0');
});

test("the controller's open problems are exported until it is uninstalled", () => {
  const withActive = (active) =>
    metricsOf({
      'controller-activity': JSON.stringify({ active, problem: null }),
      'controller-health': JSON.stringify({ heals: false, succeededAt: 0, duties: {} }),
      'open-problems': JSON.stringify({ version: 1, severities: { 'job/a': 'warning' } }),
    }).filter((line) => line.startsWith('belt_problem'));
  expect([withActive('mg0'), withActive(null)]).toEqual([['belt_problem{id="job/a",severity="warning"} 1'], []]);
});
