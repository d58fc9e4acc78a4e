/**
 * Gives a project its stored variables. Each stored file replaces the file that it came from. Compose only gets literal
 * values, because a stored reference must not read the deploying operator's shell.
 */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { BeltError } from '../../errors.ts';
import { controlsTools, formatEnvFile, isPlainValue } from '../../planning/variables/env-file.ts';
import { referencesIn, statementsOf, withValue } from '../../planning/variables/statements.ts';
import {
  allValues,
  DOT_ENV,
  type StackStore,
  storedPaths,
  type Values,
  valuesOf,
} from '../../planning/variables/store.ts';
import { agreedValues, storedFile, surroundingsOf } from '../../planning/variables/stored-files.ts';
import { type FileUse, usesOfFile, type VariableUsage, variablesIn } from '../../planning/variables/usage.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { evaluateDependents, readEnvFiles } from './compose-probe.ts';
import { type StoredVariables, withParents } from './project-mirror.ts';

interface ReplacedFile {
  /** The stored file's path. */
  readonly path: string;
  readonly values: Values;
  readonly uses: readonly FileUse['kind'][];
  readonly forCompose: string;
  readonly text: string;
}

export interface ProjectVariables extends StoredVariables {
  readonly files: ReadonlyMap<string, ReplacedFile>;
  /** The interpolated values that come from the store. */
  readonly fromStore: Values;
  /** The values of this computer's `.env`, if no stored file replaces it. */
  readonly local: Values;
}

interface Inputs {
  readonly store: StackStore;
  readonly usage: VariableUsage;
  readonly folder: string;
  /** The variables of `--env-file`. */
  readonly given: Values;
}

/** Whether Compose reads the variable for the project's files, or for itself. */
const isInterpolated = ({ mentioned }: VariableUsage, name: string): boolean =>
  mentioned.has(name) || name === 'COMPOSE_PROFILES' || name === 'COMPOSE_FILE';

export const wholeShell = ({ ports }: WorkspaceView): Values =>
  new Map(Object.entries(ports.env).filter((one): one is [string, string] => one[1] !== undefined));

/** The shell's variables that the project reads. */
export const shellValues = (ws: WorkspaceView, usage: VariableUsage): Values =>
  new Map([...wholeShell(ws)].filter(([name]) => name !== 'PWD' && isInterpolated(usage, name)));

/** The values of a stored file, if its references find `outer` first. */
async function valuesWith(ws: WorkspaceView, store: StackStore, name: string, outer: Values): Promise<Values> {
  const file = storedFile(store, name);
  const changed = await evaluateDependents(ws, file, new Map([...surroundingsOf(store, file), ...outer]), outer.keys());
  return new Map([...valuesOf(store, name), ...changed].filter((one): one is [string, string] => one[1] !== null));
}

/**
 * For a stack that stores only other files than `.env`. Compose does not interpolate those, but projects pass them with
 * `--env-file`, and the local `.env` has the passwords for development.
 */
function borrowedValues(ws: WorkspaceView, { store, usage, folder }: Inputs, local: Values): Values {
  const paths = storedPaths(store).filter((file) => !usesOfFile(usage, path.resolve(folder, file)).includes('include'));
  const referred = store.files.flatMap(referencesIn).filter((name) => local.has(name));
  const borrowed = [...agreedValues(store, paths)].filter(
    ([name]) => isInterpolated(usage, name) || referred.includes(name),
  );

  const names = borrowed.filter(([name, value]) => local.get(name) !== value).map(([name]) => name);
  if (names.length > 0)
    ws.tell(
      'stack_note',
      `The stack stores no .env, so the project takes ${names.join(', ')} from the stored ${paths.join(', ')}`,
    );
  return new Map(borrowed);
}

/** Compose never gets these from a file of belt's, and would use an empty value. */
function withheldRefusals(ws: WorkspaceView, { usage }: Inputs, { values }: ProjectVariables): string[] {
  return [...values.keys()]
    .filter((name) => usage.mentioned.has(name) && controlsTools(name) && name !== 'COMPOSE_PROJECT_NAME')
    .filter((name) => ws.ports.env[name] === undefined)
    .map((name) => `belt does not interpolate ${name}, which can select a program or a daemon. Use another name.`);
}

function refusalsOf({ usage }: Inputs, { files, values }: ProjectVariables): string[] {
  const selecting = usage.references.flatMap(({ template }) => variablesIn(template));
  return [...new Set(files.values())].flatMap(({ path: file, values: own, uses, forCompose }) => {
    const reasons: string[] = [];
    const raw = new Map(statementsOf({ text: forCompose, isRaw: true }).map(({ name, written }) => [name, written]));
    const quoted = [...own]
      .filter(([name, value]) => !isPlainValue(value) && raw.get(name) !== value)
      .map(([name]) => name);
    if (uses.includes('raw') && quoted.length > 0)
      reasons.push(`A service reads ${file} with format: raw, which would add quotes to ${quoted.join(', ')}`);

    const unchecked = selecting.filter((name) => own.has(name) && !values.has(name));
    if (uses.includes('include') && unchecked.length > 0)
      reasons.push(`The stored variable ${unchecked.join(', ')} in ${file} would select a path or a program`);
    return reasons;
  });
}

/** Names each variable for which the project does not get what the store or the shell has. */
function warnOfDifferences(
  ws: WorkspaceView,
  { store, usage }: Inputs,
  { fromStore, local, values }: ProjectVariables,
): void {
  const shell = shellValues(ws, usage);
  const known = new Map([...store.files.flatMap(({ inherited }) => inherited), ...allValues(store), ...values]);
  const warn = (names: readonly string[], describe: (list: string) => string): void => {
    if (names.length > 0) ws.tell('stack_warning', describe([...new Set(names)].join(', ')));
  };

  warn(
    store.files
      .flatMap(referencesIn)
      .filter(
        (name) =>
          !shell.has(name) && !allValues(store).has(name) && ![undefined, known.get(name)].includes(ws.ports.env[name]),
      ),
    (list) => `Unlike an env file, the stored variables do not take ${list} from your shell`,
  );
  warn(
    [...allValues(store)]
      .filter(([name, value]) => !shell.has(name) && !controlsTools(name) && (ws.ports.env[name] ?? value) !== value)
      .map(([name]) => name),
    (list) => `The stored value of ${list} applies, because the Compose files do not read it from your shell`,
  );
  warn(
    [...local.keys()].filter((name) => usage.mentioned.has(name) && !fromStore.has(name) && !shell.has(name)),
    (list) =>
      `The stack stores no .env, so ${list} comes from this computer's. To store one, see: belt stack env --help`,
  );
}

/** Throws `config` if the project would misread a stored value. */
export async function projectVariables(ws: WorkspaceView, stack: string, inputs: Inputs): Promise<ProjectVariables> {
  const { store, usage, folder, given } = inputs;
  const isNamed = (file: string): boolean =>
    file !== DOT_ENV && usesOfFile(usage, path.resolve(folder, file)).length > 0;
  // As in an import, a file that the project does not name stands for `.env`.
  const dotEnv = storedPaths(store).find((file) => !isNamed(file));
  const overrides = new Map([...given, ...shellValues(ws, usage)]);

  const localFile = path.join(folder, DOT_ENV);
  const readsLocal = dotEnv === undefined && given.size === 0 && existsSync(localFile);
  const isUsed = (name: string): boolean => isInterpolated(usage, name) && !allValues(store).has(name);
  const local = await readEnvFiles(ws, readsLocal ? [localFile] : [], new Map(), { isUsed });
  const fromStore =
    dotEnv === undefined ? borrowedValues(ws, inputs, local) : await valuesWith(ws, store, dotEnv, overrides);
  const values = new Map([...local, ...fromStore, ...given]);

  const files = new Map<string, ReplacedFile>();
  const replace = async (name: string, places: readonly string[], added: Values): Promise<void> => {
    const uses = places.flatMap((place) => usesOfFile(usage, place));
    const own = new Map([...(await valuesWith(ws, store, name, new Map([...values, ...overrides]))), ...added]);
    const text = [...added].reduce(
      (sum, [key, value]) => withValue({ text: sum }, key, value),
      storedFile(store, name).text,
    );
    const isRaw = uses.includes('raw') && uses.every((kind) => kind === 'raw' || kind === 'content');

    const file = { path: name, values: own, uses, text, forCompose: isRaw ? text : formatEnvFile(own) };
    for (const place of places) files.set(place, file);
  };
  const dotEnvPlaces = withParents(folder).map((parent) => path.join(parent, DOT_ENV));
  if (dotEnv !== undefined) await replace(dotEnv, dotEnvPlaces, given);
  for (const name of storedPaths(store).filter(isNamed)) await replace(name, [path.resolve(folder, name)], new Map());

  const variables = { folder, values, files, fromStore, local };
  const reasons = [...refusalsOf(inputs, variables), ...withheldRefusals(ws, inputs, variables)];
  if (reasons.length > 0)
    throw new BeltError('config', `Cannot deploy stack ${stack}:${reasons.map((one) => `\n  ${one}`).join('')}`, {
      hint: 'Change the setting in the Compose file.',
    });

  warnOfDifferences(ws, inputs, variables);
  return variables;
}
