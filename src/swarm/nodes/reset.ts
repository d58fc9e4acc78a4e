/** Detects a swarm whose managers were all removed, and resets it on request so that a new swarm can be created. */
import { BeltError, isBeltError, cmd } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import { isLost } from '../../planning/swarm/survey.ts';
import type { Swarm } from '../client/swarm.ts';

/** Whether the swarm that this command targets is lost. */
export async function isSwarmLost(swarm: Swarm): Promise<boolean> {
  return isLost(await swarm.census(), swarm.isThere);
}

/** The machines that may hold state of a lost swarm. Throws `refused` if a manager answers or can be started. */
export async function lostSwarmMachines(swarm: Swarm): Promise<string[]> {
  const { voters } = await swarm.census();
  if (voters.length > 0 && !(await isSwarmLost(swarm)))
    throw new BeltError(
      'refused',
      `Cannot reset a swarm that still has managers (${compressNames(voters.map(({ name }) => name))})`,
      {
        hint: cmd`belt swarm status`,
      },
    );
  return swarm.cache.bootstrapped.filter((one) => swarm.machine(one) !== undefined);
}

/** Wipes a lost swarm from its machines, which stops their tasks. Returns the machines that did not answer. */
export async function wipeLostSwarm(swarm: Swarm, machines: readonly string[]): Promise<string[]> {
  const unreachable: string[] = [];
  for (const name of machines)
    await swarm.forget(name, { ifLeaderLost: true }).catch((error: unknown) => {
      if (!isBeltError(error, 'unreachable')) throw error;
      unreachable.push(name);
    });
  swarm.cache.learnManagers([], null);
  swarm.forgetSurvey();
  return unreachable;
}
