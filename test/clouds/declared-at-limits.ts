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
  readonly title: string;
  /** The number of machines created. */
  readonly created: number;
  /** The duration in virtual seconds. */
  readonly seconds: number;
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
  created = 0;
  readonly #fixture: Stage;
  readonly #pace: VirtualPace;
  readonly #signal = new AbortController().signal;
  /** The created machines by name, because the cloud's list may lag. */
  readonly #machines = new Map<string, Machine>();
  readonly #nodes = new Map<string, { readonly since: number; voter: boolean }>();
  #leader: string | null = null;
  #history: History = NO_HISTORY;
  #orders = 0;

  constructor(fixture: Stage, pace: VirtualPace) {
    this.#fixture = fixture;
    this.#pace = pace;
  }

  /** Runs rounds until the cluster converges, as `belt apply` does. Throws the driver's errors. */
  async apply(desired: DesiredState): Promise<void> {
    for (;;) {
      const now = this.#pace.now();
      const { observed, listed } = await this.#observe(desired, now);
      const before = recordObservation(this.#history, observed, listed, now);
      const round = nextRound(desired, observed, before, { now, attended: true, force: false });
      this.#history = recordRoundStart(before, round, now, 'here');
      if (round.steps.length === 0) {
        if (round.waits.length === 0) return;
        const soonest = Math.min(...round.waits.map(({ forMs }) => forMs ?? Infinity));
        if (soonest === Infinity) throw new Error(round.waits.map(({ why }) => why).join('; '));
        await this.#pace.sleep(pollDelayMs(soonest, observed.members.size), this.#signal);
        continue;
      }
      await this.#execute(desired, round);
      const results = { refused: {}, hadCapacity: [], notCreated: [], joinFailures: {} };
      this.#history = recordRoundEnd(this.#history, results, this.#pace.now());
    }
  }

  async #observe(desired: DesiredState, now: number): Promise<{ observed: ObservedState; listed: Set<string> }> {
    const listed = new Map(
      (await this.#fixture.driver.list(LIMITS_TAG, this.#signal)).map((machine) => [machine.id, machine]),
    );
    const members = new Map<string, ObservedMember>();
    for (const name of desired.groups.flatMap(({ names }) => names)) {
      const record = this.#machines.get(name);
      if (record === undefined) continue;
      const machine = listed.get(record.id);
      const node = this.#nodes.get(name);
      members.set(name, {
        name,
        place: record.region,
        machine: machine === undefined ? 'coming' : STATES[machine.status],
        ageMs: now - Date.parse(record.createdAt ?? ''),
        mark: record.tags[SPEC_TAG] ?? null,
        node: node === undefined ? null : { ...NODE, memberMs: now - node.since, labels: {} },
      });
    }
    const voters = [...this.#nodes].flatMap(([name, { voter }]) => (voter ? [name] : []));
    const names = new Set([...listed.values()].map(({ name }) => name));
    return { observed: { voters, reachable: voters, leader: this.#leader, members }, listed: names };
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
    const order = orderOf(this.#fixture, on, id, { [SPEC_TAG]: mark });
    for await (const created of this.#fixture.driver.create(order, this.#signal)) {
      if ('failed' in created) throw created.error;
      // Use the local time, which may differ from the cloud's clock.
      this.#machines.set(created.name, { ...created, createdAt: new Date(this.#pace.now()).toISOString() });
      this.created += 1;
    }
  }

  async #destroy(on: readonly string[]): Promise<void> {
    const ids = on.flatMap((name) => this.#machines.get(name)?.id ?? []);
    for (const outcome of await this.#fixture.driver.destroy(ids, this.#signal)) if (!outcome.ok) throw outcome.error;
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
  const fixture = await openStage(cloud, pace);
  const cluster = new DeclaredCluster(fixture, pace);
  const runPhase = async (title: string, count: number, size: string, waves: number): Promise<Phase> => {
    const desired = fileOf(count, size);
    const regionalGroups = desired.groups.map((group) => ({ ...group, regions: [fixture.region] }));
    const [createdBefore, floor, calls, throttled] = [
      cluster.created,
      fixture.floor(cluster.created),
      callsOf(fixture.calls),
      fixture.throttled(),
    ];
    const began = pace.now();
    await cluster.apply({ ...desired, groups: regionalGroups });
    return {
      title,
      created: cluster.created - createdBefore,
      seconds: (pace.now() - began) / 1000,
      floor: fixture.floor(cluster.created) - floor,
      waves,
      calls: callsOf(fixture.calls) - calls,
      throttled: fixture.throttled() - throttled,
    };
  };
  try {
    // An Azure create completes only after boot, so the network, managers and workers are created in sequence.
    const boots = cloud === 'azure' ? 3 : 1;
    yield await runPhase(`${first} declared`, first, 'small', (boots * BOOT_MS) / 1000);
    yield await runPhase(`scaled to ${more}`, more, 'small', BOOT_MS / 1000);
    // The canary, then 10% at a time. Each wave boots, passes its health check, and ends when the old machines are
    // gone.
    const waves = 1 + Math.ceil((more - 1) / Math.max(1, Math.floor(more / 10)));
    const goneMs = ['azure', 'digitalocean'].includes(cloud) ? BOOT_MS : 0;
    yield await runPhase('exchanged in waves', more, 'large', (waves * (BOOT_MS + HEALTHY_MS + goneMs)) / 1000);
  } finally {
    await fixture.close();
    pace.close();
  }
}

/** Returns a phase's problems: it took longer than limits and waves explain, or more than one call was throttled. */
export function problemsOf({ seconds, floor, waves, throttled }: Phase): string[] {
  const max = (floor + waves) * 1.2 + 10;
  return [
    ...(seconds <= max ? [] : [`took ${seconds.toFixed(0)} s, expected at most ${max.toFixed(0)} s`]),
    ...(throttled <= 1 ? [] : [`${throttled} calls were throttled`]),
  ];
}
