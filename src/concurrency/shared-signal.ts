import { setMaxListeners } from 'node:events';

/**
 * Lets any number of concurrent calls listen to one of belt's own signals. Node.js 20 prints a warning from the eleventh
 * listener on, and the library must not change the default of the program that imports it.
 */
export function allowManyListeners(signal: AbortSignal): AbortSignal {
  if (signal instanceof EventTarget) setMaxListeners(0, signal);
  return signal;
}
