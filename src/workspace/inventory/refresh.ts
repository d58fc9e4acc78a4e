/**
 * The one entry point through which a folder learns which machines other operators have changed.
 *
 * A folder only caches the machines. `runOperation()` calls `refreshInventory()` before each command, and the lease
 * calls it again. Operations then read `ws.cluster()`. An operation's definition says how much it asks.
 *
 * 1. One manager reports the version of the shared records. If the folder has merged that version, nothing else is
 *    read. A folder that knows no manager first asks up to 20 of its machines, unless their cloud is an emulator.
 *    Before it destroys or stops a machine or forms a swarm, `ruleOutSwarm()` asks all of them, and warns if one does
 *    not answer.
 * 2. Otherwise belt reads the records and the node table from a quorum. It lists the clouds if the managers do not
 *    answer, if two records disagree, or if the command requires that.
 * 3. `planning/machines/inventory.ts` decides which machine has each name, and reports which sources answered. Only a
 *    recorded removal or a successor ends a record, because a machine that a cloud does not list may still run.
 * 4. The result is stored in the folder. If that is locked or read-only, it holds for the command.
 * 5. `follow-settings.ts` updates the settings that the records copy.
 */
import { type BeltError, failureIn, isSilence } from '../../errors.ts';
import { GENERATION_TAG } from '../../machines/generation.ts';
import { type MachineFleet, mergeFleet } from '../../planning/machines/fleet.ts';
import type { Reconciliation } from '../../planning/machines/inventory.ts';
import { lookupOf } from '../../provision/few-machines.ts';
import { compressNames } from '../../range/compress.ts';
import { readInventoryFile, updateInventoryFile } from '../../state/inventory-file.ts';
import type { ClusterState } from '../../state/state.ts';
import { agentCacheIn } from '../../swarm/client/agent-cache.ts';
import { type ClusterView, Workspace, type WorkspaceView } from '../workspace.ts';
import { askClouds, withOnly } from './clouds.ts';
import type { SharedRecords } from './managers.ts';
import { cloudWaitMs, type Inventory, type InventoryNeed, type InventoryOptions, managerWait } from './needs.ts';
import type { Answers } from './store.ts';

/** `withheld`: this certificate may not read them. */
type ManagersAnswer = SharedRecords | 'unchanged' | 'withheld' | 'no answer';

// Most commands find that nothing has changed, and do without these modules.
const version = () => import('./version.ts');

/**
 * Brings the machines of `ws.cluster()` up to date. Never fails because a source is unavailable. The result reports
 * which ones answered.
 */
export async function refreshInventory(
  ws: WorkspaceView,
  need: InventoryNeed = 'current',
  options: InventoryOptions = {},
): Promise<Inventory> {
  const { exists, state } = ws.cluster();
  // A deploy token has no machine records to learn.
  if (!exists || need === 'cached' || ws.choice.grant !== undefined)
    return { machines: state.machines, fleet: null, answered: { managers: false, clouds: false } };

  // The records are a cache, which a command that only reads updates too.
  const writer =
    ws instanceof Workspace ? ws : new Workspace(ws.ports, ws.listener, ws.choice, ws.command, ws.consents);
  // The managers may be behind a bastion that is one of the machines, and their answer may change the settings.
  await followSettings(writer);
  const inventory = await new Refresh(writer, need, options).run();
  await followSettings(writer);
  return { ...inventory, machines: writer.cluster().state.machines };
}

/** The records of simulated machines copy no setting. */
async function followSettings(ws: Workspace): Promise<void> {
  if (Object.values(ws.cluster().state.machines).every(({ driver }) => driver === 'local')) return;
  await (await import('./follow-settings.ts')).followSettings(ws);
}

/** Refreshes at least the machines with these names, and returns them as listed. Null if the clouds do not answer. */
export async function refreshNamed(ws: Workspace, names: readonly string[]): Promise<MachineFleet | null> {
  if (lookupOf(ws.cluster().state.machines, names) === undefined) return (await refreshInventory(ws, 'listed')).fleet;
  await refreshInventory(ws, 'quick');

  const before = ws.cluster();
  const named = lookupOf(before.state.machines, names);
  const clouds = await askClouds(ws, before, { timeoutMs: cloudWaitMs('listed', 0), named });
  if (clouds === null) return null;

  await (await import('./store.ts')).mergeAnswers(ws, before, { cluster: null, clouds, adopts: true });
  return mergeFleet(withOnly(ws.cluster().state, names), clouds);
}

/** Ignores an unusable folder. The command reports that itself, after its usage errors, unless it needs no folder. */
export async function refreshBeforeCommand(ws: Workspace, need: InventoryNeed): Promise<void> {
  await refreshInventory(ws, need, { isFirst: true }).catch(failureIn);
}

/** Whether this folder has never created or contacted a machine, so its lack of known managers proves nothing. */
function isBlank({ hostKeys, orders }: Readonly<ClusterState>): boolean {
  return Object.keys(hostKeys).length === 0 && Object.keys(orders).length === 0;
}

const isWithheld = ({ code }: BeltError): boolean => code === 'forbidden';

class Refresh {
  readonly #ws: Workspace;
  readonly #need: InventoryNeed;
  readonly #options: InventoryOptions;
  #managers: ManagersAnswer = 'no answer';
  #clouds: Answers['clouds'] = 'not asked';
  #cloudFailure: BeltError | undefined;
  #result: Reconciliation | null = null;

  constructor(ws: Workspace, need: InventoryNeed, options: InventoryOptions) {
    this.#ws = ws;
    this.#need = need;
    this.#options = options;
  }

  async run(): Promise<Inventory> {
    const isUnaware = this.#need === 'current' && !this.#knowsManagers() && isBlank(this.#ws.cluster().state);
    if (this.#knowsManagers() && this.#options.managersAreDown !== true) await this.#askManagers({ probes: true });

    if (this.#requiresClouds() || isUnaware) {
      await this.#askClouds({ adopts: true });
      if (typeof this.#managers === 'string' && this.#knowsManagers() && this.#cloudsHaveNews())
        await this.#askManagers({ probes: false });
    }

    if (await this.#findManagers({ isUnaware })) await this.#askManagers({ probes: false });
    if (await this.#followSuccessor()) await this.#askManagers({ probes: false });
    if ((this.#result?.undecided.length ?? 0) > 0) await this.#askClouds({ adopts: false });
    return this.#finish();
  }

  #knowsManagers(): boolean {
    return agentCacheIn(this.#ws.cluster().files.folder).managers.length > 0;
  }

  /** New machines may be the managers, and the cluster may have their keys. */
  #cloudsHaveNews(): boolean {
    return this.#result?.changes.length !== 0;
  }

  #requiresClouds(): boolean {
    if (this.#need === 'listed' || this.#need === 'verified') return true;
    return this.#need !== 'quick' && this.#managers === 'no answer' && this.#knowsManagers();
  }

  /** Asks the machines whether another operator has formed a swarm of them. */
  async #findManagers({ isUnaware }: { readonly isUnaware: boolean }): Promise<boolean> {
    const ws = this.#ws;
    const names = Object.keys(ws.cluster().state.machines);
    const samples = this.#options.isFirst === true && this.#need !== 'quick';
    if (names.length === 0 || !(samples || isUnaware) || this.#knowsManagers()) return false;

    const { findManagers, sampleMachines } = await import('./search.ts');
    return findManagers(ws, samples ? await sampleMachines(ws) : names);
  }

  /** The known managers may not answer because a recovery has replaced them. */
  async #followSuccessor(): Promise<boolean> {
    if (this.#managers !== 'no answer' || typeof this.#clouds === 'string') return false;
    if (!this.#clouds.some(({ machines }) => machines.some(({ tags }) => GENERATION_TAG in tags))) return false;

    const { followSuccessor } = await import('../follow-successor.ts');
    return followSuccessor(this.#ws, mergeFleet(this.#ws.cluster().state, this.#clouds));
  }

  async #askManagers({ probes }: { readonly probes: boolean }): Promise<void> {
    const before = this.#ws.cluster();
    try {
      const probed = probes ? await this.#probe(before) : null;
      this.#managers =
        probed ?? (await (await import('./managers.ts')).readSharedRecords(this.#ws, this.#options.swarm));
    } catch (error) {
      this.#managers = isWithheld(failureIn(error)) ? 'withheld' : 'no answer';
    }
    if (typeof this.#managers !== 'string') await this.#merge(before, { adopts: false });
  }

  /** Returns null if the records must be read. */
  async #probe({ files, state }: ClusterView): Promise<ManagersAnswer | null> {
    const { mergedVersion, probeSharedVersion, readSharedVersion } = await version();
    const { swarm } = this.#options;
    const answer = await (swarm ? readSharedVersion(swarm) : probeSharedVersion(this.#ws, managerWait(this.#need)));
    if (typeof answer === 'string')
      return mergedVersion(this.#ws, answer, state) === readInventoryFile(files.folder).merged ? 'unchanged' : null;

    if (answer.some(isWithheld)) return 'withheld';
    if (this.#need === 'quick' || answer.some(({ code }) => code === 'no_quorum')) return 'no answer';
    // The known managers may have been replaced, which a full survey finds out.
    return answer.every(isSilence) ? 'no answer' : null;
  }

  async #askClouds(options: Pick<Answers, 'adopts'>): Promise<void> {
    const before = this.#ws.cluster();
    const timeoutMs = cloudWaitMs(this.#need, Object.keys(before.state.machines).length);
    const drivers = this.#result?.undecided.map(({ driver }) => driver) ?? [];
    const given = drivers.length === 0 ? this.#options.sweeps : undefined;
    const onFailure = (error: BeltError): void => {
      this.#cloudFailure = error;
    };
    this.#clouds = given ?? (await askClouds(this.#ws, before, { timeoutMs, drivers, onFailure })) ?? 'no answer';
    await this.#merge(before, options);
  }

  async #merge(before: ClusterView, { adopts }: Pick<Answers, 'adopts'>): Promise<void> {
    const records = typeof this.#managers === 'string' ? null : this.#managers;
    const cluster = this.#managers === 'unchanged' ? { shared: [], nodes: new Set<string>() } : records;
    const answers = { cluster, clouds: this.#clouds, adopts, hasController: records?.hasController };

    // A dry run starts by updating the folder too, or it would plan with the agents of machines that were replaced.
    const ws = this.#ws;
    const writer = this.#options.isFirst === true && ws.choice.dryRun === true ? ws.with({ dryRun: false }) : ws;
    this.#result = await (await import('./store.ts')).mergeAnswers(writer, before, answers);
    if (writer !== ws) ws.reopenDrivers();
  }

  async #finish(): Promise<Inventory> {
    const ws = this.#ws;
    const { files, state } = ws.cluster();
    const conflicts = this.#result?.conflicts ?? [];
    if (conflicts.length > 0)
      ws.tell(
        'host_key_conflict',
        `Another operator pinned a different SSH host key for ${compressNames(conflicts)}. Your pinned key stays in use.`,
      );

    const isSettled = conflicts.length === 0 && !ws.unsaved.has(files.folder) && ws.choice.dryRun !== true;
    if (isSettled && typeof this.#managers !== 'string')
      updateInventoryFile(files.folder, { merged: (await version()).mergedVersion(ws, this.#managers.version, state) });

    if (this.#options.isFirst === true && this.#result?.answered.clouds === true && typeof this.#clouds !== 'string')
      ws.recent.set(ws, 'lists', [...this.#clouds]);

    return {
      machines: state.machines,
      fleet: typeof this.#clouds === 'string' ? null : mergeFleet(state, this.#clouds),
      ...(this.#cloudFailure && { cloudFailure: this.#cloudFailure }),
      answered: this.#result?.answered ?? { managers: this.#managers === 'unchanged', clouds: false },
    };
  }
}
