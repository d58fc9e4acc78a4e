/** Validates the first argument of every library function, and the answers of its listener. */
import * as v from 'valibot';

import { BeltError } from '../errors.ts';
import { completeListener, type Listener, type Question } from '../workspace/listener.ts';
import { ANY_TEXT, FLAG, isObject, readOptions } from './request.ts';
import type { Workplace } from './workplace.ts';

const METHODS = ['tell', 'ask', 'choose', 'during', 'step', 'stepDone'] satisfies (keyof Listener)[];

/** A signal from a polyfill or another realm is not an instance of `AbortSignal`. */
const isSignal = (value: unknown): boolean =>
  isObject(value) && typeof value['aborted'] === 'boolean' && typeof value['addEventListener'] === 'function';

const isEnvironment = (value: unknown): boolean =>
  isObject(value) && Object.values(value).every((one) => one === undefined || typeof one === 'string');

/** The messages of `env` and `listener` do not quote the value, which can hold credentials. */
const PLACE = {
  folder: v.optional(ANY_TEXT),
  cluster: v.optional(ANY_TEXT),
  driver: v.optional(ANY_TEXT),
  allowDataLoss: FLAG,
  acceptUnpaused: FLAG,
  env: v.optional(v.custom(isEnvironment, 'expected an object whose values are strings')),
  signal: v.optional(v.custom(isSignal, 'expected an AbortSignal')),
  listener: v.optional(v.custom(isObject, 'expected an object')),
} satisfies Record<keyof Workplace, v.GenericSchema>;

/** A listener may keep its own state, and a class may have further methods. In a plain object, one is a typo. */
function listenerProblems(listener: Record<string, unknown>): string[] {
  const mistyped = METHODS.filter((name) => listener[name] !== undefined && typeof listener[name] !== 'function');
  const isPlain = [Object.prototype, null].includes(Object.getPrototypeOf(listener));
  const unknown = Object.keys(isPlain ? listener : {}).filter(
    (key) => typeof listener[key] === 'function' && !METHODS.some((name) => name === key),
  );
  return [...mistyped.map((name) => `${name} is not a function`), ...unknown.map((key) => `unknown method ${key}`)];
}

/** Throws `usage` if the place or its listener is invalid. */
export function checkPlace(place: unknown): void {
  const { listener } = readOptions('place', PLACE, place);
  const problems = isObject(listener) ? listenerProblems(listener) : [];
  if (problems.length > 0)
    throw new BeltError('usage', `Invalid listener: ${problems.join('; ')}. Valid methods: ${METHODS.join(', ')}.`);
}

/** Completes the listener. Its `ask` rejects with `usage` for an answer such as `'no'`, which would count as consent. */
export function checkedListener(given: Partial<Listener> | undefined): Listener {
  const listener = completeListener(given);
  const ask = async (question: Question): Promise<boolean> => {
    const answer: unknown = await listener.ask(question);
    if (answer === true || !answer) return answer === true;
    throw new BeltError(
      'usage',
      `Invalid listener: ask must resolve with true or false, not a value of type ${typeof answer}`,
    );
  };
  return { ...listener, ask };
}
