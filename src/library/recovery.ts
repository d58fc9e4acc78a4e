/** `belt swarm rebuild`. */
import * as v from 'valibot';

import type { BeltError, Outcome } from '../errors.ts';
import * as rebuild from '../operations/recovery/rebuild/rebuild-swarm.ts';
import { rebuildAndRelocate, relocationFailure } from '../operations/recovery/relocate/relocate-swarm.ts';
import { checkServices } from '../operations/tasks/check-services.ts';
import type { ServiceHealth } from '../planning/tasks/service-health.ts';
import { readRanges } from '../workspace/ranges.ts';
import type { Workspace } from '../workspace/workspace.ts';
import { libraryFunction, previewFunction, rangesOf } from './call.ts';
import type { Preview } from './preview.ts';
import { FLAG, NAMES, optionalRequest, TEXT } from './request.ts';
import type { Names, Workplace } from './workplace.ts';

export interface RebuildRequest {
  /** The manager to recover from. Default: the one with the newest state. */
  readonly from?: string;
  /** Existing machines that replace the lost managers. */
  readonly managers?: Names;
  /** Recreate the lost managers instead, as they were or with this size. */
  readonly create?: boolean | string;
  /** With `create`: declares regions lost and replaces them, each as `LOST=REGION[,REGION...]`. */
  readonly relocate?: readonly string[];
  /** With `relocate`: continue even if the backups cannot be opened. */
  readonly withoutBackups?: boolean;
  /** Adds `me`, addresses or CIDR ranges, separated by commas, to `allow_from` and the firewalls first. */
  readonly allowFrom?: string;
  /** Rebuild even though the managers have a quorum. */
  readonly force?: boolean;
  /** Continue even if the former managers are running. belt powers off the unreachable ones. */
  readonly allowSplitBrain?: boolean;
}

export interface RebuildResult {
  readonly survivor: string;
  /** False if the swarm had a quorum and needed no rebuild. */
  readonly reformed: boolean;
  readonly rejoined: readonly Outcome<string>[];
  readonly replaced: readonly Outcome<string>[];
  readonly removed: readonly string[];
  /** Lost managers that have no replacement. */
  readonly missing: readonly string[];
  /** Nodes that did not answer. */
  readonly unreachable: readonly string[];
  readonly warnings: readonly string[];
  /** Null if no node has an engine. */
  readonly services: ServiceHealth | null;
  /** Set if some nodes failed to join, or Docker's swarm has not recovered yet. */
  readonly failure: BeltError | null;
}

const REBUILD = {
  managers: v.optional(NAMES),
  create: v.optional(v.union([v.boolean(), TEXT]), false),
  relocate: v.optional(v.array(TEXT)),
  withoutBackups: FLAG,
  allowFrom: v.optional(TEXT),
  from: v.optional(TEXT),
  force: FLAG,
  allowSplitBrain: FLAG,
};

/** Expands the ranges and selectors in `managers`. */
async function resolveManagers<Request extends { readonly managers?: Names | undefined }>(
  ws: Workspace,
  request: Request,
): Promise<Omit<Request, 'managers'> & { readonly managers: readonly string[] }> {
  return { ...request, managers: readRanges(ws, await rangesOf(ws, request.managers ?? [])) };
}

/**
 * Recovers a swarm that has lost quorum from a surviving manager. Rejects with `failed` (reason `no_survivor`) if none
 * answers, and with `protected` unless the listener confirms.
 */
export const rebuildSwarm: (place: Workplace, request?: RebuildRequest) => Promise<RebuildResult> = libraryFunction(
  'swarm rebuild',
  [optionalRequest(REBUILD)],
  async (ws, request) => {
    const rebuilt = await rebuildAndRelocate(ws, await resolveManagers(ws, request));
    const { survivor, reformed, rejoined, replaced, removed, missing, absent: unreachable } = rebuilt;
    const state = {
      warnings: rebuild.rebuildWarnings(rebuilt, ws.cluster().state.machines),
      services: await checkServices(ws),
      failure: relocationFailure(rebuilt),
    };
    return { survivor, reformed, rejoined, replaced, removed, missing, unreachable, ...state };
  },
);

/** The dry run of {@link rebuildSwarm}. */
export const previewRebuild: (place: Workplace, request?: RebuildRequest) => Promise<Preview> = previewFunction(
  'swarm rebuild',
  [optionalRequest(REBUILD)],
  async (ws, request) => rebuildAndRelocate(ws, await resolveManagers(ws, request)),
);
