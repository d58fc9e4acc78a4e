/**
 * The first managers: one makes the swarm, the others join it, placed by the datacenters their machines really stand
 * in.
 */
import { together } from '../../concurrency/together.ts';
import { agentAddress } from '../client/agent-address.ts';
import { BeltError, type Outcome, cmd } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import type { Report } from '../../machines/progress.ts';
import type { Action } from '../../planning/steps/step.ts';
import type { Admit, Joined } from './join.ts';
import { needBootstrapped, unprepared } from '../client/operations.ts';
import { AuthorityInstaller, handOverAuthority } from '../client/install-authority.ts';
import type { SwarmAccess } from '../client/access.ts';
import { chooseBlocks, type Blocks } from '../network/subnets.ts';
import type { FormPlan } from '../../planning/swarm/form-plan.ts';

/**
 * The actions that make machines managers. `end` returns their outcomes, in the order in which they were named.
 * `installer` is a login on the first manager that the caller has already started.
 */
export function formWork(
  access: SwarmAccess,
  { managers, first, begun }: FormPlan,
  { report, admit }: { readonly report: Report; readonly admit: Admit },
  installer?: AuthorityInstaller,
) {
  const { swarm } = access;
  const formed = new Map<string, Outcome<Joined>>();
  const isThere = (already: boolean): void => {
    const value = { role: 'manager', already, says: SAYS[already ? 'already' : 'made'], warnings: [] } as const;
    formed.set(first.name, { name: first.name, ok: true, value });
  };
  const join: Action = async ({ on }, miss) => {
    const machines = managers.filter(({ name }) => on.includes(name));
    const known = managers.filter((one) => swarm.cache.managers.some(({ name }) => name === one.name));
    const by = [first, ...known.filter((one) => one !== first)].map(agentAddress);
    const request = { machines, role: 'manager', managers: by, hasFreshLog: !begun, isBootstrapped: true } as const;
    const joined = await admit({ ...access, limit: machines.length }, request, report);
    for (const outcome of joined) formed.set(outcome.name, outcome);
    // The survey at the end asks the new managers.
    swarm.connectAhead(joined.flatMap(({ name, ok }) => (ok ? name : [])));
    miss(outcomeError(joined, 'added as managers')?.message ?? '');
  };
  const bootstrap = async (): Promise<void> => {
    // A run that died while its first manager began has left one without a CA, which no survey remembers.
    if (begun && swarm.cache.managers.length === 0) await initSwarm(access, first, report);
    report({ done: 0, failed: 0, total: managers.length, note: 'bootstrapping the managers' });
    const due = unprepared(access, managers);
    if (due.length > 0) await needBootstrapped(access, due, report);
    if (!begun) return;
    await swarm.recordOwn();
    isThere(true);
  };
  const init = async (): Promise<void> => {
    // The login and the handshakes overlap the first manager's check.
    await using own = installer === undefined ? new AuthorityInstaller(access, first) : undefined;
    swarm.connectAhead(managers.map(({ name }) => name));
    const { already } = await foundSwarm(access, first, report, { installer: installer ?? own });
    isThere(already);
    swarm.connectAhead(managers.map(({ name }) => name));
    await swarm.recordOwn();
  };
  const end = async (): Promise<Outcome<Joined>[]> => {
    swarm.renewSurvey();
    await swarm.survey();
    return managers.map(({ name }) => formed.get(name) as Outcome<Joined>);
  };
  return { bootstrap, init, join, end };
}

/** What is said of a first manager. */
export const SAYS = {
  already: 'This node is already part of the swarm as a manager.',
  made: 'Swarm initialized: this node is now a manager.',
} as const;

/** How long the first manager may take to lead, and its engine to make Docker's swarm, ms. */
const INIT_MS = 120_000;

interface InitOptions {
  /** The subnets to use, instead of choosing free ones. */
  readonly blocks?: Blocks | undefined;
  readonly installer?: AuthorityInstaller | undefined;
}

/** Makes the machine, which has its agent, the first manager. A repeat finds it done. */
export async function initSwarm(
  access: SwarmAccess,
  machine: Machine,
  report: Report,
  options: InitOptions = {},
): Promise<{ already: boolean }> {
  const founded = await foundSwarm(access, machine, report, options);
  await access.swarm.recordOwn();
  return founded;
}

async function foundSwarm(
  access: SwarmAccess,
  machine: Machine,
  report: Report,
  { blocks: given, installer }: InitOptions,
): Promise<{ already: boolean }> {
  const { swarm } = access;
  report({ note: `initializing the swarm on ${machine.name}` });
  const { role } = await swarm.node(machine.name, 'node.health', {});
  if (role === 'worker')
    throw new BeltError('refused', `${machine.name} is already a worker in the swarm`, {
      machine: machine.name,
      hint: cmd`belt swarm promote ${machine.name}`,
    });

  const installed = installer?.install() ?? handOverAuthority(access, machine);
  const [, blocks] = await together(installed, given ?? chooseBlocks(access));
  const founded = await swarm.node(machine.name, 'node.init', blocks, { timeoutMs: INIT_MS });
  const manager = { name: machine.name, id: founded.id, address: agentAddress(machine) };
  swarm.cache.learnManagers([manager], machine.name, { mesh: blocks.mesh !== undefined });
  swarm.forgetSurvey();
  return { already: founded.already };
}
