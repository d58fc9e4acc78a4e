/** A fully bootstrapped machine: its reported facts and its desired state. */
import { createHash, generateKeyPairSync } from 'node:crypto';

import type { Facts } from '../../src/bootstrap/facts.ts';
import { NO_RECORDED_IDENTITY } from '../../src/bootstrap/recorded-identity.ts';
import { agentConfig, serviceFiles, type DesiredState } from '../../src/bootstrap/desired-state.ts';
import { createAuthority, signKey } from '../../src/certs/authority.ts';
import { NO_LOCATION } from '../../src/certs/location-extension.ts';
import type { Role } from '../../src/certs/profiles.ts';
import { DOCKER_IO, hostFacts } from './host-lines.ts';

export const DAY = 86_400_000;
export const NOW = Date.parse('2026-03-01T00:00:00Z');
export const ID = 'a'.repeat(32);
export const ca = createAuthority(ID, NOW);
export const publicKey = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({
  type: 'spki',
  format: 'der',
});
export const certificate = (role: Role, ageDays: number, by = ca, hasPlace = role === 'machine') =>
  signKey(
    by,
    publicKey,
    { cluster: by.cluster, role, name: 'node1' },
    { nowMs: NOW - ageDays * DAY, lifetimeMs: 30 * DAY, ...(hasPlace ? { place: NO_LOCATION } : {}) },
  ).certificate;

const machine = {
  name: 'node1',
  driver: 'ec2',
  id: 'i-1',
  status: 'active',
  publicIpv4: '203.0.113.1',
  privateIpv4: '10.0.0.1',
  network: 'ec2:vpc-1',
  publicOnInterface: false,
  sshPort: 22,
  sshUser: 'admin',
  memoryMb: 512,
  region: 'x',
  datacenter: 'ec2:x',
  image: null,
  size: 't',
  createdAt: null,
  tags: {},
} as const;
const cluster = { id: ID, name: 'c', roots: [ca.certificate] };
export const wanted: DesiredState = {
  machine: 'node1',
  hostname: 'node1',
  asRoot: ['belt', 'exec', 'node1', '--'],
  login: 'root@10.0.0.1',
  cluster,
  config: agentConfig(machine, cluster),
  agent: { path: '/x', sha256: 'e'.repeat(64), version: '1.2.3' },
  delivery: 'send',
  runtime: { sha256: 'f'.repeat(64) },
  ...serviceFiles(cluster, '/cache'),
  engine: { kind: 'docker', version: '', installUrl: '' },
  standing: { ...NO_RECORDED_IDENTITY, pinnedKey: createHash('sha256').update(publicKey).digest('hex') },
  mayRestart: false,
  forgets: null,
  renew: false,
  nowMs: NOW,
};
export const ready: Facts = {
  root: '',
  arch: 'x86_64',
  service: 'systemd',
  hostname: 'node1',
  host: hostFacts(DOCKER_IO).host,
  runtime: { sha256: 'f'.repeat(64) },
  runtimeMajor: 26,
  agentVersion: '1.2.3',
  lacksLibatomic: false,
  files: new Map([
    ['/opt/belt/belt-agent.mjs', 'e'.repeat(64)],
    ['/etc/belt/agent.json', wanted.config.sha256],
    ['/etc/systemd/system/belt-agent.service', wanted.unit.sha256],
    ['/etc/sysctl.d/60-belt.conf', wanted.sysctl.sha256],
  ]),
  unfinished: [],
  certificate: certificate('machine', 1),
  roots: ca.certificate,
  hasKey: true,
  hasMeshTools: false,
  hasNfsClient: false,
  hasZstd: false,
  agentOf: 'node1',
  running: true,
  outdated: [],
  preparationError: null,
  preparationNotes: [],
};
