/** What the cluster stores for a stack besides its releases: its variables, and the answers to belt's questions. Pure. */
import * as v from 'valibot';

import { canonical } from '../stacks/live.ts';

/** The names that Compose accepts in an env file. */
export const VARIABLE_NAME = /^[\p{L}\p{N}_.[\]-]+$/u;

export const DOT_ENV = '.env';

const Variable = v.object({
  name: v.pipe(v.string(), v.regex(VARIABLE_NAME)),
  /** Null after `unset`, which allows a deployment to drop the variable. */
  value: v.nullable(v.string()),
  /** The revision that last changed it. */
  revision: v.number(),
  /** The env file that it replaces, relative to the project. The default is `.env`. */
  file: v.optional(v.string()),
});
type Variable = v.InferOutput<typeof Variable>;

/** An imported env file. Its text keeps the references between its variables. */
const StoredFile = v.object({
  path: v.string(),
  text: v.string(),
  isRaw: v.boolean(),
  /** The files before it in an `env_file`, whose variables it can refer to. */
  follows: v.array(v.string()),
  /** What the text refers to and only the importing computer had. */
  inherited: v.array(v.tuple([v.string(), v.string()])),
  /** The files that were imported, relative to the project. */
  sources: v.array(v.string()),
});
export type StoredFile = v.InferOutput<typeof StoredFile>;

const Answers = v.object({
  /** Whether to read an override file that the command does not name. */
  override: v.optional(v.boolean()),
});
export type Answers = v.InferOutput<typeof Answers>;

export const StackStore = v.object({
  revision: v.number(),
  variables: v.array(Variable),
  files: v.optional(v.array(StoredFile), []),
  answers: Answers,
});
export type StackStore = v.InferOutput<typeof StackStore>;

export const EMPTY_STORE: StackStore = { revision: 0, variables: [], files: [], answers: {} };

export type Values = ReadonlyMap<string, string>;

export const fileOf = ({ file = DOT_ENV }: Variable): string => file;

export function valuesOf({ variables }: StackStore, file = DOT_ENV): Values {
  const own = variables.filter((variable) => fileOf(variable) === file);
  return new Map(own.flatMap(({ name, value }) => (value === null ? [] : [[name, value] as const])));
}

/** The env files that have stored values, with `.env` first. */
export function storedPaths({ variables }: StackStore): string[] {
  const paths = new Set(variables.filter(({ value }) => value !== null).map(fileOf));
  return [...paths].toSorted().toSorted((a, b) => Number(b === DOT_ENV) - Number(a === DOT_ENV));
}

/** The values of all files. For a name that several have, `.env` wins. */
export const allValues = (store: StackStore): Values =>
  new Map(
    storedPaths(store)
      .toReversed()
      .flatMap((file) => [...valuesOf(store, file)]),
  );

export const hasValues = (store: StackStore): boolean => storedPaths(store).length > 0;

export const wasUnset = ({ variables }: StackStore, name: string): boolean =>
  variables.some((variable) => variable.name === name && variable.value === null);

/** The variables that were set, changed or unset after `revision`. */
export const changedSince = ({ variables }: StackStore, revision: number): string[] => [
  ...new Set(variables.filter((variable) => variable.revision > revision).map(({ name }) => name)),
];

export interface StoreEdit {
  /** The file that `values` belong to. */
  readonly file?: string;
  /** Null unsets a variable. */
  readonly values?: ReadonlyMap<string, string | null>;
  /** The file's new text, which must have these values. */
  readonly imported?: StoredFile | undefined;
  readonly answers?: Answers;
}

/** Returns `store` itself if the edit changes nothing. */
export function editStore(store: StackStore, edit: StoreEdit): StackStore {
  const { file = DOT_ENV, values = new Map(), imported, answers = {} } = edit;
  const revision = store.revision + 1;
  const others = store.variables.filter((variable) => fileOf(variable) !== file);
  const own = new Map(store.variables.filter((one) => fileOf(one) === file).map((one) => [one.name, one]));
  const changed = [...values].filter(([name, value]) => own.get(name)?.value !== value);
  for (const [name, value] of changed) own.set(name, { name, value, revision, ...(file !== DOT_ENV && { file }) });

  const isNewText = imported !== undefined && !store.files.some((one) => canonical(one) === canonical(imported));
  const { override = store.answers.override } = answers;
  const isSame = changed.length === 0 && override === store.answers.override;
  if (isSame && !isNewText) return store;

  const variables = [...others, ...own.values()].toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const texts = isNewText ? [...store.files.filter(({ path }) => path !== file), imported] : store.files;
  const files = texts.filter(({ path }) => variables.some((one) => fileOf(one) === path && one.value !== null));
  return { revision, variables, files, answers: { override } };
}
