/**
 * An agent accepts a new epoch only from a manager in its own records, and only if the number is plausible. Regression:
 * one call from an unknown manager stopped the whole Raft group beyond repair.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { createAuthority } from '../../src/certs/authority.ts';
import { CALLS, type CallName } from '../../src/swarm-agent/protocol/calls.ts';
import { dial, type CallClient } from '../../src/swarm-agent/rpc/client.ts';
import { UNSEEN_EPOCHS_MAX } from '../../src/schemas/plausible-epoch.ts';
import { readEpochs } from '../../src/swarm-agent/recovery/epoch-file.ts';
import { recallText, signAsCa } from '../../src/swarm-agent/protocol/ca-signature.ts';
import { writeText } from '../../src/swarm-agent/identity/files.ts';
import { encodeFrame } from '../../src/swarm-agent/protocol/frames.ts';
import { HELLO_FRAME } from '../../src/swarm-agent/transport/raft-codec.ts';
import { Harness, leaderOf, until, type TestMachine } from '../swarm-agent/node/harness.ts';

const UNKNOWN_ID = 'd'.repeat(32);
let harness: Harness;
let managers: TestMachine[];
let worker: TestMachine;
beforeAll(async () => {
  harness = new Harness();
  const created = await harness.cluster(3, 1);
  ({ managers } = created);
  worker = created.workers[0]!;
});
afterAll(() => harness.close());

interface ClientCredentials {
  readonly key: string;
  readonly cert: string;
}
const open = (credentials: ClientCredentials, machine: TestMachine): Promise<CallClient> =>
  dial({
    address: machine.endpoint.address,
    machine: machine.name,
    protocol: 'belt/1',
    identity: credentials,
    roots: [harness.ca.certificate],
    verify: () => undefined,
    timeoutMs: 30_000,
  });
/** Returns the call's error code, or `ok` on success. */
async function outcome(
  credentials: ClientCredentials,
  machine: TestMachine,
  name: CallName,
  params: unknown,
): Promise<string> {
  const client = await open(credentials, machine);
  return client
    .call(name, params as never, { timeoutMs: 30_000 })
    .then(
      () => 'ok',
      (error: unknown) => (error as { code: string }).code,
    )
    .finally(() => client.close());
}
const unknownManager = (): ClientCredentials => harness.credentials('manager', UNKNOWN_ID);
const credentialsOf = (machine: TestMachine): ClientCredentials => ({
  key: machine.agent!.identity.key,
  cert: machine.agent!.identity.certificate.pem,
});
const newerEpochs = (): (number | null)[] => managers.map(({ agent }) => agent!.manager!.group.newerEpoch);
const NO_NEWER_EPOCHS = [null, null, null];

/** Sends a Raft hello, and leaves the connection open for the agent to check. */
function hello(credentials: ClientCredentials, to: TestMachine, from: string, epoch: number): Promise<void> {
  const [host = '', port = ''] = to.endpoint.address.split(':');
  return new Promise((resolve) => {
    const socket = connect({
      host,
      port: Number(port),
      ...credentials,
      ca: [harness.ca.certificate],
      ALPNProtocols: ['belt-raft/1'],
      checkServerIdentity: () => undefined,
    });
    socket.on('error', () => undefined);
    socket.on('close', () => resolve());
    socket.on('data', () => undefined);
    const group = `${harness.clusterId}/${epoch}`;
    socket.write(encodeFrame(HELLO_FRAME, JSON.stringify({ group, from, to: to.agent!.identity.certificate.name })));
    setTimeout(() => socket.destroy(), 3000).unref();
  });
}

describe('an unknown manager with a certificate from the cluster’s CA', () => {
  const callNames = (Object.keys(CALLS) as CallName[]).filter((name) =>
    (CALLS[name].roles as readonly string[]).includes('manager'),
  );
  test.each(callNames)('cannot call %s on a manager, a worker or a bare machine', async (name) => {
    const bare = harness.machines.get('bare') ?? (await harness.machine('bare'));
    const unsigned = { 'member.recall': { epoch: 1, managers: ['127.0.0.1:1'] }, 'member.fence': { signature: 'AA' } };
    const params = unsigned[name] ?? {};
    for (const machine of [managers[0]!, worker, bare])
      expect([machine.name, await outcome(unknownManager(), machine, name, params)]).toEqual([
        machine.name,
        'forbidden',
      ]);
  });

  test('cannot stop the group by entering it with a newer epoch', async () => {
    for (const epoch of [1, 77, UNSEEN_EPOCHS_MAX, Number.MAX_SAFE_INTEGER, 1e300])
      for (const machine of managers)
        expect(await outcome(unknownManager(), machine, 'member.enter', { address: '127.0.0.1:1', epoch })).not.toBe(
          'ok',
        );
    expect(newerEpochs()).toEqual(NO_NEWER_EPOCHS);
  });

  test('cannot stop the group with a recall that has no valid CA signature', async () => {
    const addresses = ['127.0.0.1:1'];
    const other = createAuthority(harness.clusterId, Date.now());
    const signatures = [
      undefined,
      '',
      signAsCa(other.key, 'recall', recallText(harness.clusterId, 9, addresses)),
      signAsCa(harness.ca.key, 'recall', recallText(harness.clusterId, 8, addresses)),
      signAsCa(harness.ca.key, 'revoked', recallText(harness.clusterId, 9, addresses)),
    ];
    for (const signature of signatures)
      expect(
        await outcome(unknownManager(), managers[1]!, 'member.recall', {
          epoch: 9,
          managers: addresses,
          word: signature,
        }),
      ).toBe('forbidden');
    expect(newerEpochs()).toEqual(NO_NEWER_EPOCHS);
  });

  test('cannot stop the group with a hello for another epoch, or take part in Raft', async () => {
    for (const machine of managers) await hello(unknownManager(), machine, UNKNOWN_ID, 77);
    expect(newerEpochs()).toEqual(NO_NEWER_EPOCHS);
    await until(
      async () =>
        (await harness.client.cluster([managers[0]!.endpoint], 'cluster.status', {})).reachable === managers.length,
      'all managers',
    );
  });
});

describe('an implausible epoch', () => {
  test.each([1e300, 2 ** 53, -1, 0.5, Infinity, '1', null])('is rejected: %s', async (epoch) => {
    for (const [name, params] of [
      ['member.enter', { address: '127.0.0.1:1', epoch }],
      ['member.recall', { epoch, managers: ['127.0.0.1:1'] }],
    ] as const)
      expect([name, await outcome(credentialsOf(managers[1]!), managers[0]!, name, params)]).toEqual([
        name,
        'bad_request',
      ]);
    const operator = harness.credentials('operator', 'test');
    for (const name of ['node.reform', 'node.restore'] as const)
      expect(await outcome(operator, managers[0]!, name, { epoch, backup: '' })).toBe('bad_request');
    expect(newerEpochs()).toEqual(NO_NEWER_EPOCHS);
  });

  test('is rejected even from a known manager, because an epoch rises by a bounded step', async () => {
    const epoch = UNSEEN_EPOCHS_MAX + 1;
    const credentials = credentialsOf(managers[1]!);
    const from = managers[1]!.agent!.identity.certificate.name;
    await outcome(credentials, managers[0]!, 'member.enter', { address: managers[1]!.endpoint.address, epoch });
    await outcome(credentials, managers[0]!, 'member.recall', { epoch, managers: ['127.0.0.1:1'] });
    await hello(credentials, managers[2]!, from, epoch);
    expect(newerEpochs()).toEqual(NO_NEWER_EPOCHS);
    const { identity } = worker.agent!;
    expect(identity.learn({ ...identity.node!.membership, epoch })).toBe(false);
  });
});

test('repairs a corrupt epoch record, and --force overrides a false epoch from a known manager', async () => {
  const own = new Harness();
  const {
    managers: [mg0],
  } = await own.cluster(1);
  const { raft } = mg0!.files.paths;
  try {
    await own.stop(mg0!);
    writeText(join(raft, 'epoch.json'), '{"epoch":0,"newer":1e300}');
    expect(readEpochs(raft)).toEqual({ epoch: 0, newer: null });
    await own.start(mg0!);
    await until(() => leaderOf([mg0!]), 'mg0 is the leader');
    // A known manager claims a false epoch within the bound, so the group must stop.
    mg0!.agent!.manager!.group.observeEpoch(UNSEEN_EPOCHS_MAX);
    const reform = (params: { epoch: number; force?: boolean }) =>
      own.client.call(mg0!.endpoint, 'node.reform', params).then(
        ({ raft: view }) => view.epoch,
        (error: unknown) => (error as { code: string }).code,
      );
    expect(await reform({ epoch: 1 })).toBe('refused');
    expect(await reform({ epoch: 1, force: true })).toBe(1);
    expect(readFileSync(join(raft, 'epoch.json'), 'utf8')).toBe('{"version":1,"epoch":1}');
  } finally {
    await own.close();
  }
});

test('a late answer to the group from before a rebuild leaves the new epoch on disk', async () => {
  const own = new Harness();
  const {
    managers: [mg0],
  } = await own.cluster(1);
  try {
    const former = mg0.agent.manager.group;
    await own.client.call(mg0.endpoint, 'node.reform', { epoch: 1 });
    former.observeEpoch(1);
    expect(readEpochs(mg0.files.paths.raft)).toEqual({ epoch: 1, newer: null });
  } finally {
    await own.close();
  }
});
