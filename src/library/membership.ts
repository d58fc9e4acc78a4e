/** `belt swarm form` and `belt swarm join`. */
import * as v from 'valibot';

import type { Outcome } from '../errors.ts';
import { formSwarm as form } from '../operations/nodes/form-swarm.ts';
import { joinSwarm as join } from '../operations/nodes/join-swarm.ts';
import { parseTopology } from '../planning/topology/parse.ts';
import { expandRanges } from '../range/expand.ts';
import type { Workspace } from '../workspace/workspace.ts';
import { libraryFunction, listOf, previewFunction } from './call.ts';
import type { Preview } from './preview.ts';
import { ANY_NAMES, type Checked, requiredRequest, TEXT } from './request.ts';
import type { Names, Workplace } from './workplace.ts';
import { joinSecurely } from '../operations/upgrade/secure-network.ts';

export interface FormRequest {
  /** Such as `5/3`: five managers in three datacenters. */
  readonly topology: string;
  readonly names: Names;
  /** Whether to keep tasks off the managers. The default depends on the cluster's size. */
  readonly drain?: boolean;
}

export interface JoinRequest {
  /** The manager to join through. */
  readonly by: string;
  readonly names: Names;
  /** Default: `worker`. */
  readonly role?: 'manager' | 'worker';
}

export interface Joined {
  readonly role: 'manager' | 'worker';
  /** Whether the machine was already a node. */
  readonly already: boolean;
  /** Warnings about members that the node cannot reach but may need later. */
  readonly warnings: readonly string[];
}

const FORM = { topology: TEXT, names: ANY_NAMES, drain: v.optional(v.boolean()) };
const JOIN = { by: TEXT, names: ANY_NAMES, role: v.optional(v.picklist(['manager', 'worker']), 'worker') };

function runForm(ws: Workspace, { topology, names, drain }: Checked<typeof FORM>): Promise<Outcome<Joined>[]> {
  const request = { topology: parseTopology(topology), names: expandRanges(listOf(names)), drain };
  return joinSecurely(ws, request.names, (secured) => form(secured, request));
}

/**
 * Forms a swarm of managers in a topology such as `5/3`. Returns one outcome per machine. Rejects if any
 * machine fails.
 */
export const formSwarm: (place: Workplace, request: FormRequest) => Promise<Outcome<Joined>[]> = libraryFunction(
  'swarm form',
  [requiredRequest(FORM)],
  runForm,
);

/** The dry run of {@link formSwarm}. */
export const previewForm: (place: Workplace, request: FormRequest) => Promise<Preview> = previewFunction(
  'swarm form',
  [requiredRequest(FORM)],
  runForm,
);

function runJoin(ws: Workspace, { by, names, role }: Checked<typeof JOIN>): Promise<Outcome<Joined>[]> {
  const request = { by, names: expandRanges(listOf(names)), role };
  return joinSecurely(ws, request.names, (secured) => join(secured, request));
}

/** Joins machines through the manager `by`. Returns one outcome per machine. Rejects if any machine fails. */
export const joinSwarm: (place: Workplace, request: JoinRequest) => Promise<Outcome<Joined>[]> = libraryFunction(
  'swarm join',
  [requiredRequest(JOIN)],
  runJoin,
);

/** The dry run of {@link joinSwarm}. */
export const previewJoin: (place: Workplace, request: JoinRequest) => Promise<Preview> = previewFunction(
  'swarm join',
  [requiredRequest(JOIN)],
  runJoin,
);
