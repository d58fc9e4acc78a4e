/** The part of a move that concerns cloud disks: attaching them elsewhere, and copying data to new ones. */
import { cmd, BeltError } from '../../errors.ts';
import type { CloudDisks } from './cloud-disks.ts';
import { currentDisk, currentDisks, type DiskEntry } from '../../planning/disks/record.ts';
import type { DiskMove, MovePlan } from '../../planning/volumes/move.ts';
import type { MoveOptions } from './volume-access.ts';
import type { NodeVolumes } from '../../swarm/volumes/node-volumes.ts';
import { Transfer } from '../../swarm/volumes/transfer.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type VolumeView, movedName } from '../../planning/volumes/locate.ts';
import { requireMovable } from '../../swarm/backups/node-data.ts';
import { formatBytes } from '../../range/bytes.ts';

/** What ext4 leaves for files on the smallest disks. */
const USABLE_KB_PER_GB = 900_000;

/** Throws `refused` if the target cannot have the disks. Returns the price of each new one, as a warning. */
export async function checkDiskMoves(cloud: CloudDisks, { disks = [] }: MovePlan, view: VolumeView): Promise<string[]> {
  const warnings: string[] = [];
  for (const move of disks) {
    const price = await cloud.quote(move, [...currentDisks(view), ...disks]);
    if (move.how === 'copy' && move.from !== move.node)
      warnings.push(
        `${move.node} is in another zone, so volume ${move.volume} is copied to a new disk of ${move.sizeGb} GB (${price}).`,
      );
  }
  return warnings;
}

/** The view without the attachments that the cloud no longer has, as after a detach in its console. */
export async function withVerifiedDisks<V extends VolumeView>(
  cloud: CloudDisks,
  volumes: readonly string[],
  view: V,
): Promise<V> {
  const disks: DiskEntry[] = [];
  for (const disk of view.disks ?? []) {
    const isChecked = disk.node !== null && volumes.includes(disk.volume);
    disks.push(isChecked && (await cloud.attachment(disk))?.name !== disk.node ? { ...disk, node: null } : disk);
  }
  return { ...view, disks };
}

interface MoveEnds {
  readonly source: NodeVolumes;
  readonly target: NodeVolumes;
}

export class DiskMover {
  /** Whether a new disk has replaced the source's data. From then on, the move can only be finished. */
  #isFinal = false;
  readonly #ws: Workspace;
  readonly #cloud: CloudDisks;
  readonly #ends: MoveEnds;
  readonly #options: MoveOptions;
  readonly #attached: readonly DiskEntry[];
  readonly #copied: readonly DiskMove[];
  readonly #copies = new Map<DiskEntry, Transfer>();

  constructor(
    ws: Workspace,
    cloud: CloudDisks,
    moves: readonly DiskMove[],
    view: VolumeView,
    options: MoveOptions & MoveEnds,
  ) {
    this.#ws = ws;
    this.#cloud = cloud;
    this.#ends = options;
    this.#options = options;
    this.#attached = moves
      .filter(({ how }) => how === 'attach')
      .flatMap(({ volume }) => currentDisk(volume, view) ?? []);
    this.#copied = moves.filter(({ how }) => how === 'copy');
  }

  async copyLive(): Promise<void> {
    const { source, target } = this.#ends;
    const { report } = this.#options;
    const relayed = `${source.name} cannot connect to ${target.name}, so the data passes through this computer.`;

    for (const move of this.#copied) {
      const { volume } = move;
      const kb = await this.#measure(move);
      await source.requireRsync(report);
      await target.requireRsync(report);

      const disk = await this.#cloud.prepare(move, target, source === target ? kb : 0);
      const transfer = new Transfer(source, target, () => this.#ws.tell('volume_relayed', relayed), disk.key);
      this.#copies.set(disk, transfer);
      await transfer.copyLive(volume, kb, report);
      report(`checking the copy of ${volume}`);
      await transfer.run(volume, 'precheck');
    }
  }

  /** Refuses before a disk is created. */
  async #measure({ volume, sizeGb, from }: DiskMove): Promise<number> {
    const { source, target } = this.#ends;
    if (from !== source.name)
      throw new BeltError('refused', `The disk of volume ${volume} is not on ${source.name} with the other data`, {
        hint: cmd`belt volume ls`,
      });
    for (const warning of await requireMovable(source, volume)) this.#ws.tell('data_omitted', warning);

    const kb = await source.size(volume);
    if (source === target && kb > sizeGb * USABLE_KB_PER_GB)
      throw new BeltError(
        'refused',
        `Volume ${volume} has ${formatBytes(kb * 1024)}, which do not fit on a disk of ${sizeGb} GB`,
        {
          hint: `Set belt.disk to at least ${Math.ceil(kb / USABLE_KB_PER_GB)}gb.`,
        },
      );
    return kb;
  }

  async copyRest(): Promise<void> {
    for (const [{ volume }, transfer] of this.#copies) {
      await this.#ends.source.awaitIdle(volume, this.#options.timeoutMs);
      await transfer.copyRest(volume, this.#options.report);
    }
  }

  async commit(): Promise<void> {
    const { source, target } = this.#ends;
    for (const disk of this.#attached) await this.#cloud.place(disk, target);
    for (const disk of this.#copies.keys()) {
      this.#isFinal = true;
      await this.#cloud.commit(disk, target, source === target ? movedName(disk.volume) : undefined);
    }
  }

  /** Gives the disks of a failed move back to the source. Returns whether it has them all. */
  async undo(): Promise<boolean> {
    if (this.#isFinal) return false;
    try {
      for (const disk of this.#attached) await this.#cloud.place(disk, this.#ends.source);
      return true;
    } catch {
      return false;
    }
  }
}
