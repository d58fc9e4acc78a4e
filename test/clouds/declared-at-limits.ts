/**
 * Creates, scales and replaces a declared cluster in waves, on a fake cloud with real rate limits and virtual time. The
 * real planner decides the rounds, and the real driver lists, creates and destroys machines. The swarm is a model in
 * which a running machine joins instantly.
 */
import { recordRoundStart, recordRoundEnd, recordObservation } from '../../src/planning/groups/history.ts';
import { nextRound } from '../../src/planning/groups/reconcile.ts';
import type { Round } from '../../src/planning/groups/round-planner.ts';
import {
  type History,
  NO_HISTORY,
  pollDelayMs,
  type ObservedMember,
  type DesiredState,
  type ObservedState,
} from '../../src/planning/groups/observed-state.ts';
import type { Machine } from '../../src/machines/machine.ts';
import { SPEC_TAG } from '../../src/machines/machine.ts';
import { virtualPace, type VirtualPace } from '../drivers/virtual-pace.ts';
import { desiredStateOf } from '../planning/groups/states.ts';
import { BOOT_MS, callsOf, LIMITS_TAG, openStage, orderOf, type Stage } from './at-limits.ts';

/** The cost of converging on the cluster file. */
export interface Phase {
  readonly what: string;
  /** The number of machines created. */
  readonly made: number;
  /** The duration in virtual seconds. */
  readonly took: number;
  /** The minimum duration that the cloud's rate limits allow for these calls, in seconds. */
  readonly floor: number;
  /** The time spent on boots and health checks in consecutive waves, in seconds. */
  readonly waves: number;
  readonly calls: number;
  readonly throttled: number;
}

const HEALTHY_MS = 30_000;
const NODE = {
  status: 'ready',
  silentMs: 0,
  engine: 'none',
  engineDownMs: 0,
  drained: false,
  keepsData: false,
} as const;
const STATES = { new: 'coming', active: 'there', off: 'off', error: 'broken', unknown: 'unknown' } as const;

class DeclaredCluster {
  made = 0;
  readonly #stage: Stage;
  readonly #pace: VirtualPace;
  readonly #signal = new AbortController().signal;
  /** The created machines by name, because the cloud's list may lag. */
  readonly #machines = new Map<string, Machine>();
  readonly #nodes = new Map<string, { readonly since: number; voter: boolean }>();
  #leader: string | null = null;
  #history: History = NO_HISTORY;
  #orders = 0;

  constructor(stage: Stage, pace: VirtualPace) {
    this.#stage = stage;
    this.#pace = pace;
  }

  /** Runs rounds until the cluster converges, as `belt apply` does. Throws the driver's errors. */
  async apply(desired: DesiredState): Promise<void> {
    for (;;) {
      const now = this.#pace.now();
      const { world, listed } = await this.#observe(desired, now);
      const before = recordObservation(this.#history, world, listed, now);
      const round = nextRound(desired, world, before, { now, attended: true, force: false });
      this.#history = recordRoundStart(before, round, now, 'here');
      if (round.steps.length === 0) {
        if (round.waits.length === 0) return;
        const soonest = Math.min(...round.waits.map(({ forMs }) => forMs ?? Infinity));
        if (soonest === Infinity) throw new Error(round.waits.map(({ why }) => why).join('; '));
        await this.#pace.sleep(pollDelayMs(soonest, world.members.size), this.#signal);
        continue;
      }
      await this.#execute(desired, round);
      const results = { refused: {}, taken: [], unmade: [], troubles: {} };
      this.#history = recordRoundEnd(this.#history, results, this.#pace.now());
    }
  }

  async #observe(desired: DesiredState, now: number): Promise<{ world: ObservedState; listed: Set<string> }> {
    const listed = new Map(
      (await this.#stage.driver.list(LIMITS_TAG, this.#signal)).map((machine) => [machine.id, machine]),
    );
    const members = new Map<string, ObservedMember>();
    for (const name of desired.groups.flatMap(({ names }) => names)) {
      const made = this.#machines.get(name);
      if (made === undefined) continue;
      const machine = listed.get(made.id);
      const node = this.#nodes.get(name);
      members.set(name, {
        name,
        place: made.region,
        machine: machine === undefined ? 'coming' : STATES[machine.status],
        ageMs: now - Date.parse(made.createdAt ?? ''),
        mark: made.tags[SPEC_TAG] ?? null,
        node: node === undefined ? null : { ...NODE, memberMs: now - node.since, labels: {} },
      });
    }
    const voters = [...this.#nodes].flatMap(([name, { voter }]) => (voter ? [name] : []));
    const names = new Set([...listed.values()].map(({ name }) => name));
    return { world: { voters, reachable: voters, leader: this.#leader, members }, listed: names };
  }

  async #execute(desired: DesiredState, { steps }: Round): Promise<void> {
    for (const { do: action, on, as } of steps) {
      if (action === 'create') await this.#create(desired, on);
      else if (action === 'destroy') await this.#destroy(on);
      else if (action === 'lead' || action === 'init') this.#leader = on[0] ?? null;
      for (const name of on) {
        const node = this.#nodes.get(name);
        if (action === 'init' || action === 'join')
          this.#nodes.set(name, { since: this.#pace.now(), voter: action === 'init' || as === 'manager' });
        else if (action === 'promote' && node !== undefined) node.voter = true;
        else if (action === 'leave') this.#nodes.delete(name);
      }
    }
  }

  async #create(desired: DesiredState, on: readonly string[]): Promise<void> {
    const mark = desired.groups.find(({ names }) => names.includes(on[0] ?? ''))?.mark ?? '';
    const id = String((this.#orders += 1)).padStart(32, '0');
    const order = orderOf(this.#stage, on, id, { [SPEC_TAG]: mark });
    for await (const created of this.#stage.driver.create(order, this.#signal)) {
      if ('failed' in created) throw created.error;
      // Use the local time, which may differ from the cloud's clock.
      this.#machines.set(created.name, { ...created, createdAt: new Date(this.#pace.now()).toISOString() });
      this.made += 1;
    }
  }

  async #destroy(on: readonly string[]): Promise<void> {
    const ids = on.flatMap((name) => this.#machines.get(name)?.id ?? []);
    for (const outcome of await this.#stage.driver.destroy(ids, this.#signal)) if (!outcome.ok) throw outcome.error;
    for (const name of on) this.#machines.delete(name);
  }
}

function fileOf(count: number, size: string): DesiredState {
  const update = { canary: 1, parallel: '10%', surge: '10%', healthy_for: `${HEALTHY_MS / 1000}s` };
  return desiredStateOf({
    managers: { role: 'manager', topology: '3/1', regions: ['here'], size: 'one', names: 'mg[0:9]' },
    web: { count, regions: ['here'], size, names: `web[1:${count * 2}]`, update },
  });
}

/** Declares `first` workers, scales to `more`, then changes their size. Yields each phase when it ends. */
export async function* declareAtLimits(cloud: string, first: number, more: number): AsyncGenerator<Phase> {
  const pace = virtualPace();
  const stage = await openStage(cloud, pace);
  const cluster = new DeclaredCluster(stage, pace);
  const live = async (what: string, count: number, size: string, waves: number): Promise<Phase> => {
    const desired = fileOf(count, size);
    const here = desired.groups.map((group) => ({ ...group, regions: [stage.region] }));
    const [made, floor, calls, throttled] = [
      cluster.made,
      stage.floor(cluster.made),
      callsOf(stage.calls),
      stage.throttled(),
    ];
    const began = pace.now();
    await cluster.apply({ ...desired, groups: here });
    return {
      what,
      made: cluster.made - made,
      took: (pace.now() - began) / 1000,
      floor: stage.floor(cluster.made) - floor,
      waves,
      calls: callsOf(stage.calls) - calls,
      throttled: stage.throttled() - throttled,
    };
  };
  try {
    // An Azure create completes only after boot, so the network, managers and workers are created in sequence.
    const boots = cloud === 'azure' ? 3 : 1;
    yield await live(`${first} declared`, first, 'small', (boots * BOOT_MS) / 1000);
    yield await live(`scaled to ${more}`, more, 'small', BOOT_MS / 1000);
    // The canary, then 10% at a time. Each wave boots, passes its health check, and ends when the old machines are
    // gone.
    const waves = 1 + Math.ceil((more - 1) / Math.max(1, Math.floor(more / 10)));
    const goneMs = ['azure', 'digitalocean'].includes(cloud) ? BOOT_MS : 0;
    yield await live('exchanged in waves', more, 'large', (waves * (BOOT_MS + HEALTHY_MS + goneMs)) / 1000);
  } finally {
    await stage.close();
    pace.close();
  }
}

/** Returns a phase's problems: it took longer than limits and waves explain, or more than one call was throttled. */
export function faultsOf({ took, floor, waves, throttled }: Phase): string[] {
  const max = (floor + waves) * 1.2 + 10;
  return [
    ...(took <= max ? [] : [`took ${took.toFixed(0)} s, expected at most ${max.toFixed(0)} s`]),
    ...(throttled <= 1 ? [] : [`${throttled} calls were throttled`]),
  ];
}
