/**
 * Threat: malformed messages from an operator, worker, manager or anonymous caller. The agent must keep running with no
 * internal error, no state change, and the same leader and term.
 */
import { once } from 'node:events';
import { connect, type TLSSocket } from 'node:tls';

import { afterAll, beforeAll, expect, test } from 'vitest';

import { CALLS, type CallName } from '../../src/swarm-agent/protocol/calls.ts';
import { encodeFrame } from '../../src/swarm-agent/protocol/frames.ts';
import { requireHostPort } from '../../src/net/addresses.ts';
import { HELLO_FRAME } from '../../src/swarm-agent/transport/raft-codec.ts';
import { Harness, leaderOf, type TestMachine } from '../swarm-agent/node/harness.ts';
import { cases, seededRandom, runConcurrently, seed } from './attacks.ts';

let harness: Harness;
let managers: TestMachine[];
let worker: TestMachine;
beforeAll(async () => {
  // All agents run in this process, which a flood can block for longer than the election timeout.
  harness = new Harness({ raft: { electionMsMin: 1500 } });
  const created = await harness.cluster(2, 1);
  managers = created.managers;
  worker = created.workers[0]!;
});
afterAll(() => harness.close());

type ClientCredentials = { readonly key: string; readonly cert: string } | null;
const credentialsOf = ({ agent }: TestMachine): ClientCredentials => ({
  key: agent!.identity.key,
  cert: agent!.identity.certificate.pem,
});

/** Sends bytes and waits until the other side answers or closes, 150 ms at most. */
async function send(to: TestMachine, protocol: string, credentials: ClientCredentials, bytes: Buffer): Promise<void> {
  const socket: TLSSocket = connect({
    ...requireHostPort(to.endpoint.address),
    ALPNProtocols: [protocol],
    rejectUnauthorized: false,
    ...(credentials ?? {}),
  });
  socket.on('error', () => undefined);
  await once(socket, 'secureConnect');
  const answered = new Promise<void>((resolve) => socket.once('data', () => resolve()).once('close', () => resolve()));
  socket.write(bytes);
  await Promise.race([answered, new Promise((resolve) => setTimeout(resolve, 150))]);
  socket.destroy();
}

const DEEP = '['.repeat(30_000);
const FUZZ_VALUES: readonly unknown[] = [
  null,
  true,
  -1,
  0.5,
  1e300,
  2 ** 53,
  '',
  'x'.repeat(5_000),
  '\u0000',
  '__proto__',
  'constructor',
  [],
  [[[]]],
  { toString: 1 },
];

/** Returns a frame with a randomly chosen defect. */
function malformed(random: () => number): Buffer {
  const pick = <T>(from: readonly T[]): T => from[Math.floor(random() * from.length)]!;
  const header = (length: number, version: number, type: number): Buffer => {
    const bytes = Buffer.alloc(6 + Math.floor(random() * 40), Math.floor(random() * 256));
    bytes.writeUInt32BE(length >>> 0, 0);
    bytes[4] = version;
    bytes[5] = type;
    return bytes;
  };
  const json = (value: unknown): Buffer => encodeFrame(pick([1, 1, 1, 4]), JSON.stringify(value));
  return pick([
    () => header(pick([0, 1, 2 ** 31, 2 ** 32 - 1, 4 * 1024 * 1024 + 3, 64 * 1024 + 3]), 1, 1),
    () => header(10, pick([0, 2, 255]), 1),
    () => encodeFrame(Math.floor(random() * 256), Buffer.from([0xff, 0xfe, 0xc0, 0x80, Math.floor(random() * 256)])),
    () => encodeFrame(pick([1, 4]), pick(['', '{', 'null', '[]', DEEP, '{"__proto__":{"id":1}}', '"x"', '1e999'])),
    () => json({ id: pick(FUZZ_VALUES), call: 'node.facts' }),
    () => json({ id: 1, call: pick(FUZZ_VALUES) }),
    () =>
      json({
        id: 1,
        call: 'node.facts',
        request: pick(FUZZ_VALUES),
        ageMs: pick(FUZZ_VALUES),
        timeoutMs: pick(FUZZ_VALUES),
      }),
    // Never an object, because any object is valid for a call without parameters.
    () =>
      json({
        id: 1,
        call: pick(Object.keys(CALLS) as CallName[]),
        params: pick(FUZZ_VALUES.filter((one) => typeof one !== 'object')),
      }),
    () =>
      json({
        id: 1,
        call: 'nodes.label',
        params: { node: pick(FUZZ_VALUES), set: pick(FUZZ_VALUES), unset: pick(FUZZ_VALUES) },
      }),
    () =>
      json({
        id: 1,
        call: 'member.session',
        params: { address: 'x:1', epoch: pick(FUZZ_VALUES), revokedUpTo: pick(FUZZ_VALUES) },
      }),
  ])();
}

/** Returns the leader, its term and the internal errors that the agents logged. */
function currentState(): unknown {
  const status = leaderOf(managers)?.agent?.manager?.group.status();
  const bugs = [...managers, worker].flatMap(({ lines }) => lines.filter((line) => line.includes('bug in')));
  return { leader: status?.leader, term: status?.term, bugs };
}

/** Returns the node records without the time since their last heartbeat. */
async function records(): Promise<unknown[]> {
  return (await harness.nodes(managers[0]!)).map((row) => ({ ...row, silentMs: null }));
}

test.each(['operator', 'worker', 'nobody'] as const)('malformed frames from %s', async (who) => {
  const credentials = { operator: harness.credentials('operator', 'ann'), worker: credentialsOf(worker), nobody: null }[
    who
  ];
  const before = currentState();
  const rows = await records();
  const random = seededRandom(seed);
  await runConcurrently(cases(700, 60), 8, () =>
    send(managers[0]!, who === 'nobody' ? 'belt-join/1' : 'belt/1', credentials, malformed(random)),
  );
  expect(currentState(), `BELT_SEED=${seed}`).toEqual({ ...(before as object), bugs: [] });
  expect(await records(), `BELT_SEED=${seed}`).toEqual(rows);
});

test('malformed Raft frames with a valid manager certificate', async () => {
  const [to, as] = managers as [TestMachine, TestMachine];
  const [from, self] = [as, to].map(({ agent }) => agent!.identity.certificate.name);
  const before = currentState();
  const random = seededRandom(seed + 1);
  const pick = <T>(list: readonly T[]): T => list[Math.floor(random() * list.length)]!;
  const hello = encodeFrame(HELLO_FRAME, JSON.stringify({ group: `${harness.clusterId}/0`, from, to: self }));
  const fuzzedHello = (): Buffer =>
    encodeFrame(
      HELLO_FRAME,
      JSON.stringify(pick([null, [], 'x', { from, to: self, group: pick(FUZZ_VALUES) }, { from: pick(FUZZ_VALUES) }])),
    );
  // Shorter than any message of its type, because a complete message from a real manager would take effect.
  const truncated = (): Buffer =>
    Buffer.concat([
      hello,
      encodeFrame(pick([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11]), Buffer.alloc(Math.floor(random() * 8), 7)),
    ]);
  const snapshot = (): Buffer => {
    const payload = Buffer.alloc(8 + 17 + 40, Math.floor(random() * 256));
    payload.writeUInt32LE(pick([0, 1, 2 ** 31, 39]), 17);
    payload.writeUInt32LE(2 ** 31, 21);
    return Buffer.concat([hello, encodeFrame(9, payload)]);
  };
  await runConcurrently(cases(200, 40), 8, () =>
    send(
      to,
      'belt-raft/1',
      credentialsOf(as),
      pick([fuzzedHello, truncated, truncated, snapshot, () => malformed(random)])(),
    ),
  );
  expect(currentState(), `BELT_SEED=${seed}`).toEqual({ ...(before as object), bugs: [] });
});
