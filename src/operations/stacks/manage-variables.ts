/** `belt stack env`. */
import { BeltError, cmd } from '../../errors.ts';
import {
  changedSince,
  editStore,
  hasValues,
  type Values,
  VARIABLE_NAME,
  valuesOf,
} from '../../planning/variables/store.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { checkStoreSize, readStore, writeStore } from '../../swarm/stacks/variables.ts';
import { DEPLOYMENT_WAIT_MS, withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { requireEngines, withEngines } from '../engines/require-engines.ts';
import { readEnvFiles } from './compose-probe.ts';
import { checkStackName } from './read-compose.ts';
import { requireGranted } from './require-granted.ts';

export interface VariableChanges {
  readonly stack: string;
  readonly added: readonly string[];
  readonly changed: readonly string[];
  readonly removed: readonly string[];
}

/** Linux refuses to start a process with a longer variable. */
export const VALUE_BYTES_MAX = 127 * 1024;

export async function listVariables(ws: Workspace, stack: string): Promise<Values> {
  requireGranted(ws, checkStackName(stack));
  return valuesOf((await withEngines(ws, (swarm) => readStore(swarm, stack))).store);
}

export function requireOperator({ choice }: Workspace): void {
  if (choice.grant === undefined) return;
  throw new BeltError('forbidden', 'A deploy token cannot change stored variables', {
    hint: 'Run the command as an operator. For one deployment, set the variable in the shell.',
  });
}

function checkVariable(name: string, value: string | null): void {
  // An invalid name may be a pasted secret, so it is not repeated.
  if (!VARIABLE_NAME.test(name))
    throw new BeltError('usage', 'Invalid variable name: expected letters, digits, "_", "." and "-"', {
      hint: cmd`belt stack env --help`,
    });
  if (value !== null && (value.includes('\0') || Buffer.byteLength(value) > VALUE_BYTES_MAX))
    throw new BeltError('usage', `The value of ${name} must be text of at most ${VALUE_BYTES_MAX >> 10} KB`, {
      hint: 'Put binary or large content into a secret.',
    });
}

/** Sets variables, and unsets those with null. The stack gets them with its next deployment. */
export function editVariables(
  whole: Workspace,
  stack: string,
  values: ReadonlyMap<string, string | null>,
): Promise<VariableChanges> {
  requireEngines(whole);
  requireOperator(whole);
  checkStackName(stack);
  for (const [name, value] of values) checkVariable(name, value);

  const edit = async (ws: Workspace, swarm: Swarm): Promise<VariableChanges> => {
    const { index, store: before } = await readStore(swarm, stack);
    const after = editStore(before, { values });
    checkStoreSize(stack, after);
    if (hasValues(before) && !hasValues(after))
      ws.tell('stack_warning', `Stack ${stack} has no variables left, so its deployments read the local .env again`);
    if (ws.choice.dryRun !== true) await writeStore(swarm, index, stack, after);

    const had = valuesOf(before);
    const has = valuesOf(after);
    const edited = changedSince(after, before.revision);
    return {
      stack,
      added: edited.filter((name) => !had.has(name) && has.has(name)),
      changed: edited.filter((name) => had.has(name) && has.has(name)),
      removed: edited.filter((name) => !has.has(name)),
    };
  };
  return whole.choice.dryRun === true
    ? withEngines(whole, (swarm) => edit(whole, swarm))
    : withLease(whole, (ws) => withEngines(ws, (swarm) => edit(ws, swarm)), { waitMs: DEPLOYMENT_WAIT_MS });
}

/** Adds the variables of env files, and keeps the others. */
export async function importVariables(
  ws: Workspace,
  stack: string,
  files: readonly string[],
): Promise<VariableChanges> {
  requireOperator(ws);
  const values = await readEnvFiles(ws, files, new Map());
  if (values.size === 0)
    throw new BeltError('config', `Found no variables in ${files.join(', ')}`, {
      hint: 'Write one NAME=VALUE on each line.',
    });
  return editVariables(ws, stack, values);
}
