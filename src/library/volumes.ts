/** `belt volume move`. */
import * as v from 'valibot';

import { moveVolume as move } from '../operations/volumes/move-volume.ts';
import { parseDuration } from '../workspace/duration.ts';
import { readName } from '../workspace/ranges.ts';
import type { Workspace } from '../workspace/workspace.ts';
import { libraryFunction, previewFunction } from './call.ts';
import type { Preview } from './preview.ts';
import { type Checked, requiredRequest, TEXT } from './request.ts';
import type { Workplace } from './workplace.ts';

export interface MoveVolumeRequest {
  readonly volume: string;
  /** The node that receives the volume. */
  readonly to: string;
  /** The node that has the copy to move. Default: the node that the volume is used on. */
  readonly from?: string;
  /** The limit for a service to stop or start. Default: `10m`. */
  readonly timeout?: string;
}

export interface MoveVolumeResult {
  /** The volume, and the other volumes of its services. */
  readonly volumes: readonly string[];
  readonly from: string;
  readonly to: string;
  readonly services: readonly string[];
  /** False if the volumes were already on that node. */
  readonly changed: boolean;
}

const MOVE = { volume: TEXT, to: TEXT, from: v.optional(TEXT), timeout: v.optional(TEXT, '10m') };

async function runMove(ws: Workspace, { volume, to, from, timeout }: Checked<typeof MOVE>): Promise<MoveVolumeResult> {
  const node = (name: string): string => readName(ws, name, 'specify one node');
  const timeoutMs = parseDuration(timeout, 'timeout');

  const plan = await move(ws, { volume, to: node(to), from: from && node(from) }, { timeoutMs });
  const services = plan.services.map(({ name }) => name);
  return { volumes: plan.volumes, from: plan.from, to: plan.to, services, changed: plan.steps.length > 0 };
}

/** Moves a volume and its services to another node, and keeps the old copy. Repeat an interrupted call to resume it. */
export const moveVolume: (place: Workplace, request: MoveVolumeRequest) => Promise<MoveVolumeResult> = libraryFunction(
  'volume move',
  [requiredRequest(MOVE)],
  runMove,
);

/** The dry run of {@link moveVolume}. */
export const previewVolumeMove: (place: Workplace, request: MoveVolumeRequest) => Promise<Preview> = previewFunction(
  'volume move',
  [requiredRequest(MOVE)],
  runMove,
);
