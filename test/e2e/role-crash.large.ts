/** Promotions and demotions while Docker or an agent is killed. Docker's own races decide which repair each one needs. */
import { describe, expect, test } from 'vitest';

import { AGENT, DOCKERD, MANAGERS, MINUTES, MOMENT, SWARM_FOLDER, useCrashCluster } from './crash-cluster.ts';
import { skipReason, until } from './stage.ts';

const PRINT_SUBJECT = `openssl x509 -noout -subject -in ${SWARM_FOLDER}/certificates/swarm-node.crt`;

describe.skipIf(skipReason !== null)('a change of role', { timeout: 10 * MINUTES }, () => {
  const { session, belt, agreed, agreedAfterHealing, killedDuring } = useCrashCluster('roles', { workers: ['node1'] });

  /** The restarted engine may rejoin Docker's Raft with its old certificate. Runs the repair that belt then prints. */
  async function repairLeftoverMember() {
    await until('node1 has a worker certificate', 2 * MINUTES, async () =>
      (await session.on('node1', PRINT_SUBJECT)).includes('swarm-worker'),
    );
    const commands = await until('node1 is out of Raft, or belt prints the repair', 2 * MINUTES, async () => {
      if ((await session.dockerNodes('mg0')).some((row) => /^node1 Ready Active\s*$/.test(row))) return [];
      const { stderr } = await session.tried('swarm status');
      return /Stop Docker there with (.+), and only then run: (.+)/.exec(stderr)?.slice(1);
    }).catch(async (error) => {
      console.log(await session.dockerNodes('mg0'));
      console.log(await session.on('node1', 'journalctl --unit docker --no-pager --lines 200'));
      throw error;
    });
    console.log(`Repair: ${commands.join(', ') || 'not needed'}`);
    if (commands.length === 0) return;

    await session.on('node1', commands[0]);
    for (const command of commands[1].split(' && ')) await belt(command.replace(/^belt /, ''));
    expect(await session.on('node1', 'journalctl --unit docker --no-pager')).not.toContain('level=panic');
  }

  /** Whether every engine is ready in its role, and node1 has its own certificate for that role. */
  async function hasDockerSettled() {
    const nodes = JSON.parse(await session.on('mg0', 'docker node inspect $(docker node ls -q)'));
    const { dockerId } = (await session.nodes()).find(({ name }) => name === 'node1');
    const { Role } = nodes.find(({ ID }) => ID === dockerId).Spec;
    const subject = await session.on('node1', PRINT_SUBJECT);
    const isInRole = ({ Spec, Status, ManagerStatus }) =>
      Status.State === 'ready' && (Spec.Role === 'manager') === (ManagerStatus !== undefined);
    return subject.includes(dockerId) && subject.includes(`swarm-${Role}`) && nodes.every(isInRole);
  }

  /** In an election, Docker may mistake node1 for a manager, or keep it in Raft. Runs the repair that belt prints. */
  async function repairAfterElection() {
    const commands = await until('Docker has settled, or belt prints the repair', 3 * MINUTES, async () => {
      const { stderr } = await session.tried('swarm status');
      if (stderr.includes('Docker still counts worker node1')) return 'leftover member';
      return /To repair both, run: (.+)/.exec(stderr)?.[1].split(' && ') ?? ((await hasDockerSettled()) && []);
    }).catch(async (error) => {
      const format = '{{.ID}} {{.Description.Hostname}} {{.Spec.Role}} {{json .Status}} {{json .ManagerStatus}}';
      for (const name of MANAGERS)
        console.log(await session.on(name, `docker node inspect -f '${format}' $(docker node ls -q) 2>&1 || :`));
      console.log((await session.tried('swarm status')).stderr);
      console.log(await session.on('node1', PRINT_SUBJECT));
      throw error;
    });
    if (commands === 'leftover member') return repairLeftoverMember();
    for (const command of commands) await belt(`${command.replace(/^belt /, '')} --yes`);
  }

  /** An engine that dies while it joins Raft can restart with an empty log, and then waits for another restart. */
  async function repairEmptyLog({ code }) {
    if (code === 0) return;
    expect((await session.tried('swarm status')).stderr).toMatch(/Docker Engine is down on node1.*Run: belt recover/);
    await belt('recover --yes');
  }

  test.each([
    ['dockerd of the node', 'its engine manages', DOCKERD, MOMENT.manages, MOMENT.worksOnly],
    ['the agent of the node', 'it manages', AGENT, MOMENT.agentManages, MOMENT.worksOnly],
  ])('%s is killed when %s, and on the way back', async (_what, _when, victim, up, down) => {
    await killedDuring('swarm promote node1', 'node1', victim, up, victim === DOCKERD ? repairEmptyLog : undefined);
    await agreedAfterHealing([...MANAGERS, 'node1'], []);
    // A demotion cannot finish while Docker still counts the engine, so the repair comes before the rerun.
    const repair = victim === DOCKERD ? repairLeftoverMember : undefined;
    await killedDuring('swarm demote node1', 'node1', victim, down, repair);
    await agreed(MANAGERS, ['node1']);
  });

  test.each([
    ['dockerd', DOCKERD],
    ['the agent', AGENT],
  ])('%s of the leader is killed when Docker was told, and on the way back', async (_what, victim) => {
    const roleIs = (role: string): string => `[ "$(docker node inspect --format {{.Spec.Role}} node1)" = ${role} ]`;
    for (const [line, role, managers, workers] of [
      ['swarm promote node1', 'manager', [...MANAGERS, 'node1'], []],
      ['swarm demote node1', 'worker', MANAGERS, ['node1']],
    ] as const) {
      const leader =
        victim === DOCKERD
          ? ((await session.dockerNodes('mg0')).find((row) => / Leader$/.test(row))?.split(' ')[0] ?? '')
          : ((await session.nodes()).find((node) => node.managerStatus === 'leader')?.name ?? '');
      // node1 may be the leader, and its engine stops answering about nodes as soon as it is demoted.
      await killedDuring(line, leader, victim, `${roleIs(role)} || ${MOMENT.worksOnly}`, repairAfterElection);
      await agreedAfterHealing(managers, workers);
    }
  });

  const stopDocker = () => session.on('node1', 'systemctl reset-failed docker; systemctl stop docker.socket docker');

  /** Leaves node1 as a manager in belt's state and in Docker's spec, with Docker stopped before it joins Raft. */
  async function interruptPromotion() {
    await stopDocker();
    await session.docker('mg0', 'node promote node1');
    expect((await session.tried('swarm promote node1')).stderr).toContain('Timed out');
  }

  test('a node that goes down during its promotion is demoted, and returns as a worker', async () => {
    const dockerId = async () => (await session.nodes()).find(({ name }) => name === 'node1').dockerId;
    const before = await dockerId();
    await interruptPromotion();
    await belt('swarm demote node1');
    await session.on('node1', 'systemctl start docker');
    // The engine can be ready under its old ID for a moment, before its agent makes it leave.
    await until('node1 has joined again', 2 * MINUTES, async () => ((await dockerId()) ?? before) !== before);
    await agreed(MANAGERS, ['node1']);
  });

  test.each([
    ['worker', 'Reachable'],
    ['manager', 'Leader'],
  ])('the printed repair frees a %s that has the ID of a %s manager', async (role, status) => {
    if (role === 'manager') await interruptPromotion();
    else await stopDocker();
    const [manager] = (await session.dockerNodes('mg0')).findLast((row) => row.endsWith(status)).split(' ');
    // The race in Docker cannot be forced, so this installs its result.
    const archive = await session.on(manager, `tar -cz -C ${SWARM_FOLDER} certificates | base64 -w0`);
    await session.on(
      'node1',
      `echo ${archive.trim()} | base64 -d | tar -xz -C ${SWARM_FOLDER}; systemctl start --no-block docker`,
    );
    await until('status reports the mistake', 2 * MINUTES, async () =>
      (await session.tried('swarm status')).stderr.includes(`Docker mistakes node1 for ${manager}`),
    );

    await repairAfterElection();
    if (role === 'manager') {
      await agreed([...MANAGERS, 'node1'], []);
      await belt('swarm demote node1');
    }
    await agreed(MANAGERS, ['node1']);
  });

  test('the node leaves after all these changes', () => belt('swarm leave --yes node1'));
});
