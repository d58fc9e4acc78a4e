import { expect, test } from 'vitest';
import * as yaml from 'yaml';

import { createInjectedKey } from '../../src/provision/injected-key.ts';
import { mergeCloudInit } from '../../src/provision/cloud-init.ts';

const { userData } = createInjectedKey(['ssh-ed25519 AAAA belt']);
const merged = (userConfig: string): Record<string, unknown> =>
  yaml.parse(mergeCloudInit(userData, `#cloud-config\n${userConfig}`, 'mine.yaml')) as Record<string, unknown>;

test('merges the user’s config and keeps belt’s key, login and boot commands', () => {
  const own = yaml.parse(userData) as Record<string, unknown>;
  expect(merged('')).toEqual(own);
  expect(
    merged('packages: [htop]\nbootcmd: [[mine]]\nssh_authorized_keys: [ssh-rsa BBBB me]\nusers: [{ name: alice }]\n'),
  ).toEqual({
    ...own,
    packages: ['htop'],
    bootcmd: [...(own['bootcmd'] as unknown[]), ['mine']],
    ssh_authorized_keys: ['ssh-ed25519 AAAA belt', 'ssh-rsa BBBB me'],
    users: ['default', { name: 'alice' }],
  });
  expect(mergeCloudInit(userData, '#cloud-config\n', 'mine.yaml')).toMatch(/^#cloud-config\nssh_deletekeys: true\n/);
});

test('preserves YAML that cloud-init parses differently from belt', () => {
  const userConfig =
    "write_files:\n  - { path: /a, permissions: 0644, content: 'off' }\nruncmd:\n  - [ date, -s, '12:30' ]\n" +
    'base: &base { a: yes }\nmore: { <<: *base, b: y }\n';
  expect(mergeCloudInit(userData, `#cloud-config\n${userConfig}`, 'mine.yaml')).toContain(userConfig);
});

test.each([
  ['#!/bin/sh\ntouch x', 'mine.yaml must begin with #cloud-config'],
  ['#cloud-config\na: [', 'mine.yaml is not valid YAML'],
  ['#cloud-config\na: *nothing', 'mine.yaml is not valid YAML'],
  ['#cloud-config\n- a', 'mine.yaml must be a YAML mapping'],
  ['#cloud-config\nssh_deletekeys: false', 'mine.yaml must not set ssh_deletekeys'],
])('%j is refused', (userConfig, reason) => {
  expect(() => mergeCloudInit(userData, userConfig, 'mine.yaml')).toThrow(reason);
});
