/** Bootstraps with the real templates in a real `sh`, and agents that are real processes. */
import { spawn } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { chmodSync, cpSync, existsSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test } from 'vitest';

import { authoritySigner } from '../../src/bootstrap/signer.ts';
import { eraseState, Grants } from '../../src/planning/steps/grants.ts';
import { createAuthority, signKey } from '../../src/certs/authority.ts';
import { newKey } from '../../src/certs/csr.ts';
import { factsOf } from '../../src/certs/identity.ts';
import { createAgentClient } from '../../src/swarm/client/agent-client.ts';
import { CLUSTER_ID, summary, Workbench } from './workbench.ts';

let bench: Workbench;
beforeEach(() => {
  bench = new Workbench();
});
afterEach(() => bench[Symbol.asyncDispose]());

const ALL = 'runtime agent configuration service certificate';

test('a bare machine gets all of it, its agent answers with a certificate of ours, and a second run changes nothing', async () => {
  const machine = bench.machine('node1');
  const steps: string[] = [];
  const [first] = await bench.bootstrap([machine], {
    report: ({ note }) => note !== undefined && steps.push(note),
  });
  expect(summary(first)).toBe(ALL);
  expect(steps).toEqual(
    [
      'connecting',
      'installing Node.js',
      'installing the agent',
      'configuring the agent',
      'installing the agent service',
      'issuing a certificate',
    ].map((step) => `node1: ${step}`),
  );
  const held = factsOf(new X509Certificate(bench.read('node1', 'var/lib/belt/pki/agent.crt')));
  expect(held).toMatchObject({ cluster: CLUSTER_ID, role: 'machine', name: 'node1' });
  expect(statSync(bench.at('node1', 'var/lib/belt/pki/agent.key')).mode & 0o777).toBe(0o600);
  expect(statSync(bench.at('node1', 'var/lib/belt/pki/agent.crt')).mode & 0o777).toBe(0o600);

  const { pem, publicKey } = newKey();
  const operator = signKey(
    bench.authority,
    publicKey,
    { cluster: CLUSTER_ID, role: 'operator', name: 'me' },
    { nowMs: Date.now() },
  );
  const client = createAgentClient(
    { clusterId: CLUSTER_ID, key: pem, cert: operator.certificate, roots: [bench.authority.certificate] },
    { identify: factsOf },
  );
  const facts = await client.call({ machine: 'node1', address: `${machine.publicIpv4}:2378` }, 'node.facts', {});
  client.close();
  expect(facts).toMatchObject({ machine: 'node1', role: 'machine', pid: bench.pid('node1') });

  const [second] = await bench.bootstrap([machine]);
  expect(second).toMatchObject({
    ok: true,
    value: { planned: [], agentKey: first?.ok === true ? first.value.agentKey : '' },
  });
  expect(bench.pid('node1')).toBe(facts.pid);
});

test("fails at once if the agent gets another bootstrap's certificate instead of sending a request", async () => {
  const machine = bench.machine('node1');
  await bench.bootstrap([machine]);
  const [certificate, other] = ['var/lib/belt/pki/agent.crt', 'other.crt'].map((file) => bench.at('node1', file));
  renameSync(certificate, other);
  // The other bootstrap installs its certificate after this one has removed any, and before the agent starts.
  const start = bench.read('node1', 'etc/belt/start').replace('\n', `\ncp ${other} ${certificate}\n`);
  writeFileSync(bench.at('node1', 'etc/belt/start'), start);

  const [outcome] = await bench.bootstrap([machine], { only: ['certificate'] });
  expect(outcome).toMatchObject({ ok: false, error: { code: 'locked', machine: 'node1' } });
});

test('a dry run says what would be done and leaves the machine as it is', async () => {
  const machine = bench.machine('node1');
  const [outcome] = await bench.bootstrap([machine], { dryRun: true });
  expect(summary(outcome)).toBe(ALL);
  expect(existsSync(bench.at('node1', 'opt'))).toBe(false);
  expect(existsSync(bench.at('node1', 'var'))).toBe(false);
});

test('a machine whose bootstrap died while its agent waited for the certificate is finished by the next', async () => {
  const machine = bench.machine('node1');
  const signRequest = (): string => {
    throw new Error('killed here');
  };
  const [died] = await bench.bootstrap([machine], { signer: { ...bench.signer, signRequest } });
  expect(died?.ok).toBe(false);
  expect(bench.pid('node1')).not.toBeNull();
  expect(bench.has('node1', 'var/lib/belt/pki/agent.crt')).toBe(false);
  const [next] = await bench.bootstrap([machine]);
  expect(summary(next)).toBe('certificate');
  expect(summary((await bench.bootstrap([machine]))[0])).toBe('');
});

test('repairs a start script that cannot be executed', async () => {
  const machine = bench.machine('node1');
  await bench.bootstrap([machine]);
  await bench.killAgent('node1');
  chmodSync(bench.at('node1', 'etc/belt/start'), 0o600);

  expect(summary((await bench.bootstrap([machine]))[0])).toBe('service start');
  expect(summary((await bench.bootstrap([machine]))[0])).toBe('');
});

test('only what differs is done: a dead agent is started, a changed configuration restarts it', async () => {
  const machine = bench.machine('node1');
  await bench.bootstrap([machine]);
  await bench.killAgent('node1');
  expect(summary((await bench.bootstrap([machine]))[0])).toBe('start');
  const pid = bench.pid('node1');
  expect(summary((await bench.bootstrap([{ ...machine, datacenter: 'local:b' }]))[0])).toBe('configuration start');
  expect(bench.pid('node1')).not.toBe(pid);
  expect(JSON.parse(bench.read('node1', 'etc/belt/agent.json'))).toMatchObject({ datacenter: 'local:b' });
});

test('an expired certificate is signed again for the same key, and the running agent takes it', async () => {
  const machine = bench.machine('node1');
  bench.nowMs = () => Date.now() - 31 * 86_400_000;
  await bench.bootstrap([machine]);
  const [pid, before] = [bench.pid('node1'), new X509Certificate(bench.read('node1', 'var/lib/belt/pki/agent.crt'))];
  bench.nowMs = Date.now;
  const [outcome] = await bench.bootstrap([machine]);
  expect(summary(outcome)).toBe('certificate');
  const after = new X509Certificate(bench.read('node1', 'var/lib/belt/pki/agent.crt'));
  expect(after.validToDate.getTime()).toBeGreaterThan(Date.now());
  expect(after.publicKey.equals(before.publicKey)).toBe(true);
  expect(bench.pid('node1')).toBe(pid);
});

test('a machine of another cluster is not touched', async () => {
  const machine = bench.machine('node1');
  await bench.bootstrap([machine]);
  const other = createAuthority('d'.repeat(32), Date.now());
  const cluster = { id: 'd'.repeat(32), name: 'other', roots: [other.certificate] };
  const signer = authoritySigner(other, Date.now);
  const [outcome] = await bench.bootstrap([machine], { cluster, signer });
  expect(summary(outcome)).toMatch(/^refused: node1 belongs to another cluster \(cccccccc\.\.\.\)/);
  expect(outcome).toMatchObject({ error: { next: expect.stringMatching(/^belt bootstrap --reset node1;.* erases /) } });
  expect(summary((await bench.bootstrap([machine], { cluster, signer, anew: true }))[0])).toMatch(/^protected: /);
  expect(JSON.parse(bench.read('node1', 'etc/belt/agent.json'))).toMatchObject({ clusterId: CLUSTER_ID });
  const [preview] = await bench.bootstrap([machine], { cluster, signer, anew: true, dryRun: true });
  expect(preview).toMatchObject({ value: { agentKey: null, foreign: { isCopy: false } } });
  const grants = new Grants();
  grants.add([eraseState(machine)], 'requested');
  const [taken] = await bench.bootstrap([machine], { cluster, signer, anew: true, grants });
  expect(summary(taken)).toBe('identity configuration certificate');
  expect(summary((await bench.bootstrap([machine], { cluster, signer, anew: true }))[0])).toBe('');
});

test('a copy of another machine is made one of its own, and the other stays what it is', async () => {
  const [node1, node2] = [bench.machine('node1'), bench.machine('node2')];
  await bench.bootstrap([node1]);
  cpSync(bench.at('node1', 'var/lib/belt/pki'), bench.at('node2', 'var/lib/belt/pki'), { recursive: true });
  cpSync(bench.at('node1', 'etc'), bench.at('node2', 'etc'), { recursive: true });
  writeFileSync(bench.at('node2', 'var/lib/belt/node.json'), 'of a node that it never was');
  const key = bench.read('node1', 'var/lib/belt/pki/agent.key');
  const [outcome] = await bench.bootstrap([node2]);
  expect(summary(outcome)).toBe('identity runtime agent configuration certificate');
  expect(bench.has('node2', 'var/lib/belt/node.json')).toBe(false);
  const held = factsOf(new X509Certificate(bench.read('node2', 'var/lib/belt/pki/agent.crt')));
  expect(held).toMatchObject({ role: 'machine', name: 'node2' });
  expect(bench.read('node2', 'var/lib/belt/pki/agent.key')).not.toBe(key);
  expect(bench.read('node1', 'var/lib/belt/pki/agent.key')).toBe(key);
});

test('two machines of one run that are one host are told of before anything is done', async () => {
  const machines = [bench.machine('node1'), bench.machine('node2')];
  // No folder of its own: each is this computer.
  const connect = async () => ({
    stream: async (command: string) => {
      const child = spawn('sh', ['-c', command], { stdio: 'pipe' });
      return { stdin: child.stdin, stdout: child.stdout, stderr: child.stderr, close: () => void child.kill() };
    },
    close: async () => undefined,
  });
  const said = (await bench.bootstrap(machines, { dryRun: true, connect })).map(summary);
  expect(said.filter((text) => /node\d and node\d are the same host/.test(text))).toHaveLength(1);
});

test('a machine that says too much of itself is not taken for one that has nothing', async () => {
  const machine = bench.machine('node1');
  await bench.bootstrap([machine]);
  const certificate = bench.read('node1', 'var/lib/belt/pki/agent.crt');
  const extra = Array(400).fill('belt: fact extra').join('\n');
  const more = `while IFS= read -r line; do printf '%s\\n' "$line"; case $line in *service*) echo '${extra}' ;; esac; done`;
  const connect = async () => ({
    stream: async (command: string) => {
      const env = { PATH: process.env['PATH'], BELT_ROOT: bench.root('node1') };
      const child = spawn('sh', ['-c', `(${command}) | ${more}`], { env });
      return { stdin: child.stdin, stdout: child.stdout, stderr: child.stderr, close: () => void child.kill() };
    },
    close: async () => undefined,
  });
  expect((await bench.bootstrap([machine], { connect })).map(summary)).toEqual([
    'remote_command: Failed to inspect node1: it reported more than 400 facts',
  ]);
  expect(bench.read('node1', 'var/lib/belt/pki/agent.crt')).toBe(certificate);
});

test('one machine that fails hides no other, and says where and why', async () => {
  const machines = [bench.machine('node1'), bench.machine('node2'), bench.machine('node3')];
  writeFileSync(bench.at('node2', 'opt'), 'in the way');
  const outcomes = await bench.bootstrap(machines);
  expect(outcomes.map(summary)).toEqual([
    ALL,
    expect.stringMatching(/^remote_command: node2: bootstrap failed at runtime: mkdir: .*opt/),
    ALL,
  ]);
});

test('an agent that cannot start says why', async () => {
  const machine = bench.machine('node1');
  await bench.bootstrap([machine]);
  const [outcome] = await bench.bootstrap([{ ...bench.machine('node2'), publicIpv4: machine.publicIpv4 }]);
  expect(summary(outcome)).toMatch(/^remote_command: The agent on node2 failed to start: failed: .*EADDRINUSE/);
});

/** The machines that got the archive from the operator: those that were sent more than the agent and itself. */
function fromOperator(names: readonly string[], archiveBytes: number): string[] {
  const least = Math.min(...names.map((name) => bench.sent.get(name) ?? 0));
  return names.filter((name) => (bench.sent.get(name) ?? 0) - least > archiveBytes / 2);
}

test.each(['gz', 'zst'] as const)(
  'the runtime is uploaded once per datacenter as .%s, and passed on',
  async (format) => {
    const archive = bench.archive(300_000, format);
    const names = ['a1', 'a2', 'a3', 'b1', 'b2'];
    const outcomes = await bench.bootstrap(
      names.map((name) => bench.machine(name, `local:${name[0]}`)),
      { archiveOf: async () => archive, linked: () => false },
    );
    expect(outcomes.map(summary)).toEqual(names.map(() => ALL));
    expect(
      fromOperator(names, archive.bytes)
        .map((name) => name[0])
        .sort(),
    ).toEqual(['a', 'b']);
    for (const name of names) expect(bench.read(name, 'opt/belt/node.sha256').trim()).toBe(archive.sha256);
    expect(names.filter((name) => bench.has(name, `opt/belt/node.${format}`))).toEqual([]);
  },
);

test.each([
  ['OpenSSL', null, { archiveSha256: '0'.repeat(64) }, /checksum mismatch/],
  ['sha256sum', 'none', { archiveSha256: '0'.repeat(64) }, /checksum mismatch/],
  ['its size', null, { size: 1 }, /incomplete/],
])('rejects a damaged runtime by %s, and keeps none of it', async (_, tool, damage, message) => {
  const archive = { ...bench.archive(50_000), ...damage };
  bench.onlyTool = tool;
  const [outcome] = await bench.bootstrap([bench.machine('a1')], {
    archiveOf: async () => archive,
    linked: () => false,
  });
  expect(summary(outcome)).toMatch(message);
  expect(['node', 'trial', 'node.gz'].filter((file) => bench.has('a1', `opt/belt/${file}`))).toEqual([]);
});

test.each(['curl', 'wget', 'bash'])('a machine fetches the runtime with %s', async (tool) => {
  const archive = bench.archive(50_000);
  bench.onlyTool = tool;
  const names = ['a1', 'a2'];
  const outcomes = await bench.bootstrap(
    names.map((name) => bench.machine(name)),
    { archiveOf: async () => archive, linked: () => false },
  );
  expect(outcomes.map(summary)).toEqual([ALL, ALL]);
  expect(fromOperator(names, archive.bytes)).toHaveLength(1);
});

test('where no neighbour can be reached the operator sends it to each', async () => {
  const archive = bench.archive(50_000);
  bench.onlyTool = 'none';
  const outcomes = await bench.bootstrap(
    ['a1', 'a2'].map((name) => bench.machine(name)),
    { archiveOf: async () => archive, linked: () => false },
  );
  expect(outcomes.map(summary)).toEqual([ALL, ALL]);
  expect(bench.read('a2', 'opt/belt/node.sha256')).toBe(bench.read('a1', 'opt/belt/node.sha256'));
  expect(['a1', 'a2'].filter((name) => bench.has(name, 'opt/belt/node.gz'))).toEqual([]);
});

test.for([
  'installing Node.js',
  'installing the agent',
  'configuring the agent',
  'installing the agent service',
  'issuing a certificate',
])('reconnects and finishes after a reset while %s', async (activity) => {
  const machine = bench.machine('node1');
  const shells = [];
  const stream = async (command) => shells[shells.push(bench.shell('node1', command)) - 1];
  const resetOnce = ({ note }) => {
    if (shells.length === 1 && note === `node1: ${activity}`) shells[0].stdout.destroy(new Error('ECONNRESET'));
  };

  const connect = async () => ({ stream, close: async () => undefined });
  const [outcome] = await bench.bootstrap([machine], { connect, report: resetOnce });
  expect([outcome.error?.message, shells.length]).toEqual([undefined, 2]);
  expect(summary((await bench.bootstrap([machine]))[0])).toBe('');
});
