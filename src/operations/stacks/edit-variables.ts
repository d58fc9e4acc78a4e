/** Applies `stack env import`, `set` and `unset` to a stack's variables in memory, as edits of its env files. */
import { BeltError, cmd } from '../../errors.ts';
import { assignedIn, mergeTexts, referencesIn, withValue } from '../../planning/variables/statements.ts';
import {
  changedSince,
  DOT_ENV,
  editStore,
  type StackStore,
  type StoredFile,
  storedPaths,
  type Values,
  VARIABLE_NAME,
  valuesOf,
} from '../../planning/variables/store.ts';
import {
  filesToEdit,
  importedFile,
  inReferenceOrder,
  storedFile,
  surroundingsOf,
} from '../../planning/variables/stored-files.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { evaluateDependents, evaluateEnvText } from './compose-probe.ts';

/** Linux refuses to start a process with a longer variable. */
export const VALUE_BYTES_MAX = 127 * 1024;

export interface EnvImport extends Omit<StoredFile, 'inherited'> {
  /** Where the text comes from, for messages. */
  readonly title: string;
  /** The values on this computer that the text can refer to. */
  readonly outside?: Values;
  /** The application already runs with the file as Compose reads it, so that reading is the right one. */
  readonly isLive?: boolean;
}

export function checkVariable(name: string, value: string | null): void {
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

/** Updates the variables that refer to one that has changed since `before`. */
async function followReferences(ws: WorkspaceView, before: StackStore, edited: StackStore): Promise<StackStore> {
  let store = edited;
  for (const file of inReferenceOrder(edited.files)) {
    const values = await evaluateDependents(
      ws,
      file,
      surroundingsOf(store, file),
      changedSince(store, before.revision),
    );
    for (const [name, value] of values) checkVariable(name, value);
    store = editStore(store, { file: file.path, values });
  }
  return store;
}

function assign(store: StackStore, file: string, name: string, value: string | null): StackStore {
  const known = importedFile(store, file);
  if (known?.isRaw && /[\r\n]/.test(value ?? ''))
    throw new BeltError('usage', `The value of ${name} has several lines, but ${file} has format: raw`, {
      hint: 'Put the value into a secret.',
    });

  const imported = known && {
    ...known,
    text: withValue(known, name, value),
    inherited: known.inherited.filter(([other]) => other !== name),
  };
  return editStore(store, { file, values: new Map([[name, value]]), imported });
}

/** Null unsets a variable. Throws `usage` if `file` is required. */
export function withAssignments(
  ws: WorkspaceView,
  before: StackStore,
  values: ReadonlyMap<string, string | null>,
  file: string | undefined,
): Promise<StackStore> {
  const hint = `Specify one with --file: ${storedPaths(before).join(', ')}`;
  if (file !== undefined && file !== DOT_ENV && !storedPaths(before).includes(file))
    throw new BeltError('usage', `The stack stores no env file ${file}`, { hint: 'Import that file first.' });

  let store = before;
  for (const [name, value] of values) {
    const files = file === undefined ? filesToEdit(before, name, value) : [file];
    if (files === null) throw new BeltError('usage', `${name} could belong to several stored env files`, { hint });
    for (const path of files) store = assign(store, path, name, value);
  }
  return followReferences(ws, before, store);
}

/** The stored file with the statements of `added`. What neither of them defines is taken from `outside` once. */
function mergeFile(ws: WorkspaceView, store: StackStore, added: EnvImport): StoredFile {
  const known = storedFile(store, added.path);
  const text = mergeTexts(known, added);
  const sources = [...new Set([...known.sources, ...added.sources])];
  const merged = { path: added.path, text, isRaw: added.isRaw, follows: added.follows, sources, inherited: [] };

  const defined = new Set([...assignedIn(merged), ...surroundingsOf(store, merged).keys()]);
  const references = referencesIn(added);
  const referred = [...(added.outside ?? [])].filter(([name]) => references.includes(name));
  const taken = referred.map(([name]) => name).filter((name) => !defined.has(name));
  const ignored = referred.map(([name]) => name).filter((name) => defined.has(name));
  if (taken.length > 0)
    ws.tell(
      'stack_warning',
      `${added.title} takes ${taken.join(', ')} from this computer. belt stores the current value.`,
    );
  if (ignored.length > 0)
    ws.tell('stack_note', `Ignoring this computer's ${ignored.join(', ')} in the references of ${added.title}`);

  const open = referencesIn(merged).filter((name) => !defined.has(name));
  return {
    ...merged,
    inherited: [...new Map([...known.inherited, ...referred])].filter(([name]) => open.includes(name)),
  };
}

async function withImport(ws: WorkspaceView, before: StackStore, added: EnvImport): Promise<StackStore> {
  const imported = mergeFile(ws, before, added);
  const own = new Set(assignedIn(added));
  // belt 0.6 has stored every imported file as `.env`. Those copies must not keep an outdated value.
  const hasCopies = added.path !== DOT_ENV && importedFile(before, DOT_ENV) === undefined;
  const base = new Map([...surroundingsOf(before, imported)].filter(([name]) => !(hasCopies && own.has(name))));

  // The file is read by itself, so that an error has its line number.
  const kept = [...valuesOf(before, added.path)].filter(([name]) => !own.has(name));
  const values = await evaluateEnvText(ws, { ...added, path: added.title }, new Map([...kept, ...base]), {
    onUnset: added.isLive ? 'warn' : 'refuse',
  });
  for (const [name, value] of values) {
    checkVariable(name, value);
    if (value.includes('\ufffd'))
      throw new BeltError('config', `The value of ${name} is not valid UTF-8. Nothing was stored.`, {
        hint: `Save ${added.title} as UTF-8, and import it again.`,
      });
  }

  const copies = new Map([...values].filter(([name]) => hasCopies && valuesOf(before).has(name)));
  const store = editStore(editStore(before, { file: added.path, values, imported }), { values: copies });
  return followReferences(ws, before, store);
}

/** Adds the variables of env files, and keeps the others. Throws `config`. */
export async function withImports(
  ws: WorkspaceView,
  before: StackStore,
  files: readonly EnvImport[],
): Promise<StackStore> {
  let store = before;
  for (const file of inReferenceOrder(files)) store = await withImport(ws, store, file);
  return store;
}
