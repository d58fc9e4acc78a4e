/** The part of the configuration that a backup includes. */
import { expect, test } from 'vitest';

import { operatorKeysIn, portableConfig } from '../../src/config/portable-config.ts';

test('merges the files and omits secrets', () =>
  expect(
    portableConfig([
      'driver: ec2\ntoken: abc\nec2:\n  region: eu-west-1\n  secret_key: x\n',
      '',
      'machine_proxy: http://me:word@proxy:3128\nec2:\n  image: ami-1\nnetwork: mesh\n',
    ]),
  ).toBe('driver: ec2\nec2:\n  region: eu-west-1\n  image: ami-1\nnetwork: mesh\n'));

test('is empty if there are no settings', () => expect(portableConfig(['# only a comment\n'])).toBe(''));

test("a controller's backups include the keys that 0.8.0 has stored in a comment", () => {
  const text = 'driver: ec2\n# For backups: {"trust":["a"]}\n';
  expect(portableConfig([text])).toBe('driver: ec2\n');
  expect(portableConfig(operatorKeysIn(text))).toBe('trust:\n  - a\n');
});
