/** `create --rollback`: removes what a failed create has ordered, and reports what it cannot account for. */
import { within } from '../../concurrency/clock.ts';
import { BeltError, cmd, type Outcome } from '../../errors.ts';
import { type Machine, machineKey } from '../../machines/machine.ts';
import { destroyMachine } from '../../planning/steps/grants.ts';
import { destroyMachines } from '../../provision/bulk.ts';
import type { CreateDeps } from '../../provision/create.ts';
import type { CreatePlan } from '../../provision/create-plan.ts';
import { sweep } from '../../provision/fleet.ts';
import { compressNames } from '../../range/compress.ts';
import { record } from '../../state/machine-records.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** How long a rollback continues after an interruption. A second Ctrl-C ends it at once. */
const INTERRUPTED_MS = 600_000;

/** After these errors, the cloud may have accepted the request. */
const UNCERTAIN = ['outcome_unknown', 'timeout', 'interrupted'];

export interface FailedCreate {
  readonly plan: CreatePlan;
  readonly created: readonly Outcome<Machine>[];
  readonly failure: BeltError;
}

/** The confirmed machines, and those that the cloud lists with the tag of one of the orders. */
async function findOrdered(
  ws: WorkspaceView,
  { tag, driver }: CreateDeps,
  { plan, created }: FailedCreate,
): Promise<Machine[]> {
  const names = new Set(created.map(({ name }) => name));
  const orders = new Set(plan.orders.map(({ id }) => id));
  const [listed] = await sweep([driver], tag, ws.signal).catch(() => []);

  const tagged = listed?.machines.filter(({ name, tags }) => names.has(name) && orders.has(tags['belt.order'] ?? ''));
  const confirmed = created.flatMap((outcome) => (outcome.ok ? outcome.value : []));
  return [...new Map([...(tagged ?? []), ...confirmed].map((one) => [machineKey(one), one])).values()];
}

/** A list can lag behind an order, so a name that the cloud has neither refused nor listed stays unknown. */
function unknownNames({ store }: CreateDeps, { plan, created }: FailedCreate, found: readonly Machine[]): string[] {
  const open = plan.orders.flatMap(({ id }) => store.state.orders[id]?.machines ?? []);
  const uncertain = created.filter((outcome) => !outcome.ok && UNCERTAIN.includes(outcome.error.code));
  const names = new Set([...open, ...uncertain].map(({ name }) => name));

  for (const { name } of found) names.delete(name);
  return created.map(({ name }) => name).filter((name) => names.has(name));
}

/** Always throws: `failed` or `interrupted` if nothing is left, `partly` if machines are, and else `outcome_unknown`. */
export async function rollBackCreate(outer: WorkspaceView, deps: CreateDeps, failed: FailedCreate): Promise<never> {
  const isInterrupted = outer.signal.aborted;
  const ws = isInterrupted ? outer.with({}, { signal: within(INTERRUPTED_MS, new AbortController().signal) }) : outer;

  const found = await findOrdered(ws, { ...deps, driver: await ws.driver(deps.driver.name) }, failed);
  const unknown = unknownNames(deps, failed, found);
  await deps.store.change((state) => {
    for (const machine of found) record(state, machine);
  });
  ws.grants.add(found.map(destroyMachine), 'own');

  const outcomes = await ws.during('roll_back', 'rolling back', found.length, () =>
    destroyMachines(deps.store, found, ws),
  );
  const left = outcomes.filter((outcome) => !outcome.ok).map(({ name }) => name);
  const removed = outcomes.length - left.length;

  const { message, hint } = failed.failure;
  if (left.length + unknown.length === 0)
    throw new BeltError(
      isInterrupted ? 'interrupted' : 'failed',
      `${message}\nRolled back: removed the ${removed} machines that this command created.`,
      { hint: failed.failure.code === 'timeout' ? { rerun: true } : hint },
    );

  const lines = [message, `Rollback incomplete: removed ${removed} machines.`];
  if (left.length > 0) lines.push(`These were not removed, and are billed: ${compressNames(left)}`);
  if (unknown.length > 0) lines.push(`These may exist, and may be billed: ${compressNames(unknown)}`);
  throw new BeltError(left.length > 0 ? 'partly' : 'outcome_unknown', lines.join('\n'), {
    hint: {
      commands: [cmd`belt rm ${compressNames([...left, ...unknown])}`],
      text: 'Remove them when the cloud answers.',
      verbatim: true,
    },
  });
}
