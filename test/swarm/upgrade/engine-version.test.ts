/** Resolves a user-specified engine version to a package version. */
import { expect, test } from 'vitest';

import { chooseVersion, compareEngines, isOlderThan, readOffer } from '../../../src/swarm/upgrade/engine-version.ts';

const OUTPUT = `package docker-ce
installed 5:25.0.5-1~debian.12~bookworm
running 25.0.5
offered 5:28.5.1-1~debian.12~bookworm
offered 5:26.1.4-1~debian.12~bookworm
offered 5:26.1.3-1~debian.12~bookworm
offered 5:2.6.1-1
`;

test('parses the available versions', () => {
  const offer = readOffer(OUTPUT);
  expect([offer.package, offer.running, offer.held, offer.offered.length]).toEqual(['docker-ce', '25.0.5', false, 4]);
  expect(readOffer('packager other\n')).toMatchObject({ package: null, offered: [] });
  expect(readOffer('package docker.io\nheld yes\n').held).toBe(true);
});

test.each([
  ['28', '5:28.5.1-1~debian.12~bookworm'],
  ['26.1', '5:26.1.4-1~debian.12~bookworm'],
  ['26.1.3', '5:26.1.3-1~debian.12~bookworm'],
  ['5:26.1.3-1~debian.12~bookworm', '5:26.1.3-1~debian.12~bookworm'],
  ['2', '5:2.6.1-1'],
])('%s is %s', (wanted, version) => {
  expect(chooseVersion('node1', readOffer(OUTPUT), wanted)).toBe(version);
});

test('rejects an unavailable version and lists the available ones', () => {
  expect(() => chooseVersion('node1', readOffer(OUTPUT), '27')).toThrow(
    'docker-ce 27 not found in the package repositories of node1 (available: 5:28.5.1-1~debian.12~bookworm, 5:26.1.4',
  );
  expect(() => chooseVersion('node1', readOffer(''), '27')).toThrow('node1: apt or dnf is required');
});

test.each([
  ['20.10.24+dfsg1-1', '26.1.5', -1],
  ['5:26.1.5-1', '26.1.5', 0],
  ['26.1', '26.1.0', 0],
  ['28.0', '26.9.9', 1],
])('compares %s with %s', (a, b, sign) => {
  expect(Math.sign(compareEngines(a, b))).toBe(sign);
});

test.each([
  ['26.1.5+dfsg1', '26.1', false],
  ['20.10.24+dfsg1', '26', true],
  ['26.1.5+dfsg1', '5:26.1.6-1~debian.13', true],
  ['27.0.1', '26.1.5', false],
  ['', '26', false],
])('%s is older than %s: %s', (running, wanted, isOlder) => {
  expect(isOlderThan(running, wanted)).toBe(isOlder);
});
