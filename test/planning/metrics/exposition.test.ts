import * as fc from '../../property.ts';
import { expect, test } from 'vitest';

import {
  counter,
  formatMetrics,
  gauge,
  mergeMetrics,
  parseMetrics,
  withLabels,
} from '../../../src/planning/metrics/exposition.ts';

test('missing values and empty labels are left out', () => {
  const metrics = [
    gauge('absent', 'Absent.', null),
    counter('bytes_total', 'Bytes.', [
      [{ device: 'a"b\\', stack: '' }, 1e21],
      [{ device: 'c' }, Number.NaN],
    ]),
  ];
  expect(formatMetrics(metrics)).toBe(
    '# HELP bytes_total Bytes.\n# TYPE bytes_total counter\nbytes_total{device="a\\"b\\\\"} 1e+21\n',
  );
});

test('any printable label value survives formatting and parsing', async () => {
  await fc.assert(
    fc.property(fc.string({ minLength: 1 }), fc.nat(), (text, value) => {
      const metrics = [gauge('up', 'Up.', [[{ a: text, b: `${text}",c="` }, value]])];
      expect(parseMetrics(formatMetrics(metrics))).toEqual(metrics);
    }),
  );
});

test("a machine's invalid lines, reserved labels and control characters never reach Prometheus or a terminal", () => {
  const lines = [
    '# HELP up Up \u001b[2J',
    '# TYPE up histogram',
    'up{a="1" 1',
    'up{__name__="other"} 1',
    'up{a="1",a="2"} nonsense',
    'undeclared 1',
    `up{a="${'x'.repeat(5000)}"} 1`,
    'up{a="\u001b[2J"} 2',
  ];
  expect(formatMetrics(parseMetrics(lines.join('\n')))).toBe('# HELP up Up ?[2J\n# TYPE up gauge\nup{a="?[2J"} 2\n');
});

test('merged nodes declare each metric once, and cannot claim the name of another node', () => {
  const claimed = [gauge('up', 'Up.', [[{ node: 'mg0' }, 1]])];
  const merged = mergeMetrics(['node1', 'node2'].flatMap((node) => withLabels(claimed, { node })));
  expect(formatMetrics(merged)).toBe('# HELP up Up.\n# TYPE up gauge\nup{node="node1"} 1\nup{node="node2"} 1\n');
});
