/** The work of the active controller on a manager: healing, the duties, and handing over to a standby. */
import { readFileSync } from 'node:fs';

import { realPace } from '../../concurrency/clock.ts';
import { BeltError, failureIn, isBeltError } from '../../errors.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import type { Step } from '../../planning/steps/step.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { handoverFor } from '../../swarm/controller/election.ts';
import { onManager } from '../../swarm/controller/manager-files.ts';
import {
  type Activity,
  activityRecord,
  healthRecord,
  type Installation,
  readInstallation,
} from '../../swarm/controller/record.ts';
import { spreadController } from '../../workspace/spread-controller.ts';
import { withSwarm, withSwarmAccess } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { checkController } from './controller-checks.ts';
import { ControllerHook } from './controller-hook.ts';
import { followData } from '../volumes/sync-data.ts';
import { redactorOf, ownSetup } from '../controller/controller-secret.ts';
import { DUTIES } from './duties.ts';
import type { Duty } from '../../workspace/duty.ts';
import { copyProject, refreshCopy } from './duty-workspace.ts';
import type { Unpacked } from '../controller/manager-workspace.ts';
import { runDuties } from './run-duties.ts';
import { verifyAccess } from '../controller/verify-access.ts';
import { refreshInventory } from '../../workspace/inventory/refresh.ts';

/** How often the other managers are asked whether their service runs, ms. */
const VERIFY_MS = 3_600_000;
/** The standbys are tested after this many failed checks in a row, and then at every `RETEST` failures. */
const FAILURES = { FIRST: 3, RETEST: 30 } as const;
/** The precision of the stored time of the last successful check, ms. */
const SUCCESS_MS = 60_000;

export class ActiveController {
  readonly #ws: Workspace;
  /** Has the configuration of the installation, so that it still works after an invalid change. */
  readonly #base: Workspace;
  readonly #own: Unpacked;
  readonly #stop: (reason: BeltError) => void;
  readonly #heals: boolean;
  readonly #problems = new Map<string, string>();
  /** The last check. Its time is `performance.now()`. */
  #checked: { readonly at: number; readonly problem: string | null } | null = null;
  #failures = 0;
  #verifiedAt = Number.NEGATIVE_INFINITY;
  #hasHandedOver = false;

  constructor(ws: Workspace, base: Workspace, own: Unpacked, stop: (reason: BeltError) => void) {
    [this.#ws, this.#base, this.#own, this.#stop] = [ws, base, own, stop];
    this.#heals = ownSetup(ws)?.heals ?? true;
  }

  /** Takes over the failures of the previous controller's duties. Each lasts until its duty has succeeded here. */
  inherit(duties: Readonly<Record<string, string>>): void {
    for (const [name, why] of Object.entries(duties)) this.#problems.set(name, why);
  }

  /** Runs until the workspace is aborted. */
  async run({ everyMs, drainMs }: Installation): Promise<void> {
    const ws = this.#ws;
    await refreshInventory(ws);
    const hook = new ControllerHook(this.#own.hook, everyMs);
    const refresh: Duty = {
      name: 'the update of its machine records',
      run: (copy) => refreshCopy(copy, this.#base).finally(() => hook.retry()),
    };
    const open = copyProject(ws);
    const duties = runDuties({ open, everyMs, hook, duties: [refresh, ...DUTIES], problems: this.#problems });
    try {
      await (this.#heals ? this.#heal(everyMs, drainMs, hook) : this.#maintain(everyMs));
    } finally {
      // An interrupted duty must be able to clean up before the process ends.
      if (ws.signal.aborted) await duties;
    }
  }

  /** The result of the last check. `now` is the leader's time. */
  outcome(now: number): Pick<Activity, 'checkedAt' | 'problem'> | null {
    const checked = this.#checked;
    return checked && { checkedAt: Math.round(now - (performance.now() - checked.at)), problem: checked.problem };
  }

  /** Stores the duties' problems and the time of the last successful check, if they have changed. */
  async publishHealth(swarm: Swarm, now: number): Promise<void> {
    const outcome = this.outcome(now);
    const at = outcome?.problem === null ? outcome.checkedAt : null;
    const duties = Object.fromEntries([...this.#problems].map(([name, why]) => [name, this.#storable(why)]));
    await healthRecord.update(swarm, (health) => {
      if (health?.revision !== this.#own.revision) return health;
      const isNewer = at !== null && Math.abs(at - (health.succeededAt ?? 0)) >= SUCCESS_MS;
      return { ...health, succeededAt: isNewer ? at : health.succeededAt, duties };
    });
  }

  #storable(message: string): string {
    return redactorOf(this.#ws)(message).slice(0, 1_000);
  }

  async #heal(everyMs: number, drainMs: number, hook: ControllerHook): Promise<void> {
    const { keepGroups } = await import('./keep-groups.ts');
    const onManager = {
      hook,
      beforeCheck: (leased: Workspace) => this.#beforeCheck(leased),
      beforeRound: (leased: Workspace, steps: readonly Step[]) => this.#beforeRound(leased, steps),
      afterCheck: (failure: BeltError | null) => this.#afterCheck(failure),
    };
    await keepGroups(this.#ws, { once: false, everyMs, drainMs, hook: this.#own.hook, onManager });
  }

  /** The checks of a controller that does not heal. They take the lease hourly, when nodes come or go, and to scale. */
  async #maintain(everyMs: number): Promise<void> {
    let seen = '';
    const autoscaler = new (await import('../autoscaling/autoscaler.ts')).Autoscaler(everyMs);
    const check = async (ws: Workspace): Promise<null> => {
      const { managers, workers } = await withSwarm(this.#base, ws.cluster(), (swarm) =>
        swarm.cluster('cluster.status', {}),
      );
      const hour = Math.floor(performance.now() / VERIFY_MS);
      const now = JSON.stringify([managers.map(({ id, status, voter }) => [id, status, voter]), workers, hour]);
      if (now === seen) return null;
      await withLease(ws, async (leased) => {
        await this.#beforeCheck(leased);
        await followData(leased);
        const alert = (await checkController(leased)).find(({ event }) => event === 'certificate');
        if (alert !== undefined) ws.tell('controller_problem', alert.why);
      });
      seen = now;
      return null;
    };
    for (;;) {
      const failure = await check(this.#ws.with({})).catch(failureIn);
      await this.#afterCheck(failure ?? (await autoscaler.scaleServices(this.#ws.with({})).catch(failureIn)) ?? null);
      await realPace.sleep(everyMs, this.#ws.signal);
    }
  }

  /** Takes over the last applied configuration, and repairs the other managers' controllers. */
  async #beforeCheck(ws: Workspace): Promise<void> {
    const installation = await withSwarm(this.#base, ws.cluster(), readInstallation);
    if (installation?.revision !== this.#own.revision)
      throw new BeltError('locked', 'The controller was replaced or uninstalled');
    const { config } = ws.cluster().files;
    if (readFileSync(config, 'utf8') !== installation.config) {
      replaceFileSync(config, installation.config);
      throw new BeltError('locked', 'The configuration changed. The next check uses it.');
    }
    if (performance.now() - this.#verifiedAt < VERIFY_MS) return;
    this.#verifiedAt = performance.now();
    await spreadController(ws, installation, true).catch((error: unknown) => {
      if (!isBeltError(error) || ws.signal.aborted) throw error;
      ws.tell('controller_problem', `Not every manager has the controller: ${error.message}`);
    });
  }

  async #afterCheck(failure: BeltError | null): Promise<void> {
    // A check that gave way to an operator or to another controller did not fail.
    if (failure?.code !== 'locked') {
      this.#checked = { at: performance.now(), problem: failure && this.#storable(failure.message) };
      this.#failures = failure === null ? 0 : this.#failures + 1;
      if (this.#failures % FAILURES.RETEST === FAILURES.FIRST) await this.#handOverIfUnable().catch(failureIn);
    }
    if (this.#hasHandedOver) this.#stop(new BeltError('interrupted', 'The controller handed over'));
  }

  /** Hands over only to a standby that passes a test which fails here, so that the controllers cannot take turns. */
  async #handOverIfUnable(): Promise<void> {
    const ws = this.#ws.with({});
    if ((await verifyAccess(ws).catch(failureIn)) === undefined) return;
    await withSwarmAccess(ws, async (access, { store }) => {
      for (const name of await this.#standbys(access.swarm)) {
        const machine = store.state.machines[name];
        if (machine === undefined || isBeltError(await onManager(access, machine, 'verify').catch(failureIn))) continue;
        await this.#handOver(access.swarm, name, 'has access to the cloud');
        return;
      }
    });
  }

  /** Throws if the steps change this machine, after it has made another manager's controller the active one. */
  async #beforeRound(ws: Workspace, steps: readonly Step[]): Promise<void> {
    const { machine } = this.#own;
    if (!steps.some(({ on }) => on.includes(machine))) return;
    await withSwarm(ws, ws.cluster(), async (swarm) => {
      const handover = handoverFor(steps, machine, await this.#standbys(swarm));
      if (handover.do === 'continue') return;
      if (handover.do !== 'hand-over')
        throw new BeltError('refused', `Cannot change ${machine}, because no other manager runs the controller`);
      throw new BeltError('locked', await this.#handOver(swarm, handover.to, `will change ${machine}`));
    });
  }

  async #standbys(swarm: Swarm): Promise<string[]> {
    const managers = (await readInstallation(swarm))?.managers ?? {};
    const { reachable } = await swarm.census();
    return reachable.filter((name) => name !== this.#own.machine && Object.hasOwn(managers, name));
  }

  async #handOver(swarm: Swarm, to: string, why: string): Promise<string> {
    await activityRecord.merge(
      swarm,
      (activity, now) => ({ ...activity, active: to, heartbeatAt: now }),
      this.#ws.signal,
    );
    this.#hasHandedOver = true;
    const message = `Handed over to the controller on ${to}, which ${why}`;
    this.#ws.tell('controller', message);
    return message;
  }
}
