/** A role change that overtakes the certificate work of the previous one, on real agents. */
import { afterEach, beforeEach, expect, test } from 'vitest';

import { Harness, until } from './harness.ts';

let harness;
let leader;
let node;
beforeEach(async () => {
  harness = new Harness();
  const { managers, workers } = await harness.cluster(1, 1);
  [leader, node] = [managers[0], workers[0]];
});
afterEach(() => harness.close());

const change = (verb) => harness.client.cluster([leader.endpoint], `nodes.${verb}`, { node: node.name });
const hasRole = (wanted) =>
  until(async () => {
    const { role, becoming, status } = (await harness.nodes(leader)).find(({ name }) => name === node.name);
    return role === wanted && becoming === null && status === 'ready' && node.agent.identity.role === wanted;
  }, `the node is a ${wanted}`);

/** Commits a promotion just before the leader's next write of `type`. Resolves with that change after the write. */
function promoteBefore(type) {
  const { group } = leader.agent.manager;
  const write = group.write.bind(group);
  return new Promise((resolve) => {
    group.write = async (id, batch, first) => {
      const found = (batch.changes ?? [batch]).find((one) => one.type === type);
      if (found === undefined) return write(id, batch, first);
      group.write = write;
      await change('promote');
      return write(id, batch, first).finally(() => resolve(found));
    };
  });
}

test("records a worker's certificate with its own role if a promotion is applied first", async () => {
  const written = promoteBefore('node.certificate');
  await node.agent.renewer.renew();
  const { serial } = (await written).certificate;
  const record = await until(() => leader.agent.manager.group.state.tables.certificates.get(serial), 'the record');
  expect(record.role).toBe('worker');
  await hasRole('manager');
  await change('demote');
  await hasRole('worker');
});

test("does not revoke a former manager's certificate after a new promotion", async () => {
  await change('promote');
  await hasRole('manager');
  const written = promoteBefore('certificate.revoke');
  await change('demote');
  const { serial } = await written;
  expect(leader.agent.manager.group.state.tables.revocations.has(serial)).toBe(false);
  await hasRole('manager');
});

test("becomes a worker again if it is demoted before it has the managers' key", async () => {
  const { peers } = node.agent;
  const any = peers.any.bind(peers);
  const demoted = Promise.withResolvers();
  peers.any = async (managers, call, ...rest) => {
    if (call === 'member.keys') await change('demote').then(demoted.resolve, demoted.reject);
    return any(managers, call, ...rest);
  };
  await change('promote');
  await demoted.promise;
  await hasRole('worker');
  expect(node.files.sealKey()).toBeNull();
});
