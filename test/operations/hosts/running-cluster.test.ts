/** `plan` and `apply` in a fresh clone of a project whose servers already run its cluster. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { applyGroups } from '../../../src/operations/apply/apply-groups.ts';
import { planGroups } from '../../../src/operations/apply/plan-groups.ts';
import { SILENT } from '../../../src/workspace/listener.ts';
import { Workspace } from '../../../src/workspace/workspace.ts';

const FILE = `cluster: shop
driver: generic
generic:
  ssh_user: admin
  hosts: [{ address: 127.0.0.2 }, { address: 127.0.0.3, port: 2222 }]
groups:
  mg: { role: manager, topology: 1/1, size: any }
  web: { count: 1, size: any }
`;

const worker = (name) => [`cluster ${'b'.repeat(32)}`, `cluster-name ${name}`, 'agent running', 'node yes'];
const manager = (name) => [...worker(name), 'raft yes'];

/** `hosts` has the facts of each host with an agent, or null if it rejects the login. */
function cloneWith(hosts) {
  const cwd = mkdtempSync(path.join(tmpdir(), 'belt-clone-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  writeFileSync(path.join(cwd, 'belt.cluster.yml'), FILE);

  const logins = [];
  const execThrough = async ([{ host }]) => {
    logins.push(host);
    if (hosts[host] === null) throw new BeltError('ssh_auth', 'Permission denied');
    return { code: 0, stderr: '', stdout: [...hosts[host], 'end yes'].map((fact) => `belt: ${fact}\n`).join('') };
  };
  const ssh = { execThrough, probe: async (host) => (host in hosts ? 'open' : 'closed') };
  const ports = { cwd, env: { HOME: cwd }, now: Date.now, signal: new AbortController().signal, ssh };

  const warnings = [];
  const tell = ({ code, message }) => code === 'another_swarm' && warnings.push(message);
  const ws = new Workspace(ports, { ...SILENT, tell, ask: async () => true }, {}, 'apply');
  return { ws, logins, warnings, folder: path.join(cwd, '.belt/shop') };
}

test('plan and apply lead to the adoption of the manager, and create no second CA', async () => {
  const { ws, folder } = cloneWith({ '127.0.0.2': worker('shop'), '127.0.0.3': manager('shop') });
  const refusal = { code: 'refused', hint: { commands: [['belt', 'swarm', 'adopt', 'admin@127.0.0.3:2222']] } };

  await expect(planGroups(ws)).rejects.toMatchObject(refusal);
  await expect(applyGroups(ws, { timeoutMs: 1, drainMs: 1, force: false }, () => {})).rejects.toMatchObject(refusal);
  expect(existsSync(folder)).toBe(false);
});

test.each([
  ['a cluster of another name', manager('blog'), 'admin@127.0.0.2'],
  ['a worker whose managers may be gone', worker('shop'), 'USER@MANAGER'],
  ['an agent on a host that rejects the login', null, 'USER@MANAGER'],
])('the plan warns about %s', async (_what, facts, target) => {
  const { ws, warnings } = cloneWith({ '127.0.0.2': facts });
  expect((await planGroups(ws)).machines.after).toBe(2);
  expect(warnings).toEqual([expect.stringContaining(`belt swarm adopt ${target}`)]);
});

test('new hosts get no login attempt', async () => {
  const { ws, logins, warnings } = cloneWith({});
  expect((await planGroups(ws)).machines.after).toBe(2);
  expect([logins, warnings]).toEqual([[], []]);
});
