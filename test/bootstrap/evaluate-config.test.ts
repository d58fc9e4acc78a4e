/** How a host's daemon.json is updated, and whether the engine is reloaded or restarted. */
import { describe, expect, test } from 'vitest';

import { formatHint } from '../../src/hint.ts';
import { evaluateConfig } from '../../src/bootstrap/evaluate-config.ts';
import { EngineConfig } from '../../src/config/engine-keys.ts';
import { safeParse } from 'valibot';
import { DOCKER_IO, hostFacts } from './host-lines.ts';

const file = (config: unknown): string =>
  `engine-config ${Buffer.from(typeof config === 'string' ? config : JSON.stringify(config)).toString('base64')}`;
const MIRROR = { 'registry-mirrors': ['https://mirror.example'] };
const LOGS = { 'log-driver': 'local', 'log-opts': { 'max-size': '50m' } };
const ROTATION = '"log-opts":{"max-size":"20m","max-file":"5"}';
const POOLS = { 'default-address-pools': [{ base: '10.200.0.0/16', size: 24 }] };
const SNAP = 'daemon 0 /snap/docker/2915/bin/dockerd';

function evaluate(lines: readonly string[], config: Record<string, unknown> | undefined, mayRestart = false): string {
  const { host } = hostFacts(lines);
  if (host === null) throw new Error('expected host facts');
  const verdict = evaluateConfig(
    host,
    { kind: 'docker', version: '', installUrl: '', config },
    ['belt', 'exec', 'mg0', '--'],
    mayRestart,
  );
  if (verdict.do === 'keep') return 'keep';
  if (verdict.do === 'refuse') return `${verdict.reason} → ${formatHint(verdict.hint)}`;
  if (verdict.do === 'wait') return `wait for ${verdict.keys.join(' ')}`;
  return `${verdict.method} ${JSON.stringify(JSON.parse(verdict.text))}`;
}

test.each([
  ['29.1.3', { dns: ['10.0.0.2'] }, /^wait for registry-mirrors/],
  ['29.1.3', {}, /^reload/],
  ['29.3.0', { dns: ['10.0.0.2'] }, /^reload/],
  ['26.1.5', POOLS, /^reload/],
  ['27.0.1', POOLS, /^wait for registry-mirrors/],
  ['29.8.1', POOLS, /^wait for registry-mirrors/],
  ['29.8.2', POOLS, /^reload/],
])('engine %s with %j is reloaded only if that keeps its settings', (version, existing, verdict) => {
  expect(evaluate([`engine-version Docker version ${version}`, ...DOCKER_IO, file(existing)], MIRROR)).toMatch(verdict);
});

const NFTABLES = { 'firewall-backend': 'nftables' };

test.each([
  ['29.1.3', NFTABLES, /incompatible with swarm mode/],
  ['29.7.2', NFTABLES, /incompatible with swarm mode/],
  ['29.1.3', { ...NFTABLES, features: { 'swarm-nftables': true } }, /incompatible with swarm mode/],
  ['29.7.2', { ...NFTABLES, features: { 'swarm-nftables': true } }, /^keep$/],
  ['29.9.3', NFTABLES, /incompatible with swarm mode/],
  ['29.10.0', NFTABLES, /^keep$/],
  ['29.1.3', { ...NFTABLES, iptables: false }, /^keep$/],
  ['29.1.3', { 'firewall-backend': 'iptables', features: null }, /^keep$/],
])('engine %s with the firewall backend of %j', (version, existing, verdict) => {
  expect(evaluate([`engine-version Docker version ${version}`, ...DOCKER_IO, file(existing)], undefined)).toMatch(
    verdict,
  );
});

describe('daemon.json', () => {
  test.each<[string, readonly string[], Record<string, unknown> | undefined, string]>([
    ['no engine_config', [...DOCKER_IO, file(LOGS)], undefined, 'keep'],
    ['no engine yet', [], MIRROR, `start {${ROTATION},"registry-mirrors":["https://mirror.example"]}`],
    [
      'existing settings are kept',
      [file({ bip: '172.26.0.1/16' })],
      { debug: true },
      `start {"bip":"172.26.0.1/16",${ROTATION},"debug":true}`,
    ],
    ['already up to date', [...DOCKER_IO, file({ ...LOGS, mtu: 1400 })], LOGS, 'keep'],
    ['a mirror needs no restart', DOCKER_IO, MIRROR, 'reload {"registry-mirrors":["https://mirror.example"]}'],
    [
      'a log driver requires a restart',
      DOCKER_IO,
      { ...LOGS, ...MIRROR },
      'wait for log-driver log-opts registry-mirrors',
    ],
    [
      'invalid JSON',
      [file('{"debug": true,}')],
      undefined,
      '/etc/docker/daemon.json is not valid JSON → belt exec mg0 -- cat /etc/docker/daemon.json',
    ],
    ['an empty file is valid', [...DOCKER_IO, file('\n')], undefined, 'keep'],
    [
      'live-restore excludes swarm mode',
      [...DOCKER_IO, file({ 'live-restore': true })],
      undefined,
      `/etc/docker/daemon.json enables live-restore, which is incompatible with swarm mode → belt cluster update 'engine_config={"live-restore":false}'`,
    ],
    [
      'live-restore can be disabled',
      [...DOCKER_IO, file({ 'live-restore': true })],
      { 'live-restore': false },
      'reload {"live-restore":false}',
    ],
    ['a new data-root for a new engine', [], { 'data-root': '/data' }, `start {${ROTATION},"data-root":"/data"}`],
    ['an unchanged data-root', [...DOCKER_IO, file({ 'data-root': '/data' })], { 'data-root': '/data' }, 'keep'],
    [
      'a new data-root for an engine with data',
      DOCKER_IO,
      { 'data-root': '/data' },
      'Docker stores its images, volumes and Swarm state in /var/lib/docker, and would start empty with data-root /data → belt exec mg0 -- du -sh /var/lib/docker',
    ],
    [
      'a new data-root for an empty engine',
      [...DOCKER_IO, 'engine-empty yes'],
      { 'data-root': '/data' },
      'restart {"data-root":"/data"}',
    ],
    [
      'a new data-root for an engine whose data is outside the default directory',
      [...DOCKER_IO, 'engine-empty yes', file({ 'data-root': '/old' })],
      { 'data-root': '/data' },
      'Docker stores its images, volumes and Swarm state in /old, and would start empty with data-root /data → belt exec mg0 -- du -sh /old',
    ],
    ['a snap', [SNAP], LOGS, 'keep'],
  ])('%s', (_what, lines, config, verdict) => {
    expect(evaluate(lines, config)).toBe(verdict);
  });
  test('restarts the engine when a restart is allowed', () => {
    expect(evaluate(DOCKER_IO, { mtu: 1400 }, true)).toBe('restart {"mtu":1400}');
  });
});

test.each<[Record<string, unknown>, string | null]>([
  [{ ...MIRROR, ...LOGS, labels: ['a=b'], 'default-address-pools': [{ base: '172.30.0.0/16', size: 24 }] }, null],
  [{ 'insecure-registries': ['registry.lan:5000', '10.0.0.0/8'], 'data-root': '/data/docker' }, null],
  [{ 'live-restore': true }, 'must be false, because swarm mode does not support it'],
  [
    { 'userns-remap': 'default' },
    '"userns-remap" is not supported here. Set it in /etc/docker/daemon.json on the machines.',
  ],
  [
    { hosts: ['tcp://0.0.0.0:2375'] },
    '"hosts" is not supported here. Set it in /etc/docker/daemon.json on the machines.',
  ],
  [{ 'registry-mirrors': ['mirror.example'] }, 'must be a URL such as https://mirror.example'],
])('engine_config %j', (config, problem) => {
  expect(safeParse(EngineConfig, config).issues?.[0].message ?? null).toBe(problem);
});

describe('a key that leaves engine_config', () => {
  const fact = (name, value) => `${name} ${Buffer.from(JSON.stringify(value)).toString('base64')}`;

  /** The facts of a host whose own file was `own`, after belt has applied `config`. */
  function applied(own, config, edits = {}) {
    const { host } = hostFacts([...DOCKER_IO, file(own)]);
    const { text, managed } = evaluateConfig(host, { kind: 'docker', version: '', installUrl: '', config }, [], true);
    return [...DOCKER_IO, file({ ...JSON.parse(text), ...edits }), fact('engine-managed', managed)];
  }

  test.each([
    ['is reloaded as its default', applied({}, MIRROR), 'reload {"registry-mirrors":[]}'],
    ['is deleted', applied({ bip: '172.26.0.1/16' }, { mtu: 1400 }), 'restart {"bip":"172.26.0.1/16"}'],
    ["returns to the host's value", applied({ mtu: 1300 }, { mtu: 1400 }), 'restart {"mtu":1300}'],
    ['leaves the logs rotated', applied({}, LOGS), `restart {${ROTATION}}`],
    ['stays if it was edited since', applied({}, { mtu: 1400 }, { mtu: 1350, debug: true }), 'keep'],
    [
      'stays if the host had that value',
      applied({ mtu: 1400 }, { mtu: 1400, debug: true }),
      'reload {"mtu":1400,"debug":false}',
    ],
  ])('%s', (_title, lines, verdict) => {
    expect(evaluate(lines, {}, true)).toBe(verdict);
  });

  test('waits for a restart, and stays if engine_config is omitted as a whole', () => {
    expect(evaluate(applied({}, { mtu: 1400 }), {})).toBe('wait for mtu');
    expect(evaluate(applied({}, { mtu: 1400 }), undefined)).toBe('keep');
  });
});
