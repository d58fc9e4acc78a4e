/** The flags that every command accepts. */
import type { InferredOptionTypes, Options } from 'yargs';

export const GLOBAL_OPTIONS = {
  cluster: { type: 'string', describe: 'Cluster to use (default: the current cluster)', requiresArg: true },
  driver: {
    type: 'string',
    alias: 'd',
    describe: 'Driver to use (default: the configured driver)',
    requiresArg: true,
  },
  host: {
    type: 'string',
    describe: 'Machines that belt docker runs on (default: the active machine)',
    requiresArg: true,
  },
  json: { type: 'boolean', default: false, describe: 'Print the result as JSON' },
  progress: {
    type: 'string',
    choices: ['auto', 'json', 'none'] as const,
    default: 'auto',
    requiresArg: true,
    describe: 'Progress format on stderr',
  },
  yes: { type: 'boolean', alias: 'y', default: false, describe: 'Do not prompt for confirmation' },
  debug: { type: 'boolean', default: false, describe: 'Print stack traces, the critical path and timeouts' },
} as const satisfies Readonly<Record<string, Options>>;
export type GlobalFlags = InferredOptionTypes<typeof GLOBAL_OPTIONS>;

/** The global flags that take a value, as they are typed. */
export function valuedFlags(): string[] {
  return Object.entries(GLOBAL_OPTIONS).flatMap(([name, option]) =>
    option.type === 'string' ? [`--${name}`, ...('alias' in option ? [`-${option.alias}`] : [])] : [],
  );
}
