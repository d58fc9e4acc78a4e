import type { NewNode } from '../../../src/swarm-agent/store/commands.ts';

/** A minimal joining worker whose name is its ID. */
export const newNode = (id: string, overrides: Partial<NewNode> = {}): NewNode => ({
  id,
  name: id,
  role: 'worker',
  address: '10.0.0.1:2378',
  publicIpv4: null,
  privateIpv4: null,
  network: null,
  driver: null,
  datacenter: null,
  region: null,
  size: null,
  engine: 'docker',
  dockerId: null,
  agentVersion: '1',
  certificate: null,
  ...overrides,
});
