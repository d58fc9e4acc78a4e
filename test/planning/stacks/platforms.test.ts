/** Which images a service may run. */
import { expect, test } from 'vitest';

import { matchesImage } from '../../../src/planning/images/reference.ts';
import { eligiblePlatforms, isRunnable } from '../../../src/planning/stacks/platforms.ts';

const nodes = [
  { os: 'linux', arch: 'x86_64', role: 'worker', labels: { 'belt.volume.old': 'true' } },
  { os: 'linux', arch: 'aarch64', role: 'worker', labels: {} },
  { os: 'linux', arch: 's390x', role: 'manager', labels: {}, availability: 'drain' },
];

test.each([
  [[], 'linux/amd64,linux/arm64'],
  [['node.role==manager'], 'linux/s390x'],
  [['node.labels.belt.volume.old==true'], 'linux/amd64'],
  [['node.labels.belt.volume.new==true', 'node.platform.arch==aarch64'], 'linux/arm64'],
])('the constraints %j require %s', (constraints, expected) => {
  expect(eligiblePlatforms({ deploy: { placement: { constraints } } }, nodes).join()).toBe(expected);
});

test('an amd64 node runs 32-bit images and those of unknown platforms, but no Arm image', () => {
  expect([['linux/386'], [], ['linux/arm64']].map((image) => isRunnable(image, ['linux/amd64']))).toEqual([
    true,
    true,
    false,
  ]);
});

test.each([
  ['registry.example/*', 'registry.example/team/web:1', true],
  ['registry.example/*', 'Registry.Example:443/web@sha256:0', true],
  ['registry.example/*', 'registry-example/web', false],
  ['registry.example/web', 'registry.example/web-2', false],
  ['team/*', 'index.docker.io/team/web', true],
  ['docker.io/*', 'team/web', true],
  ['nginx', 'docker.io/library/nginx:1', true],
  ['*', 'localhost:5000/web', true],
])('the trust rule %s covers %s: %s', (pattern, image, expected) => {
  expect(matchesImage(pattern, image)).toBe(expected);
});
