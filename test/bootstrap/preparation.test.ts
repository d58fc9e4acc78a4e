import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { machine } from 'node:os';
import { expect, test } from 'vitest';

import { evaluateConfig } from '../../src/bootstrap/evaluate-config.ts';
import { parseHost } from '../../src/bootstrap/host-facts.ts';
import { preparationCommand, preparationScript, secretSetting } from '../../src/bootstrap/preparation.ts';
import { pinnedRuntime, registryForMachines } from '../../src/bootstrap/runtime-download.ts';
import { runtimeProgram } from '../../src/bootstrap/runtime-program.ts';
import { createInjectedKey } from '../../src/provision/injected-key.ts';

const DOCKER = { kind: 'docker', version: '', installUrl: '' };
const registry = 'https://npm.example/';

test("the pinned checksums belong to the lock file's runtime", async () => {
  const program = readFileSync(await runtimeProgram(machine()));

  expect(pinnedRuntime(machine())).toMatchObject({ sha256: hash('sha256', program), size: program.length });
  for (const arch of ['x86_64', 'aarch64']) expect(pinnedRuntime(arch).packageSha512).toMatch(/^[0-9a-f]{128}$/);
});

test.each([
  ['https://registry.npmjs.org', 'https://registry.npmjs.org/'],
  ['https://alice:secret@npm.example/api/npm/npm-remote-cache/', 'https://npm.example/api/npm/npm-remote-cache/'],
  ['https://npm.example/?token=secret', null],
  ['https://npm.example/x7Kq2LmN9pRs4TuV/team/', null],
  ['https://npm.example/4f1c2d3e-aaaa-bbbb-cccc-0123456789ab/', null],
  ['file:///srv/npm', null],
])('machines get the registry %s as %s', (configured, expected) => {
  expect(registryForMachines(configured)).toBe(expected);
});

test.each([
  [{ proxy: 'http://proxy:3128', installUrl: 'https://get.docker.com' }, null],
  [{ proxy: 'http://alice:secret@proxy:3128' }, 'machine_proxy'],
  [{ installUrl: 'https://files.example/install.sh?signature=1' }, 'engine_install_url'],
  [{ config: { 'registry-mirrors': ['https://alice:secret@mirror.example'] } }, 'engine_config'],
  [{ config: { 'log-driver': 'splunk', 'log-opts': { 'splunk-token': 'secret' } } }, 'engine_config'],
  [{ config: { 'log-opts': { 'max-size': '1m' } } }, null],
  [{ kind: 'none', installUrl: 'https://alice:secret@files.example/' }, null],
])('with %j, the setting with a secret is %s', (changes, expected) => {
  expect(secretSetting({ ...DOCKER, ...changes })).toBe(expected);
});

test.each([
  {},
  { kind: 'none' },
  { source: 'docker-ce', version: '28.5', proxy: 'http://proxy:3128', config: { labels: ["a=it's $(b)"] } },
  { installUrl: 'https://get.docker.com' },
])('the script for %j is valid, and leaves 2 KB of the limit on EC2', (changes) => {
  const preparation = { engine: { ...DOCKER, ...changes }, registry };
  execFileSync('sh', ['-n'], { input: preparationScript(preparation) });

  const { userData } = createInjectedKey([`ssh-ed25519 ${'A'.repeat(68)}`], preparationCommand(preparation));
  expect(userData.length).toBeLessThan(16_384 - 2_048);
});

test('engine: none installs only the runtime and the kernel settings', () => {
  const script = preparationScript({ engine: { ...DOCKER, kind: 'none', proxy: 'http://proxy:3128' }, registry });

  expect(new Set(script.match(/^begin \S+/gm))).toEqual(new Set(['begin runtime', 'begin kernel']));
});

test('a first bootstrap applies the current engine_config to the unused engine that was installed at boot', () => {
  const facts = {
    engine: ['/usr/sbin/dockerd'],
    daemon: ['0 /usr/sbin/dockerd'],
    'engine-config': [btoa('{"data-root":"/data","mtu":1400,"log-opts":{"max-size":"1m"}}')],
  };
  const verdictOn = (more) => {
    const host = parseHost(new Map(Object.entries({ ...facts, ...more })), true);
    return evaluateConfig(host, { ...DOCKER, config: { 'log-driver': 'journald' } }, [], false);
  };

  expect(verdictOn({})).toMatchObject({ do: 'wait' });
  const verdict = verdictOn({ 'engine-unused': ['yes'] });
  expect([verdict.method, JSON.parse(verdict.text)]).toEqual(['restart', { 'log-driver': 'journald' }]);
});
