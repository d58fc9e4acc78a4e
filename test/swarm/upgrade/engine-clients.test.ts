/** Warnings about Docker clients that are incompatible with a new engine version. */
import { expect, test } from 'vitest';

import { areIncompatible, clientWarnings } from '../../../src/swarm/upgrade/engine-clients.ts';

test.each([
  ['20.10.24', '29.0.1', true],
  ['29.1.0', '24.0.9', true],
  ['29.2.1', '20.10.24+dfsg1', true],
  ['29.3.0', '20.10.24', false],
  ['29.5.2', '20.10.24', false],
  ['29.5.2', '19.03.15', false],
  ['29.5.2', '18.09.1', true],
  ['29.1.3', 'dev', false],
  ['25.0.5', '29.0.1', false],
  ['28.5.2', '20.10.24', false],
])('docker %s and engine %s', (client, engine, incompatible) => {
  expect([areIncompatible(client, engine), areIncompatible(engine, client)]).toEqual([incompatible, incompatible]);
});

test('does not warn unless an upgraded engine is incompatible with a client', () => {
  expect(clientWarnings([], '20.10.24', null)).toEqual([]);
  expect(clientWarnings(['26.1.5'], '20.10.24', null)).toEqual([]);
  expect(clientWarnings(['29.0.1'], null, null)).toEqual([]);
  expect(clientWarnings(['29.0.1'], '20.10.24', null)).toEqual([
    'The local docker client 20.10.24 has no API version in common with Docker Engine 29.0.1. Install a matching client.',
  ]);
});

test('the warning names the engine that is incompatible', () => {
  expect(clientWarnings(['26.1.5', '29.1.3'], '20.10.24', null)).toEqual([expect.stringContaining('Engine 29.1.3')]);
});
