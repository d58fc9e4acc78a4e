/** What the cluster stores for a stack besides its releases: its variables, and the answers to belt's questions. Pure. */
import * as v from 'valibot';

/** The names that Compose accepts in an env file. */
export const VARIABLE_NAME = /^[\p{L}\p{N}_.[\]-]+$/u;

const Variable = v.object({
  name: v.pipe(v.string(), v.regex(VARIABLE_NAME)),
  /** Null after `unset`, which allows a deployment to drop the variable. */
  value: v.nullable(v.string()),
  /** The revision that last changed it. */
  revision: v.number(),
});
type Variable = v.InferOutput<typeof Variable>;

const Answers = v.object({
  /** Whether to read an override file that the command does not name. */
  override: v.optional(v.boolean()),
  /** Whether to rebuild an image that belt did not build. */
  rebuild: v.optional(v.boolean()),
});
export type Answers = v.InferOutput<typeof Answers>;

export const StackStore = v.object({ revision: v.number(), variables: v.array(Variable), answers: Answers });
export type StackStore = v.InferOutput<typeof StackStore>;

export const EMPTY_STORE: StackStore = { revision: 0, variables: [], answers: {} };

export type Values = ReadonlyMap<string, string>;

export const valuesOf = ({ variables }: StackStore): Values =>
  new Map(variables.flatMap(({ name, value }) => (value === null ? [] : [[name, value] as const])));

export const hasValues = (store: StackStore): boolean => valuesOf(store).size > 0;

/** The variables that were set, changed or unset after `revision`. */
export const changedSince = ({ variables }: StackStore, revision: number): string[] =>
  variables.filter((variable) => variable.revision > revision).map(({ name }) => name);

export interface StoreEdit {
  /** Null unsets a variable. */
  readonly values?: ReadonlyMap<string, string | null>;
  readonly answers?: Answers;
}

/** Returns `store` itself if the edit changes nothing. */
export function editStore(store: StackStore, { values = new Map(), answers = {} }: StoreEdit): StackStore {
  const revision = store.revision + 1;
  const variables = new Map<string, Variable>(store.variables.map((variable) => [variable.name, variable]));
  const changed = [...values].filter(([name, value]) => variables.get(name)?.value !== value);
  for (const [name, value] of changed) variables.set(name, { name, value, revision });

  const { override = store.answers.override, rebuild = store.answers.rebuild } = answers;
  const isSame = changed.length === 0 && override === store.answers.override && rebuild === store.answers.rebuild;
  if (isSame) return store;

  const sorted = [...variables.values()].toSorted((a, b) => (a.name < b.name ? -1 : 1));
  return { revision, variables: sorted, answers: { override, rebuild } };
}
