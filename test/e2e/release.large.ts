/**
 * Upgrades the agents of a swarm formed by the previous release, with real engines, during requests and label writes.
 * `test/release` runs the same scenario without engines.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { RELEASE, releasedAgent } from '../release/released-agent.ts';
import { Session } from './session.ts';
import { skipReason, until } from './stage.ts';
import { Client, serveImages, taskNodes, WEB_SERVER } from './web-load.ts';

const MINUTES = 60_000;
const ALL = "'mg[0:2],node[1:3]'";

interface VersionedNode {
  readonly name: string;
  readonly agentVersion: string;
  readonly labels: Readonly<Record<string, string>>;
}

describe.skipIf(skipReason !== null)(`a swarm of release ${RELEASE}`, { timeout: 10 * MINUTES }, () => {
  const session = new Session('release');
  const client = new Client(session, { node: 'node3' });
  let isDone = false;
  let serving = Promise.resolve();
  const nodes = async (): Promise<VersionedNode[]> =>
    JSON.parse((await session.tried('swarm nodes --json')).stdout) as VersionedNode[];

  beforeAll(async () => {
    session.env['BELT_TEST_AGENT'] = releasedAgent(session.folder);
    await session.belt('cluster new --driver docker release');
    await session.belt('cluster update image=debian-13-docker');
    await session.belt(`create 1gb ${ALL} --region a,b,c`);
    serving = serveImages(session, () => isDone);
    await session.belt(`bootstrap ${ALL}`);
    await session.belt("swarm form 3/3 'mg[0:2]'");
    await session.belt("swarm join mg0 'node[1:3]'");
    delete session.env['BELT_TEST_AGENT'];
    await session.shown('mg0', 3, 6);
    await session.docker('mg0', 'network create -d overlay --attachable web-net');
    const create = 'service create --detach --no-resolve-image --endpoint-mode dnsrr --network web-net --name web';
    await session.docker('mg0', `${create} --replicas 2 ${WEB_SERVER}`);
    await until('web runs', 2 * MINUTES, async () => (await taskNodes(session, 'web')).length === 2);
    await client.start();
    await until('the client gets a response', MINUTES, async () => (await client.readResults()).includes('ok'));
  }, 15 * MINUTES);
  afterAll(async () => {
    isDone = true;
    await serving.catch(() => undefined);
    await session.close();
  }, 3 * MINUTES);

  test('upgrades to the current agent without losing a request or a label', async () => {
    expect(new Set((await nodes()).map(({ agentVersion }) => agentVersion))).toEqual(new Set([RELEASE]));
    await client.readStats();
    const written = { last: 0, refused: [] as number[] };
    const writing = (async () => {
      for (let count = 1; !isDone; count += 1) {
        const output = await session.tried(`swarm label node1 count=${count}`);
        if (output.code === 0) written.last = count;
        else written.refused.push(output.code);
      }
    })();
    // Kill the leader halfway, while the cluster has managers of both releases.
    await session.belt('swarm upgrade --agent mg1 node1');
    const { leader } = JSON.parse((await session.tried('swarm status --json')).stdout) as { leader: string };
    await session.killAgent(leader);
    await session.belt(`swarm upgrade --agent ${ALL}`);
    isDone = true;
    await writing;
    const { summary, failed } = await client.readStats();
    console.log(
      `${summary}; ${written.last} labels written, ${written.refused.length} refused; the agent of ${leader} was killed`,
    );
    expect(failed).toEqual([]);
    // Writes during an election are refused and change nothing.
    expect(new Set([5, ...written.refused])).toEqual(new Set([5]));
    expect((await nodes()).find(({ name }) => name === 'node1')?.labels['count']).toBe(String(written.last));
    expect(await session.belt(`swarm upgrade --agent ${ALL}`)).toMatch(/^Nothing to do\n/);
    await session.belt('swarm unlock-key --keep');
    await session.shown('mg0', 3, 6);
  });
});
