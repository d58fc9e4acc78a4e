/** The part of a move that copies a node's own volumes. */
import { cmd, BeltError } from '../../errors.ts';
import type { MoveOptions } from './volume-access.ts';
import type { NodeVolumes } from '../../swarm/volumes/node-volumes.ts';
import { Transfer } from '../../swarm/volumes/transfer.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { movedName } from '../../planning/volumes/locate.ts';
import { requireMovable } from '../../swarm/backups/node-data.ts';

interface VolumeCopy {
  readonly volume: string;
  readonly labels: Readonly<Record<string, string>>;
  /** `copy`: only the source has it. `compare`: both have data. `done`: the source has nothing to copy. */
  readonly need: 'copy' | 'compare' | 'done';
}

export class MoveCopy {
  /** From then on, the move can only be finished and not undone. */
  targetHasData = false;
  readonly #source: NodeVolumes;
  readonly #target: NodeVolumes;
  readonly #transfer: Transfer;
  readonly #options: MoveOptions;
  readonly #copies: VolumeCopy[] = [];

  private constructor(ws: Workspace, source: NodeVolumes, target: NodeVolumes, options: MoveOptions) {
    this.#source = source;
    this.#target = target;
    this.#options = options;
    const relayed = `${source.name} cannot connect to ${target.name}, so the data passes through this computer.`;
    this.#transfer = new Transfer(source, target, () => ws.tell('volume_relayed', relayed));
  }

  static async inspect(
    ws: Workspace,
    source: NodeVolumes,
    target: NodeVolumes,
    volumes: readonly string[],
    options: MoveOptions,
  ): Promise<MoveCopy> {
    const copy = new MoveCopy(ws, source, target, options);
    for (const volume of volumes) {
      const [here, there] = await Promise.all([source.describe(volume), target.describe(volume)]);
      const [container] = [...here.containers, ...there.containers];
      if (container !== undefined)
        throw new BeltError('refused', `Standalone container ${container} uses volume ${volume}. Remove it first.`, {
          hint: cmd`belt --host ${here.containers.length > 0 ? source.name : target.name} docker rm ${container}`,
        });
      const need = there.hasData ? (here.hasData ? 'compare' : 'done') : here.exists ? 'copy' : 'done';
      if (need === 'copy') for (const warning of await requireMovable(source, volume)) ws.tell('data_omitted', warning);
      copy.#copies.push({ volume, labels: here.labels, need });
      copy.targetHasData ||= there.hasData;
    }
    return copy;
  }

  #needing(wanted: VolumeCopy['need']): VolumeCopy[] {
    return this.#copies.filter(({ need }) => need === wanted);
  }

  async copyLive(): Promise<void> {
    const { report } = this.#options;
    await Promise.all([this.#source.requireRsync(report), this.#target.requireRsync(report)]);
    for (const { volume } of this.#needing('compare')) await this.#requireSame(volume);
    for (const { volume, labels } of this.#needing('copy')) {
      const kb = await this.#source.size(volume);
      await this.#target.prepare(volume, kb, labels);
      await this.#transfer.copyLive(volume, kb, report);
    }
    for (const { volume } of this.#needing('copy')) {
      report(`checking the copy of ${volume}`);
      await this.#transfer.run(volume, 'precheck');
    }
  }

  /** Both nodes have data after an interrupted move. If the copies differ, only the operator knows which one counts. */
  async #requireSame(volume: string): Promise<void> {
    this.#options.report(`comparing both copies of ${volume}`);
    if ((await this.#transfer.run(volume, 'compare')) === null) return;
    const nodes = [this.#source.name, this.#target.name];
    throw new BeltError('refused', `${nodes.join(' and ')} have different data in volume ${volume}`, {
      hint: { commands: [cmd`belt volume ls ${nodes}`], text: 'Remove the outdated copy with belt volume rm.' },
    });
  }

  async awaitIdle(): Promise<void> {
    for (const { volume } of this.#copies) await this.#source.awaitIdle(volume, this.#options.timeoutMs);
  }

  async copyRest(): Promise<void> {
    for (const { volume } of this.#needing('done'))
      if ((await this.#source.describe(volume)).hasData)
        throw new BeltError('failed', `Volume ${volume} was created on ${this.#source.name} during the move`, {
          hint: { rerun: true },
        });
    for (const { volume } of this.#needing('copy')) await this.#transfer.copyRest(volume, this.#options.report);
  }

  /** The target gets all volumes before the source gives up any, so the data guard always protects a whole copy. */
  async commit(): Promise<void> {
    const { report } = this.#options;
    for (const { volume } of this.#needing('copy')) {
      report(`activating ${volume} on ${this.#target.name}`);
      this.targetHasData = true;
      await this.#target.activate(volume);
    }
    for (const { volume } of this.#copies) {
      report(`renaming ${volume} on ${this.#source.name}`);
      await this.#source.retire(volume, movedName(volume));
    }
  }

  /** Frees the target's disk, and returns the error to throw. */
  async discardAfter(error: unknown): Promise<unknown> {
    let failure = error;
    for (const { volume } of this.#needing('copy')) failure = await this.#target.discardAfter(failure, volume);
    return failure;
  }
}
