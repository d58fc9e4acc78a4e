/** Several operators' folders for one cluster of the `local` driver. */
import { cpSync, readFileSync, writeFileSync } from 'node:fs';

import { newKey } from '../../src/certs/csr.ts';
import { signKey } from '../../src/certs/authority.ts';
import { encodeToken } from '../../src/operations/tokens/token-value.ts';
import { ownRecipient } from '../../src/operations/keys/own-identity.ts';
import { encodeGrant, TOKEN_PREFIX } from '../../src/planning/tokens/grant.ts';
import { readAuthority } from '../../src/workspace/cluster-credentials.ts';
import { factsRecord } from '../../src/workspace/facts/learn.ts';
import { SILENT } from '../../src/workspace/listener.ts';
import { withSwarm } from '../../src/workspace/swarm-session.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { CrashSite } from '../crash/crash.ts';

/** Runs a command in this process, and rejects if it fails. */
export async function run(site, command, env = {}) {
  const result = await site.quick(command, env);
  if (result.code !== 0) throw new Error(`belt ${command} exited with ${result.code}: ${result.stderr}`);
  return result;
}

export function workspaceIn(site, env = {}, events = []) {
  const ports = { cwd: site.folder, env: { ...site.env, ...env }, now: Date.now, signal: new AbortController().signal };
  return new Workspace(ports, { ...SILENT, tell: (event) => events.push(event) }, {}, 'test');
}

/** Writes a cluster file with one manager and these keys. */
export function clusterFile(site, keys) {
  const groups = "groups:\n  managers: { role: manager, topology: 1/1, size: 512mb, names: 'mg[0:9]' }\n";
  writeFileSync(`${site.folder}/belt.cluster.yml`, `${keys}\n${groups}`);
}

export function copyOf(site) {
  const copy = new CrashSite(site);
  cpSync(`${site.folder}/.belt`, `${copy.folder}/.belt`, { recursive: true });
  return copy;
}

export async function importedFrom(site, operator) {
  const other = new CrashSite(site);
  const recipient = await ownRecipient(workspaceIn(other));
  await run(site, `cluster export ${other.folder}/export.age --name ${operator} --to ${recipient} --with-keys --yes`);
  await run(other, 'cluster import export.age');
  return other;
}

export async function setting(site, key) {
  return JSON.parse((await run(site, 'cluster config --json')).stdout).settings.find((row) => row.key === key)?.value;
}

/** The values in the cluster's record. */
export async function storedFacts(site) {
  const ws = workspaceIn(site);
  const { value } = await withSwarm(ws, ws.cluster(), (swarm) => factsRecord.read(swarm));
  return Object.fromEntries(Object.entries(value.facts).map(([key, fact]) => [key, fact.value]));
}

/** A token for the stack `shop`. `belt stack token` requires engines, which `local` does not have. */
export function tokenFor(site) {
  const { files, state } = workspaceIn(site).cluster();
  const { pem: key, publicKey } = newKey();
  const grant = encodeGrant({ stacks: ['shop'], allow: [] });
  const identity = { cluster: state.cluster.id, role: 'deployer', name: `${TOKEN_PREFIX}ci`, grant };
  const { certificate } = signKey(readAuthority(files), publicKey, identity, {
    nowMs: Date.now(),
    lifetimeMs: 3_600_000,
  });
  const roots = readFileSync(files.caCertificate, 'utf8');
  return encodeToken({ cluster: 'default', key, certificate, roots, managers: { mg0: state.machines.mg0.publicIpv4 } });
}
