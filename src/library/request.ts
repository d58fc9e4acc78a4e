/** Validates arguments, because JavaScript callers have no compiler to catch `dryRun: true` or `force: 'no'`. */
import * as v from 'valibot';

import { BeltError } from '../errors.ts';

export const FLAG = v.optional(v.boolean(), false);
/** The file system and other programs reject a NUL with an error that names no option. */
export const ANY_TEXT = v.pipe(v.string(), v.excludes('\0', 'must not contain a NUL character'));
export const TEXT = v.pipe(ANY_TEXT, v.nonEmpty('must not be empty'));
export const NAMES = v.union([TEXT, v.pipe(v.array(TEXT), v.nonEmpty('must not be empty'))]);
/** Like `NAMES`, but a list may be empty. */
export const ANY_NAMES = v.union([TEXT, v.array(TEXT)]);
/** Commands accept `-` for stdin and stdout, which a library must leave to its caller. */
export const BACKUP_FILE = v.pipe(TEXT, v.notValue('-', 'stdin and stdout are not supported'));
export const BACKUP_STORE = {
  identity: v.optional(TEXT),
  endpoint: v.optional(TEXT),
  region: v.optional(TEXT),
  key: v.optional(v.strictObject({ id: TEXT, secret: TEXT })),
};
export const BACKUP_LOCATION = { ...BACKUP_STORE, from: v.optional(BACKUP_FILE) };

export interface Parameter<T = unknown> {
  /** Returns the argument with its defaults. Throws `usage` if it is invalid. */
  read(argument: unknown): T;
}
export type ArgumentsOf<List extends readonly Parameter[]> = {
  -readonly [Index in keyof List]: ReturnType<List[Index]['read']>;
};

/** A request after validation. */
export type Checked<Entries extends v.ObjectEntries> = v.InferOutput<v.StrictObjectSchema<Entries, undefined>>;

export const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/**
 * A URL, a map or a promise has no keys of its own, so it would select every default. An object from another realm has
 * another `Object.prototype`.
 */
function isPlainObject(value: unknown): value is Record<string, unknown> {
  if (!isObject(value)) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** A built-in object whose content is not in its keys, such as a map. */
const isKeyless = (value: unknown): boolean =>
  isObject(value) && !isPlainObject(value) && Object.prototype.toString.call(value) !== '[object Object]';

/** The options that take such an object. */
const INSTANCES = ['signal', 'listener'];

const PROBLEMS_MAX = 10;
const PROBLEM_LENGTH_MAX = 300;

function listProblems(problems: readonly string[]): string {
  const shown = problems.slice(0, PROBLEMS_MAX).map((problem) => problem.slice(0, PROBLEM_LENGTH_MAX));
  return shown.join('; ') + (problems.length > PROBLEMS_MAX ? `; and ${problems.length - PROBLEMS_MAX} more` : '');
}

/** Returns the object with its defaults. Throws `usage` with every unknown, missing or mistyped option. */
export function readOptions<Entries extends v.ObjectEntries>(
  label: string,
  entries: Entries,
  given: unknown,
): Checked<Entries> {
  const invalid = (problems: readonly string[]): BeltError =>
    new BeltError(
      'usage',
      `Invalid ${label}: ${listProblems(problems)}. Valid options: ${Object.keys(entries).join(', ')}.`,
    );
  if (!isPlainObject(given)) throw invalid(['expected an object, such as a literal']);

  const classed = Object.keys(entries).filter((key) => isKeyless(given[key]) && !INSTANCES.includes(key));
  if (classed.length > 0) throw invalid(classed.map((key) => `${key}: expected no instance of a class`));

  const unknown = Object.keys(given).filter((key) => !Object.hasOwn(entries, key));
  const result = v.safeParse(v.object(entries), given);
  if (result.success && unknown.length === 0) return result.output;

  const mistyped = (result.issues ?? []).map((issue) => describeIssue(issue, given));
  throw invalid([...mistyped, ...unknown.map((key) => `unknown option ${key}`)]);
}

function describeIssue(issue: v.BaseIssue<unknown>, given: Record<string, unknown>): string {
  const key = v.getDotPath(issue) ?? '';
  if (issue.path?.length === 1 && given[key] === undefined) return `${key} is required`;
  if (issue.type !== 'strict_object') return `${key}: ${issue.message}`;
  if (issue.expected === 'never') return `unknown option ${key}`;
  return issue.input === undefined ? `${key} is required` : `${key}: expected an object`;
}

export function requiredRequest<Entries extends v.ObjectEntries>(entries: Entries): Parameter<Checked<Entries>> {
  return { read: (request) => readOptions('request', entries, request) };
}

export function optionalRequest<Entries extends v.ObjectEntries>(entries: Entries): Parameter<Checked<Entries>> {
  return { read: (request = {}) => readOptions('request', entries, request) };
}

/** Reads the arguments that follow the place. Throws `usage` for one that the function does not take. */
export function readArguments<List extends readonly Parameter[]>(
  parameters: List,
  given: readonly unknown[],
): ArgumentsOf<List> {
  const surplus = given.slice(parameters.length);
  // `places.map(swarmStatus)` also passes an index and the array.
  const isArrayCallback = surplus.length === 2 && typeof surplus[0] === 'number' && Array.isArray(surplus[1]);
  if (!isArrayCallback && surplus.some((argument) => argument !== undefined))
    throw new BeltError(
      'usage',
      `Too many arguments: expected at most ${parameters.length + 1}, got ${given.length + 1}`,
    );

  return parameters.map((parameter, index) => parameter.read(given[index])) as ArgumentsOf<List>;
}
