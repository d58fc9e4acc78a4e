/** Machines in bulk: what is there is left alone, the rest is rented, waited for and, where wanted, removed again. */
import { randomBytes } from 'node:crypto';

import { BeltError, type Outcome, cmd } from '../../errors.ts';
import { clusterPublicKey } from '../../state/cluster.ts';
import type { Machine } from '../../machines/machine.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import { awaitStatus } from '../../provision/await-status.ts';
import { destroyMachines } from '../../provision/bulk.ts';
import { type CreateDeps, executeCreate, prepareCreate, record } from '../../provision/create.ts';
import { type CreatePlan, planCreate } from '../../provision/create-plan.ts';
import { driversInPlay, nameOfDown } from '../../provision/fleet.ts';
import { compressNames } from '../../range/compress.ts';
import { comingNetwork, warnOfNetwork } from '../../workspace/network/planned-network.ts';
import { tellEffects } from '../../workspace/consent.ts';
import { checkHooks, withHooks } from '../../workspace/hooks.ts';
import { recordRules } from '../../workspace/network/network-plan.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { LockedCluster, Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import type { Asked } from './create-request.ts';
import { warnOfLimits, warnOfScale } from './create-quota.ts';
import { estimateOf, leastTime } from './create-cost.ts';
import { checkUserData, cloudInitFile } from './user-data.ts';

export interface CreateChoice {
  /** Whether to wait until the machines are active; at most as long as the request says. */
  readonly wait: boolean;
  /** Whether to remove what this run made when some machines cannot be made. */
  readonly rollback: boolean;
}

export interface CreateResult {
  /** Those of the names that are there now, new and old, in the order asked. */
  readonly machines: readonly Machine[];
  /** Why some are not made, or not active yet; null when all is as asked. */
  readonly failure: BeltError | null;
  /** Those that could not be made, each with its own reason. */
  readonly refused: readonly { readonly name: string; readonly error: BeltError }[];
}

const newId = (): string => randomBytes(16).toString('hex');

/** What a create would do. The state learns what is there; throws `driver_*` where a cloud is silent. */
export async function planMachines(ws: Workspace, asked: Asked): Promise<CreatePlan> {
  await checkUserData(ws, asked);
  checkHooks(ws, { create: asked.names });
  // A question makes no cluster: nothing of it can be there.
  if (!ws.cluster().exists)
    return planCreate(asked.ask, { machines: new Map(), orders: [], newId: newId(), nowMs: ws.ports.now() });
  return ws.change(async (open) => look(ws, asked, await depsOf(ws, asked, open)));
}

/**
 * Creates the missing machines. Throws beforehand (`config`, `driver_*`, `locked`) or after a rollback. Other failures
 * are in the result.
 */
export async function createMachines(ws: Workspace, asked: Asked, choice: CreateChoice): Promise<CreateResult> {
  await checkUserData(ws, asked);
  const make = () =>
    withLease(
      ws,
      (leased) => {
        if (asked.driver.name === 'local' && !leased.cluster().exists)
          leased.tell(
            'shares_computer',
            'Machines of the local driver are simulated on this computer. belt exec and belt ssh run commands here, as your user.',
          );
        return leased.establish((open) => makeMachines(leased, open, asked, choice));
      },
      { allowWithoutQuorum: true },
    );
  return withHooks(ws, { create: asked.names }, make, ({ failure }) => failure);
}

/** As {@link createMachines}, for an operation that has the cluster locked. */
export async function makeMachines(
  ws: WorkspaceView,
  open: LockedCluster,
  asked: Asked,
  choice: CreateChoice,
): Promise<CreateResult> {
  const { names, driver } = asked;
  const deps = await depsOf(ws, asked, open);
  const plan = await look(ws, asked, deps);
  await tellEffects(ws, driver.name);
  if (plan.orders.length > 0) {
    const network = await comingNetwork(ws, plan);
    warnOfNetwork(ws, network);
    if (network.hasRules(driver.name)) await recordRules(open.store, network.plan);
  }
  await warnOfLimits(ws, asked, plan);
  await warnOfScale(ws, asked, Object.values(open.store.state.machines));
  tellKnown(ws, plan, asked.ask);
  tellLost(ws, plan, deps);
  const made = await carryOut(ws, asked, plan, deps);
  const failure = outcomeError(made, 'created');
  if (failure !== null && choice.rollback) await rollBack(ws, deps, made, failure);
  const fresh = made.flatMap((outcome) => (outcome.ok ? [outcome.value] : []));
  const early = plan.existing.filter((machine) => machine.driver === driver.name && machine.status === 'new');
  const waited =
    choice.wait && !ws.signal.aborted ? await waitActive(ws, deps, [...fresh, ...early], asked.timeoutMs) : [];
  const { machines } = deps.store.state;
  return {
    machines: names.flatMap((name) => machines[name] ?? []),
    failure: failure === null ? lateness(waited) : asPart(failure, made.length < names.length),
    refused: made.filter((outcome) => !outcome.ok),
  };
}

async function depsOf(
  ws: WorkspaceView,
  { driver, settings }: Asked,
  { store, files, tag }: LockedCluster,
): Promise<CreateDeps> {
  const file = cloudInitFile(ws, { driver, settings });
  if (file !== null && !driver.abilities.userData)
    ws.tell('no_cloud_init', `Ignoring ${file}, because this driver does not support cloud-init`);
  const others = driversInPlay(store.state).filter((name) => name !== driver.name);
  return {
    store,
    tag,
    driver,
    otherDrivers: await ws.drivers(others),
    sshPublicKeys: [clusterPublicKey(files), ...((settings.top.ssh_keys?.value as string[] | undefined) ?? [])],
    withOwn: await checkUserData(ws, { driver, settings }),
    onDown: (down) =>
      ws.tell(
        'driver_silent',
        `${nameOfDown(down)} is unreachable, so belt uses the last known list of its machines: ${down.error.message}`,
      ),
    newId,
    now: ws.ports.now,
    signal: ws.signal,
  };
}

function look(ws: WorkspaceView, { ask }: Asked, deps: CreateDeps): Promise<CreatePlan> {
  return ws.during('look', 'listing existing machines', null, () => prepareCreate(ask, deps));
}

function tellKnown(ws: WorkspaceView, plan: CreatePlan, asked: Asked['ask']): void {
  const otherwise = ({ size, driver }: Machine): string =>
    (size === asked.type ? '' : ` as ${size}`) + (driver === asked.driver ? '' : ` on ${driver}`);
  for (const [how, group] of Map.groupBy(plan.existing, otherwise)) {
    const names = compressNames(group.map((machine) => machine.name));
    ws.tell('there_already', `${names}: already created${how}, skipping`);
  }
  for (const order of plan.orders.filter((one) => one.resumed)) {
    const names = compressNames(order.machines.map((machine) => machine.name));
    ws.tell('goes_on', `Resuming the create from ${order.askedAt}: ${names}`);
  }
}

/** What was made with another account runs on there, and is recorded no more once its name is given again. */
function tellLost(ws: WorkspaceView, { orders }: CreatePlan, { store }: CreateDeps): void {
  const { machines } = store.state;
  const lost = orders.flatMap((order) => order.machines).filter(({ name }) => machines[name] !== undefined);
  if (lost.length === 0) return;
  const names = compressNames(lost.map(({ name }) => name));
  ws.tell(
    'machines_unfound',
    `Recreating ${names}, which the cloud no longer lists. If the old machines are in another account, they are still running there.`,
  );
}

async function carryOut(
  ws: WorkspaceView,
  { driver, options }: Asked,
  plan: CreatePlan,
  deps: CreateDeps,
): Promise<Outcome<Machine>[]> {
  const machines = plan.orders.flatMap((order) => order.machines);
  const least = leastTime(await estimateOf(driver.name, options, machines));
  return ws.during('create', `creating machines on ${driver.name}`, machines.length, (report) => {
    report({ note: least ?? '' });
    return executeCreate(plan, deps, (done, failed) => report({ done, failed }));
  });
}

/** Waits and keeps what is seen. */
async function waitActive(
  ws: WorkspaceView,
  { driver, tag, store }: CreateDeps,
  machines: readonly Machine[],
  timeoutMs: number,
): Promise<Outcome<Machine>[]> {
  const names = machines.map((machine) => machine.name);
  if (machines.every((machine) => machine.status === 'active' && operatorAddress(machine) !== null)) return [];
  return ws.during('wait_active', 'waiting for machines to start', names.length, (report) =>
    awaitStatus({
      driver,
      tag,
      names,
      known: machines,
      wanted: 'active',
      timeoutMs,
      signal: ws.signal,
      onSeen: (seen, done, failed) => {
        report({ done, failed });
        store
          .change((state) => {
            for (const machine of seen) record(state, machine);
          })
          .catch(() => undefined);
      },
    }),
  );
}

/** Machines that are late are a timeout; machines that failed make the run partly or wholly failed. */
function lateness(waited: readonly Outcome<Machine>[]): BeltError | null {
  const error = outcomeError(waited, 'active in time');
  const isLate = waited.every((outcome) => outcome.ok || outcome.error.code === 'timeout');
  return error !== null && isLate
    ? new BeltError('timeout', error.message, {
        hint: { commands: [cmd`belt status --wait active=<count>`, cmd`belt ls`] },
      })
    : error;
}

/** What failed of the new machines is a part where others of the line were there. */
function asPart(failure: BeltError, hadOthers: boolean): BeltError {
  return hadOthers && failure.code === 'failed'
    ? new BeltError('partly', failure.message, { hint: failure.hint })
    : failure;
}

async function rollBack(
  ws: WorkspaceView,
  deps: CreateDeps,
  made: readonly Outcome<Machine>[],
  failure: BeltError,
): Promise<never> {
  const fresh = made.flatMap((outcome) => (outcome.ok ? [outcome.value] : []));
  const removed = await ws.during('roll_back', 'rolling back', fresh.length, () =>
    destroyMachines(deps.store, fresh, ws),
  );
  const left = removed.filter((outcome) => !outcome.ok).length;
  const ending =
    left === 0
      ? `Rolled back: removed the ${fresh.length} machines that this command created.`
      : `Rollback failed: ${left} of the ${fresh.length} machines that this command created were not removed.`;
  throw new BeltError(left === 0 ? 'failed' : 'partly', `${failure.message}\n${ending}`, {
    hint: left === 0 ? failure.hint : cmd`belt doctor`,
  });
}
