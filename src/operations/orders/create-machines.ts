/** Creates machines in bulk. Skips existing ones, waits for new ones, and optionally rolls back on failure. */
import { randomBytes } from 'node:crypto';

import { interruption } from '../../concurrency/clock.ts';
import { BeltError, type Outcome, cmd } from '../../errors.ts';
import { clusterPublicKey } from '../../state/cluster.ts';
import type { Machine } from '../../machines/machine.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import { awaitStatus } from '../../provision/await-status.ts';
import { type CreateDeps, executeCreate, explainUnrecorded, prepareCreate } from '../../provision/create.ts';
import { record } from '../../state/machine-records.ts';
import { type CreatePlan, planCreate } from '../../provision/create-plan.ts';
import { driversInPlay } from '../../provision/fleet.ts';
import { nameOfDown } from '../../planning/machines/fleet.ts';
import { generationTags } from '../../machines/generation.ts';
import { ownGeneration } from '../../workspace/generation/own-generation.ts';
import { refuseOtherAccount } from '../../workspace/other-account.ts';
import { refuseIfSuperseded } from '../../workspace/generation/require-newest.ts';
import { compressNames } from '../../range/compress.ts';
import { planNetworkForCreate, warnAboutNetwork } from '../../workspace/network/planned-network.ts';
import { reportOptionEffects, requireFactConsent } from '../../workspace/consent.ts';
import { cloudInitFile } from '../../workspace/cloud-init-file.ts';
import { checkHooks, withHooks } from '../../workspace/hooks.ts';
import { recordRules } from '../../workspace/network/network-plan.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { LockedCluster, Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import type { ResolvedRequest } from './create-request.ts';
import { requireQuotas, warnAboutQuotas, warnAboutScale } from './create-quota.ts';
import {
  describeMachines,
  describePrice,
  estimateOf,
  formatMinDuration,
  reportExtraCharge,
  totalPrice,
} from './create-cost.ts';
import { yieldToNamesakes } from './created-twice.ts';
import { type FailedCreate, rollBackCreate } from './roll-back-create.ts';
import { checkUserData, userDataOf } from './user-data.ts';
import { isolatedListers } from '../../workspace/provider-outage.ts';
import { protectProject } from '../keys/ignore-files.ts';
import { notePersonalKeys, requireCurrentSshKey } from '../../workspace/current-keys.ts';

export interface CreateOptions {
  /** Whether to wait until the machines are active, up to the request's timeout. */
  readonly wait: boolean;
  /** Whether to remove the machines that this run created if any machine cannot be created, or does not start. */
  readonly rollback: boolean;
  /** Set by `belt create`, which has shown no plan with a price, and has no later round that finds duplicates. */
  readonly isStandalone?: boolean;
}

export interface CreateResult {
  /** The requested machines that now exist, whether new or not, in request order. */
  readonly machines: readonly Machine[];
  /** Why some machines were not created or are not active yet. Null on success. */
  readonly failure: BeltError | null;
  /** The machines that could not be created, each with its error. */
  readonly refused: readonly { readonly name: string; readonly error: BeltError }[];
}

const newId = (): string => randomBytes(16).toString('hex');

/** Plans a create, and records existing machines in the state. Throws `driver_*` if a cloud is unreachable. */
export async function planMachines(ws: Workspace, request: ResolvedRequest): Promise<CreatePlan> {
  await checkUserData(ws, request);
  checkHooks(ws, { create: request.names });
  // A dry run must not create the cluster, and a cluster that does not exist has no machines.
  if (!ws.cluster().exists)
    return planCreate(request.ask, { machines: new Map(), orders: [], newId: newId(), nowMs: ws.ports.now() });
  return ws.change(async (open) => buildPlan(ws, request, await depsOf(ws, request, open)));
}

/**
 * Creates the missing machines. Throws beforehand (`config`, `driver_*`, `locked`) or after a rollback. Other failures
 * are in the result.
 */
export async function createMachines(
  ws: Workspace,
  request: ResolvedRequest,
  choice: CreateOptions,
): Promise<CreateResult> {
  await checkUserData(ws, request);
  const createWithLease = () =>
    withLease(
      ws,
      (leased) => {
        if (request.driver.name === 'local' && !leased.cluster().exists)
          leased.tell(
            'shares_computer',
            'Machines of the local driver are simulated on this computer. belt exec and belt ssh run commands here, as your user.',
          );
        return leased.establish((open) => {
          protectProject(leased);
          return createMachinesLocked(leased, open, request, choice);
        });
      },
      { allowWithoutQuorum: true },
    );
  return withHooks(ws, { create: request.names }, createWithLease, ({ failure }) => failure);
}

/** As {@link createMachines}, for an operation that has the cluster locked. */
export async function createMachinesLocked(
  ws: WorkspaceView,
  open: LockedCluster,
  request: ResolvedRequest,
  choice: CreateOptions,
): Promise<CreateResult> {
  if (request.usesPrepared !== true) return createFromImage(ws, open, request, choice);

  const { createFromPrepared } = await import('./prepared-source.ts');
  const { store } = open;
  const results = await createFromPrepared(ws, request, Object.values(store.state.orders), (ask) =>
    createFromImage(
      ws,
      open,
      { ...request, ask, names: ask.machines.map(({ name }) => name) },
      { wait: false, rollback: false },
    ),
  );

  const recorded = (): Machine[] => request.names.flatMap((name) => store.state.machines[name] ?? []);
  const waited = choice.wait
    ? await waitActive(ws, await depsOf(ws, request, open), recorded(), request.timeoutMs)
    : [];
  return {
    machines: recorded(),
    failure: results.find(({ refused }) => refused.length > 0)?.failure ?? startupError(waited),
    refused: results.flatMap(({ refused }) => refused),
  };
}

async function createFromImage(
  ws: WorkspaceView,
  open: LockedCluster,
  request: ResolvedRequest,
  choice: CreateOptions,
): Promise<CreateResult> {
  const { names, driver } = request;
  const deps = await depsOf(ws, request, open);
  const plan = await buildPlan(ws, request, deps);
  await requireFactConsent(ws);
  await reportOptionEffects(ws, driver.name);
  if (plan.orders.length > 0) {
    const network = await planNetworkForCreate(ws, plan);
    warnAboutNetwork(ws, network);
    reportExtraCharge(ws, request);
    if (network.hasRules(driver.name)) await recordRules(open.store, network.plan);
  }
  // Later, a cloud's usage may still count machines that the cluster has just removed or ordered.
  if (plan.orders.length > 0) requireCurrentSshKey(ws);
  const isFirst = driversInPlay(open.store.state).length === 0;
  if (choice.rollback && isFirst) await requireQuotas(ws, request, request.ask.machines);
  else await warnAboutQuotas(ws, request, plan);
  await warnAboutScale(ws, request, Object.values(open.store.state.machines));
  reportExisting(ws, plan, request);
  warnAboutDroppedRecords(ws, plan, deps);
  if (choice.isStandalone) await reportPrice(ws, request, plan);

  const hasUserData = driver.abilities.userData && plan.orders.some(({ resumed }) => !resumed);
  const contactOf = hasUserData ? await userDataOf(ws, request) : undefined;
  const created = await executePlan(ws, request, plan, { ...deps, contactOf });
  const failure = outcomeError(created, 'created');
  if (failure !== null && choice.rollback) await rollBackCreate(ws, deps, { plan, created, failure });

  const started = await awaitCreated(ws, deps, request, choice, { plan, created }).catch(async (error: unknown) => {
    if (!choice.rollback || !ws.signal.aborted) throw explainUnrecorded(error, plan);
    return rollBackCreate(ws, deps, { plan, created, failure: interruption(ws.signal) });
  });
  if (started !== null && choice.rollback) await rollBackCreate(ws, deps, { plan, created, failure: started });

  const { machines } = deps.store.state;
  return {
    machines: names.flatMap((name) => machines[name] ?? []),
    failure: failure === null ? started : asPartialFailure(failure, created.length < names.length),
    refused: created.filter((outcome) => !outcome.ok),
  };
}

/** Waits for the requested machines if the caller wants that. Returns why some are not active, or null. */
async function awaitCreated(
  ws: WorkspaceView,
  deps: CreateDeps,
  { timeoutMs }: ResolvedRequest,
  choice: CreateOptions,
  { plan, created }: Omit<FailedCreate, 'failure'>,
): Promise<BeltError | null> {
  if (ws.signal.aborted) return choice.rollback ? interruption(ws.signal) : null;

  const fresh = created.flatMap((outcome) => (outcome.ok ? [outcome.value] : []));
  const booting = plan.existing.filter(({ driver, status }) => driver === deps.driver.name && status === 'new');
  const kept = choice.isStandalone ? await yieldToNamesakes(ws, deps, fresh) : [];
  const expected = new Map([...fresh, ...booting, ...kept].map((machine) => [machine.name, machine]));

  const waited = choice.wait ? await waitActive(ws, deps, [...expected.values()], timeoutMs) : [];
  await deps.store.flush();
  return startupError(waited);
}

async function reportPrice(ws: WorkspaceView, request: ResolvedRequest, { orders }: CreatePlan): Promise<void> {
  const machines = orders.flatMap((order) => order.machines);
  const price = await totalPrice(ws, request, machines);
  if (price !== null && price > 0)
    ws.tell('price', `Creating ${describeMachines(machines)} for ${describePrice(request.driver.name, price)}`);
}

async function depsOf(
  ws: WorkspaceView,
  { driver, settings, options }: ResolvedRequest,
  { store, files, tag }: LockedCluster,
): Promise<CreateDeps> {
  await checkUserData(ws, { driver, settings, options });
  const file = cloudInitFile(ws, settings);
  if (file !== undefined && !driver.abilities.userData)
    ws.tell('no_cloud_init', `Ignoring ${file}, because this driver does not support cloud-init`);
  const personalKeys = (settings.top.ssh_keys?.value as string[] | undefined) ?? [];
  notePersonalKeys(ws, personalKeys);

  const others = driversInPlay(store.state).filter((name) => name !== driver.name);
  return {
    store,
    tag,
    driver,
    otherDrivers: await isolatedListers(ws, others),
    sshPublicKeys: [clusterPublicKey(files), ...personalKeys],
    onDown: (down) =>
      ws.tell(
        'driver_silent',
        `${nameOfDown(down)} is unreachable, so belt uses the last known list of its machines: ${down.error.message}`,
      ),
    onListed: async (fleet) => {
      refuseIfSuperseded(ws);
      await refuseOtherAccount(ws, fleet, [driver.name]);
    },
    newId,
    now: ws.ports.now,
    signal: ws.signal,
  };
}

/** The order carries the generation, so that a resumed one requests the same machines again. */
function inOwnGeneration(ws: WorkspaceView, ask: ResolvedRequest['ask']): ResolvedRequest['ask'] {
  const tags = generationTags(ownGeneration(ws));
  return Object.keys(tags).length === 0 ? ask : { ...ask, tags: { ...ask.tags, ...tags } };
}

function buildPlan(ws: WorkspaceView, { ask }: ResolvedRequest, deps: CreateDeps): Promise<CreatePlan> {
  return ws.during('look', 'listing existing machines', null, () => prepareCreate(inOwnGeneration(ws, ask), deps));
}

function reportExisting(ws: WorkspaceView, plan: CreatePlan, { ask, mayBeOrdered }: ResolvedRequest): void {
  const differenceOf = ({ size, driver }: Machine): string =>
    (size === ask.type ? '' : ` as ${size}`) + (driver === ask.driver ? '' : ` on ${driver}`);
  for (const [difference, group] of Map.groupBy(plan.existing, differenceOf)) {
    const names = compressNames(group.map((machine) => machine.name));
    ws.tell('there_already', `${names}: already created${difference}, skipping`);
  }
  if (mayBeOrdered) return;

  for (const order of plan.orders.filter((one) => one.resumed)) {
    const names = compressNames(order.machines.map((machine) => machine.name));
    ws.tell('goes_on', `Resuming the create from ${order.askedAt}: ${names}`);
  }
}

/** Warns that reusing a name drops the record of a machine that may still be running in another account. */
function warnAboutDroppedRecords(ws: WorkspaceView, { orders }: CreatePlan, { store }: CreateDeps): void {
  const { machines } = store.state;
  const lost = orders.flatMap((order) => order.machines).filter(({ name }) => machines[name] !== undefined);
  if (lost.length === 0) return;
  const names = compressNames(lost.map(({ name }) => name));
  ws.tell(
    'machines_unfound',
    `Recreating ${names}, which the cloud no longer lists. If the old machines are in another account, they are still running there.`,
  );
}

async function executePlan(
  ws: WorkspaceView,
  { driver, options }: ResolvedRequest,
  plan: CreatePlan,
  deps: CreateDeps,
): Promise<Outcome<Machine>[]> {
  const machines = plan.orders.flatMap((order) => order.machines);
  const minDuration = formatMinDuration(await estimateOf(driver.name, options, machines));
  return ws.during('create', `creating machines on ${driver.name}`, machines.length, (report) => {
    report({ note: minDuration ?? '' });
    return executeCreate(plan, deps, (done, failed) => report({ done, failed }));
  });
}

/** Waits until the machines are active, and records each observed state. */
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
      recorded: Object.keys(store.state.machines).length,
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

/** Returns a timeout error if machines are only late, or a partial or complete failure if any failed. */
function startupError(waited: readonly Outcome<Machine>[]): BeltError | null {
  const error = outcomeError(waited, 'active in time');
  const isLate = waited.every((outcome) => outcome.ok || outcome.error.code === 'timeout');
  return error !== null && isLate
    ? new BeltError('timeout', error.message, {
        hint: { commands: [cmd`belt status --wait active=<count>`, cmd`belt ls`] },
      })
    : error;
}

/** Downgrades a failure to a partial one if some of the requested machines already existed. */
function asPartialFailure(failure: BeltError, hadOthers: boolean): BeltError {
  return hadOthers && failure.code === 'failed'
    ? new BeltError('partly', failure.message, { hint: failure.hint })
    : failure;
}
