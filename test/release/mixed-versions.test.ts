/**
 * Agents of the previous release and current agents in one cluster. The old agents form it and are upgraded one by one during
 * label writes, so both messages and stored data mix the two versions.
 */
import { readFileSync } from 'node:fs';

import { expect, onTestFinished, test } from 'vitest';

import { isBeltError } from '../../src/errors.ts';
import { SILENT } from '../../src/workspace/listener.ts';
import { withSwarm } from '../../src/workspace/swarm-session.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { CrashSite } from '../crash/crash.ts';
import { RELEASE, RELEASE_COMMIT, releasedBelt } from './released-agent.ts';

/** The leader is killed after this node's upgrade, while the cluster has managers of both releases. */
const HALF_WAY = 'node2';
const MACHINES = ['node1', 'mg1', 'node2', 'mg0', 'node3', 'mg2'];

interface Node {
  readonly name: string;
  readonly status: string;
  readonly agentVersion: string;
  readonly labels: Readonly<Record<string, string>>;
}
const nodesOf = async (site: CrashSite): Promise<Node[]> => JSON.parse(await site.done('swarm nodes --json')) as Node[];

/** Writes labels until `stop`, which returns the last acknowledged count and the failures. */
function writeLabels(site: CrashSite): { stop: () => Promise<{ last: number; failures: string[] }> } {
  const ports = { cwd: site.folder, env: site.env, now: Date.now, signal: AbortSignal.timeout(300_000) };
  const workspace = new Workspace(ports, SILENT, {}, 'test');
  const progress = { stopped: false, last: 0, failures: [] as string[] };
  const written = withSwarm(workspace, workspace.cluster(), async (swarm) => {
    for (let count = 1; !progress.stopped; count += 1) {
      try {
        await swarm.cluster('nodes.label', { node: 'node1', set: { count: String(count) } });
        progress.last = count;
      } catch (error) {
        progress.failures.push(isBeltError(error) ? `${error.code}: ${error.message}` : String(error));
        swarm.forgetSurvey();
      }
    }
  });
  return {
    stop: async () => {
      progress.stopped = true;
      await written;
      return progress;
    },
  };
}

function newSite(): CrashSite {
  const site = new CrashSite();
  onTestFinished(() => site.end(), 60_000);
  return site;
}

test(`a cluster of ${RELEASE} upgrades in place under writes`, { timeout: 300_000 }, async () => {
  const site = newSite();
  const old = releasedBelt(site, RELEASE_COMMIT);
  await old('create 512mb mg[0:2] node[1:3] --region a,b,c');
  await old('swarm form 3/3 mg[0:2]');
  await old('swarm join mg0 node[1:3]');
  for (const node of await nodesOf(site)) {
    expect(node.agentVersion).toBe(RELEASE);
    expect(node).not.toMatchObject({ agentStatus: 'current' });
  }

  await upgradeUnderWrites(site);
});

async function upgradeUnderWrites(site: CrashSite): Promise<void> {
  const nodes = async (): Promise<Node[]> => (await nodesOf(site)).filter(({ name }) => MACHINES.includes(name));
  const writer = writeLabels(site);
  const leaderOf = async (): Promise<string> =>
    (JSON.parse(await site.done('swarm status --json')) as { leader: string }).leader;
  for (const name of MACHINES) {
    // Both versions lead in turn, and each accepts the other's writes.
    expect(await site.done(`swarm upgrade --agent --healthy-for 1s ${name}`)).toContain(name);
    expect((await nodes()).map(({ status }) => status)).toEqual(Array(MACHINES.length).fill('ready'));
    if (name !== HALF_WAY) continue;
    const lost = await leaderOf();
    await site.done(`kill --yes ${lost}`);
    while ((await site.belt(['swarm', 'label', 'node2', 'after=loss'])).code !== 0);
    await site.done(`start ${lost}`);
    while ((await nodes()).some(({ status }) => status !== 'ready'));
  }
  const { last, failures } = await writer.stop();
  // Writes without a leader change nothing, and acknowledged writes are kept.
  expect(failures.filter((one) => !one.startsWith('no_quorum'))).toEqual([]);
  expect(last).toBeGreaterThan(MACHINES.length);

  const { version } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')) as {
    version: string;
  };
  const finalNodes = await nodes();
  expect(new Set(finalNodes.map(({ agentVersion }) => agentVersion))).toEqual(new Set([version]));
  const { commit } = JSON.parse(await site.done('--version --json'));
  expect(finalNodes).toMatchObject(MACHINES.map(() => ({ agentCommit: commit, agentStatus: 'current' })));
  expect(finalNodes.find(({ name }) => name === 'node1')?.labels).toEqual({ count: String(last) });
  expect(await site.done(`swarm upgrade --agent ${MACHINES.join(' ')}`)).toMatch(/Nothing to do/);
}
