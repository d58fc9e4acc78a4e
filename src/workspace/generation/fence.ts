/**
 * Wraps every method through which belt changes a cloud. A workspace hands out only these wrappers, so no command or
 * duty of a replaced cluster can change what its successor uses. DNS zones have the same check in their feature.
 */
import type { Driver } from '../../provision/driver.ts';
import type { GenerationContext } from './context.ts';
import { hasListedRecovery, recordingList } from './listed-generations.ts';

type Effect = 'changes' | 'destroys';

/** The methods that change something, by the kind of a driver's optional interface. Each takes its signal last. */
const EFFECTS: Readonly<Record<string, Readonly<Record<string, Effect>>>> = {
  parts: { mend: 'destroys' },
  firewalls: { apply: 'changes' },
  loadBalancers: { put: 'changes', addMembers: 'changes', removeMembers: 'changes', remove: 'destroys' },
  disks: { create: 'changes', attach: 'changes', detach: 'changes', grow: 'changes', remove: 'destroys' },
  // A new snapshot takes nothing from the successor.
  snapshots: { remove: 'destroys' },
};

async function check(ws: GenerationContext, driver: string, effect: Effect, signal: AbortSignal): Promise<void> {
  const { requireNewestGeneration } = await import('./require-newest.ts');
  await requireNewestGeneration(ws, { driver, destroys: effect === 'destroys', signal });
}

/** Throws `refused` if the lists that this process has received so far show a newer generation. */
export async function refuseEarly(ws: GenerationContext): Promise<void> {
  if (hasListedRecovery(ws)) await (await import('./require-newest.ts')).refuseUnlessSuccessor(ws);
}

export function fenceDriver(ws: GenerationContext, driver: Driver): Driver {
  // The generic driver only changes this computer's claims on hosts, which an outdated folder must be able to drop.
  if (driver.name === 'generic') return driver;

  return {
    ...driver,
    list: recordingList(ws, driver),
    async *create(order, signal) {
      await check(ws, driver.name, 'changes', signal);
      yield* driver.create(order, signal);
    },
    async power(ids, action, signal) {
      await check(ws, driver.name, action === 'start' || action === 'unpause' ? 'changes' : 'destroys', signal);
      return driver.power(ids, action, signal);
    },
    async resize(ids, type, signal) {
      await check(ws, driver.name, 'changes', signal);
      return driver.resize(ids, type, signal);
    },
    async destroy(ids, signal) {
      await check(ws, driver.name, 'destroys', signal);
      return driver.destroy(ids, signal);
    },
  };
}

/** Fences one of a driver's optional interfaces, which may be a class instance with private fields. */
export function fenceBeside<Part extends object>(
  ws: GenerationContext,
  driver: string,
  kind: string,
  part: Part,
): Part {
  const effects = EFFECTS[kind];
  if (effects === undefined) return part;

  return new Proxy(part, {
    get(_part, key) {
      const member: unknown = Reflect.get(part, key);
      if (typeof member !== 'function') return member;
      if (!Object.hasOwn(effects, key)) return member.bind(part);

      return async (...args: unknown[]): Promise<unknown> => {
        await check(ws, driver, effects[String(key)] as Effect, args.at(-1) as AbortSignal);
        return member.apply(part, args);
      };
    },
  });
}
