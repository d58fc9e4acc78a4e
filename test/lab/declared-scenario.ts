/** The declared workflow from nothing: `apply`, `group scale`, and a controller that replaces a destroyed worker. */
import assert from 'node:assert/strict';

import { until } from '../e2e/stage.ts';
import { LabSession } from './session.ts';
import { OPERATOR } from './model.ts';

const CLUSTER_FILE = `cluster: shop
groups:
  managers: { role: manager, topology: 3/1, size: 2gb, names: 'mg[0:9]' }
  web: { count: 1, size: 2gb, names: 'web[1:9]' }
`;

/** Removes the cluster of `before`, then builds another one in an empty folder. */
export async function declareFromNothing(before: LabSession): Promise<void> {
  const { lab, setup } = before;
  await before.belt(`rm ${(await before.nodes()).join(' ')} --yes --force`);
  await lab.settled();
  await lab.fabric.moveOperator(OPERATOR);
  const session = new LabSession(lab, { ...setup, files: { ...setup.files, 'belt.cluster.yml': CLUSTER_FILE } });
  try {
    await session.belt('apply --yes');
    await expectWorkers(session, ['web1']);
    await session.belt('group scale web=2 --yes');
    await expectWorkers(session, ['web1', 'web2']);
    await replaceDestroyed(session);
  } finally {
    session.close();
  }
}

async function replaceDestroyed(session: LabSession): Promise<void> {
  const { destroy, enforce } = session.setup;
  assert(destroy !== undefined, 'the scenario must be able to destroy a machine');
  const before = await createdAt(session, 'web2');
  destroy('web2');
  await until('the cloud and the managers miss web2', 120_000, async () => {
    const [{ status }] = JSON.parse((await session.beltQuietly('ls web2 --json')).stdout);
    return status === 'unknown' && !(await readyNodes(session)).includes('web2');
  });
  enforce?.((await session.beltQuietly('controller policy')).stdout);
  await session.belt('keep --once');
  assert.notEqual(await createdAt(session, 'web2'), before);
  await expectWorkers(session, ['web1', 'web2']);
  assert.deepEqual(JSON.parse((await session.beltQuietly('plan --json')).stdout).steps, []);
}

/** An Azure machine's id is its name, so only the creation time tells it from its replacement. */
async function createdAt(session: LabSession, name: string): Promise<string> {
  return JSON.parse((await session.beltQuietly(`ls ${name} --json`)).stdout)[0].createdAt;
}

async function readyNodes(session: LabSession): Promise<string[]> {
  const nodes: { name: string; status: string }[] = JSON.parse(
    (await session.beltQuietly('swarm nodes --json')).stdout,
  );
  return nodes.flatMap(({ name, status }) => (status === 'ready' ? [name] : [])).sort();
}

/** Checks belt's view of the nodes, and Docker's. */
async function expectWorkers(session: LabSession, workers: readonly string[]): Promise<void> {
  const all = ['mg0', 'mg1', 'mg2', ...workers];
  assert.deepEqual(await readyNodes(session), all);
  const states = await session.belt("--host mg0 docker node ls --format '{{.Status}}'");
  assert.equal(states.match(/Ready/g)?.length, all.length);
}
