/** `belt create` and `belt rm`. */
import * as v from 'valibot';

import { BeltError, type Outcome } from '../errors.ts';
import type { Machine } from '../machines/machine.ts';
import { confirmCreate } from '../operations/machines/confirm-create.ts';
import { createMachines as create } from '../operations/orders/create-machines.ts';
import { previewCreate as planCreate } from '../operations/machines/create-preview.ts';
import { type ResolvedRequest, resolveCreateRequest } from '../operations/orders/create-request.ts';
import { removeMachines as remove } from '../operations/machines/remove-machines.ts';
import { expandRanges } from '../range/expand.ts';
import { endDryRun, stepOn } from '../workspace/propose.ts';
import type { Workspace } from '../workspace/workspace.ts';
import { libraryFunction, listOf, previewFunction } from './call.ts';
import type { Preview } from './preview.ts';
import { ANY_NAMES, type Checked, FLAG, optionalRequest, requiredRequest, TEXT } from './request.ts';
import type { Names, Workplace } from './workplace.ts';

export interface CreateRequest {
  /** A size such as `2gb`, or a cloud's own type. */
  readonly size: string;
  readonly names: Names;
  /** Regions such as `sgp1,nyc3/a`. Machines are assigned round-robin. */
  readonly region?: string;
  /** Distributes machines by a topology such as `5/3` instead of round-robin. */
  readonly topology?: string;
  readonly image?: string;
  readonly spot?: boolean;
  /** How long to wait until the machines are active, such as `90s` or `10m` (the default). `false` does not wait. */
  readonly wait?: string | false;
  /** Whether to remove the machines that this call created if any machine cannot be created. */
  readonly rollback?: boolean;
}

export interface CreateResult {
  /** The requested machines that now exist, whether new or not, in request order. */
  readonly machines: readonly Machine[];
  /** Why some machines were not created or are not active yet. Null on success. */
  readonly failure: BeltError | null;
}

export interface RemoveOptions {
  /** Remove the machines even if quorum or data is lost. */
  readonly force?: boolean;
  /** Move their tasks to other nodes first. */
  readonly drain?: boolean;
  /** Accept that a swarm which belt did not create is erased. */
  readonly dissolve?: boolean;
}

const CREATE = {
  size: TEXT,
  names: ANY_NAMES,
  region: v.optional(TEXT),
  topology: v.optional(TEXT),
  image: v.optional(TEXT),
  spot: FLAG,
  wait: v.optional(v.union([TEXT, v.literal(false)]), '10m'),
  rollback: FLAG,
};
const REMOVE = { force: FLAG, drain: FLAG, dissolve: FLAG };

function resolve(ws: Workspace, request: Checked<typeof CREATE>): Promise<ResolvedRequest> {
  const { size, names, region, topology, image, spot, wait } = request;
  const timeout = wait === false ? '10m' : wait;
  return resolveCreateRequest(ws, { size, ranges: listOf(names), region, topology, image, spot, timeout });
}

/** Creates the missing machines. If some fail, it rejects, and the error's `result` has those that exist. */
export const createMachines: (place: Workplace, request: CreateRequest) => Promise<CreateResult> = libraryFunction(
  'create',
  [requiredRequest(CREATE)],
  async (ws, request) => {
    const resolved = await resolve(ws, request);
    await confirmCreate(ws, resolved);
    return create(ws, resolved, { wait: request.wait !== false, rollback: request.rollback, isStandalone: true });
  },
);

/** The dry run of {@link createMachines}. It has a step for each type and region. */
export const previewCreate: (place: Workplace, request: CreateRequest) => Promise<Preview> = previewFunction(
  'create',
  [requiredRequest(CREATE)],
  async (ws, request) => {
    const plan = await planCreate(ws, await resolve(ws, request));
    const steps = plan.create.flatMap(({ names, driver, type, region }) =>
      stepOn('create', names, `${type} on ${driver} in ${region}`),
    );
    endDryRun(ws, steps);
  },
);

function readNames(names: unknown): Names {
  if (v.is(ANY_NAMES, names)) return names;
  throw new BeltError('usage', "Invalid names: expected a range such as 'node[1:3]', or a list of ranges");
}

function runRemove(ws: Workspace, names: Names, options: Checked<typeof REMOVE>): Promise<Outcome[]> {
  return remove(ws, expandRanges(listOf(names)), options);
}

/** Destroys machines after the listener confirms. Returns one outcome per machine. Throws `protected` if declined. */
export const removeMachines: (place: Workplace, names: Names, options?: RemoveOptions) => Promise<Outcome[]> =
  libraryFunction('rm', [{ read: readNames }, optionalRequest(REMOVE)], runRemove);

/** The dry run of {@link removeMachines}. */
export const previewRemove: (place: Workplace, names: Names, options?: RemoveOptions) => Promise<Preview> =
  previewFunction('rm', [{ read: readNames }, optionalRequest(REMOVE)], runRemove);
