/** The controller's process on a manager: a standby that polls, and runs `belt keep` while it is the active one. */
import { existsSync, readFileSync } from 'node:fs';

import { realPace } from '../../concurrency/clock.ts';
import { BeltError, isBeltError } from '../../errors.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { heartbeatMs, isVacant } from '../../swarm/controller/election.ts';
import {
  readHealth,
  type ControllerHealth,
  activityRecord,
  type Installation,
  readInstallation,
} from '../../swarm/controller/record.ts';
import { controllerName } from '../../swarm/controller/revoke-former.ts';
import { readAuthority } from '../../workspace/cluster-credentials.ts';
import { issueOperator } from '../../workspace/new-cluster.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import { Workspace } from '../../workspace/workspace.ts';
import { readNodeFile, type Unpacked } from '../controller/manager-workspace.ts';
import type { ActiveController } from './active-controller.ts';
import { QuorumWatch } from '../notify/quorum-watch.ts';
import { nextFiles } from '../../workspace/next-authority.ts';

/** `restart`: start over as a standby, which also releases the memory of the active controller. */
export type ServiceEnd = 'restart' | 'uninstalled';

/** A standby restarts after this time to get a new certificate, ms. */
const STANDBY_MS = 30 * 86_400_000;
/** The poll interval until the installation has been read, ms. */
const FIRST_POLL_MS = 2_000;

export class ControllerService {
  /** Keeps the configuration of the installation, so that an invalid later one cannot stop the heartbeats. */
  readonly #ws: Workspace;
  readonly #own: Unpacked;
  readonly #root: string;
  readonly #stop = new AbortController();
  #pollMs = FIRST_POLL_MS;
  #keeping: Promise<void> | null = null;
  #active: ActiveController | null = null;
  /** The last certificate of this process that the cluster lists. */
  #recorded = '';

  constructor(ws: Workspace, own: Unpacked, root: string) {
    [this.#ws, this.#own, this.#root] = [ws, own, root];
  }

  /** Runs until the process should end. Rejects if it is interrupted, or if the controller fails unexpectedly. */
  async run(): Promise<ServiceEnd> {
    const ws = this.#ws;
    const { files } = ws.cluster();
    issueOperator(files, readAuthority(files, undefined), controllerName(this.#own.machine), ws.ports.now());
    agentCache(files).learnManagers(readNodeFile(this.#root).membership.managers, null);
    const signal = AbortSignal.any([ws.signal, this.#stop.signal]);
    let lastError = '';
    const quorum = new QuorumWatch(ws);
    try {
      while (!signal.aborted && this.#isManager() && (this.#keeping !== null || performance.now() < STANDBY_MS)) {
        let isRefused = false;
        const certificate = readFileSync(files.operatorCertificate, 'utf8');
        try {
          const end = await withSwarm(ws, ws.cluster(), (swarm) => this.#poll(swarm, certificate));
          if (end !== null) return end;
          lastError = '';
          await quorum.observe(null);
        } catch (error) {
          if (!isBeltError(error) || ws.signal.aborted) throw error;
          if (error.message !== lastError) ws.tell('controller_problem', error.message);
          lastError = error.message;
          if (error.code === 'no_quorum' && this.#hasMissedManagers()) break;
          await quorum.observe(error);
          isRefused = error.code === 'certificate';
        }
        await realPace.sleep(this.#pollMs, signal).catch(() => undefined);
        // A new certificate lets the controller find out whether its node is still a manager.
        const isRotating = nextFiles(files).every(existsSync);
        if (isRefused && !isRotating && certificate === readFileSync(files.operatorCertificate, 'utf8')) break;
      }
      return 'restart';
    } finally {
      this.#stop.abort(new BeltError('interrupted', 'The controller is no longer active'));
      await this.#keeping;
    }
  }

  /**
   * A recovery can replace most managers under their names while it holds the lease. This process would then dial the
   * old machines forever, because it only learns of new ones from a quorum. A restart begins with the agent's list.
   */
  #hasMissedManagers(): boolean {
    if (!this.#isManager()) return false;

    const known = new Set(agentCache(this.#ws.cluster().files).managers.map(({ id }) => id));
    return readNodeFile(this.#root).membership.managers.some(({ id }) => !known.has(id));
  }

  /** The agent deletes this key when its node is demoted or leaves. */
  #isManager(): boolean {
    return existsSync(`${this.#root}/var/lib/belt/pki/seal.key`);
  }

  /** Sends a heartbeat if this controller is active, or may become it. Returns null to continue. */
  async #poll(swarm: Swarm, certificate: string): Promise<ServiceEnd | null> {
    const { machine, revision } = this.#own;
    const installation = await readInstallation(swarm);
    const stored = await activityRecord.read(swarm);
    if (installation === null) return 'uninstalled';
    const { id } = readNodeFile(this.#root);
    if (this.#recorded !== certificate || installation.managers[machine] !== id) {
      // A manager that was removed while it was off still has its key.
      const { managers } = await swarm.cluster('cluster.status', {});
      if (!managers.some((manager) => manager.id === id)) return 'uninstalled';
    }
    if (this.#recorded !== certificate) await swarm.recordOwn();
    this.#recorded = certificate;
    this.#pollMs = heartbeatMs(installation.everyMs);
    const { value: activity, now = 0 } = stored;
    const isEligible = installation.revision === revision && Object.hasOwn(installation.managers, machine);
    if (!isEligible || !(activity.active === machine || isVacant(activity, installation, now)))
      return this.#keeping === null ? null : 'restart';
    const outcome = this.#active?.outcome(now);
    try {
      await activityRecord.write(swarm, { ...activity, ...outcome, active: machine, heartbeatAt: now }, stored);
    } catch (error) {
      // Another standby was faster.
      if (isBeltError(error, 'refused')) return null;
      throw error;
    }
    this.#keeping ??= this.#keep(installation, await readHealth(swarm, installation));
    await this.#active?.publishHealth(swarm, now);
    return null;
  }

  /** Runs the controller until it is stopped. Its end also ends the polling, which then reports a failure. */
  #keep(installation: Installation, health: ControllerHealth): Promise<void> {
    const { ports, listener, choice, command, consents } = this.#ws;
    const signal = AbortSignal.any([ports.signal, this.#stop.signal]);
    const ws = new Workspace({ ...ports, signal }, listener, choice, command, consents);
    const keep = async (): Promise<void> => {
      ws.tell('controller', `The controller on ${this.#own.machine} is active`);
      const { ActiveController } = await import('./active-controller.ts');
      this.#active = new ActiveController(ws, this.#ws, this.#own, (reason) => this.#stop.abort(reason));
      this.#active.inherit(health.duties);
      await this.#active.run(installation);
    };
    const keeping = keep().catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
    keeping.catch((error: unknown) => this.#stop.abort(error));
    return keeping;
  }
}
